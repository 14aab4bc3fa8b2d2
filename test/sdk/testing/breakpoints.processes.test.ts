import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Dev } from "../../cli/dev/project.ts";
import { Debugger } from "../../support/debugger.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../../..");
/** Beyond `timeoutMs`, and the time limits with their grace. */
const PAUSE_MS = 9_000;

const usersTest = (kit: string): string => `const { startTestCell } = require(${JSON.stringify(join(ROOT, kit))});
const { setTimeout } = require("node:timers/promises");

require("node:test").test("pays", { timeout: 200_000 }, async () => {
  const cell = await startTestCell({
    topic: "payments",
    onUnknown: "park",
    handlerTimeoutMs: 1_000,
    checkTimeoutMs: 1_000,
    retry: { attempts: 1, delaysMs: [] },
    async execute({ id }, { signal }) {
      if (id === "stops") debugger;
      await setTimeout(id === "slow" ? 600_000 : 20, null, { signal });
    },
    check({ id }) {
      if (id === "lost") debugger;
      return "executed";
    },
  }, { timeoutMs: 8_000 });
  await cell.run("payments", 1, { id: "stops" });
  await cell.run("payments", 1, { id: "lost", lose: "answer" });
  await cell.run("payments", 1, { id: "slow" });
  await cell.send("payments", 1, { id: "due", runAt: new Date(Date.now() + 7_200_000) });
  await cell.reschedule("payments", "due", new Date(Date.now() + 3_600_000));
  await cell.status("payments", "due");
  const outcomes = await cell.skip(3_601_000);
  await cell.close();
  console.error(outcomes.map(({ id, result, attempts, checks }) => [id, result, attempts, checks.length]).join(" "));
});
`;

test.concurrent.each([
  ["bun", "src/sdk/testing/index.ts", [process.execPath, "test", "--inspect-wait=127.0.0.1:0"]],
  ["node", "lib/test.cjs", ["node", "--inspect-brk=127.0.0.1:0"]],
] as const)(
  "in %s, a breakpoint uses up no time limit of a test cell, and a slow handler does",
  async (runtime, kit, command) => {
    await using folder = await temporaryFolder("vouch-breakpoints");
    writeFileSync(join(folder.path, "users.test.cjs"), usersTest(kit));
    const options = { cwd: folder.path, stdout: "ignore", stderr: "pipe" } as const;
    await using child = Bun.spawn([...command, "./users.test.cjs"], options);
    const output = new Dev(child);
    await output.next("ws://");
    using attached = await Debugger.attach(/ws:\/\/\S+/.exec(output.log)![0], runtime);
    if (runtime === "node") await attached.stayFor(0);
    await attached.stayFor(PAUSE_MS);
    await attached.stayFor(2_500);
    await output.next("stops,");
    expect(output.log).toContain("stops,executed,1,0 lost,checked,1,1 slow,checked,1,1 due,executed,1,0\n");
  },
);
