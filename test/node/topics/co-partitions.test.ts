/** The due tasks of a partition return to its owner, through its co-partition (R28). */
import { expect, test } from "bun:test";
import { APART_MS, CoPartitionMonitor } from "../../../src/node/topics/co-partitions.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

const PER_KEY = { limits: { perKey: { concurrency: 5 } } };

test("delayed tasks run on the node that owns their partition, whichever of two nodes moves them", async () => {
  const PARTITIONS = 4;
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [], PARTITIONS);
  const ran: string[] = [];
  const start = (nodeId: string) => {
    const tasks = tasksOf({ ...PER_KEY, execute: ({ payload }) => void ran.push(`${String(payload)} on ${nodeId}`) });
    return cell.start(tasks, { nodeId, singleNode: false, retryInPlaceMs: 1, doubtIntervalMs: 50 });
  };
  const nodes = await Promise.all([start("a"), start("b")]);
  const owned = () => nodes.map((node) => node.status()!.core.partitions.length);
  await waitUntil("both nodes in the group", () => owned().every((count) => count >= PARTITIONS && count < 6), 50_000);
  const headers = { "run-at": String(Date.now() + 500) };
  const records = Array.from({ length: 6 * PARTITIONS }, (_, i) => {
    const partition = Math.floor(i / 6);
    return { partition, key: `k${partition}`, value: String(partition), ...(i % 6 > 0 && { headers }) };
  });
  await cell.produce("orders", records, PARTITIONS);
  await waitUntil("all tasks", () => ran.length === records.length, 50_000);
  expect(new Set(ran).size).toBe(PARTITIONS);
  expect(await cell.offsets("orders.later")).toHaveLength(PARTITIONS + 2);
});

test("a partition without its co-partition raises the alarm after a while, until one node owns both again", () => {
  const [task] = tasksOf(PER_KEY);
  const names = new PartitionNames([task!]);
  const watch = new CoPartitionMonitor([{ task: task!, laterPartitions: 3 }], names);
  const apart = [names.idOf("orders", 4)!, names.idOf("orders.later", 1)!];
  expect(watch.poll(apart, 0).size).toBe(0);
  expect(watch.poll(apart, APART_MS).get("orders")).toStartWith(
    "this node owns orders:4, but not its co-partition orders.later:2.",
  );
  expect(watch.poll([...apart, names.idOf("orders.later", 2)!], APART_MS + 1).size).toBe(0);
});
