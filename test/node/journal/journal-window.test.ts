/** The dedup window survives restarts and the journal's retention (J12). */
import { expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { IdMemory } from "../../../src/core/journal/id-memory.ts";
import { findFirstRunOfRow, type JournalEntry } from "../../../src/core/protocol/rows.ts";
import { offsetAt } from "../../../src/core/protocol/offsets.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { DedupWindowMonitor } from "../../../src/node/operations/alarms/dedup-window-monitor.ts";
import type { Age } from "../../../src/node/journal/journal-ages.ts";
import { Journal } from "../../../src/node/journal/journal.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import type { DirectTopic, TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import { decodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";
import { hashedTopics } from "../../support/named-topics.ts";
import { temporaryFolder, type TemporaryFolder } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";

const TOPICS = ["payments", "clicks"];
const [PAYMENTS, CLICKS] = [0, 1];
const REMEMBER = 100;
const FILTER = { remember: REMEMBER, generations: 5, capacityPerGeneration: 32, falsePositiveRate: 1e-3, seed: 7 };
const SMALL: Age = { bytes: 20_000, ms: Infinity };
const hashed = TOPICS.map((name) => ({ name, generation: 1, taskId: () => null }));
const hasher = new BatchHasher(await loadKeyHash(0), 0, hashed);

function hashOf(topic: number, id: string): [number, number] {
  return [...hasher.taskIdPair(topic, id)] as [number, number];
}

class Node {
  readonly ids: IdMemory;
  readonly journal: Journal;
  polls = true;
  readonly #topic: DirectTopic;
  #answer: (event: CoreEvent) => void = () => undefined;

  constructor(topic: DirectTopic, remember: number) {
    this.ids = new IdMemory({ ...FILTER, remember, capacityPerGeneration: Math.ceil(0.32 * remember) });
    this.#topic = topic;
    this.journal = new Journal({
      topic,
      name: "journal",
      lost: "",
      remember,
      head: { group: "vouch", dedupEpoch: 0, node: "n1", boot: "b1", hashing: "seed 0" },
      names: new PartitionNames(hashedTopics(...TOPICS)),
      hasher,
      idAt: () => "",
      deadLetterTopicAt: () => "",
      onFatal: (error) => expect.unreachable(error.message),
      recordLoss: () => Promise.resolve(),
      post: (event) => {
        if (event.type === "journal-read") this.ids.read(event.entries, event.next, event.skipped);
        else if (event.type === "rows-written" || event.type === "rows-found") this.#answer(event);
      },
      log: (_, message) => expect(message).toBe(""),
    });
  }

  async readAll(): Promise<this> {
    const { logEnd } = await this.#topic.ends();
    await until(() => this.ids.readTo >= logEnd, { everyMs: 2 });
    if (this.polls) this.journal.poll(this.ids, null);
    return this;
  }

  #ask(ask: () => void): Promise<CoreEvent> {
    return new Promise((resolve) => {
      this.#answer = resolve;
      ask();
    });
  }

  /** Writes one record. Without `ids`, it has 1,000 tasks without an id. */
  async ended(
    topic: number,
    ids: readonly string[],
    ends: readonly JournalOutcome[] = [],
    firsts: number[] = [],
  ): Promise<void> {
    const rows = {
      ...ONE_ROW,
      partitionId: toPartitionId(topic, 0),
      offsets: { ...ONE_ROW.offsets, base: 50, count: ids.length || 1_000 },
      runMs: new Uint32Array(ids.length === 0 ? 1_000 : 0),
      hashes: Uint32Array.from(ids.flatMap((id) => hashOf(topic, id))),
      ends: Uint8Array.from(ends),
      firsts: Float64Array.from(firsts),
      ids,
    };
    await this.#ask(() => void this.journal.write({ type: "write-rows", number: 0, rows: [rows] }));
    await this.readAll();
  }

  async clicks(from: number, to: number): Promise<void> {
    for (let first = from; first < to; first += 100)
      await this.ended(
        CLICKS,
        Array.from({ length: 100 }, (_, i) => `click-${first + i}`),
      );
  }

  /** Lets the node lead until it has written a snapshot. */
  async snapshot(retention = SMALL): Promise<void> {
    const before = this.journal.window.start?.snapshot;
    await until(
      () => {
        this.journal.poll(this.ids, retention);
        return this.journal.window.start?.snapshot !== before;
      },
      { everyMs: 2 },
    );
  }

  /** The records with the rows of this id, read as the leader reads them to compare the full id (J5). */
  async recordsOf(topic: number, id: string): Promise<JournalEntry[]> {
    const records: JournalEntry[] = [];
    const offsets = this.ids.find(...hashOf(topic, id)).map(({ offset }) => offset);
    for (const offset of offsets.sort((a, b) => a - b)) {
      const event = await this.#ask(() => void this.journal.readAgain({ type: "read-rows", offset }));
      if (event.type === "rows-found") records.push(...event.entries.filter((entry) => entry.offset === offset));
    }
    return records;
  }

  async endsOf(topic: number, id: string): Promise<number[]> {
    const rows = (await this.recordsOf(topic, id)).flatMap((entry) => entry.rows);
    return rows.map(({ ids, ends }) => (ids.includes(id) ? (ends[ids.indexOf(id)] ?? JournalOutcome.executed) : 0));
  }
}

