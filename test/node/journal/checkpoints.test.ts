import { decode, encode } from "@msgpack/msgpack";
import { expect, test } from "bun:test";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { IdMemory } from "../../../src/core/journal/id-memory.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { JournalOutcome, DedupClass } from "../../../src/core/protocol/outcomes.ts";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { Journal } from "../../../src/node/journal/journal.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { hashedTopics } from "../../support/named-topics.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import { encodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";

const HEAD = { group: "vouch", dedupEpoch: 0, hashing: "seed 0", named: 0 };
const NO_WORDS = new Uint32Array(0);
const NO_BYTES = new Uint8Array(0);
const COLUMNS = {
  attempts: NO_BYTES,
  runMs: NO_WORDS,
  agoMs: NO_WORDS,
  payloads: NO_WORDS,
  firsts: new Float64Array(0),
};
const TOPICS = ["orders", "mails"];
const hashed = TOPICS.map((name) => ({ name, generation: 1, taskId: () => null }));
const hasher = new BatchHasher(await loadKeyHash(0), 0, hashed);

/** Returns a record with one task. Task 7 has the id `id-7`. Every tenth task was parked. */
function recordOf(number: number, node: string, topic = 0, end: JournalOutcome = JournalOutcome.parked): Uint8Array {
  const tasks = {
    topic: TOPICS[topic]!,
    partition: number % 3,
    offsets: { base: number, count: 1, deltas: NO_WORDS },
    ends: number % 10 === 0 ? Uint8Array.of(end) : NO_BYTES,
    hashes: hashOf(number, topic),
    ids: [`id-${number}`],
    ...COLUMNS,
  };
  return encodeJournal({ ...HEAD, node, boot: "b", atMs: number }, [tasks])[0]!;
}

function hashOf(number: number, topic = 0): Uint32Array {
  return Uint32Array.from(hasher.taskIdPair(topic, `id-${number}`));
}

class Node implements AsyncDisposable {
  readonly ids = new IdMemory({
    remember: 400_000,
    generations: 5,
    capacityPerGeneration: 100_000,
    falsePositiveRate: 1e-3,
    seed: 7,
  });
  /** How many records and how many checkpoints the core got. */
  readonly got = { records: 0, lists: 0 };
  readonly journal: Journal;

  constructor(topic: DirectTopic, node: string) {
    this.journal = new Journal({
      topic,
      name: "journal",
      lost: "",
      remember: 400_000,
      head: { group: "vouch", dedupEpoch: 0, node, hashing: "seed 0" },
      names: new PartitionNames(hashedTopics(...TOPICS)),
      hasher,
      idAt: () => "",
      deadLetterTopicAt: () => "",
      onFatal: (error) => expect.unreachable(error.message),
      recordLoss: () => Promise.resolve(),
      post: (event) => this.#take(event),
      log: (_, message) => expect(message).toBe(""),
    });
  }

  #take(event: CoreEvent): void {
    if (event.type !== "journal-read") return;
    this.got.records += event.entries.length;
    if (event.listed === undefined) this.ids.read(event.entries, event.next, event.skipped);
    else {
      this.ids.readList(event.listed, event.next);
      this.got.lists++;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.journal.close();
  }
}

const PART = 33_000;
/** Where the journal ends after each part. A node adds one record to each part: the checkpoint. */
const ends = [1, 2, 3].map((parts) => parts * (PART + 1));

/** Counts the tasks that the node does not find. `shift`: how many of the first records the journal lacks. */
function missing({ ids }: Node, parts: number, shift = 0): number {
  let count = 0;
  for (let number = shift; number < parts * PART; number++) {
    const [hi, lo] = hashOf(number) as unknown as [number, number];
    const offset = number + Math.floor(number / PART) - shift;
    const word = number % 10 === 0 ? DedupClass.unknown : DedupClass.executed;
    if (!ids.has(hi, lo) || !ids.find(hi, lo).some((row) => row.offset === offset && row.outcomeClass === word))
      count++;
  }
  return count;
}

