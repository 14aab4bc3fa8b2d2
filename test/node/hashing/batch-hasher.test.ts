import { expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { PositionInTopic } from "../../../src/core/protocol/events.ts";
import { LATER_FROM } from "../../../src/core/protocol/identity.ts";
import { hashedTaskId, withHashedIds } from "../../../src/tasks/records/task-id.ts";
import { BatchHasher, type HashedBatch, type HashedTopic } from "../../../src/node/hashing/batch-hasher.ts";
import { RedriveReader } from "../../../src/node/hashing/redrive-reader.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

const hash = await loadKeyHash(7);

function record(offset: number, id: string | null = null, value = "v"): TaskRecord {
  const bytes = new TextEncoder();
  return {
    offset,
    key: id === null ? null : bytes.encode(id),
    value: bytes.encode(value),
    headers: {},
    timestampMs: 0,
  };
}

function topic(name: string, generation = 1): HashedTopic {
  return { name, generation, taskId: ({ key }) => (key === null ? null : new TextDecoder().decode(key)) };
}

const orders = new BatchHasher(hash, 0, [topic("orders"), topic("payments")]);

function pair(batch: HashedBatch, index = 0): string {
  return `${batch.hashes[2 * index]}:${batch.hashes[2 * index + 1]}`;
}

test("a record without a task id is hashed by its delivery key", () => {
  const batch = orders.hash(0, 3, [record(10, null, "x"), record(11, null, "y")]);
  expect(batch.ids).toBeNull();
  expect(batch.payloads).toBeNull();
  expect([...batch.offsets]).toEqual([10, 11]);
  expect(pair(orders.hash(0, 3, [record(10, null, "other payload")]))).toBe(pair(batch, 0));
});

test("delivery keys differ by topic, topic generation, partition, offset and dedup epoch", () => {
  const far = 2 ** 32;
  const pairs = [
    pair(orders.hash(0, 3, [record(10)])),
    pair(orders.hash(0, 4, [record(10)])),
    pair(orders.hash(1, 3, [record(10)])),
    pair(orders.hash(0, 3, [record(11)])),
    pair(orders.hash(0, 3, [record(10 + far)])),
    pair(orders.hash(0, 3, [record(10 + 2 * far)])),
    pair(new BatchHasher(hash, 1, [topic("orders")]).hash(0, 3, [record(10)])),
    pair(new BatchHasher(hash, 0, [topic("orders", 2)]).hash(0, 3, [record(10)])),
  ];
  expect(new Set(pairs).size).toBe(pairs.length);
});

test("a task id has the same hash in all partitions of its topic, and other hashes in other topics and dedup epochs", () => {
  const here = orders.hash(0, 3, [record(10, "t-1")]);
  expect(pair(orders.hash(0, 9, [record(77, "t-1")]))).toBe(pair(here));
  expect(pair(orders.hash(1, 3, [record(10, "t-1")]))).not.toBe(pair(here));
  expect(pair(new BatchHasher(hash, 1, [topic("orders")]).hash(0, 3, [record(10, "t-1")]))).not.toBe(pair(here));
  expect(pair(orders.hash(0, 3, [record(10, "t-2")]))).not.toBe(pair(here));
});

test("a task id that looks like a delivery key has another hash", () => {
  const key = pair(orders.hash(0, 3, [record(10)]));
  for (const text of ["orders@1:3:10", "orders:3:10", "orders@1:3", "10"]) {
    expect(pair(orders.hash(0, 3, [record(10, text)]))).not.toBe(key);
  }
});

type Texts = Readonly<Record<string, string | undefined>>;

function withHeaders(offset: number, headers: Texts): TaskRecord {
  const present = Object.entries(headers).flatMap(([name, text]) =>
    text === undefined ? [] : [[name, Buffer.from(text)]],
  );
  return Object.assign(record(offset), { headers: Object.fromEntries(present) });
}

function deadLetter(offset: number, headers: Texts): TaskRecord {
  return withHeaders(offset, {
    "vouch-task-id": "t-1",
    "vouch-origin": "orders:0:1",
    "vouch-reason": "unknown",
    ...headers,
  });
}

/** What the group "billing" makes of these records of `orders`, and its warnings. */
function read(records: readonly TaskRecord[], { dedupEpoch = 0, hashesIds = false } = {}) {
  const warnings: string[] = [];
  const plain = tasksOf()[0]!;
  const task = hashesIds ? withHashedIds(plain) : plain;
  const log = (_: string, message: string): void => void warnings.push(message);
  const redriveReader = new RedriveReader(task, { group: "billing", dedupEpoch, identityOf: () => "x7", log });
  const hasher = new BatchHasher(hash, dedupEpoch, [{ ...topic("orders"), taskId: task.taskId, redriveReader }]);
  return { ...hasher.hash(0, 0, records), warnings };
}

const RUN = { "vouch-decision": "run" };
const OURS = { "vouch-group": "billing", "vouch-dedup-epoch": "0" };

test("in a new dedup epoch, earlier dead letters say whether their task is in doubt, and decisions no longer overrule rows", () => {
  const records = [
    deadLetter(5, {}),
    deadLetter(6, { "vouch-dedup-epoch": "0", ...RUN }),
    deadLetter(7, { "vouch-dedup-epoch": "1", ...RUN }),
    deadLetter(8, { "vouch-origin": "payments:0:1", "task-id": "t-1" }), // another topic's dead letter is a new task
  ];
  expect([...read(records.slice(0, 2)).decisions!.keys()]).toEqual([6]);
  const second = read(records, { dedupEpoch: 1 });
  expect([...second.decisions!.keys()]).toEqual([7]);
  expect([...second.earlierDeadLetters!]).toEqual([
    [5, { origin: [0, 1], isUnknown: true, older: "dead-letter" }],
    [6, { origin: [0, 1], isUnknown: false, older: "dead-letter" }],
  ]);
});

test("J6: a redriven parked record without a decision is in doubt, also if the cell has forgotten its id", () => {
  const records = [
    deadLetter(5, OURS),
    deadLetter(6, { ...OURS, ...RUN }),
    deadLetter(7, { ...OURS, "vouch-reason": "attempts" }),
  ];
  expect([...read(records).earlierDeadLetters!]).toEqual([[5, { origin: null, isUnknown: true, older: "nothing" }]]);
});

test("J6: a dead letter is skipped only in its origin topic, and only if it is for another group", () => {
  const mail = { ...OURS, ...RUN, "vouch-group": "mail" };
  const { passedBy, ids, decisions } = read([
    deadLetter(0, mail),
    deadLetter(1, { ...mail, "vouch-origin": undefined, "vouch-task-id": "orders@other:0:1" }),
    deadLetter(2, { ...mail, "vouch-origin": "payments:0:1" }),
    deadLetter(3, { ...mail, "vouch-origin": undefined }),
    deadLetter(4, { ...mail, "vouch-group": undefined }),
    deadLetter(5, { ...mail, "vouch-group": "billing" }),
  ]);
  expect([...passedBy!.keys()]).toEqual([0, 1]);
  expect(ids).toEqual([null, null, null, "t-1", "t-1", "t-1"]);
  expect([...decisions!.keys()]).toEqual([4, 5]);
});

const CONNECT = {
  "__connect.errors.topic": "orders",
  "__connect.errors.partition": "2",
  "__connect.errors.offset": "9",
};

test.each<[Texts, PositionInTopic | undefined, string]>([
  [{}, [0, 1], ""],
  [{ "vouch-parked-at": "orders.later:2:40" }, [LATER_FROM + 2, 40], ""],
  [{ "vouch-parked-at": "orders:3:4" }, [3, 4], ""],
  [{ "vouch-parked-at": "orders.later:99999:4" }, [0, 1], ""],
  [{ "vouch-origin": undefined, ...CONNECT }, [2, 9], "its other headers name the origin"],
  [{ "vouch-origin": "", "vouch-task-id": "orders@x7:1:8" }, [1, 8], "its other headers name the origin"],
  [{ "vouch-origin": "orders:0:99999999999999999" }, undefined, "does not say which record was parked"],
  [{ "vouch-origin": undefined }, undefined, "does not say which record was parked"],
  [{ "vouch-decision": "yes" }, undefined, 'vouch-decision is ignored: expected "run", got "yes"'],
])("J8: a decision with the headers %j is about the record %j", (headers, place, warning) => {
  const { decisions, warnings } = read([deadLetter(5, { ...OURS, ...RUN, ...headers })]);
  expect(decisions!.get(5)).toEqual(place);
  expect(warnings.at(-1) ?? "").toEndWith(warning);
  expect(warnings.length > 0).toBe(warning !== "");
});

test("J6: a dead letter that lost its task id gets that of its origin, but one of 5c06555 stays a new task", () => {
  const bare = { "vouch-task-id": undefined };
  const lost = read([deadLetter(5, { ...OURS, ...bare }), deadLetter(6, { ...OURS, ...bare, "task-id": "own" })]);
  expect(lost.ids).toEqual(["orders@x7:0:1", "own"]);
  expect(lost.warnings).toEqual(Array(2).fill(expect.stringContaining("a redriven dead letter lacks vouch-task-id")));
  expect(read([deadLetter(5, bare)])).toMatchObject({ ids: null, warnings: [] });
});

test("a record of Kafka Connect's dead letter queue does not count as a dead letter of Vouch", () => {
  expect(read([withHeaders(5, CONNECT)])).toMatchObject({ ids: null, warnings: [] });
});

test("J6: a second task id changes the payload's hash, and is reported", () => {
  const { payloads, ids, warnings } = read(
    ["t-1", "t-2", "t-2"].map((id, i) => deadLetter(i, { ...OURS, "task-id": id })),
  );
  expect(ids).toEqual(["t-1", "t-1", "t-1"]);
  expect<Uint32Array>(payloads!.slice(0, 2)).toEqual(orders.hash(0, 0, [record(1, "t-1")]).payloads!);
  expect(payloads!.slice(2, 4)).not.toEqual(payloads!.slice(0, 2));
  expect(payloads!.slice(2, 4)).toEqual(payloads!.slice(4, 6));
  expect(warnings).toEqual(Array(2).fill(expect.stringContaining("a record has two task ids")));
});

test("the digest of a record's own id is no second id", () => {
  const hashed = deadLetter(5, { ...OURS, "task-id": "t-1", "vouch-task-id": hashedTaskId("t-1") });
  expect(read([hashed], { hashesIds: true }).warnings).toEqual([]);
});

test("ids and payload hashes stand at the index of their record", () => {
  const batch = orders.hash(0, 0, [record(1), record(2, "a", "p1"), record(3), record(4, "b", "p2")]);
  expect(batch.ids).toEqual([null, "a", null, "b"]);
  const payloads = batch.payloads!;
  expect([payloads[0], payloads[1], payloads[4], payloads[5]]).toEqual([0, 0, 0, 0]);
  const again = orders.hash(0, 0, [record(9, "z", "p1")]).payloads!;
  expect([...payloads.subarray(2, 4)]).toEqual([...again]);
  expect([...payloads.subarray(6, 8)]).not.toEqual([...again]);
});

test("keys are hashed only in a topic that uses them, alike in all partitions, and 0 means no key", () => {
  const records = [record(1, "a"), record(2, "b"), record(3), record(4, "a"), record(5, "")];
  expect(orders.hash(0, 3, records).keys).toBeNull();
  const hasher = new BatchHasher(hash, 0, [{ ...topic("accounts"), usesKeys: true }]);
  const [a, b, none, again, empty] = hasher.hash(0, 3, records).keys!;
  expect([none, again]).toEqual([0, a]);
  expect(new Set([a, b, none, empty]).size).toBe(4);
  expect([...hasher.hash(0, LATER_FROM + 1, [record(9, "b")]).keys!]).toEqual([b!]);
});
