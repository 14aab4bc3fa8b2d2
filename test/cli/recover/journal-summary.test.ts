import { expect, test } from "bun:test";
import { summarizeJournal } from "../../../src/cli/recover/journal-summary.ts";
import { packAnyOrder } from "../../../src/core/protocol/offsets.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { IdentityStamps } from "../../../src/runtime/journal/identity-stamps.ts";
import { openEmbeddedTaskLog } from "../../../src/task-log/embedded/embedded-task-log.ts";
import { encodeJournal, encodeSnapshot, type JournalHead } from "../../../src/wire/journal-record.ts";
import { packRecords } from "../../../src/wire/journal-snapshot.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { definitions, topic, UUID } from "./facts.ts";

const HEAD = { group: "shop", dedupEpoch: 0, node: "n1", atMs: 5, hashing: "xxh64-2:0", named: 0 };
const NO_WORDS = new Uint32Array();

interface Rows extends Partial<JournalHead> {
  readonly topic?: string;
  readonly partition?: number;
  readonly end?: number;
  readonly topicGeneration?: number;
}

function rows(
  offsets: number[],
  { topic = "orders", partition = 0, end = JournalOutcome.executed, topicGeneration, ...head }: Rows = {},
) {
  const words = { runMs: NO_WORDS, agoMs: NO_WORDS, hashes: NO_WORDS, payloads: NO_WORDS };
  const columns = {
    ends: new Uint8Array(offsets.length).fill(end),
    attempts: new Uint8Array(),
    firsts: new Float64Array(),
  };
  return encodeJournal({ ...HEAD, ...head }, [
    { topic, partition, topicGeneration, offsets: packAnyOrder(offsets), ids: [], ...words, ...columns },
  ])[0]!;
}

function naming(name: string, id: string): Rows {
  return { identity: [UUID, "j", [[name, id]], "kafka:default"] };
}

async function summaryOf(...records: Uint8Array[]) {
  await using stack = new AsyncDisposableStack();
  const directory = stack.use(await temporaryFolder("vouch-summary")).path;
  const log = stack.adopt(openEmbeddedTaskLog({ directory }), (opened) => opened.close());
  await log.admin().createTopic("journal", 1);
  const journal = { name: "journal", topic: log.journal("journal") };
  await journal.topic.append(records);
  const topics = new Map(Object.entries({ orders: topic("o", { logStart: 10 }), "orders.later": topic("l", {}, {}) }));
  return await summarizeJournal(journal, {
    group: "shop",
    dedupEpoch: 0,
    tasks: definitions({ onFailed() {} }),
    topics,
  });
}

const OWN = naming("orders", "o");
const snapshotOf = (record: Uint8Array) =>
  encodeSnapshot(HEAD, { id: "s", number: 0, records: packRecords([[0, record]]) });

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
    newestMs: 5,
    topics: new Set(["orders", "mails", "orders.dead"]),
    calls: new Map([["orders.dead#0", [4, 3]]]),
    finishedBelow: new Map([["orders#0", 11]]),
  });
});

test.each([
  ["rows in any order, up to a gap", [rows([9, 12, 10], OWN), rows([14, 11])], 13],
  [
    "a delayed and a dead task",
    [rows([10], { ...OWN, end: JournalOutcome.postponed }), rows([11], { end: JournalOutcome.dead })],
    12,
  ],
  ["a handler that hangs", [rows([10], OWN), rows([11], { end: JournalOutcome.hanging })], 11],
  ["the rows of an earlier topic of that name", [rows([10, 11, 12], naming("orders", "old")), rows([10], OWN)], 11],
  ["the rows of a node that names no topic id", [rows([10], OWN), rows([11], { node: "n2" })], 11],
  ["the rows of another dedup epoch", [rows([10], OWN), rows([11], { dedupEpoch: 1 })], 11],
  ["the rows in a snapshot", [rows([10], OWN), snapshotOf(rows([11]))], 11],
])("with %s, the partition is finished as far as that proves", async (_, records, end) => {
  expect((await summaryOf(...records)).finishedBelow.get("orders#0")).toBe(end);
});

test("a topic counts as created again while its newest rows are about another id", async () => {
  const old = rows([10], naming("orders", "earlier"));
  expect((await summaryOf(old)).recreated).toEqual(new Set(["orders"]));
  expect((await summaryOf(old, rows([10], OWN))).recreated).toEqual(new Set());
});

test("a due partition needs the id of .later, and a decision without its result is not finished", async () => {
  const due = { partition: 32_769 };
  expect((await summaryOf(rows([0], { ...due, ...OWN }))).finishedBelow).toEqual(new Map());
  const { finishedBelow } = await summaryOf(
    rows([0], { ...due, ...naming("orders.later", "l") }),
    rows([1], { ...due, end: JournalOutcome.decided }),
  );
  expect(finishedBelow).toEqual(new Map([["orders#32769", 1]]));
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
