/** A program as it was written for a release. The type checker reads it too. */
import { expect, test } from "bun:test";
import { defineTasks, type NodeConfig, type NodeEnd, type RunningNode, startNode, type TaskRecord } from "vouch";
import { TEST_TIMING } from "../../support/cluster-servers.ts";
import { PaymentCell, TODAY } from "./cell.ts";
import { FULL_CONFIG } from "./full-config.ts";

test("a program for 5c06555 compiles and runs: its options, its handler, task() and stop()", async () => {
  await using cell = await PaymentCell.open("payments", null);
  await cell.admin.createTopic(cell.name, 2);
  await cell.send([{ name: "first", id: "invoice-1" }, { name: "second" }]);
  const gate = Promise.withResolvers<number>();
  const started: string[] = [];
  const tasks = defineTasks({
    topic: cell.name,
    onUnknown: "park",
    taskId: (record: TaskRecord) => record.headers["task-id"] ?? null,
    execute(task) {
      started.push(task.id);
      return gate.promise;
    },
  });
  const options: Partial<NodeConfig> = {
    ...TEST_TIMING,
    dataDir: cell.dataDir,
    kafkaGroupId: cell.name,
    singleNode: true,
    peerListen: { host: "127.0.0.1", port: 0 },
    httpListen: null,
    filterCapacity: 1_000_000,
    filterGenerations: 4,
  };
  const warnings: string[] = [];
  const logger = { info() {}, error() {}, warn: (message: string) => void warnings.push(message) };
  await using node = await startNode({ ...options, logger }, tasks);
  expect(warnings.filter((line) => line.includes("--remember"))).toEqual([
    expect.stringContaining("--filter-generations"),
    expect.stringContaining("--filter-capacity"),
  ]);

  await cell.waitFor("the handlers", () => started.length === 2);
  const running = node.task("invoice-1");
  expect([running?.id, running?.seen, running?.records[0]?.own?.state]).toEqual(["invoice-1", true, "executing"]);
  expect(node.task("invoice-2")?.seen).toBe(false);
  expect(node.status()?.core.partitions.map(({ ceiling }) => ceiling)).toContain(1);
  gate.resolve(1);
  await cell.settled();
  expect((await node.task("invoice-1"))?.journal.ends).toMatchObject([{ outcome: "executed" }]);
  expect((await node.task({ id: "invoice-1", topic: "" }))?.seen).toBe(true);

  const end: NodeEnd = await node.stop();
  expect(end).toMatchObject({ clean: true, error: null });
  await stopAsInTheNextRelease(node);
});

test("a program for 0.3.0 that builds a whole configuration compiles and runs", async () => {
  const check = await Bun.$`${process.execPath} check --no-script test/system/releases/full-config.ts 2>&1`
    .cwd(TODAY)
    .nothrow()
    .quiet();
  expect(check.exitCode, check.text()).toBe(0);
  await using cell = await PaymentCell.open("vouch", null);
  await cell.admin.createTopic(cell.name, 2);
  const started = Promise.withResolvers<string>();
  const tasks = defineTasks({ topic: cell.name, onUnknown: "park", execute: ({ id }) => started.resolve(id) });
  await using _node = await startNode({ ...FULL_CONFIG, dataDir: cell.dataDir, logLevel: "error" }, tasks);
  await cell.send([{ name: "first", id: "invoice-1" }]);
  expect(await started.promise).toBe("invoice-1");
});

function stopAsInTheNextRelease(node: RunningNode): Promise<void> {
  return node.stop();
}
