/** How one `<topic>.later` moves its records, on a log that is compacted as Kafka does it. */
import { expect, test } from "bun:test";
import { TopicRefusedError, VouchError } from "../../src/errors.ts";
import { DueRecord, toLater, WAITING } from "../../src/execution/later.ts";
import { letterOf } from "../../src/execution/letter.ts";
import { LaterTopic } from "../../src/runtime/later-topic.ts";
import { headerListOf, type OutgoingRecord, type TaskRecord } from "../../src/task-log/task-log.ts";

const bytesOf = (value: OutgoingRecord["value"] | undefined): Uint8Array | null =>
  typeof value === "string" ? new TextEncoder().encode(value) : (value ?? null);

class CompactedLog {
  records: TaskRecord[] = [];
  #end = 0;
  emptyReads = 0;

  append({ key, value, headers }: OutgoingRecord): void {
    const list = headerListOf(headers).map(([name, bytes]) => [name, bytesOf(bytes)!] as const);
    const record = { offset: this.#end++, key: bytesOf(key), value: bytesOf(value), timestampMs: 0 };
    this.records.push({ ...record, headers: Object.fromEntries(list), headerList: () => list });
  }

  compact(): void {
    const newest = new Map(this.records.map(({ key, offset }) => [String(key), offset]));
    this.records = this.records.filter(({ key, offset }) => newest.get(String(key)) === offset);
  }

  async read(position: number, maxWaitMs: number) {
    const isEmpty = maxWaitMs === 0 && this.emptyReads-- > 0;
    const records = isEmpty ? [] : this.records.filter(({ offset }) => offset >= position);
    if (records.length === 0) await Bun.sleep(Math.min(10, maxWaitMs));
    return { records, next: records.length === 0 ? position : this.#end, logStart: 0, logEnd: this.#end };
  }
}

function letter(record: TaskRecord, attempts: number, dueInMs: number): OutgoingRecord {
  const about = {
    topic: "orders",
    partition: 0,
    taskId: "t",
    reason: "later",
    dedupEpoch: 0,
    group: "vouch",
    parked: null,
    keepsTime: true,
  } as const;
  const copy = letterOf({ ...about, record, attempts, error: null, conflict: null });
  return toLater(record, copy, { dueAtMs: Date.now() + dueInMs });
}

const first: TaskRecord = { offset: 7, key: null, value: bytesOf("{}"), headers: {}, timestampMs: 1 };

function start(waiting: CompactedLog, send: (records: readonly OutgoingRecord[]) => void): LaterTopic {
  return new LaterTopic({
    name: "orders.later",
    duePartitions: 3,
    group: "vouch",
    nowMs: () => Date.now(),
    topic: {
      ends: async () => ({ logStart: 0, logEnd: 0 }),
      read: (position, maxWaitMs) => waiting.read(position, maxWaitMs),
      append: async () => 0,
      close: async () => undefined,
    },
    producer: { send: async (_, records) => send(records), close: async () => undefined },
    log: () => undefined,
  });
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await Bun.sleep(5);
}

test("the late deletion of a task's earlier letter does not delete its newer one", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  waiting.append(letter(first, 1, 0));
  let refused = false;
  const topic = start(waiting, (records) => {
    const isWaiting = records[0]!.partition === WAITING;
    if (isWaiting && !refused) {
      // Meanwhile the task has run, has failed, and waits again.
      refused = true;
      waiting.append(letter(DueRecord.of(due.records[0]!, "orders", "vouch")!, 2, 2_000));
      throw new Error("no leader");
    }
    for (const record of records) (isWaiting ? waiting : due).append(record);
  });
  await until(() => waiting.records.length === 3);
  waiting.compact();
  await until(() => due.records.length === 2);
  await topic.close();
  expect(topic.count).toBe(0);
}, 10_000);

test("Kafka refuses one due record: its neighbours move once, and the trouble names it", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  for (const value of ["before", "refused", "behind"])
    waiting.append(letter({ ...first, key: null, value: bytesOf(value) }, 1, 0));
  const textOf = ({ value }: Pick<OutgoingRecord, "value">): string => Buffer.from(value ?? "").toString();
  const topic = start(waiting, (records) => {
    if (records.map(textOf).includes("refused")) throw new VouchError("task-log", "too large");
    for (const record of records) (record.partition === WAITING ? waiting : due).append(record);
  });
  await until(() => topic.trouble !== "");
  await topic.close();
  expect(due.records.map(textOf)).toEqual(["before", "behind"]);
  expect([topic.count, topic.trouble]).toEqual([1, "1 tasks that are due in orders.later must wait: too large"]);
}, 10_000);

test("Kafka refuses the whole topic: the due records are not tried one by one, and move when it works", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  for (const offset of [1, 2, 3]) waiting.append(letter({ ...first, offset }, 1, 0));
  const sizes: number[] = [];
  const topic = start(waiting, (records) => {
    if (sizes.push(records.length) === 1) throw new TopicRefusedError("no right to write");
    for (const record of records) (record.partition === WAITING ? waiting : due).append(record);
  });
  await until(() => topic.trouble !== "" || due.records.length === 3);
  expect(topic.trouble).toBe("tasks that are due in orders.later must wait: no right to write");
  await until(() => due.records.length === 3);
  await topic.close();
  expect(sizes.slice(0, 2)).toEqual([3, 3]);
}, 10_000);

test("a broker leaves out a record that exists: the record moves later", async () => {
  const [waiting, due] = [new CompactedLog(), new CompactedLog()];
  waiting.append(letter(first, 1, 0));
  waiting.emptyReads = 1;
  const topic = start(waiting, (records) => {
    for (const record of records) (record.partition === WAITING ? waiting : due).append(record);
  });
  await until(() => due.records.length === 1);
  await topic.close();
  expect(topic.trouble).toBe("");
}, 10_000);
