/** After `vouch recover`, a task of the new topic can have the position of one that still waits in `<topic>.later`. */
import { expect, test } from "bun:test";
import { adminOf } from "../../support/foreign-client.ts";
import { newCell, numbered, type RealCell } from "./real-cell.ts";
import { recoverAtOnce } from "./stories.ts";

const HOUR_MS = 3_600_000;
const TOPIC_RESOURCE = 2;

/** A task's due time lies some milliseconds after its `run-at`, by chance. So only some of these get equal ones. */
async function sendOneByOne(cell: RealCell, names: readonly string[], runAtMs: number): Promise<void> {
  for (const name of names) {
    await cell.send(cell.orders, [name], runAtMs);
    await Bun.sleep(30);
  }
  await cell.committed([cell.orders]);
}

/** The old topic's tasks wait for `runAtMs`, which is an hour away for a node that is behind. */
async function cellWithDelayedTasks(stack: AsyncDisposableStack, count: number) {
  const cell = await newCell(stack, "zookeeper");
  const runAtMs = Date.now();
  const node = await cell.start(HOUR_MS);
  await sendOneByOne(cell, numbered("old", count), runAtMs);
  await cell.stop(node);
  await cell.recreate(cell.orders);
  await recoverAtOnce(cell);
  return { cell, runAtMs };
}

/** Writes one key again and again, until Kafka has deleted its first record. */
async function compact(cell: RealCell, name: string): Promise<void> {
  await using admin = await adminOf(cell.servers);
  const settings = { "cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0" };
  const configEntries = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }));
  await admin.alterConfigs({ validateOnly: false, resources: [{ type: TOPIC_RESOURCE, name, configEntries }] });
  const producer = cell.log.producer();
  const write = (value: string) => producer.send(name, [{ partition: 0, key: "probe", value }]);
  await write("first");
  await cell.until("the compaction", async () => {
    await write("again");
    await Bun.sleep(1_000);
    return !(await cell.readValues(name)).some((value) => String(value) === "first");
  });
}

test.concurrent("a new task with the same offset and run-at does not replace the old one in a compaction", async () => {
  await using stack = new AsyncDisposableStack();
  const { cell, runAtMs } = await cellWithDelayedTasks(stack, 150);
  const node = await cell.start(HOUR_MS);
  await sendOneByOne(cell, numbered("new", 150), runAtMs);
  await cell.stop(node);
  await compact(cell, `${cell.orders}.later`);
  await cell.start();
  await cell.hasRun(numbered("new", 150));
  await cell.hasRun(numbered("old", 150));
  expect(cell.ran.toSorted()).toEqual([...numbered("new", 150), ...numbered("old", 150)].toSorted());
});

test.concurrent("a forced cancel ends no other task at the same offset, in either direction", async () => {
  await using stack = new AsyncDisposableStack();
  const { cell } = await cellWithDelayedTasks(stack, 2);
  expect(await cell.operate("pause", cell.orders, "--why", "test")).toMatchObject({ code: 0 });
  await cell.send(cell.orders, ["new-0"]);
  const node = await cell.start(HOUR_MS, true);
  const cancel = async (id: string) =>
    expect(await cell.operate("cancel", cell.orders, id, "--force")).toMatchObject({ code: 0 });
  await cancel("new-0");
  await cancel("old-1");
  await cell.send(cell.orders, ["new-1"]);
  expect(await cell.operate("resume", cell.orders)).toMatchObject({ code: 0 });
  await cell.committed([cell.orders]);
  await cell.stop(node);
  await cell.start();
  await cell.until("old-0", () => cell.ran.includes("old-0"));
  expect(cell.ran.toSorted()).toEqual(["new-1", "old-0"]);
});
