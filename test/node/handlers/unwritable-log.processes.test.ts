/** A node whose log cannot be written loses lines, and nothing else. */
import { expect, test } from "bun:test";
import { truncate } from "node:fs/promises";
import { join } from "node:path";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { LINUX, needs } from "../../support/needs.ts";
import { runModule } from "./running-module.ts";

const TASKS = `
import { appendFileSync } from "node:fs";
export default {
  topic: "payments",
  onUnknown: "park",
  onError: "retry",
  async execute({ payload }, { log, signal }) {
    log.info("paying " + payload);
    console.log("by console".repeat(1_000));
    process.stdout.write("as winston does\\n");
    await Bun.sleep(50);
    signal.throwIfAborted();
    appendFileSync("effects", "paid ");
  },
};`;
const PAYMENTS = Array.from({ length: 20 }, (_, n) => ({ key: null, value: `${n}` }));
/** The limit on a file's size stands for the disk. The file is sparse, and `ulimit` counts blocks of 512 bytes. */
const DISK_BYTES = 2 ** 30;

test("on a full disk 20 tasks are paid, and the log resumes with the number of lost lines", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", PAYMENTS);
  const full = join(cell.path, "full");
  await Bun.write(full, "");
  await truncate(full, DISK_BYTES);
  const shell = `trap "" XFSZ; ulimit -f ${DISK_BYTES / 512}; exec "$@" 2>>full >/dev/null`;
  await using node = await runModule(cell, { "tasks.ts": TASKS }, shell);
  await node.waitFor("effects", "paid", 20);

  await Bun.write(full, '{"half a li');
  await cell.produce("payments", [{ key: null, value: "20" }]);
  await node.waitFor("effects", "paid", 21);
  const [, ...lines] = (await node.read("full")).trim().split("\n");
  const [notice, ...rest] = lines.map((line) => JSON.parse(line).message);
  expect(Number(/^(\d+) lines of the log were lost/.exec(notice)![1])).toBeGreaterThanOrEqual(20);
  expect(rest).toContain("paying 20");
});

test("with both outputs on a closed pipe, 20 tasks are paid", () =>
  payAll('mkfifo pipe; true <pipe & exec "$@" >pipe 2>&1'));

test("with both outputs on a pipe that nobody reads, 20 tasks are paid", () =>
  payAll('mkfifo pipe; exec "$@" 3<>pipe >pipe 2>&1'));

needs(LINUX).test("with both outputs on a full disk, 20 tasks are paid", () => payAll('exec "$@" >/dev/full 2>&1'));

async function payAll(shell: string): Promise<void> {
  await using cell = await EmbeddedCell.open();
  await cell.produce("payments", PAYMENTS);
  await using node = await runModule(cell, { "tasks.ts": TASKS }, shell);
  await node.waitFor("effects", "paid", 20);
  expect(await node.read("effects")).toBe("paid ".repeat(20));
}
