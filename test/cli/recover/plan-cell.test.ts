import { expect, test } from "bun:test";
import type { LostCellFacts } from "../../../src/cli/recover/facts.ts";
import { planCell } from "../../../src/cli/recover/plan-cell.ts";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { encodeRecords } from "../../../src/backends/coordinator/record-store.ts";
import {
  decodePauses,
  decodeTopic,
  decodeTopicList,
  decodeWatermarks,
} from "../../../src/backends/coordinator/records.ts";
import { answerTo, committed, definitions, lostCell, NOW_MS, progress, topic, UUID } from "./facts.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const SECONDS_OF_2026 = 365 * 86_400;
const NO_OFFSETS = {
  orders: topic("o", { logStart: 100, logEnd: 130 }, { logStart: 7, logEnd: 7 }),
  "orders.later": topic("l", { logEnd: 9 }, { logEnd: 4 }),
  mails: topic("m", { logEnd: 5 }),
};

function withJournal(facts: LostCellFacts, more: object): LostCellFacts {
  return { ...facts, journal: { ...facts.journal, ...more } };
}

test("with its commits, a cell keeps its UUID and generations, has no task in doubt, and begins paused", () => {
  const { records, commits } = planCell(
    lostCell({ mails: topic("m", committed(5, 8, { topicGeneration: 3, from: 2 })) }),
  );
  expect([records.uuid, records.epoch, commits]).toEqual([UUID, SECONDS_OF_2026, []]);
  expect(records.watermarks).toEqual({
    clean: false,
    partitions: { "orders#0": [0, 20, 0, -1, 1], "orders#32769": [0, 4, 0, -1, 1], "mails#0": [2, 5, 0, -1, 3] },
  });
  expect(records.topics.get("mails")).toMatchObject({ generation: 3, topicId: "m" });
  expect(records.pauses.topics.map(({ topic, action }) => `${action} ${topic}`).toSorted()).toEqual([
    "pause mails",
    "pause orders",
  ]);
});

test("without offsets, every record that Kafka has is in doubt, and none that is sent later", () => {
  const { records } = planCell(lostCell(NO_OFFSETS));
  expect(records.watermarks).toEqual({
    clean: false,
    partitions: { "orders#0": [100, 100, 0, -1, 2], "orders#32769": [0, 0, 0, -1, 1], "mails#0": [0, 0, 0, -1, 2] },
    grantEnds: { epoch: records.inSync.epoch, offsets: { "orders#0": 130, "orders#32769": 4, "mails#0": 5 } },
  });
  const texts = encodeRecords(records);
  const decoders = {
    watermarks: decodeWatermarks,
    "topic-list": decodeTopicList,
    pauses: decodePauses,
    "topic/orders": decodeTopic,
  };
  expect(Object.entries(decoders).filter(([name, decode]) => decode(texts.get(name)!) === null)).toEqual([]);
});

test("the journal's rows stand in for a lost commit", () => {
  const found = { "orders#0": progress(110, 130), "orders#32769": progress(4, 4), "mails#0": progress(0, 5) };
  const { records, topics, commits } = planCell(lostCell(NO_OFFSETS, { progress: new Map(Object.entries(found)) }));
  expect(commits).toEqual([]);
  expect(records.watermarks.partitions).toEqual({
    "orders#0": [100, 110, 0, -1, 1],
    "orders#32769": [0, 4, 0, -1, 1],
    "mails#0": [0, 0, 0, -1, 1],
  });
  expect(Object.fromEntries(topics.map(({ task, inDoubt }) => [task.topic, inDoubt]))).toEqual({
    orders: 20,
    mails: 5,
  });
});

test("records that have ended above an unfinished one are final in a commit, which reserves all others", () => {
  const finals = Uint8Array.of(0b110);
  const found = { "orders#0": progress(110, 130, { finals }), "orders#32769": progress(1, 4, { finals }) };
  const { commits } = planCell(lostCell(NO_OFFSETS, { progress: new Map(Object.entries(found)) }));
  const shared = { finals, clusterUuid: UUID, topicGeneration: 1, journal: { end: 50 }, hasUnlistedSideRecords: true };
  expect(
    commits.map((each) => [each.topic, each.partition, parseMetadata(each.metadata, each.position)]),
  ).toMatchObject([
    ["orders", 0, { ...shared, position: 110, from: 100, mayRun: [110, 130], preReservation: [110, 130] }],
    ["orders.later", 1, { ...shared, position: 1, from: 0, mayRun: [1, 4] }],
  ]);
});

test("the plan warns if a check could run tasks whose rows the journal has deleted", () => {
  const more = { progress: new Map([["orders#0", progress(100, 130, { beforeJournal: 7 })]]) };
  const tasks = definitions({ check: findsOnlySuccesses });
  expect(answerTo(lostCell(NO_OFFSETS, { ...more, tasks }))).toMatch(/not reach back to 7 records.*would RUN/);
  expect(answerTo(lostCell(NO_OFFSETS, more))).not.toContain("would RUN");
});

