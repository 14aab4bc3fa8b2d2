/**
 * The entry point of the process in which the nodes of test cells run, one after another. Its argument is the folder of
 * its first cell. `../cell-process.ts` is the other side.
 */
import { rmSync } from "node:fs";
import { whyBunIsTooOld } from "../../../util/bun-version.ts";
import { SharedDatabase } from "../../../backends/sqlite.ts";
import type { FromProcess, ToProcess } from "../messages.ts";
import { SkippingClock } from "./clock.ts";
import { TestNode } from "./test-node.ts";

/** If a node takes longer to end, its process ends instead. */
const END_MS_MAX = 2_000;
/** Jest loads `vouch/test` anew for each test file. Without this limit, each file would leave a process behind. */
const UNUSED_MS = 5_000;

const tooOld = whyBunIsTooOld();
if (tooOld !== "") {
  process.stderr.write(tooOld);
  process.exit(1);
}

SharedDatabase.synchronous = "OFF";
const clock = new SkippingClock();
let folder = process.argv[2]!;
let node: TestNode | undefined;
let unused: ReturnType<typeof setTimeout> | undefined;

function send(message: FromProcess): void {
  process.send!(message);
}

function begin(): void {
  clearTimeout(unused);
  process.chdir(folder); // the folder of the cell before is gone
  const own: TestNode = new TestNode(folder, clock, (message) => node === own && send(message));
  node = own;
}

async function end(): Promise<void> {
  const ending = node!;
  node = undefined;
  if (!(await ending.end(END_MS_MAX))) process.exit();
  clock.reset();
  unused = setTimeout(() => send("unused"), UNUSED_MS);
  send("done");
}

process.on("message", (message: ToProcess) => {
  if (message === "ping") return send("done");
  if (message === "end") return void end();
  if (!("folder" in message)) return node!.test.receive(message);
  folder = message.folder;
  begin();
});
// The test's process may end without closing the cell.
for (const event of ["disconnect", "SIGINT", "SIGTERM", "SIGHUP"]) process.on(event, () => process.exit());
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
