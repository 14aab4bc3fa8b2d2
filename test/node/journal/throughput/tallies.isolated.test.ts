/** Writers and readers of tallies on an embedded journal, with a clock that the tests move. */
import { afterEach, beforeEach, expect, setSystemTime, test } from "bun:test";
import { encode } from "@msgpack/msgpack";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { summarizeJournal } from "../../../../src/cli/recover/journal-summary.ts";
import { IdMemory } from "../../../../src/core/journal/id-memory.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { packNotes } from "../../../../src/node/journal/format/journal-notes.ts";
import { STEP_MS } from "../../../../src/admin/api/throughput.ts";
import { BatchHasher } from "../../../../src/node/hashing/batch-hasher.ts";
import { Journal } from "../../../../src/node/journal/journal.ts";
import { Day } from "../../../../src/node/journal/throughput/day.ts";
import { stepAt } from "../../../../src/node/journal/throughput/step-counts.ts";
import { type ReadTotals, ThroughputWriter } from "../../../../src/node/journal/throughput/throughput-writer.ts";
import { PartitionNames } from "../../../../src/node/topics/partition-names.ts";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { DirectTopic, TaskProducer } from "../../../../src/backends/task-log/task-log.ts";
import { RecordRefusedError } from "../../../../src/util/errors.ts";
import {
  decodeJournal,
  encodeJournal,
  encodeSpecial,
  withFormerOffset,
} from "../../../../src/node/journal/format/journal-record.ts";
import type { TopicCount } from "../../../../src/node/journal/format/journal-throughput.ts";
import { hashedTopics } from "../../../support/named-topics.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { until } from "../../../support/until.ts";
import { totalsOf } from "./deploys.ts";

const MINUTE_MS = 60_000;
const BEGIN_MS = Date.parse("2027-01-31T00:00:01Z");
const HEAD = { group: "vouch", dedupEpoch: 0, hashing: "seed 0" };
const hasher = new BatchHasher(await loadKeyHash(0), 0, [{ name: "orders", generation: 1, taskId: () => null }]);

let stack: AsyncDisposableStack;
let log: ReturnType<typeof openEmbeddedTaskLog>;
let topic: DirectTopic;
let tasks = 0;

beforeEach(async () => {
  setSystemTime(BEGIN_MS);
  tasks = 0;
  stack = new AsyncDisposableStack();
  const folder = stack.use(await temporaryFolder("vouch-tallies"));
  log = stack.adopt(openEmbeddedTaskLog({ directory: folder.path }), (opened) => opened.close());
  await log.admin().createTopic("journal", 1);
  topic = log.journal("journal");
});
afterEach(async () => {
  await stack.disposeAsync();
  setSystemTime();
});

const end = async (): Promise<number> => (await topic.ends()).logEnd;
const pass = (ms: number): void => {
  setSystemTime(Date.now() + ms);
};

interface NodeOptions {
  readonly remember?: number;
  readonly send?: (real: () => Promise<void>) => Promise<void>;
  readonly journal?: DirectTopic;
}

class Node {
  readonly journal: Journal;
  readonly writer: ThroughputWriter;
  readonly ids: IdMemory;
  readonly totals = new Map<string, number>();
  readonly seen = { records: 0, checkpoints: 0, totals: 0 };
  readonly logged: string[] = [];
  readonly #name: string;
  #sent: Promise<unknown> = Promise.resolve();