test("the plan warns of a mirror if the journal does not name its own id", () => {
  expect(answerTo(withJournal(lostCell(), { topicId: undefined }))).toMatch(/mirror, DO NOT GO ON.*changes\.md/);
  expect(answerTo(lostCell())).not.toContain("mirror");
});

test("the plan names a side topic that is gone", () => {
  expect(answerTo(lostCell({ "orders.later": undefined }))).toContain("orders.later does not exist: its delayed tasks");
  expect(answerTo(lostCell())).not.toContain("orders.later does not exist");
});

test("the plan says that a deleted topic is missing, and who creates it", () => {
  const answer = answerTo(lostCell({ orders: undefined }, { tasks: definitions({ initialPartitions: 3 }) }));
  expect(answer).toContain("Topic orders is missing: the tasks that still waited in it are GONE. A node will create");
  expect(answer).not.toContain("orders goes on");
  const withoutRows = withJournal(lostCell({ orders: undefined }), { topics: new Set() });
  expect(answerTo(withoutRows)).toMatch(/orders is missing\. If it was deleted, .* waits until you create it/);
  expect(answerTo(lostCell())).toContain("orders goes on where it was");
});

test("if only one topic or one partition has lost its offsets, only its records are in doubt", () => {
  const { watermarks } = planCell(
    lostCell({ orders: topic("o", committed(20), { logEnd: 6 }), mails: NO_OFFSETS.mails }),
  ).records;
  expect(watermarks.grantEnds!.offsets).toEqual({ "orders#1": 6, "mails#0": 5 });
});

test("a topic without a commit may be a new one, so it gets the next generation, and takes its due tasks along", () => {
  const { records, commits } = planCell(lostCell({ orders: NO_OFFSETS.orders }));
  expect(records.topics.get("orders")!.generation).toBe(2);
  expect(commits.map(({ metadata }) => metadata)).toEqual([committed(4, 4, { topicGeneration: 2 }).metadata!]);
});

test("without commits, a topic gets no generation that its rows have used, unless they are about this very topic", () => {
  const recordWith = (isSameTopic: boolean) => {
    const journal = { ...lostCell().journal, generations: new Map([["orders", 2]]) };
    const found = new Map([["orders#0", progress(100, 130, { isSameTopic })]]);
    return planCell(lostCell(NO_OFFSETS, { journal, progress: found })).records.topics.get("orders");
  };
  expect(recordWith(false)).toMatchObject({ generation: 3, renewal: 3 });
  expect(recordWith(true)).toMatchObject({ generation: 2, renewal: 2 });
});

test("an old position that a node has committed in a recreated topic is refused, unless it is of a later generation", () => {
  const journal = { ...lostCell().journal, recreated: new Set(["orders"]) };
  const answerWith = (topicGeneration: number) =>
    answerTo(lostCell({ orders: topic("new", committed(20, 30, { topicGeneration })) }, { journal }));
  expect(answerWith(1)).toContain("has offsets of the earlier topic");
  expect(answerWith(2)).toContain("Topic orders was deleted and created again: the tasks that still waited");
});

test("a cell that has run with another coordinator, root or name is not restored here", () => {
  const answerWith = (location: string) => answerTo(withJournal(lostCell(), { location }));
  expect(answerWith("zookeeper:/vouch/default")).toContain("in zookeeper:/vouch/default, not in kafka:default");
  expect(answerWith("kafka:default")).toContain("kafka:default is empty");
});

test('startAt "latest" skips nothing after a recovery', () => {
  const { topics } = planCell(lostCell(NO_OFFSETS, { tasks: definitions({ startAt: "latest" }) })).records;
  expect(topics.get("orders")).toMatchObject({ startAt: "latest", startOffsets: [] });
});

test.each([
  [{}, "no check, so the others are PARKED (at most 34 tasks)"],
  [{ onUnknown: "drop" }, "no check, so the others are PARKED"],
  [{ onUnknown: "execute" }, "no check, so the others RUN AGAIN"],
  [{ check: () => "unknown" }, "Its check decides the others"],
] as const)("for the definition %j, the plan says what becomes of the tasks in doubt", (definition, text) => {
  const lines = answerTo(lostCell(NO_OFFSETS, { tasks: definitions(definition) })).split("\n");
  expect(lines.find((line) => line.includes("orders has lost offsets: 34 records in doubt"))).toContain(text);
});

