import { expect, test } from "bun:test";
import type { Coordinator, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { openJournalTopic, recordShutdown, recordLoss, recordMove } from "../../../src/node/journal/journal-topic.ts";
import type { DirectTopic } from "../../../src/backends/task-log/task-log.ts";
import type { NamedRows } from "../../../src/node/journal/format/journal-columns.ts";
import { encodeSpecial, encodeJournal, withFormerOffset } from "../../../src/node/journal/format/journal-record.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/servers/processes.ts";

const NAME = "vouch.journal";
const HEAD = { group: "vouch", dedupEpoch: 0, node: "n1", hashing: "seed 0", named: 0 };
const NO_WORDS = new Uint32Array(0);
const ROWS: NamedRows = {
  topic: "orders",
  partition: 0,
  offsets: { base: 0, count: 1, deltas: NO_WORDS },
  ends: new Uint8Array(0),
  attempts: new Uint8Array(0),
  runMs: NO_WORDS,
  agoMs: NO_WORDS,
  hashes: NO_WORDS,
  payloads: NO_WORDS,
  ids: [],
  firsts: new Float64Array(0),
};

/** A fake Kafka cluster. The coordinator is separate, because a cell keeps it when it moves to another cluster. */
class Cluster implements AsyncDisposable {
  readonly topic: DirectTopic;
  readonly #folder: TemporaryFolder;
  readonly #log: ReturnType<typeof openEmbeddedTaskLog>;

  private constructor(folder: TemporaryFolder, topicId: string) {
    this.#folder = folder;
    this.#log = openEmbeddedTaskLog({ directory: folder.path });
    const topic = this.#log.journal(NAME);
    this.topic = {
      append: (values) => topic.append(values),
      read: (position, maxWaitMs) => topic.read(position, maxWaitMs),
      ends: async () => ({ ...(await topic.ends()), topicId }),
      close: () => topic.close(),
    };
  }

  static async start(topicId: string): Promise<Cluster> {
    return new Cluster(await temporaryFolder("vouch-journal"), topicId);
  }

  open(coordinator: Records, more: Partial<Parameters<typeof openJournalTopic>[0]> = {}) {
    return openJournalTopic({
      coordinator,
      admin: this.#log.admin(),
      topic: this.topic,
      name: NAME,
      group: "vouch",
      journalIds: "readable",
      dedupEpoch: 0,
      remember: 1_000,
      taskTopics: [],
      ...more,
    });
  }

  rows(head: Partial<typeof HEAD> = {}): Promise<number> {
    return this.topic.append(encodeJournal({ ...HEAD, ...head, atMs: 1 }, [ROWS]));
  }

  async stops(coordinator: Records, node: string, atMs: number, others: readonly string[] = []): Promise<void> {
    await this.topic.append([encodeSpecial({ ...HEAD, atMs }, { closing: { incarnation: node, others } })]);
    await recordShutdown(coordinator, atMs);
  }

  /** Copies the first `count` records of the journal, as MirrorMaker does. */
  async copyTo(other: Cluster, count = Infinity): Promise<void> {
    const { records } = await this.topic.read(0, 0);
    const values = records.slice(0, count).map(({ value }) => value!);
    await other.open(new Records());
    await other.topic.append(values);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.topic.close();
    await this.#log.close();
    await this.#folder.remove();
  }
}

class Records implements Pick<Coordinator, "ensureTopic" | "replaceTopic" | "observe"> {
  readonly records: Record<string, TopicRecord> = {};
  ensureTopic = async (topic: string, initial: TopicRecord) => (this.records[topic] ??= initial);
  replaceTopic = async (topic: string, record: TopicRecord) => void (this.records[topic] = record);
  observe = async () => ({ members: [], leader: null });
}

async function refusal(opening: Promise<unknown>): Promise<string> {
  return opening.then(
    () => "",
    (error: Error) => error.message,
  );
}

test("J1: a node refuses a journal of another group, and a topic that is no journal", async () => {
  await using cluster = await Cluster.start("A");
  const coordinator = new Records();
  expect(await cluster.open(coordinator)).toEqual({ lost: "", moved: null });
  await cluster.rows();
  expect(await cluster.open(coordinator)).toEqual({ lost: "", moved: null });
  expect(await refusal(cluster.open(coordinator, { group: "shop" }))).toContain(
    "journal-topic: vouch.journal has the journal of consumer group vouch, expected an empty topic or the journal of shop",
  );
  await using other = await Cluster.start("B");
  await other.open(new Records());
  await other.topic.append([Buffer.from("an order")]);
  expect(await refusal(other.open(new Records()))).toContain(
    "vouch.journal has other records, expected an empty topic",
  );
});

test("hashed task ids cannot become readable again", async () => {
  await using cluster = await Cluster.start("A");
  const coordinator = new Records();
  await cluster.open(coordinator);
  await cluster.rows({ hashing: "seed 0:hashed" });
  expect(await cluster.open(coordinator, { journalIds: "hashed" })).toEqual({ lost: "", moved: null });
  expect(await refusal(cluster.open(coordinator))).toContain('journal-ids: expected "hashed"');
});

test("J10: a journal that was created again is lost, until a higher dedup epoch begins", async () => {
  const coordinator = new Records();
  await using before = await Cluster.start("A");
  await before.open(coordinator);
  await using created = await Cluster.start("B");
  expect(await created.open(coordinator)).toMatchObject({
    lost: expect.stringContaining("(its topic id was A, is B). Tasks with an id wait"),
    moved: null,
  });
  expect(await created.open(coordinator, { dedupEpoch: 1 })).toEqual({ lost: "", moved: null });
  expect(await created.open(coordinator, { dedupEpoch: 1 })).toEqual({ lost: "", moved: null });
});

test("J10: a node that starts later knows that the journal lacks a record, until the record is back or the dedup epoch rises", async () => {
  const coordinator = new Records();
  await using cluster = await Cluster.start("A");
  await cluster.open(coordinator);
  await cluster.rows(); // written at 1 ms
  await recordLoss(coordinator, { end: 1, atMs: 7 });
  expect((await cluster.open(coordinator)).lost).toContain(
    "lost its record at offset 0, written at 1970-01-01T00:00:00.007Z",
  );
  await cluster.topic.append([withFormerOffset(encodeJournal({ ...HEAD, atMs: 7 }, [ROWS])[0]!, 0)]);
  expect((await cluster.open(coordinator)).lost).toBe("");
  expect(coordinator.records["#journal"]!.lacks).toBeUndefined();
  await recordLoss(coordinator, { end: 1, atMs: 8 });
  await recordLoss(coordinator, null);
  expect((await cluster.open(coordinator)).lost).toBe("");
  await recordLoss(coordinator, { end: 1, atMs: 8 });
  expect((await cluster.open(coordinator)).lost).not.toBe("");
  expect((await cluster.open(coordinator, { dedupEpoch: 1 })).lost).toBe("");
});

test("a higher dedup epoch begins when no node leads the cell under the old one", async () => {
  const coordinator = new Records();
  await using cluster = await Cluster.start("A");
  await cluster.open(coordinator);
  const { observe } = coordinator;
  const leader = { nodeId: "n1", bootId: "1", epoch: 1 };
  coordinator.observe = async () => ({ members: [], leader }) as never;
  expect(await refusal(cluster.open(coordinator, { dedupEpoch: 1 }))).toContain("dedup epoch 1 begins when");
  coordinator.observe = observe;
  await cluster.open(coordinator, { dedupEpoch: 1 });
  expect(coordinator.records["#journal"]).toMatchObject({ dedupEpoch: 1, topicId: "A" });
});

test("J10: newer brokers report the topic's id for the first time: the journal still counts as the same", async () => {
  const coordinator = new Records();
  await using cluster = await Cluster.start("A");
  coordinator.records["#journal"] = { generation: 1, dedupEpoch: 0, startAt: "earliest" };
  expect(await cluster.open(coordinator)).toEqual({ lost: "", moved: null });
  expect(coordinator.records["#journal"].topicId).toBe("A");
});

test("J11: a cell moves with a copy of its journal that has the shutdown markers of the last stop", async () => {
  const coordinator = new Records();
  await using before = await Cluster.start("A");
  await before.open(coordinator);
  await before.rows();
  await before.stops(coordinator, "n1/1", 5); // an earlier stop, whose shutdown marker is not enough
  await before.rows();
  await before.stops(coordinator, "n1/2", 7, ["n2/2"]); // two nodes stop at the same time
  await before.stops(coordinator, "n2/2", 8, ["n1/2"]);
  for (const count of [1, 2, 3, 4]) {
    await using part = await Cluster.start("part");
    await before.copyTo(part, count);
    expect((await part.open(coordinator)).lost).toContain("not a complete copy");
  }
  await using after = await Cluster.start("B");
  await before.copyTo(after);
  const { lost, moved } = await after.open(coordinator);
  expect([lost, moved]).toEqual(["", expect.objectContaining({ topicId: "B" })]);
  await recordMove(coordinator, moved!);
  expect(await after.open(coordinator)).toEqual({ lost: "", moved: null });
});

test("J11: a tally after the last shutdown marker does not spoil a copy, and hides no row", async () => {
  const coordinator = new Records();
  await using before = await Cluster.start("A");
  await before.open(coordinator);
  await before.stops(coordinator, "n1/1", 7);
  await before.topic.append([encodeSpecial({ ...HEAD, atMs: 6 }, { tally: { startedMs: 1, toMs: 6, batches: [] } })]);
  await using complete = await Cluster.start("B");
  await before.copyTo(complete);
  expect((await complete.open(coordinator)).lost).toBe("");
  await before.rows();
  await using unfinished = await Cluster.start("C");
  await before.copyTo(unfinished);
  expect((await unfinished.open(coordinator)).lost).toContain("not a complete copy");
});

test("J11: a copy does not count if a node crashed after the others had stopped", async () => {
  const coordinator = new Records();
  await using before = await Cluster.start("A");
  await before.open(coordinator);
  await before.stops(coordinator, "n1/1", 7, ["n2/1"]);
  await using after = await Cluster.start("B");
  await before.copyTo(after);
  expect((await after.open(coordinator)).lost).toContain("not a complete copy");
});