test("J4: a starting node reads checkpoints and only the newest records, and knows every task id in the journal [long]", async () => {
  await using folder = await temporaryFolder("vouch-id-lists");
  const log = openEmbeddedTaskLog({ directory: folder.path });
  await using _closesLast = { [Symbol.asyncDispose]: () => log.close() };
  for (const name of ["journal", "copy"]) await log.admin().createTopic(name, 1);
  const topic = log.journal("journal");
  const append = async (part: number, node: string): Promise<void> => {
    await topic.append(Array.from({ length: PART }, (_, i) => recordOf(PART * part + i, node)));
  };
  {
    await using first = new Node(log.journal("journal"), "n1");
    for (const part of [0, 1]) {
      await append(part, "n1");
      await until(() => first.ids.readTo === ends[part]);
    }
    expect(missing(first, 2)).toBe(0);
  }
  {
    await using second = new Node(log.journal("journal"), "n2");
    await until(() => second.ids.readTo === ends[1]);
    expect(second.got.lists).toBe(1);
    expect(missing(second, 2)).toBe(0);
    await append(2, "n2"); // a node that read a checkpoint when it started can write the next one
    await until(() => second.ids.readTo === ends[2]);
  }

  await using third = new Node(log.journal("journal"), "n1");
  await until(() => third.ids.readTo === ends[2]);
  expect(third.got.lists).toBe(2);
  expect(third.got.records).toBeLessThan(PART + 1_000);
  expect(missing(third, 3)).toBe(0);
  expect((await topic.ends()).logEnd).toBe(ends[2]!); // n1 does not write its checkpoints again
  const place = { topic: "orders", partition: 1, offset: 1_000 }; // its row is in a record that the node did not read
  expect((await third.journal.search.findByPosition(place))[0]?.taskId).toBe("id-1000");

  // The copy lacks the first 3 records. So its records have other offsets than the checkpoints say.
  const copy = log.journal("copy");
  for (let at = 3; at < ends[2]!;) {
    const { records, next } = await topic.read(at, 1);
    await copy.append(records.map(({ value }) => value!.slice()));
    at = next;
  }
  await using moved = new Node(copy, "n4");
  await until(() => moved.ids.readTo === ends[2]! - 3);
  expect(moved.got.lists).toBe(0);
  expect(missing(moved, 3, 3)).toBe(0);
});

/**
 * Returns a node that starts on a journal with one checkpoint. A checkpoint of b037386 `lacks` its details, and one of
 * 0.6.0 its kinds.
 */
async function startOnCheckpoint(
  first: readonly Uint8Array[],
  lacks?: "details" | "kinds",
): Promise<Pick<Node, "ids" | "got">> {
  await using folder = await temporaryFolder("vouch-id-lists");
  const log = openEmbeddedTaskLog({ directory: folder.path });
  await using _closesLast = { [Symbol.asyncDispose]: () => log.close() };
  await log.admin().createTopic("journal", 1);
  const topic = log.journal("journal");
  const toOld = (value: Uint8Array): Uint8Array => {
    const record = decode(value) as { list?: { details?: { kinds?: unknown } } };
    if (lacks === "details") delete record.list?.details;
    if (lacks === "kinds") delete record.list?.details?.kinds;
    return encode(record);
  };
  {
    const own = log.journal("journal");
    const append = own.append.bind(own);
    await using writer = new Node(Object.assign(own, { append: (all: Uint8Array[]) => append(all.map(toOld)) }), "n1");
    await Bun.sleep(50); // a node writes checkpoints only for records that came after its start
    await topic.append([...first, ...Array.from({ length: PART - first.length }, (_, i) => recordOf(100 + i, "n1"))]);
    await until(() => writer.ids.readTo === PART + 1);
  }
  const empty = { ...HEAD, vouch: 1, node: "n2", at: 0, newestList: PART, tasks: [] };
  const end = await topic.append(Array.from({ length: PART }, () => encode(empty)));
  await using node = new Node(log.journal("journal"), "n3");
  await until(() => node.ids.readTo === end);
  return node;
}

const MIXED = [
  recordOf(1, "n1"),
  recordOf(10, "n1", 1, JournalOutcome.hanging),
  recordOf(2, "n1"),
  recordOf(11, "n1", 1),
];

for (const isOld of [false, true]) {
  const what = isOld ? "skips a list of b037386 with two topics" : "reads a list with two topics";
  test(`J12: a starting node ${what}, and has each id in its own window, and the open hang${isOld ? " [long]" : ""}`, async () => {
    const { ids, got } = await startOnCheckpoint(MIXED, isOld ? "details" : undefined);
    expect(got.lists).toBe(isOld ? 0 : 1);
    expect(ids.windows).toMatchObject([
      { topic: 0, ids: PART - 2, offset: 0 },
      { topic: 1, ids: 2, offset: 1 },
    ]);
    const [hi, lo] = hashOf(10, 1) as unknown as [number, number];
    expect(ids.find(hi, lo, 1)).toEqual([{ offset: 1, outcomeClass: DedupClass.unknown }]);
    expect(ids.hangs.findForTask(1, hi, lo, "id-10")).toMatchObject([{ on: "n1/b" }]);
  });
}

test("J12: a starting node reads a checkpoint of b037386 that has only one topic [long]", async () => {
  const { ids, got } = await startOnCheckpoint([], "details");
  expect(got.lists).toBe(1);
  expect(ids.windows).toMatchObject([{ topic: 0, ids: PART }]);
});

test.each([
  ["reads a checkpoint with decisions [long]", undefined, 1],
  ["skips a checkpoint of 0.6.0 with decisions", "kinds", 0],
] as const)("J4: a starting node %s, and keeps the doubt between them", async (_, lacks, lists) => {
  const { cancelling, rescheduled, parked, cancelled } = JournalOutcome;
  const life = [cancelling, rescheduled, cancelling, rescheduled, parked, cancelled];
  const { ids, got } = await startOnCheckpoint(
    [recordOf(1, "n1"), ...life.map((end) => recordOf(10, "n1", 1, end))],
    lacks,
  );
  expect(got.lists).toBe(lists);
  expect(ids.find(...hasher.taskIdPair(1, "id-10"), 1)).toContainEqual({ offset: 5, outcomeClass: DedupClass.unknown });
});