/** A journal on the embedded log, which has no retention. So `logStart` hides the records before it. */
class Log implements AsyncDisposable {
  logStart = 0;
  readonly #folder: TemporaryFolder;
  readonly #log: ReturnType<typeof openEmbeddedTaskLog>;
  readonly #nodes: Node[] = [];

  private constructor(folder: TemporaryFolder) {
    this.#folder = folder;
    this.#log = openEmbeddedTaskLog({ directory: folder.path });
  }

  static async open(): Promise<Log> {
    const log = new Log(await temporaryFolder("vouch-window"));
    await log.#log.admin().createTopic("journal", 1);
    return log;
  }

  topic(): DirectTopic {
    const topic = this.#log.journal("journal");
    return {
      append: (values) => topic.append(values),
      close: () => topic.close(),
      ends: async () => ({ ...(await topic.ends()), logStart: this.logStart }),
      read: async (position, waitMs) => {
        const part = { ...(await topic.read(position, Math.min(waitMs, 10))), logStart: this.logStart };
        return position < this.logStart ? { ...part, records: [], next: position } : part;
      },
    };
  }

  start(remember = REMEMBER): Promise<Node> {
    this.#nodes.push(new Node(this.topic(), remember));
    return this.#nodes.at(-1)!.readAll();
  }

  async values(): Promise<Uint8Array[]> {
    const [topic, values] = [this.topic(), [] as Uint8Array[]];
    for (const { logEnd } = await topic.ends(); this.logStart + values.length < logEnd;)
      for (const { value } of (await topic.read(this.logStart + values.length, 0)).records) values.push(value!.slice());
    return values;
  }

  /** Deletes all records that the newest snapshot replaces. */
  async deleteOld(): Promise<void> {
    const ends = (await this.values()).map((value) => decodeJournal(value)?.snapshot);
    this.logStart = ends.findLast((end) => end !== undefined && "to" in end)!.to;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map(({ journal }) => journal.close()));
    await this.#log.close();
    await this.#folder.remove();
  }
}

test("a node that starts knows a payment that came before many times more clicks than the cell remembers", async () => {
  await using log = await Log.open();
  const first = await log.start();
  await first.ended(PAYMENTS, ["pay-7"]);
  await first.clicks(0, 800);
  expect(await (await log.start()).endsOf(PAYMENTS, "pay-7")).toEqual([JournalOutcome.executed]);
});

test("the first records of a journal say where the window begins, although their writer has not polled", async () => {
  await using log = await Log.open();
  const first = await log.start();
  first.polls = false;
  await first.ended(PAYMENTS, ["pay-7"]);
  await first.clicks(0, 800);
  expect(await (await log.start()).endsOf(PAYMENTS, "pay-7")).toEqual([JournalOutcome.executed]);
});

test("rows without ids fill the journal again and again: all nodes keep the rows of a payment, in their order", async () => {
  await using log = await Log.open();
  const [leader, follower] = [await log.start(), await log.start()];
  await leader.ended(PAYMENTS, ["pay-7"], [JournalOutcome.parked]);
  await leader.ended(PAYMENTS, ["pay-7"]);
  const before = await leader.recordsOf(PAYMENTS, "pay-7");
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 4; i++) await leader.ended(CLICKS, []);
    await leader.snapshot();
    await follower.readAll();
    await log.deleteOld();
  }
  expect(log.logStart).toBeGreaterThan(8);
  for (const node of [leader, follower, await log.start()]) {
    expect(await node.endsOf(PAYMENTS, "pay-7")).toEqual([JournalOutcome.parked, JournalOutcome.executed]);
    expect(await node.recordsOf(PAYMENTS, "pay-7")).toMatchObject(before.map(({ offset, atMs }) => ({ offset, atMs })));
    const found = await node.journal.search.findByIds([0, 1], [{ topic: "payments", id: "pay-7" }]);
    expect(found.map(({ end }) => end)).toEqual(["parked", "executed"]);
    expect(node.journal.window.takeRetentionLoss(node.ids)).toBeNull();
  }
});

