import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { GROUPS_MAX, OTHER_ERRORS } from "../../../../src/node/operations/failed/failure-groups.ts";
import { FailureIndex, DEAD_LETTER_UNREAD } from "../../../../src/node/operations/failed/failure-index.ts";
import { PartitionNames } from "../../../../src/node/topics/partition-names.ts";
import { buildTombstone } from "../../../../src/tasks/records/later.ts";
import { hashedTaskId } from "../../../../src/tasks/records/task-id.ts";
import { buildRequeuedRecord } from "../../unresolved/support.ts";
import { tasksOf } from "../../../support/embedded-cell.ts";
import { until } from "../../../support/until.ts";
import { CELL, entryFor, failures, deadLetterFor, openFailed, type Failure } from "./support.ts";
import { DEAD_LETTER_GONE } from "../../../../src/util/stored-texts.ts";

const closing = (failure: Failure, entry: number) => buildTombstone(Buffer.from(entryFor(failure).key!), 0, entry);

test("failures in all partitions are grouped by reason and error, the largest group first", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(300, (i) => ({ error: i < 200 ? `HTTP 500 for order-${i} after ${i} ms` : "HTTP 404" })));
  await cell.fail([
    { id: "unclear", offset: 300, end: JournalOutcome.deadUnclear, error: "HTTP 404" },
    { id: "unsure", offset: 300, end: JournalOutcome.parked, error: "HTTP 404" },
    { id: "twice", offset: 301, end: JournalOutcome.conflict },
  ]);
  const { groups, ...rest } = await cell.report();
  expect(rest).toEqual({ complete: true, troubles: [] });
  expect(groups.slice(0, 2)).toMatchObject([
    { count: 200, kind: "dead", error: "Error: HTTP 500 for <id> after <n> ms", rerunNeeds: "nothing" },
    { count: 100, reason: "attempts", error: "Error: HTTP 404", exampleId: expect.stringMatching(/^order-2\d\d$/) },
  ]);
  const needs = groups.slice(2).map(({ kind, reason, rerunNeeds }) => `${kind} ${reason} ${rerunNeeds}`);
  expect(needs.toSorted()).toEqual([
    "dead attempts did-not-happen",
    "parked conflict new-id",
    "parked unknown did-not-happen",
  ]);
});

test("the asOf of a group covers no failure that is not listed yet, although another topic is ahead", async () => {
  const names = new PartitionNames(["orders", "mails"].map((topic) => ({ topic, laterTopic: `${topic}.later` })));
  await using cell = await openFailed({ names });
  for (const name of ["mails", "mails.later"]) await cell.log.admin().createTopic(name, 2);
  await cell.send("mails.later", [entryFor({ id: "mail", offset: 0, row: 90 })]);
  await cell.fail(failures(3));
  const { groups } = await cell.failed.report(undefined, 60_000);
  expect(groups.map(({ topic, asOf }) => `${topic} ${asOf}`)).toEqual(["orders 2", "mails 90"]);
});

test("the pages of a group have each of its tasks once, the oldest first", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(50, (i) => ({ error: i % 5 === 0 ? "other" : `code, ${i}` })));
  const group = (await cell.report()).groups[0]!.key;
  const errors: string[] = [];
  for (let from: number | null = 0; from !== null;) {
    const page = await cell.failed.page({ topic: "orders", group, from, limit: 7 });
    errors.push(...page.tasks.map(({ id, error }) => `${id} ${error}`));
    from = page.next;
  }
  expect(errors).toEqual(failures(50).flatMap(({ id }, i) => (i % 5 === 0 ? [] : `${id} Error: code, ${i}`)));
});

