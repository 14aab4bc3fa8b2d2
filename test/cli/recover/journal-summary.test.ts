import { expect, test } from "bun:test";
import { summarizeJournal } from "../../../src/cli/recover/journal-summary.ts";
import { findProgress } from "../../../src/cli/recover/progress.ts";
import { bitAt } from "../../../src/core/member/partition/metadata.ts";
import { packAnyOrder } from "../../../src/core/protocol/offsets.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { IdentityStamps } from "../../../src/node/journal/identity-stamps.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { NamedLog } from "../../../src/backends/task-log/partition-reader.ts";
import { encodeJournal, encodeSpecial, type JournalHead } from "../../../src/node/journal/format/journal-record.ts";
import { packRecords } from "../../../src/node/journal/format/journal-snapshot.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { definitions, topic, UUID } from "./facts.ts";

const HEAD = { group: "shop", dedupEpoch: 0, node: "n1", atMs: 5, hashing: "xxh64-2:0", named: 0 };
const NO_WORDS = new Uint32Array();

interface Rows extends Partial<JournalHead> {
  readonly topic?: string;
  readonly partition?: number;
  readonly end?: number;
  readonly topicGeneration?: number;
  readonly ids?: readonly string[];
}

function rows(
  offsets: number[],
  { topic = "orders", partition = 0, end = JournalOutcome.executed, topicGeneration, ids = [], ...head }: Rows = {},
) {
  const words = { runMs: NO_WORDS, agoMs: NO_WORDS, hashes: NO_WORDS, payloads: NO_WORDS };
  const columns = {
    ends: new Uint8Array(offsets.length).fill(end),
    attempts: new Uint8Array(),
    firsts: new Float64Array(),
  };
  return encodeJournal({ ...HEAD, ...head }, [
    { topic, partition, topicGeneration, offsets: packAnyOrder(offsets), ids, ...words, ...columns },
  ])[0]!;
}

function naming(name: string, id: string): Rows {
  return { identity: [UUID, "j", [[name, id]], "kafka:default"] };
}

function summaryOf(...records: Uint8Array[]) {
  return summarize(records, () => undefined);
}

async function summarize(records: Uint8Array[], onRead: (percent: number) => void) {
  await using stack = new AsyncDisposableStack();
  const directory = stack.use(await temporaryFolder("vouch-summary")).path;
  const log = stack.adopt(openEmbeddedTaskLog({ directory }), (opened) => opened.close());
  await log.admin().createTopic("journal", 1);
  const journal = { name: "journal", topic: log.journal("journal") };
  await journal.topic.append(records);
  const topics = new Map(
    Object.entries({ orders: topic("o", { logStart: 10, logEnd: 100_000 }), "orders.later": topic("l", {}, {}) }),
  );
  return await summarizeJournal(journal, {
    group: "shop",
    dedupEpoch: 0,
    tasks: definitions({ onFailed() {} }),
    topics,
    onRead,
  });
}

test("the read of a long journal reports its progress", async () => {
  const percents: number[] = [];
  const records = Array.from({ length: 20_000 }, (_, offset) => rows([offset]));
  await summarize(records, (percent) => percents.push(percent));
  expect(percents).toEqual(percents.toSorted((a, b) => a - b));
  expect([percents[0]! < 100, percents.at(-1)]).toEqual([true, 100]);
});

const OWN = naming("orders", "o");
const snapshotOf = (record: Uint8Array) =>
  encodeSpecial(HEAD, { snapshot: { id: "s", number: 0, records: packRecords([[0, record]]) } });

test("the summary has the cell's identity, and each topic and call with a row, also in a snapshot", async () => {
  const summary = await summaryOf(
    rows([10], OWN),
    snapshotOf(rows([1], { topic: "mails", topicGeneration: 3 })),
    rows([4, 3], { topic: "orders.dead" }),
    rows([0], { topic: "of-another-cell", group: "other", identity: ["c".repeat(32), "x", [], "kafka:other"] }),
  );
  expect(summary).toEqual({
    uuid: UUID,
    location: "kafka:default",
    topicId: "j",
    dedupEpoch: 0,
    generations: new Map([["mails", 3]]),
    recreated: new Set(),
    end: { end: 3, atMs: 5 },
    topics: new Set(["orders", "mails", "orders.dead"]),
    calls: new Map([["orders.dead#0", [4, 3]]]),
    ended: new Map([["orders#0", expect.anything()]]),
  });
});

/** The partition has the offsets [10, logEnd). The record at offset n has the task id `tn`, and the timestamp 3. */
async function progressOf(journal: Uint8Array[], { logEnd = 16, gaps = [] as number[] } = {}) {
  const summary = await summaryOf(...journal);
  const recordAt = (offset: number) => {
    return { offset, key: null, value: null, timestampMs: 3, headers: { "task-id": Buffer.from(`t${offset}`) } };
  };
  const log: NamedLog["topic"] = {
    ends: async () => ({ logStart: 10, logEnd }),
    async read(from) {
      const next = Math.min(logEnd, from + 1_000);
      const offsets = Array.from({ length: next - from }, (_, i) => from + i).filter((at) => !gaps.includes(at));
      return { logStart: 10, logEnd, next, records: offsets.map(recordAt) };
    },
  };
  const { position, finals, inDoubt, beforeJournal } = await findProgress({
    log: { name: "orders", topic: log },
    topicId: "o",
    offset: { partition: 0, committed: null, metadata: "", logStart: 10, logEnd },
    task: definitions().find(({ topic }) => topic === "orders")!,
    group: "shop",
    rows: summary.ended.get("orders#0"),
    journalSinceMs: summary.sinceMs,
  });
  const above = Array.from({ length: 8 * finals.length }, (_, i) => position + i);
  return { position, finals: above.filter((at) => bitAt(finals, at - position)), inDoubt, beforeJournal };
}