test.each([
  ["smaller", REMEMBER, 10 * REMEMBER],
  ["larger", 10 * REMEMBER, REMEMBER],
])("after a snapshot of a node with a %s --remember, all nodes know the smaller window", async (_, first, second) => {
  await using log = await Log.open();
  const [leader, follower] = [await log.start(first), await log.start(second)];
  await leader.ended(PAYMENTS, ["pay-7"]);
  await leader.clicks(0, 800);
  for (const writer of [leader, follower]) {
    await writer.readAll();
    for (let i = 0; i < 4; i++) await writer.ended(CLICKS, []);
    await writer.snapshot();
    await log.deleteOld();
    for (const node of [leader, follower, await log.start(first), await log.start(second)]) {
      await node.readAll();
      expect(await node.endsOf(PAYMENTS, "pay-7")).toEqual([JournalOutcome.executed]);
      for (const click of [800 - (REMEMBER - 1), 799])
        expect(await node.recordsOf(CLICKS, `click-${click}`)).toHaveLength(1);
      expect(node.journal.window.takeRetentionLoss(node.ids)).toBeNull();
    }
  }
});

test("a snapshot leaves out forgotten ids and surplus rows, and keeps the details of the others", async () => {
  await using log = await Log.open();
  const leader = await log.start();
  for (let i = 0; i < 4; i++) await leader.ended(PAYMENTS, ["often"], [JournalOutcome.dead]);
  const firsts = [0, 1, 0, 0, 0, 0, 2, 0, 0, 0];
  await leader.ended(PAYMENTS, ["often", "once"], [JournalOutcome.conflict, JournalOutcome.duplicate], firsts);
  for (let i = 0; i < 2; i++) await leader.ended(PAYMENTS, ["often"], [JournalOutcome.dead]);
  await leader.clicks(0, 500);
  await leader.snapshot({ bytes: 100, ms: Infinity });
  await log.deleteOld();
  const node = await log.start();
  const [rows] = (await node.recordsOf(PAYMENTS, "once"))[0]!.rows;
  expect([rows!.ids, offsetAt(rows!.offsets, 0), findFirstRunOfRow(rows!, 0)?.offset]).toEqual([["once"], 51, 2]);
  expect(await node.endsOf(CLICKS, "click-401")).toEqual([JournalOutcome.executed]);
  expect(await node.endsOf(CLICKS, "click-0")).toEqual([]);
});

test("a journal that deletes by age gets a snapshot although nothing is written, and an open hang stays open", async () => {
  await using log = await Log.open();
  const leader = await log.start();
  await leader.ended(PAYMENTS, ["over", "open"], [JournalOutcome.hanging, JournalOutcome.hanging]);
  await leader.ended(PAYMENTS, ["over"], [JournalOutcome.hangEnded]);
  await leader.snapshot({ bytes: Infinity, ms: 400 });
  await log.deleteOld();
  expect(log.logStart).toBe(2);
  const { hangs } = (await log.start()).ids;
  expect(hangs.findForTask(PAYMENTS, ...hashOf(PAYMENTS, "over"), "over")).toEqual([]);
  expect(hangs.findForTask(PAYMENTS, ...hashOf(PAYMENTS, "open"), "open")).toMatchObject([{ on: "n1/b1" }]);
});

test("J11: a copy of the journal has lower offsets, and its snapshot still counts", async () => {
  await using log = await Log.open();
  const leader = await log.start();
  await leader.ended(PAYMENTS, ["pay-7"]);
  for (let i = 0; i < 4; i++) await leader.ended(CLICKS, []);
  await leader.snapshot();
  await log.deleteOld();
  await leader.ended(PAYMENTS, ["pay-8"]);
  await leader.clicks(0, 400);

  await using copy = await Log.open();
  await copy.topic().append(await log.values());
  const moved = await copy.start();
  await moved.ended(PAYMENTS, ["pay-9"]);
  const second = await copy.start();
  await moved.snapshot({ bytes: Infinity, ms: Infinity });
  for (const node of [moved, await second.readAll(), await copy.start()]) {
    for (const id of ["pay-7", "pay-8", "pay-9"])
      expect(await node.endsOf(PAYMENTS, id)).toEqual([JournalOutcome.executed]);
    expect(node.journal.window.takeRetentionLoss(node.ids)).toBeNull();
  }
});

