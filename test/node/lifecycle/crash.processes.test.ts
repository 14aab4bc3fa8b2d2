/** Three node processes with the default times, on the embedded log. Handlers wait for a file, so no moment is missed. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freeListeners } from "../../../src/cli/demo/cell.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { VOUCH } from "../../support/program.ts";
import { startProcess, waitUntil } from "../../support/servers/processes.ts";

const TASKS = `
  import { appendFileSync, existsSync, readFileSync } from "node:fs";
  export default {
    topic: "orders",
    onUnknown: "park",
    effectSettleMs: 2_000,
    async execute({ payload: name }, { signal }) {
      if (name === "paid") appendFileSync("effects", name + "\\n");
      appendFileSync("starts", name + " " + process.pid + "\\n");
      while (!existsSync("go")) await Bun.sleep(20);
      signal.throwIfAborted();
      if (name !== "paid") appendFileSync("effects", name + "\\n");
    },
    check: ({ payload: name }) => (readFileSync("effects", "utf8").split("\\n").includes(name) ? "executed" : "not-executed"),
  };`;

test("S5: kill -9 interrupts one task after its effect and one before, and each has its effect once", async () => {
  await using cell = await EmbeddedCell.open();
  await using processes = new AsyncDisposableStack();
  const write = (file: string, text = ""): void => writeFileSync(join(cell.path, file), text);
  const read = (file: string): string[] => readFileSync(join(cell.path, file), "utf8").split("\n").slice(0, -1).sort();
  write("tasks.ts", TASKS);
  write("starts");
  write("effects");
  await cell.produce("orders", [{ value: '"paid"' }, { value: '"unpaid"' }]);
  const nodes = ["a", "b", "c"].map((name) => {
    const argv = ["run", "tasks.ts", "--data-dir", cell.path, "--node-id", name, ...freeListeners().flags];
    return processes.use(startProcess(name, [...VOUCH, ...argv], { cwd: cell.path }));
  });
  const waitFor = (what: string, condition: () => boolean | Promise<boolean>): Promise<void> =>
    waitUntil(() => [...nodes.map((node) => node.output()), what].join("\n"), condition, 200_000, 200);

  await waitFor("both starts", () => read("starts").length === 2);
  const holder = nodes.find(({ pid }) => read("starts").includes(`unpaid ${pid}`))!;
  holder.kill("SIGKILL");
  await holder.exited;
  write("go");

  await waitFor("the commit of both", async () => (await cell.offsets("orders"))[0]?.committed === 2);
  expect(read("effects")).toEqual(["paid", "unpaid"]);
  expect(read("starts").map((line) => line.split(" ")[0])).toEqual(["paid", "unpaid", "unpaid"]);
});
