/** R32a: what a node writes for an urgent task, also when a write fails. `simulation/bypass` has whole cells. */
import { expect, test } from "bun:test";
import type { OutgoingRecord, TaskProducer } from "../../../src/backends/task-log/task-log.ts";
import { LATER_FROM } from "../../../src/core/protocol/identity.ts";
import { Bypass } from "../../../src/node/delay/bypass.ts";
import { RedriveReader } from "../../../src/node/hashing/redrive-reader.ts";
import { asSent, isPlaceholder } from "../../../src/tasks/records/bypass.ts";
import { type OutgoingTask, outgoingTask } from "../../../src/tasks/sending/outgoing-task.ts";
import { asRecord } from "../../../src/tasks/sending/rule-id.ts";
import { TopicRefusedError, VouchError } from "../../../src/util/errors.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

const TOPIC = "orders";
const ORDINARY = outgoingTask(1, { id: "mail" });
const URGENT = outgoingTask(2, { id: "reset", urgent: true });

interface World {
  readonly keys?: object;
  readonly full?: readonly number[];
  readonly revision?: number;
  readonly waitMs?: number;
  readonly task?: OutgoingTask;
  /** Of the first write to `.later`. If the send then fails, it is repeated with one more urgent task. */
  readonly failure?: Error;
  readonly knowsOffsets?: boolean;
}

/** Sends an ordinary and an urgent task. Returns a line for each write, and the ids that the sender heard of early. */
async function send(world: World): Promise<{ writes: string[]; acknowledged: string[]; stored: OutgoingRecord[] }> {
  const { keys = {}, full = [0], revision = 18, waitMs = 0, task = URGENT, knowsOffsets = true } = world;
  const failures = world.failure ? [world.failure] : [];
  const [writes, acknowledged, stored]: [string[], string[], OutgoingRecord[]] = [[], [], []];
  const producer: TaskProducer = {
    async send(topic, records, onAcknowledged) {
      if (records.length === 0) return;
      if (failures.length > 0 && topic !== TOPIC) throw failures.pop()!;
      writes.push(records.map((record) => describe(record, topic)).join());
      stored.push(...records);
      onAcknowledged?.(records, 0, knowsOffsets ? 50_000 : -1);
    },
    close: async () => undefined,
  };
  let now = 0;
  const bypass = new Bypass({
    group: "cell",
    dedupEpoch: 0,
    topics: [{ task: tasksOf(keys)[0]!, laterPartitions: 3 }],
    names: { topics: [TOPIC] },
    members: () => [{ protocolRevision: 18 }, { protocolRevision: revision }],
    renewalOf: () => undefined,
    now: () => now,
    cellMs: Date.now,
    log: () => undefined,
  });
  bypass.recordFull(full);
  now += waitMs;
  const write = (tasks: readonly OutgoingTask[]): Promise<void> =>
    bypass.wrap(producer).send(TOPIC, tasks, (records) => {
      acknowledged.push(...records.map((record) => describe(record, TOPIC)));
    });
  await write([ORDINARY, task]).catch(() => {
    now += 12_000;
    return write([{ ...task }, outgoingTask(3, { id: "next", urgent: true })]);
  });
  return { writes, acknowledged, stored };
}

function describe(record: OutgoingRecord, topic: string): string {
  if (topic !== TOPIC) return `due partition ${record.partition}`;
  return isPlaceholder(asRecord(record as OutgoingTask), TOPIC, "cell") ? "placeholder" : (record as OutgoingTask).id;
}

const due = (...partitions: number[]): number[] => partitions.map((partition) => LATER_FROM + partition);

test("an urgent task takes one more write, to a due partition that is not full, and is not acknowledged before", async () => {
  expect(await send({ full: [0, ...due(1, 3)] })).toMatchObject({
    writes: ["mail,placeholder", "due partition 2"],
    acknowledged: ["mail"],
  });
});

test("a task whose second record may be stored gets no ordinary one, but the next urgent task does", async () => {
  const { writes } = await send({ failure: new VouchError("unavailable", "timed out") });
  expect(writes).toEqual(["mail,placeholder", "placeholder,next", "due partition 3"]);
});

test("the cell skips a placeholder, but for another consumer group and in another topic it is the task", async () => {
  const placeholder = asRecord((await send({})).stored[1] as OutgoingTask);
  const read = (topic: string, group: string): unknown => {
    const cell = { group, dedupEpoch: 0, identityOf: String, log: () => undefined };
    return new RedriveReader({ topic, idRule: undefined }, cell).read(placeholder, 0, "reset");
  };
  expect([read(TOPIC, "cell"), read(TOPIC, "other"), read("copy", "cell")]).toEqual(["skipped", null, null]);
  expect(asSent(placeholder).headers).toEqual(asRecord(URGENT).headers);
});

test.each<readonly [string, World]>([
  ["`.later` refuses its record", { failure: new TopicRefusedError("not authorized") }],
  ["the broker does not say where its placeholder is", { knowsOffsets: false }],
])("an urgent task is written as an ordinary record if %s", async (_, world) => {
  expect((await send(world)).writes).toEqual(["mail,placeholder", "reset"]);
});

test.each<readonly [string, World]>([
  ["it meets no backlog", { full: [] }],
  ["the backlog has gone", { waitMs: 6_000 }],
  ["only a due partition is full", { full: due(1) }],
  ["all due partitions are full too", { full: [0, ...due(1, 2, 3)] }],
  ["a node of the last release is in the cell", { revision: 17 }],
  ["it is not urgent", { task: outgoingTask(2, { id: "reset" }) }],
  ["it has a time", { task: outgoingTask(2, { id: "reset", urgent: true, runAt: Date.now() }) }],
  ["the filter refuses it", { keys: { filter: () => false } }],
  ["its topic has limits per key", { keys: { limits: { perKey: { concurrency: 1 } } } }],
  ["its topic coalesces", { keys: { coalesce: true } }],
  ["its topic has an order", { keys: { order: "key", retry: { attempts: 2, delaysMs: [1_000] } } }],
])("a task takes the one ordinary write if %s", async (_, world) => {
  expect(await send(world)).toMatchObject({ writes: ["mail,reset"], acknowledged: ["mail", "reset"] });
});