test("the index follows closed tasks and new failures, and reads few of the old dead letters", async () => {
  await using cell = await openFailed();
  const all = failures(1_000);
  await cell.writeDeadLetters(all);
  await cell.entries(all.slice(-3));
  expect(await cell.counts()).toEqual({ "Error: broken": 3 });
  await cell.send("orders.later", [closing(all[997]!, 0)]);
  await cell.fail([{ ...all[998]!, dueOffset: 0, error: "again" }]);
  expect(await cell.counts()).toEqual({ "Error: broken": 1, "Error: again": 1 });
  expect((await cell.report()).groups.map(({ exampleId }) => exampleId).toSorted()).toEqual(["order-998", "order-999"]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(150);
});

test("a shared topic has dead letters of other topics and groups, repeated ones and older ones: each task gets its own", async () => {
  await using cell = await openFailed({ tasks: tasksOf({ deadTopic: "dlq", parkedTopic: "dlq" }) });
  const own = { id: "order-1", offset: 2, dueOffset: 9, error: "own" };
  await cell.fail([own]);
  await cell.writeDeadLetters([
    own,
    { ...own, group: "billing", error: "of another group" },
    { ...own, topic: "orders-eu", error: "of another topic" },
    { ...own, offset: 0, dueOffset: 3, error: "of an earlier record" },
    { id: "order-1", offset: 0, error: "of the first record" },
  ]);
  await cell.send("dlq", [{ value: "of another program" }]);
  expect(await cell.counts()).toEqual({ "Error: own": 1 });
});

test("a task that fails at the same position in a new dedup epoch gets its new dead letter, and an old one keeps its own", async () => {
  await using cell = await openFailed({ dedupEpoch: 1 });
  await cell.fail(failures(2, () => ({ error: "old", value: '"wrong"' })));
  await cell.fail(failures(1, () => ({ error: "new", value: '"mended"', dedupEpoch: 1 })));
  expect(await cell.counts()).toEqual({ "Error: new": 1, "Error: old": 1 });
  expect(await cell.open("order-0")).toMatchObject([{ record: { value: { text: '"mended"' } } }]);
});

test("dead letters of release b037386, which have neither group nor position, and those without a task id are found", async () => {
  await using cell = await openFailed();
  const old = { id: "old", offset: 4, without: ["vouch-group", "vouch-place"] };
  await cell.writeDeadLetters([{ ...old, dueOffset: 1, error: "earlier" }]);
  await cell.fail([
    { ...old, dueOffset: 2, error: "latest" },
    { id: "orders@x:2:5", offset: 5, end: JournalOutcome.invalid, error: "no id", without: ["vouch-task-id"] },
  ]);
  expect(await cell.counts()).toEqual({ "Error: latest": 1, "Error: no id": 1 });
  expect(await cell.open("old")).toMatchObject([{ error: "Error: latest" }]);
  expect(await cell.open("orders@x:2:5")).toMatchObject([{ reason: "invalid", origin: "orders:2:5" }]);
});

test("a task whose dead letter is gone stays unresolved, and the search is not repeated", async () => {
  await using cell = await openFailed();
  await cell.writeDeadLetters(failures(100));
  await cell.entries([{ id: "lost", offset: 100 }]);
  expect((await cell.report()).groups).toMatchObject([{ error: DEAD_LETTER_GONE, exampleId: "lost" }]);
  const read = cell.reads.get("orders.dead");
  expect(await cell.open("lost")).toMatchObject([{ kind: "dead", record: null }]);
  expect(cell.reads.get("orders.dead")).toBe(read!);
});

test("dead letters that cannot be read are counted and reported, and get their errors afterwards", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(5));
  cell.refused.add("orders.dead");
  const troubles = ["orders.dead is refused"];
  expect(await cell.report()).toMatchObject({ groups: [{ error: DEAD_LETTER_UNREAD, count: 5 }], troubles });
  cell.refused.clear();
  expect(await cell.report()).toMatchObject({ groups: [{ error: "Error: broken", count: 5 }], troubles: [] });
});

test("errors that are all different make a bounded number of groups", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(GROUPS_MAX + 40, (i) => ({ error: String.fromCodePoint(0x4e00 + i) })));
  const { groups } = await cell.report();
  expect([groups.length, groups[0]!.error, groups[0]!.count]).toEqual([GROUPS_MAX + 1, OTHER_ERRORS, 40]);
});

test("a full index says so, and takes the rest when there is room", async () => {
  await using cell = await openFailed();
  const all = failures(12);
  await cell.fail(all);
  const logOf = (name: string) => ({ name, topic: cell.log.journal(name) });
  const index = new FailureIndex({
    ...CELL,
    topic: "orders",
    storedId: (id) => id,
    hasCheck: false,
    later: logOf("orders.later"),
    deadLetterTopics: (kind) => [logOf(`orders.${kind}`)],
    partitionsOf: async () => 3,
    failuresMax: 10,
  });
  const seen = async () => (await index.update(), [index.list(0, 99, () => true).length, ...index.troubles]);
  expect(await seen()).toEqual([10, "orders has more than 10 unresolved failures: the newest are left out"]);
  await cell.send("orders.later", all.slice(0, 8).map(closing));
  expect(await seen()).toEqual([4]);
});