const DEAD = { end: JournalOutcome.dead };

test.each([
  ["rows in any order, around a gap", [rows([9, 12, 10], OWN), rows([14, 11])], 13, [14]],
  ["a delayed and a dead task", [rows([10], { ...OWN, end: JournalOutcome.postponed }), rows([11], DEAD)], 12, []],
  [
    "a handler that hangs, whose record has moved",
    [rows([10], OWN), rows([11], { end: JournalOutcome.hanging })],
    12,
    [],
  ],
  ["a close without its result", [rows([10], OWN), rows([11], { end: JournalOutcome.decided })], 11, []],
  ["a close as not happened", [rows([10], OWN), rows([11], { end: JournalOutcome.notHappened })], 12, []],
  ["the rows of an earlier topic of that name", [rows([10, 11, 12], naming("orders", "old")), rows([10], OWN)], 11, []],
  ["a dead task of an earlier topic", [rows([10], { ...DEAD, ...naming("orders", "old"), ids: ["t10"] })], 10, []],
  ["the rows of a node that names no topic id", [rows([10], OWN), rows([11], { node: "n2" })], 11, []],
  ["the rows of another dedup epoch", [rows([10], OWN), rows([11], { dedupEpoch: 1 })], 11, []],
  ["an executed task in a snapshot", [rows([10], OWN), snapshotOf(rows([11]))], 11, []],
  ["a dead task in a snapshot", [rows([10], OWN), snapshotOf(rows([12], { ...DEAD, ids: ["t12"] }))], 11, [12]],
  ["a snapshot's row about another id", [rows([10], OWN), snapshotOf(rows([12], { ...DEAD, ids: ["x"] }))], 11, []],
  [
    "a snapshot's row that is older than the record",
    [snapshotOf(rows([12], { ...DEAD, ids: ["t12"], atMs: 2 }))],
    10,
    [],
  ],
  ["a row beyond the log's end", [rows([10, 11, 16], OWN), rows([12], { ...DEAD, ids: ["t12"] })], 10, [12]],
])("with %s, the records have ended as far as that proves", async (_, records, position, finals) => {
  expect(await progressOf(records)).toMatchObject({ position, finals, inDoubt: 16 - position - finals.length });
});

test("an offset without a record is neither unfinished nor in doubt", async () => {
  const journal = [rows([10, 12, 14], OWN)];
  expect(await progressOf(journal, { gaps: [11, 15] })).toMatchObject({ position: 13, finals: [14], inDoubt: 1 });
  expect(await progressOf(journal, { gaps: [11, 13, 15] })).toMatchObject({ position: 16, finals: [], inDoubt: 0 });
});

test("a row proves that the records beyond the read-ahead before it have ended, and fits into a commit", async () => {
  expect(await progressOf([rows([50_000, 11], OWN)], { logEnd: 100_000 })).toMatchObject({
    position: 29_497,
    finals: [50_000],
    inDoubt: 100_000 - 29_497 - 1,
  });
});

test("the records in doubt that are older than the journal's rows are counted", async () => {
  expect((await progressOf([rows([14], OWN)])).beforeJournal).toBe(0);
  expect((await progressOf([rows([10], { group: "other" }), rows([14], OWN)])).beforeJournal).toBe(5);
});

test("a topic counts as created again while its newest rows are about another id", async () => {
  const old = rows([10], naming("orders", "earlier"));
  expect((await summaryOf(old)).recreated).toEqual(new Set(["orders"]));
  expect((await summaryOf(old, rows([10], OWN))).recreated).toEqual(new Set());
});

test("the rows of a due partition are proven by the id of .later", async () => {
  const provenBy = async (head: Rows) =>
    (await summaryOf(rows([0], { partition: 32_769, ...head }))).ended.get("orders#32769")!.proven?.highest;
  expect([await provenBy(OWN), await provenBy(naming("orders.later", "l"))]).toEqual([undefined, 0]);
});

test("a node names a topic's id in its rows until one such record is acknowledged", () => {
  const stamps = new IdentityStamps({
    clusterUuid: UUID,
    cellLocation: "kafka:default",
    firstIdOf: (name) => ({ orders: "o" })[name],
  });
  stamps.journalId = "j";
  expect(stamps.forRows(["orders", "orders"])).toEqual(OWN.identity!);
  stamps.acknowledged(stamps.forRows(["orders"])!);
  expect([stamps.forRows(["orders"]), stamps.forRows(["orders", "mails"])]).toEqual([
    undefined,
    [UUID, "j", [["mails", ""]], "kafka:default"],
  ]);
});