  constructor(node: string, { remember = 400_000, send = (real) => real(), journal }: NodeOptions = {}) {
    this.#name = node;
    const filter = { generations: 5, capacityPerGeneration: remember / 4, falsePositiveRate: 1e-3, seed: 7 };
    this.ids = new IdMemory({ remember, ...filter });
    this.journal = new Journal({
      topic: journal ?? log.journal("journal"),
      name: "journal",
      lost: "",
      remember,
      head: { ...HEAD, node },
      names: new PartitionNames(hashedTopics("orders")),
      hasher,
      idAt: () => "",
      deadLetterTopicAt: () => "",
      onFatal: (error) => expect.unreachable(error.message),
      recordLoss: () => Promise.resolve(),
      post: (event) => this.#take(event),
      log: (_, message) => this.logged.push(message),
    });
    stack.defer(() => this.journal.close());
    const real = log.producer();
    const producer: TaskProducer = {
      send: (...sent) => (this.#sent = send(() => real.send(...sent))) as Promise<void>,
      close: () => real.close(),
    };
    this.writer = new ThroughputWriter({
      node,
      journalTopic: "journal",
      producer,
      reader: this.journal.throughput,
      head: () => this.journal.headIfSettled,
      rank: () => 0,
      log: (_, message) => this.logged.push(message),
    });
  }

  static async start(name: string, options?: NodeOptions): Promise<Node> {
    const node = new Node(name, options);
    await until(() => node.journal.start.percent === null);
    await node.poll();
    return node;
  }

  #take(event: CoreEvent): void {
    if (event.type !== "journal-read") return;
    this.seen.records += event.entries.length;
    if (event.listed === undefined) return this.ids.read(event.entries, event.next, event.skipped);
    this.ids.readList(event.listed, event.next);
    this.seen.checkpoints++;
  }

  readonly readTotals: ReadTotals = () => {
    this.seen.totals++;
    return Array.from(this.totals, ([topic, failedAttempts]) => ({ topic, failedAttempts }));
  };

  fail(attempts: number, name = "orders"): void {
    this.totals.set(name, (this.totals.get(name) ?? 0) + attempts);
  }