function watching({ journal, ids }: Node, settings: Partial<TopicDurability> = {}) {
  const warnings: string[] = [];
  const durability = (): TopicDurability => ({ retentionMs: -1, retentionBytes: -1, ...settings }) as TopicDurability;
  const windows = new DedupWindowMonitor({
    journal,
    journalTopic: "journal",
    remember: REMEMBER,
    canRemember: () => true,
    topics: TOPICS,
    tasks: [],
    admin: () => ({
      describeDurability: () => Promise.resolve(new Map([["journal", durability()]])),
      close: () => Promise.resolve(),
    }),
    log: (_, message) => void warnings.push(message),
  });
  const look = (now: number): string[] => windows.poll(ids, true, now).map(({ message }) => message);
  return { look, warnings };
}

const alarmOf = (gone: string): string[] => [
  expect.stringContaining(`the cell should remember, so their duplicates can run again. Gone: ${gone}. `),
];

test("the retention deletes remembered rows all the same: a running node and a starting one raise an alarm", async () => {
  await using log = await Log.open();
  const first = await log.start();
  await first.ended(PAYMENTS, ["pay-7", "pay-8", "pay-9"]);
  await first.ended(PAYMENTS, ["pay-9"]);
  const running = watching(first);
  expect(running.look(0)).toEqual([]);
  log.logStart = 1;
  await first.clicks(0, 200);
  expect(running.look(1)).toEqual(alarmOf("2 task ids"));
  const alarm = alarmOf("1 record");
  const starting = watching(await log.start());
  expect([starting.look(0), starting.look(599_999), starting.look(600_000)]).toEqual([alarm, alarm, []]);
});

test("the retention deletes the whole journal while the cell is stopped: the starting node raises the alarm", async () => {
  await using log = await Log.open();
  await (await log.start()).clicks(0, 300);
  log.logStart = 3;
  expect(watching(await log.start()).look(0)).toEqual(alarmOf("3 records"));
});

test("the retention deletes the only snapshot: the alarm counts the task ids in it", async () => {
  await using log = await Log.open();
  const leader = await log.start();
  await leader.ended(PAYMENTS, ["pay-7", "pay-8"]);
  for (let i = 0; i < 4; i++) await leader.ended(CLICKS, []);
  await leader.snapshot();
  const { look } = watching(leader);
  log.logStart = leader.ids.readTo - 2; // all before the snapshot, whose newer records have no task ids
  await leader.ended(CLICKS, []);
  expect(look(0)).toEqual([]);
  log.logStart++;
  await leader.ended(CLICKS, []);
  expect(look(1)).toEqual(alarmOf("2 task ids"));
});

test("an operator lowers the retention while the cell runs: the leader warns once, and writes a snapshot in time", async () => {
  await using log = await Log.open();
  const leader = await log.start();
  await leader.ended(PAYMENTS, ["pay-7"]);
  const settings = { retentionMs: -1 };
  const { look, warnings } = watching(leader, settings);
  let now = 0;
  for (; now < 100_000; now += 10_000, await Bun.sleep(1)) look(now);
  expect([warnings, leader.journal.window.start?.snapshot]).toEqual([[], undefined]);
  settings.retentionMs = 200;
  await until(() => look((now += 60_000)).length > 0 || leader.journal.window.start?.snapshot !== undefined, {
    everyMs: 2,
  });
  expect(warnings).toEqual([
    "the journal journal deletes rows early, so task ids are written forward more often: retention.ms is 200, should be -1",
  ]);
});

test("after the retention, a quiet topic is complete since its first row, and a copied journal since its first record", async () => {
  await using log = await Log.open();
  const node = await log.start();
  await node.ended(PAYMENTS, ["pay-7"]);
  const { window } = node.journal;
  expect(await window.completeSinceMs(0)).toBe(-Infinity);
  const [first] = await node.recordsOf(PAYMENTS, "pay-7");
  await Bun.sleep(2);
  for (let i = 0; i < 4; i++) await node.ended(CLICKS, []);
  await node.snapshot();
  await log.deleteOld();
  const values = await log.values();
  const { atMs: oldestMs } = decodeJournal(values[0]!)!;
  expect([await window.completeSinceMs(0), await window.completeSinceMs(Infinity)]).toEqual([first!.atMs, oldestMs]);

  await using copy = await Log.open();
  await copy.topic().append(values);
  expect(await (await copy.start()).journal.window.completeSinceMs(Infinity)).toBe(oldestMs);
});
