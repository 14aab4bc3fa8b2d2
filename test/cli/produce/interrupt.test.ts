import { expect, test } from "bun:test";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { ROOT } from "../../support/cluster-node.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

test.each([
  ["while it writes", ["--count", "1000000000"]],
  ["while it waits for input", ["--batch", "1"]],
])("Ctrl-C %s ends produce, which says how many tasks are written", async (_, flags) => {
  const { path: directory } = await temporaryFolder("vouch-interrupt");
  const log = openEmbeddedTaskLog({ directory });
  const admin = log.admin();
  await admin.createTopic("t", 1);
  const written = async (): Promise<number> => (await admin.groupOffsets("any", "t"))[0]!.logEnd;
  const command = [process.execPath, "node.ts", "produce", "t", "--data-dir", directory, ...flags];
  await using child = Bun.spawn(command, { cwd: ROOT, stdin: "pipe", stderr: "pipe" });
  await child.stdin.write('{"value":1}\n');
  await child.stdin.flush();
  while ((await written()) === 0) await Bun.sleep(20);
  child.kill("SIGINT");
  await child.exited;
  expect(await child.stderr.text()).toStartWith(`stopped by SIGINT (${await written()} task(s) were written to t`);
  expect(child.signalCode).toBe("SIGINT");
  await log.close();
});