  /** Writes one row. `id`: null for a task without one. */
  async row(offset: number, id: string | null, end: keyof typeof JournalOutcome, more: object = {}): Promise<void> {
    await topic.append([this.#record(offset, id, { ends: Uint8Array.of(JournalOutcome[end]), ...more })]);
    await this.catchUp();
  }

  #record(offset: number, id: string | null, more: object = {}): Uint8Array {
    const none = { ends: new Uint8Array(0), attempts: new Uint8Array(0), firsts: new Float64Array(0) };
    const [runMs, agoMs, payloads, deltas] = Array.from({ length: 4 }, () => new Uint32Array(0));
    const hashes = Uint32Array.from(id === null ? [] : hasher.taskIdPair(0, id));
    const offsets = { base: offset, count: 1, deltas };
    const ids = id === null ? [] : [id];
    const rows = { topic: "orders", partition: 0, offsets, hashes, ids, runMs, agoMs, payloads, ...none, ...more };
    return encodeJournal({ ...HEAD, node: this.#name, atMs: Date.now(), named: tasks++ }, [rows as never])[0]!;
  }

  /** Ends tasks, each with a record of its own. */
  async work(count: number): Promise<void> {
    await topic.append(Array.from({ length: count }, () => this.#record(tasks, `id-${tasks}`)));
    await this.catchUp();
  }

  async catchUp(): Promise<void> {
    const to = await end();
    this.journal.pace.hurry();
    await until(() => this.ids.readTo >= to);
  }

  /** Polls as often as a tally and a sum need, and waits for their writes. */
  async poll(): Promise<void> {
    for (let i = 0; i < 2; i++) {
      this.writer.poll(this.readTotals, Date.now(), false);
      await this.#sent.catch(() => undefined);
      await Bun.sleep(0);
    }
  }

  stop(): Promise<number> {
    const closing = { incarnation: `${this.#name}/boot`, others: [] };
    return this.journal.writeShutdownMarker(closing, this.writer.lastTally(this.readTotals));
  }

  async day(name = "") {
    await this.catchUp();
    return this.journal.throughput.day.report(name, Date.now());
  }
}

test("an idle node writes one record at its start and none in two days, which are zero and not unknown", async () => {
  const node = await Node.start("n1");
  for (let minute = 0; minute < 2 * 1_440; minute += 7) {
    pass(7 * MINUTE_MS);
    await node.poll();
  }
  expect(await end()).toBe(1);
  const day = await (await Node.start("n2")).day();
  expect([totalsOf(day), day.unknown]).toEqual([[0, 0], []]);
});

test("a minute costs one look at the counters and one small record, with one failure as with a billion", async () => {
  const node = await Node.start("n1");
  for (const count of [1, 1e9])
    for (let second = 0; second < 60; second++) {
      if (second === 0) node.fail(count);
      pass(1_000);
      await node.poll();
    }
  const { records } = await topic.read(1, 0);
  expect([node.seen.totals, records.length]).toEqual([2, 2]);
  expect(Math.max(...records.map(({ value }) => value!.length))).toBeLessThan(200);
  expect(totalsOf(await node.day())).toEqual([0, 1e9 + 1]);
});

test("each minute's counts go into their own step, and leave the day after 24 hours", async () => {
  const node = await Node.start("n1");
  for (let minute = 0; minute < 12; minute++) {
    await node.work(10);
    node.fail(1);
    pass(MINUTE_MS);
    await node.poll();
  }
  const { ended, failed } = await node.day();
  expect([ended.slice(-4), failed.slice(-4)]).toEqual([
    [0, 50, 50, 20],
    [0, 5, 5, 2],
  ]);
  pass(287 * STEP_MS);
  expect(totalsOf(await node.day())).toEqual([20, 2]);
});

test("300 tasks in the first second of a bar are all in that bar, and a row that is written late is in its own", async () => {
  setSystemTime(BEGIN_MS + STEP_MS - 1_200);
  const node = await Node.start("n1");
  for (let i = 0; i < 3; i++) {
    pass(300);
    await node.work(100);
  }
  expect((await node.day()).ended.slice(-2)).toEqual([0, 300]);
  await node.row(1_000, "late", "executed", { agoMs: Uint32Array.of(701) });
  expect((await node.day()).ended.slice(-2)).toEqual([1, 300]);
  const lastMinute = () => node.journal.throughput.lastMinute(Date.now()).get("orders");
  expect(lastMinute()).toBe(301);
  pass(MINUTE_MS);
  expect(lastMinute()).toBeUndefined();
});

const COALESCED = { notes: packNotes(new Map([[0, { coalesced: true }]])) };
type Row = Parameters<Node["row"]>;

test.each<[string, number, Row[]]>([
  [
    "a duplicate",
    1,
    [
      [0, "a", "executed"],
      [1, "a", "duplicate"],
    ],
  ],
  [
    "a duplicate whose rows come first",
    1,
    [
      [1, "a", "duplicate"],
      [1, "a", "executedElsewhere"],
      [0, "a", "executed"],
    ],
  ],
  [
    "a conflict",
    1,
    [
      [0, "a", "executed"],
      [1, "a", "conflict"],
    ],
  ],
  [
    "a coalesced task",
    2,
    [
      [0, "a", "executed"],
      [1, "b", "duplicate", COALESCED],
    ],
  ],
  [
    "a repeated write",
    2,
    [
      [0, "a", "executed"],
      [1, "b", "dead"],
      [0, "a", "executed"],
      [1, "b", "dead"],
    ],
  ],
  [
    "a takeover after the row",
    1,
    [
      [0, "a", "executed"],
      [0, "a", "executedElsewhere"],
    ],
  ],
  [
    "a takeover before the row",
    1,
    [
      [0, "a", "executedElsewhere"],
      [0, "a", "executed"],
    ],
  ],
  ["a takeover without the row", 1, [[0, "a", "executedElsewhere"]]],
  [
    "a takeover without a duplicate's row",
    1,
    [
      [0, "a", "executed"],
      [1, "a", "executedElsewhere"],
    ],
  ],
  [
    "takeovers of tasks without ids",
    2,
    [
      [0, null, "executed"],
      [0, "o:0", "executedElsewhere"],
      [1, "o:1", "executedElsewhere"],
      [1, null, "executed"],
    ],
  ],
  [
    "a retry",
    1,
    [
      [0, "a", "postponed"],
      [0, "a", "failedElsewhere"],
      [1, "a", "checked"],
    ],
  ],
  [
    "a death, and a second send",
    2,
    [
      [0, "a", "failedForGood"],
      [1, "a", "executed"],
    ],
  ],
  [
    "a cancel, and a filter",
    0,
    [
      [0, "a", "cancelled"],
      [1, null, "filtered"],
    ],
  ],
])("with %s, %d tasks have ended", async (_, ended, rows) => {
  const node = await Node.start("n1");
  for (const row of rows) await node.row(...row);
  expect(totalsOf(await node.day("orders"))).toEqual([ended, 0]);
});

test("a stop is known to a node that has read only a sum", async () => {
  const [stopped, stays] = [await Node.start("n1"), await Node.start("n2")];
  pass(5_000);
  await stopped.stop();
  await stays.catchUp();
  const { throughput } = new Node("n3").journal;
  const sum = encodeSpecial(stays.journal.headIfSettled!, { day: stays.journal.throughput.sum(Date.now()) });
  throughput.read(9, decodeJournal(sum)!);
  expect(throughput.day.report("", Date.now()).stops).toEqual([{ node: "n1", atMs: BEGIN_MS + 5_000 }]);
});

test("a killed process stops at its last row, also for a node that has read only a sum", async () => {
  const [restarted, gone, stays] = [await Node.start("n1"), await Node.start("n2"), await Node.start("n3")];
  for (const [offset, node] of [restarted, gone, stays].entries()) {
    pass(5_000);
    await node.row(offset, `order-${offset}`, "executed");
  }
  // Its tally covers the row, so this kill leaves no gap.
  pass(MINUTE_MS);
  await restarted.catchUp();
  await restarted.poll();
  pass(1_000);
  const next = await Node.start("n1");
  pass(80_000);
  await next.row(3, "order-3", "executed");
  await stays.catchUp();
  const { throughput } = new Node("n4").journal;
  const sum = encodeSpecial(stays.journal.headIfSettled!, { day: stays.journal.throughput.sum(Date.now()) });
  throughput.read(99, decodeJournal(sum)!);
  for (const { day } of [stays.journal.throughput, throughput])
    expect(day.report("", Date.now(), (node) => node !== "n2").stops).toEqual([
      { node: "n1", atMs: BEGIN_MS + 5_000, wasKilled: true },
      { node: "n2", atMs: BEGIN_MS + 10_000, wasKilled: true },
    ]);
});

test("failed writes count once, whether or not they were stored, and the shutdown marker has the rest", async () => {
  let writes = 0;
  const send = async (real: () => Promise<void>): Promise<void> => {
    if (writes++ % 3 !== 1) await real();
    if (writes > 1) throw new Error("timed out");
  };
  const node = await Node.start("n1", { send });
  for (let minute = 0; minute < 10; minute++) {
    await node.work(7);
    node.fail(2);
    pass(MINUTE_MS);
    await node.poll();
  }
  await node.stop();
  pass(10 * MINUTE_MS);
  const day = await (await Node.start("n1")).day();
  expect([totalsOf(day), day.unknown, day.gaps]).toEqual([[70, 20], [[day.fromMs, BEGIN_MS]], []]);
});

test("a write that never ends does not hold up the stop, and the marker has its counts", async () => {
  const node = new Node("n1", { send: () => new Promise(() => {}) });
  await until(() => node.journal.start.percent === null);
  node.writer.poll(node.readTotals, 0, false);
  await node.work(3);
  node.fail(4);
  await node.stop();
  await node.writer.close();
  expect(totalsOf(await node.day())).toEqual([3, 4]);
});

test("if the broker refuses tallies, the node says so once, and writes its shutdown marker without one", async () => {
  const refuse = (): Promise<never> => Promise.reject(new RecordRefusedError("too large"));
  const journal = log.journal("journal");
  const append = journal.append.bind(journal);
  journal.append = (values) => (decodeJournal(values[0]!)!.tally === undefined ? append(values) : refuse());
  const node = await Node.start("n1", { send: refuse, journal });
  pass(MINUTE_MS);
  await node.poll();
  await node.stop();
  expect(node.logged).toEqual([expect.stringContaining("too large")]);
  expect((await topic.read(0, 0)).records.map(({ value }) => decodeJournal(value)!.closing)).toEqual([
    { incarnation: "n1/boot", others: [] },
  ]);
});

test("a stopping node writes only its marker, which has each minute of a long drain in its own step", async () => {
  const node = await Node.start("n1");
  pass(4 * MINUTE_MS);
  await node.poll();
  for (const count of [1, 2]) {
    node.fail(count);
    pass(MINUTE_MS);
    node.writer.poll(node.readTotals, Date.now(), true);
  }
  await node.stop();
  expect([await end(), (await node.day()).failed.slice(-2)]).toEqual([2, [1, 2]]);
});

test("rows without a tally count, and are gaps of the failed attempts: beside an older node, and after a kill", async () => {
  const old = new Node("old");
  await old.work(1);
  pass(10 * MINUTE_MS);
  const [stays, killed] = [await Node.start("n1"), await Node.start("n2")];
  pass(10 * MINUTE_MS);
  await old.work(1);
  pass(10 * MINUTE_MS);
  await Promise.all([stays.poll(), killed.poll()]);
  await killed.work(1);
  pass(20_000);
  await killed.work(1);
  await stays.work(1);
  pass(2 * MINUTE_MS);
  await stays.poll();
  const day = await stays.day();
  const minute = (number: number): number => BEGIN_MS + number * MINUTE_MS;
  expect([totalsOf(day), day.unknown]).toEqual([[5, 0], [[day.fromMs, minute(10)]]]);
  expect(day.gaps).toEqual([
    [minute(0), minute(20)],
    [minute(30), minute(30) + 20_000],
  ]);
  await Node.start("n2");
  expect((await stays.day()).gaps).toEqual(day.gaps);
});

test.each([
  ["only the newest task ids", { remember: 1_000, perRound: 300, rounds: 12, retentionBytes: Infinity }],
  ["a snapshot", { remember: 400_000, perRound: 300, rounds: 12, retentionBytes: 400_000 }],
  ["checkpoints [long]", { remember: 400_000, perRound: 6_000, rounds: 12, retentionBytes: Infinity }],
])("a node that starts from %s has the whole day", async (how, scene) => {
  const { remember, perRound, rounds, retentionBytes } = scene;
  const [first, killed] = [await Node.start("n1", { remember }), new Node("n2", { remember })];
  await killed.work(1);
  await killed.journal.close();
  for (let round = 0; round < rounds; round++) {
    await first.work(perRound);
    first.fail(round);
    pass(90 * MINUTE_MS);
    first.journal.poll(first.ids, { bytes: retentionBytes, ms: Infinity });
    await Bun.sleep(retentionBytes === Infinity ? 0 : 50);
    await first.catchUp();
    await first.poll();
    await first.catchUp();
  }
  const second = await Node.start("n3", { remember });
  const day = await second.day("orders");
  expect(totalsOf(day)).toEqual([1 + rounds * perRound, 66]);
  expect(day).toEqual(await first.day("orders"));
  expect(second.journal.search.blocks.skipped.to > 0).toBe(!how.startsWith("checkpoints"));
  expect(second.seen.checkpoints > 0).toBe(how.startsWith("checkpoints"));
});

test("a repair that writes rows and their tally again changes no count, and makes nothing unknown", async () => {
  const node = await Node.start("n1");
  await node.work(3);
  pass(MINUTE_MS);
  await node.poll();
  const before = await node.day();
  const { records } = await topic.read(1, 0);
  await topic.append(records.toReversed().map(({ value, offset }) => withFormerOffset(value!, offset)));
  pass(2 * MINUTE_MS);
  expect(await node.day()).toEqual({ ...before, nowMs: Date.now() });
});

test("a sum that arrives after later rows and a later tally loses none of them, and counts none twice", async () => {
  const [n1, n2] = [await Node.start("n1"), await Node.start("n2")];
  n1.fail(5);
  n2.fail(7);
  await n1.work(2);
  pass(MINUTE_MS);
  await n1.poll();
  await n1.catchUp();
  const sum = encodeSpecial(n1.journal.headIfSettled!, { day: n1.journal.throughput.sum(Date.now()) });
  const late = await Node.start("n3");
  await late.catchUp();
  await n2.work(1);
  await n2.poll();
  await topic.append([sum]);
  expect(totalsOf(await late.day())).toEqual([3, 12]);
  const { throughput } = new Node("n4", { journal: log.journal("journal") }).journal;
  throughput.skip();
  for (const { offset, value } of (await topic.read((await end()) - 3, 0)).records)
    throughput.read(offset, decodeJournal(value)!);
  expect(totalsOf(throughput.day.report("", Date.now()))).toEqual([3, 12]);
});

test.each([
  [40, 30, 40],
  [1_000, 30, 60],
  [1_000, 249, 60],
])("records stay small with %d busy topics whose names have %d characters", async (count, length, keptMin) => {
  const names = Array.from({ length: count }, (_, i) => `${i}`.padEnd(length, "x"));
  const node = await Node.start("n1");
  for (const name of names) node.fail(100, name);
  await node.stop();
  expect((await topic.read(1, 0)).records[0]!.value!.length).toBeLessThan(65_000);
  expect(totalsOf(await node.day())).toEqual([0, count * 100]);

  const day = new Day();
  const counts: TopicCount[] = [
    ["", count * 50_000, count * 100],
    ...names.map((name) => [name, 50_000, 100] as const),
  ];
  const batches = Array.from({ length: 288 }, (_, i) => [i + 1, stepAt(BEGIN_MS) - i, counts] as const);
  day.addTally("n1", { startedMs: 0, toMs: BEGIN_MS, batches }, BEGIN_MS);
  for (const [, step] of batches) for (const name of names) day.addEnds(name, step, 50_000, BEGIN_MS);
  const record = encodeSpecial({ ...HEAD, node: "n1", atMs: BEGIN_MS, named: 0 }, { day: day.sum(BEGIN_MS) });
  expect(record.length).toBeLessThan(201_000);
  const read = Day.of(decodeJournal(record)!.day!, BEGIN_MS);
  expect(read.report("", BEGIN_MS)).toEqual(day.report("", BEGIN_MS));
  // A topic has either its exact counts, or a day that is unknown.
  const reports = [0, keptMin - 1, count - 1].map((i) => read.report(names[i]!, BEGIN_MS));
  const whole = day.report(names[0]!, BEGIN_MS);
  const lost = { ended: whole.ended.map(() => 0), unknown: [[whole.fromMs, BEGIN_MS]] };
  expect(reports).toMatchObject([whole, whole, count === keptMin ? whole : lost]);
});

test("the search and the summary for a recovery pass over tallies and sums, and damaged ones are dropped", async () => {
  const node = await Node.start("n1", { remember: 1_000 });
  await node.work(600);
  pass(MINUTE_MS);
  await node.poll();
  const head = { vouch: 1, ...HEAD, node: "n1", at: Date.now(), named: 0, tasks: [] };
  const tallies = [7, { startedMs: 0, toMs: 0, batches: [[9, stepAt(Date.now()), [["", -1, "x"]]]] }];
  await topic.append(tallies.map((tally) => encode({ ...head, tally, day: tally })));
  expect(totalsOf(await node.day())).toEqual([600, 0]);
  expect(await end()).toBe(605); // with the start, a tally and a sum
  const summary = await summarizeJournal({ name: "journal", topic }, { ...HEAD, tasks: [], topics: new Map() });
  expect([...summary.topics]).toEqual(["orders"]);
  const page = await node.journal.search.page({
    topic: "",
    outcomes: [],
    sinceMs: 0,
    untilMs: Infinity,
    page: { from: 0, skip: 0 },
  });
  expect(page.tasks).toHaveLength(600);
  expect(node.logged).toEqual([]);
});
