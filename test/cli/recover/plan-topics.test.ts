import { expect, test } from "bun:test";
import { planTopics } from "../../../src/cli/recover/plan-topics.ts";
import { INITIAL_PAUSES } from "../../../src/backends/coordinator/records.ts";
import { runHere } from "../run-here.ts";
import { answerTo, committed, entryOf, keptCell, NOW_MS, topic } from "./facts.ts";

const RECREATED = { orders: topic("new", { logEnd: 30 }, { logEnd: 2 }) };

test("a recreated topic gets the next generation in the same dedup epoch, and no other topic changes", () => {
  const facts = keptCell(RECREATED, { oldestMs: new Map([["orders", NOW_MS]]) });
  const { renewals, list } = planTopics(facts);
  const changed = { generation: 2, startAt: "committed", partitions: 2 } as const;
  expect(renewals.map(({ record }) => record)).toEqual([{ ...changed, renewal: 2, dedupEpoch: 0, topicId: "new" }]);
  expect(list.topics).toEqual([{ ...entryOf("orders"), ...changed, version: 4 }, entryOf("mails")]);
  expect(answerTo(facts)).toMatch(
    /32 records will run, the oldest from 2027-01-01 00:00:00.000 UTC.*backup.*RUN AGAIN/s,
  );
});

test("the commits of the due tasks move on to the new generation, with all that they say", () => {
  const more = { mayRun: [4, 8], finals: Uint8Array.of(2), readTo: 6 };
  const later = topic("l", { committed: 9, logEnd: 9 }, committed(4, 6, more));
  const { metadata } = committed(4, 6, { ...more, topicGeneration: 2 });
  expect(planTopics(keptCell({ ...RECREATED, "orders.later": later })).renewals[0]!.commits).toEqual([
    { topic: "orders.later", partition: 1, position: 4, metadata: metadata! },
  ]);
});

test("a repeat after the commits and the list were written gives the same generation", () => {
  const first = planTopics(keptCell(RECREATED));
  const later = topic("l", {}, committed(4, 4, { topicGeneration: 2 }));
  const [again] = planTopics(keptCell({ ...RECREATED, "orders.later": later }, { topicList: first.list })).renewals;
  expect(again).toMatchObject({ record: first.renewals[0]!.record, entry: { generation: 2 }, commits: [] });
});

test("a .later that was created again too loses its watermarks and its old commits", () => {
  const [renewal] = planTopics(keptCell({ ...RECREATED, "orders.later": topic("l2", {}, committed(4, 0)) })).renewals;
  expect(renewal).toMatchObject({ entry: { laterGeneration: 2 }, commits: [{ topic: "orders.later", position: -1 }] });
});

test("an old position that a node has committed in the new topic is removed, so that it skips no task", () => {
  const [renewal] = planTopics(keptCell({ orders: topic("new", committed(20, 3)) })).renewals;
  expect(renewal).toMatchObject({ count: 3, skipped: 0 });
  expect(renewal!.commits[0]).toEqual({ topic: "orders", partition: 0, position: -1, metadata: "" });
});

test("if the new topic has records at that position, the node may have run them, and the plan is refused", () => {
  expect(answerTo(keptCell({ orders: topic("new", committed(20, 25)) }))).toMatch(
    /nothing was changed.*--reset-offsets/,
  );
});

test("offsets that an operator has set stay, and the plan says what they skip", () => {
  const facts = keptCell({ orders: topic("new", { committed: 28, logEnd: 30 }) });
  expect(planTopics(facts).renewals[0]!.commits.map(({ topic }) => topic)).toEqual(["orders.later"]);
  expect(answerTo(facts)).toMatch(/2 records will run.*skips 28 records/s);
});

test("after a restore of an older coordinator, the commits of a later generation stay valid", () => {
  const [renewal] = planTopics(keptCell({ orders: topic("new", committed(20, 25, { topicGeneration: 3 })) })).renewals;
  expect(renewal).toMatchObject({ record: { generation: 3 }, count: 5 });
  expect(renewal!.commits.filter(({ topic }) => topic === "orders")).toEqual([]);
});

test("a topic begins paused only if it has cancel markers", () => {
  const mark = { id: "m", topic: "orders", by: "Zoë", atMs: 1, since: 0, dedupEpoch: 0, generation: 1, places: [] };
  expect(answerTo(keptCell(RECREATED, { pauses: { ...INITIAL_PAUSES, marks: [mark] } }))).toContain(
    "vouch resume orders",
  );
  expect(answerTo(keptCell(RECREATED))).not.toContain("paused");
});

test.each([
  ["kept", topic("l", { logEnd: 9 }), topic("d", { logEnd: 1 }), /keeps the delayed.*keeps the dead/s],
  ["deleted", undefined, undefined, /retries are GONE.*dead tasks are GONE/s],
  ["created again", topic("l2", { logEnd: 9 }), topic("d", {}), /retries are GONE.*orders.dead is empty/s],
])("if .later and .dead were %s, the plan says so", (_, later, dead, answer) => {
  const saved = { topicId: "l", end: 9, first: 0, waiting: 3, checkedBelow: 9, checkedTo: 1, listedTo: 1 };
  const facts = keptCell(
    { ...RECREATED, "orders.later": later, "orders.dead": dead },
    { unresolved: new Map([["orders", saved]]) },
  );
  const letterTopics = [{ topic: "orders", kind: "dead", name: "orders.dead", sinceMs: 0 }] as const;
  expect(answerTo({ ...facts, topicList: { ...facts.topicList, letterTopics } })).toMatch(answer);
});

test("a recreated dead-letter topic with calls of onFailed is left to the nodes", () => {
  const letterTopics = [{ topic: "orders", kind: "dead", name: "orders.failed", sinceMs: 0 }] as const;
  const facts = keptCell(RECREATED);
  expect(planTopics({ ...facts, topicList: { ...facts.topicList, letterTopics } }).renewals).toEqual([]);
});

test.each([
  ["an intact cell", {}, /^Nothing to recover/],
  ["a deleted topic", { orders: undefined }, /Topic orders does not exist/],
  [
    "a mirrored cluster",
    { ...RECREATED, "shop.journal": topic("copy", {}) },
    /nothing was changed.*its id was j, is copy.*changes\.md/,
  ],
  ["a lost journal", { ...RECREATED, "shop.journal": undefined }, /nothing was changed.*"The journal lost records"/],
  [
    "another cell's group",
    { ...RECREATED, "orders.later": undefined, mails: topic("m", committed(1, 1, { clusterUuid: "other" })) },
    /nothing was changed.*the commits of another cell/,
  ],
])("%s gets no plan", (_, topics, answer) => {
  expect(answerTo(keptCell(topics))).toMatch(answer);
});

test("the command needs Kafka", async () => {
  expect(await runHere(["recover", "--yes"])).toMatchObject({
    code: 2,
    err: expect.stringContaining("expected --kafka-brokers"),
  });
});