test("without offsets the UUID comes from the journal; if that has none, the plan warns of the outbox", () => {
  const tasks = definitions().map((task) => ({ ...task, relays: [{ start: null! }] }));
  const facts = lostCell(NO_OFFSETS, { tasks });
  expect([planCell(facts).records.uuid, answerTo(facts).includes("outbox")]).toEqual([UUID, false]);
  const older = withJournal(facts, { uuid: undefined });
  expect([planCell(older).records.uuid, answerTo(older).includes("outbox")]).toEqual([facts.spareUuid, true]);
});

test("the epoch is above that of a recovery a second ago, and never below that of a commit", () => {
  expect(planCell(lostCell({}, { nowMs: NOW_MS + 1_000 })).records.epoch).toBe(SECONDS_OF_2026 + 1);
  expect(planCell(lostCell({ mails: topic("m", committed(5, 5, { epoch: 2e9 })) })).records.epoch).toBe(2e9);
});

test.each([
  ["4, 5 and 7", [7, 4, 5], 6, 4],
  ["all", [0, 1, 2, 3, 4, 5, 6, 7, 8, 9], 10, 0],
  ["none", [], 0, 10],
  ["more than the topic has", [0, 1, 2, 10], 0, 10],
  ["0 and 1 of a second topic", [0, 1, 2, 3, 1e12, 1e12 + 1], 1e12 + 2, 8],
])("if the journal has the calls %s, onFailed goes on at the first one without a row", (_, calls, first, inDoubt) => {
  const facts = lostCell({ "orders.dead": topic("d", { logEnd: 10 }) }, { tasks: definitions({ onFailed() {} }) });
  const { records, topics } = planCell(withJournal(facts, { calls: new Map([["orders.dead#0", calls]]) }));
  expect(records.watermarks.partitions["orders.dead#0"]![1]).toBe(first);
  expect(topics.find(({ task }) => task.topic === "orders.dead")).toMatchObject({ inDoubt, isPaused: inDoubt > 0 });
  expect(records.topicList.recreated?.[0]?.[1].length).toBe(first > 1e12 ? 2 : undefined);
});

test("a topic that is deleted, and the calls of an onFailed that was removed, need no module", () => {
  const facts = lostCell({
    "orders.dead": topic("d", committed(2)),
    "orders.dead.later": topic("e", {}, committed(0)),
  });
  expect(answerTo(withJournal(facts, { topics: new Set(["orders.dead", "deleted"]) }))).toContain("has lost cell");
});

const onlyOrders = { tasks: definitions().filter(({ topic }) => topic === "orders") };
const { config } = lostCell();

test.each([
  [
    "no module",
    lostCell({}, { tasks: [] }),
    /expected all task modules of the cell, got no definition of mails, orders\./,
  ],
  [
    "a forgotten module, by its commits",
    withJournal(lostCell({}, onlyOrders), { topics: new Set() }),
    /no definition of mails\./,
  ],
  ["a forgotten module, by the journal", lostCell(NO_OFFSETS, onlyOrders), /no definition of mails\./],
  ["a group without a trace", lostCell({ ...NO_OFFSETS, "shop.journal": undefined }), /no cell has run in group shop/],
  [
    "another --cell",
    lostCell({}, { neighbours: new Map([["/vouch/shop", UUID]]) }),
    /ZooKeeper has it in \/vouch\/shop/,
  ],
  ["a higher --dedup-epoch", lostCell({}, { config: { ...config, dedupEpoch: 1 } }), /expected 0, .* got 1/],
  ["a lower --dedup-epoch", withJournal(lostCell(NO_OFFSETS), { dedupEpoch: 2 }), /expected 2, .* got 0/],
  [
    "commits of two cells",
    lostCell({ mails: topic("m", committed(5, 5, { clusterUuid: "x" })) }),
    /several cells.*by hand/,
  ],
  ["a lost journal", lostCell({ "shop.journal": undefined }), /does not exist.*"The journal lost records"/],
  ["a mirrored journal", withJournal(lostCell(NO_OFFSETS), { topicId: "old" }), /its id was old, is j.*changes\.md/],
  [
    "a journal that is shorter than a commit says",
    lostCell({ mails: topic("m", committed(5, 5, { journal: { end: 51, atMs: 1 } })) }),
    /ends at offset 50, and a commit in mails knows 51/,
  ],
  [
    "translated offsets",
    lostCell({ mails: topic("m", { committed: 3, logEnd: 5 }) }),
    /another program has set.*changes\.md/,
  ],
  [
    "a clock that is behind",
    withJournal(lostCell(), { end: { end: 50, atMs: NOW_MS + 3_600_000 } }),
    /clock says 2027-01-01 00:00:00.000 UTC, but the journal/,
  ],
  ["a clock in 1970", lostCell({}, { nowMs: 0 }), /expected a year from 2026/],
  ["a clock beyond the range of a token", lostCell({}, { nowMs: Date.UTC(2100, 0) }), /expected a year from 2026/],
])("%s is refused", (_, facts, answer) => {
  expect(() => planCell(facts)).toThrow(answer);
});
