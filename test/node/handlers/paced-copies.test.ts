/** What `SideTopicWriter` does while its pacer pauses. */
import { expect, test } from "bun:test";
import { type SideTopicRequest, SideTopicWriter } from "../../../src/node/handlers/side-topic-writer.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const LOST_PARTITION = 1;
const RECORD = {
  offset: 0,
  key: null,
  value: new Uint8Array(2_000),
  timestampMs: 0,
  headers: {},
  headerList: () => [],
};
const DELAYED: SideTopicRequest = {
  kind: "later",
  target: "orders.later",
  waiting: { dueAtMs: 60_000 },
  record: RECORD,
  topic: "orders",
  partition: 0,
  partitionId: 0,
  taskId: "delayed",
  reason: "later",
  attempts: 0,
  error: null,
  conflict: null,
  dedupEpoch: 0,
  group: "shop",
  keepsTime: true,
  parked: null,
};

function pausedWriter() {
  const sizes: number[] = [];
  const results: string[] = [];
  const send = async ({ length }: readonly unknown[]): Promise<void> => void sizes.push(length);
  const pacer = { waitMs: 1, bytesMax: 5_000, send };
  const writer = new SideTopicWriter(
    {
      producer: { pacer: () => pacer, send: async () => undefined, close: async () => undefined },
      log: () => undefined,
      now: () => 0,
      record: (partitionId) => (partitionId === LOST_PARTITION ? null : RECORD),
    },
    ({ taskId }, acknowledged) => results.push(`${taskId} ${acknowledged ? "written" : "given up"}`),
  );
  return { writer, pacer, sizes, results };
}

test("a dead letter passes, a lost partition's task is left to its owner, and a retry is first afterwards", async () => {
  const { writer, pacer, sizes, results } = pausedWriter();
  writer.add(DELAYED);
  writer.add({ ...DELAYED, taskId: "large", record: { ...RECORD, value: new Uint8Array(100_000) } });
  writer.add({ ...DELAYED, taskId: "moved", partitionId: LOST_PARTITION });
  writer.add({ ...DELAYED, taskId: "retry", partitionId: LOST_PARTITION, attempts: 1 });
  writer.add({ ...DELAYED, taskId: "dead", kind: "dead", target: "orders.dead", waiting: null });
  await waitUntil("two results", () => results.length >= 2, 120_000, 1);
  expect(results.splice(0)).toEqual(["dead written", "moved given up"]);
  pacer.waitMs = 0;
  await waitUntil("the other writes", () => writer.isIdle(), 120_000, 1);
  expect(results).toEqual(["retry written", "delayed written", "large written"]);
  expect(sizes).toEqual([2, 1]);
});

test("a node that stops does not wait for the end of the pause", async () => {
  const { writer, results } = pausedWriter();
  writer.add(DELAYED);
  writer.close();
  await waitUntil("the writer's end", () => writer.isIdle(), 120_000, 1);
  expect(results).toEqual(["delayed given up"]);
});