test("one task is shown with its stack and its record, and a delayed one with its time", async () => {
  await using cell = await openFailed();
  const dueAtMs = Date.now() + 86_400_000;
  await cell.send("orders.later", [buildRequeuedRecord("soon", 7, dueAtMs, 0)]);
  await cell.fail(failures(3, (i) => ({ value: ["{}", Uint8Array.of(255), "€".repeat(30_000)][i]! })));
  expect(await cell.open("order-1")).toMatchObject([
    {
      stack: "Error: broken\n    at pay (pay.ts:1:1)",
      attempts: 3,
      asOf: 1,
      dueAt: null,
      record: { value: { text: "/w==", encoding: "base64" }, headers: [["task-id", { text: "order-1" }]] },
    },
  ]);
  const [large] = await cell.open("order-2");
  expect(large!.record!.value).toEqual({ text: "€".repeat(21_845), encoding: "utf8", bytes: 90_000 });
  expect(await cell.open("soon")).toMatchObject([
    { kind: "delayed", dueAt: new Date(dueAtMs).toISOString(), record: { key: null, value: { text: '"soon"' } } },
  ]);
  expect((await cell.failed.open({ id: "soon", withRecord: false })).tasks).toMatchObject([{ record: null }]);
  expect(await cell.open("order-9")).toEqual([]);
});

test("with hashed ids, a task is found by its id and by its hash", async () => {
  await using cell = await openFailed({ hashesIds: true });
  const id = hashedTaskId("ann");
  await cell.fail([{ id, offset: 0 }]);
  for (const asked of ["ann", id]) expect(await cell.open(asked)).toMatchObject([{ id, error: "Error: broken" }]);
});

test("a cold index answers in time, and says that it is not complete", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(2_000));
  expect(await cell.failed.open({ id: "order-1", withRecord: false, withinMs: 0 })).toMatchObject({ complete: false });
  expect(await cell.report()).toMatchObject({ complete: true, groups: [{ count: 2_000 }] });
});

test("an idle index is dropped, and is read again for the next request", async () => {
  await using cell = await openFailed({ idleMs: 50 });
  await cell.fail(failures(5));
  await cell.report();
  const idle = cell.failed.indexOf("orders");
  // Each look counts as a use.
  await until(async () => (await Bun.sleep(100), cell.failed.indexOf("orders") !== idle));
  expect(await cell.counts()).toEqual({ "Error: broken": 5 });
});

test("a node without the topic's handler finds dead letters under the default names, and says what it cannot know", async () => {
  await using cell = await openFailed({ tasks: [] });
  await cell.fail(failures(2));
  const troubles = ["this node has no handler for orders, so it knows no check: ask a node that has the handler"];
  expect(await cell.report()).toMatchObject({ groups: [{ error: "Error: broken" }], troubles });
  expect(await cell.failed.report("order").catch(String)).toContain(
    'expected a topic of this cell (orders), got "order"',
  );
});

test.each([[[]], [["retired"]], [["retired.later"]]])(
  "a topic without a handler is forgotten when only %j is left of it",
  async (left) => {
    await using cell = await openFailed();
    cell.names.add([{ topic: "retired", laterTopic: "retired.later" }]);
    for (const name of left) {
      await cell.log.admin().createTopic(name, 1);
      await cell.send(name, failures(1).map(entryFor));
    }
    expect(await cell.failed.report(undefined, 60_000)).toEqual({ groups: [], complete: true, troubles: [] });
    expect(await cell.open("order-0")).toEqual([]);
  },
);

test("dead letters are found under the default name, and under a name that the node learns late", async () => {
  await using cell = await openFailed({ tasks: tasksOf({ parkedTopic: "unclear" }) });
  const parked = failures(3, () => ({ end: JournalOutcome.parked }));
  for (const [i, name] of ["unclear", "orders.parked", "next"].entries()) {
    await cell.log.admin().createTopic(name, 3);
    await cell.send(name, [deadLetterFor(parked[i]!)]);
  }
  await cell.entries(parked);
  expect(await cell.counts()).toEqual({ "Error: broken": 2, "(the letter is gone)": 1 });
  cell.names.deadLetterTopics = [{ topic: "orders", kind: "parked", name: "next", sinceMs: 1 }];
  expect(await cell.counts()).toEqual({ "Error: broken": 3 });
  for (const { id } of parked) expect(await cell.open(id)).toMatchObject([{ id, error: "Error: broken" }]);
});

test("errors with one root cause make one group, whatever wraps it", async () => {
  await using cell = await openFailed();
  await cell.fail(failures(11, (i) => ({ error: `Failed query: ${"x".repeat(i)}`, cause: `RangeError: no row ${i}` })));
  expect(await cell.counts()).toEqual({ "RangeError: no row <n>": 11 });
});
