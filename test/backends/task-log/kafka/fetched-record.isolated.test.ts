import { expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskIdRule } from "../../../../src/tasks/definition/define.ts";
import { BatchHasher } from "../../../../src/node/hashing/batch-hasher.ts";
import { RedriveReader } from "../../../../src/node/hashing/redrive-reader.ts";
import { FetchedRecord } from "../../../../src/backends/task-log/kafka/fetch/fetched-record.ts";
import { decodeRecordBatches } from "../../../../src/backends/task-log/kafka/fetch/record-batches.ts";
import type { TaskRecord } from "../../../../src/backends/task-log/task-log.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { TaskMaker } from "../../../../src/tasks/decoding/task-maker.ts";
import { type BatchSpec, recordBatch } from "./fetch-bytes.ts";

const hash = await loadKeyHash();
const CELL = { group: "shop", dedupEpoch: 0, identityOf: () => "one", log: () => undefined };
const NAMES = ["task-id", "Task-ID", "Run-At", "VOUCH-task-id", "__proto__", "größe"];
const TEXTS = ["order-7", "größe-7", null, "null", "1800000000000", "y".repeat(300)];
const VALUES = ["1", null, '"süß"', "\ufeff2", ...[4_094, 4_095].map((length) => `"${"x".repeat(length)}"`), "{"];

function fetched(count: number, spec: Partial<BatchSpec>): TaskRecord[] {
  const bytes = recordBatch({ baseOffset: 0, deltas: [...Array(count).keys()], ...spec });
  return decodeRecordBatches(bytes, 0, [])[0]!.records;
}

function pathOf(rule?: TaskIdRule) {
  const exported = {
    topic: "orders",
    onUnknown: "park",
    onError: "retry",
    execute: () => undefined,
    ...(rule && { taskId: rule }),
  };
  const type = resolveTasks([{ name: "test", exported }])[0]!;
  const topic = { name: type.topic, generation: 0, taskId: type.taskId, redriveReader: new RedriveReader(type, CELL) };
  return { hasher: new BatchHasher(hash, 0, [topic]), maker: new TaskMaker(type, 0, "one") };
}

test.each([undefined, { header: "größe" }])("with the id rule %j, shortcuts change no hash and no task", (rule) => {
  const headers = NAMES.flatMap((name) => TEXTS.map((text) => [name, text] as const));
  const lists = [[], ...headers.flatMap((first) => [[first], ...headers.map((second) => [first, second])])];
  const records = fetched(lists.length, { headers: (i) => lists[i]!, value: (i) => VALUES[i % VALUES.length]! });
  const plain = records.map(({ offset, key, value, timestampMs }) => {
    const entries = lists[offset]!.map(([name, text]) => [name, Buffer.from(text ?? "")] as const);
    return { offset, key, value, timestampMs, headers: Object.fromEntries(entries) };
  });
  const { hasher, maker } = pathOf(rule);
  const taskOf = (record: TaskRecord): unknown => {
    try {
      return JSON.stringify(maker.make(record));
    } catch (error) {
      return String(error);
    }
  };
  expect(hasher.hash(0, 0, records)).toEqual(hasher.hash(0, 0, plain));
  expect(records.map(taskOf)).toEqual(plain.map(taskOf));
});

test("an ordinary record waits without a copy of its headers, and each attempt gets its own", () => {
  using copies = spyOn(FetchedRecord.prototype, "copyHeaders");
  const records = fetched(2, { value: () => "1", headers: (i) => [["task-id", `order-${i}`]] });
  const { hasher, maker } = pathOf();
  expect(hasher.hash(0, 0, records).ids).toEqual(["order-0", "order-1"]);
  expect(copies).toHaveBeenCalledTimes(0);
  const attempt = () => ({ ...(maker.make(records[0]!) as Task<unknown>) });
  attempt().headers["task-id"]!.fill(0);
  expect(attempt().header("task-id")).toBe("order-0");
  expect(copies).toHaveBeenCalledTimes(2);
});
