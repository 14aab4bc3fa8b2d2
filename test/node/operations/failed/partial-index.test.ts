/** What a node reads of the failures when the owner of `<topic>.later` has said where their entries are. */
import { expect, test } from "bun:test";
import { buildTombstone } from "../../../../src/tasks/records/later.ts";
import type { EntryLocations } from "../../../../src/node/unresolved/unresolved-task-index.ts";
import { computeFingerprint } from "../../../../src/backends/task-log/partition-follower.ts";
import { DEAD_LETTER_GONE } from "../../../../src/util/stored-texts.ts";
import { buildRequeuedRecord } from "../../unresolved/support.ts";
import { deadLetterFor, entryFor, type Failure, failures, openFailed } from "./support.ts";

const REMINDERS = 500;
const WEEK_MS = 7 * 86_400_000;

/** The owner has read these entries, and the reminders behind them. The dead letter of `offset` is at `offset / 3`. */
async function openWithOwner(letters: readonly Failure[], open: readonly Failure[], logStart = 0) {
  const owner = { locations: { offsets: [...open.keys()], lastRead: null, version: 1 } as EntryLocations };
  const cell = await openFailed({ locate: async () => owner.locations });
  await cell.writeDeadLetters(letters);
  await cell.entries(open);
  const reminders = Array.from({ length: REMINDERS }, (_, n) => buildRequeuedRecord(`r-${n}`, n, Date.now() + 1e9, 0));
  await cell.send("orders.later", reminders);
  const offset = open.length + REMINDERS - 1;
  const [last] = (await cell.log.journal("orders.later").read(offset, 0)).records;
  owner.locations = { ...owner.locations, lastRead: { offset, fingerprint: computeFingerprint(last!) } };
  const { topic: dead } = cell.failed.indexOf("orders").open("orders.dead");
  const ends = dead.ends.bind(dead);
  dead.ends = async (partition) => ({ ...(await ends(partition)), logStart });
  return Object.assign(cell, { owner });
}

test("the list follows what the owner has not read yet: a close, and a new failure", async () => {
  const all = failures(3);
  await using cell = await openWithOwner(all, all);
  await cell.send("orders.later", [buildTombstone(Buffer.from(entryFor(all[0]!).key!), 0, 0)]);
  await cell.fail([{ id: "new", offset: 3, error: "other" }]);
  expect(await cell.counts()).toEqual({ "Error: broken": 2, "Error: other": 1 });
  expect([await cell.open("order-0"), await cell.open("new")]).toMatchObject([[], [{ error: "Error: other" }]]);
  expect(cell.reads.get("orders.later")).toBeLessThan(REMINDERS / 5);
});

test.each([
  ["has another record there", { offset: 100, fingerprint: "of another log" }],
  ["ends before", { offset: 10_000, fingerprint: "" }],
])("the log %s where the owner was: the whole partition is read", async (_, lastRead) => {
  await using cell = await openWithOwner(failures(3), failures(3));
  cell.owner.locations = { offsets: [0], lastRead, version: 1 };
  expect(await cell.counts()).toEqual({ "Error: broken": 3 });
  expect(await cell.open("order-2")).toMatchObject([{ error: "Error: broken" }]);
});

test.each<[string, Failure["letter"], number]>([
  ["the right batch", [0, 8, 5], 20],
  ["another task's batch, as in a mirrored topic", [1, 50, 5], Infinity],
  ["an offset that does not exist", [0, 5_000, 5], Infinity],
  ["a partition that does not exist", [7, 0, 5], Infinity],
])("an entry names %s: its dead letter is found", async (_, letter, readsMax) => {
  const all = failures(600, (i) => ({ error: i === 30 ? "own" : "other" }));
  await using cell = await openWithOwner(all, [{ ...all[30]!, letter }]);
  expect(await cell.open("order-30")).toMatchObject([{ error: "Error: own" }]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(readsMax);
});

test("the retention has deleted the named batch: only the index for actions searches the topic", async () => {
  const all = failures(600);
  await using cell = await openWithOwner(all, [{ ...all[30]!, letter: [0, 10, 1], atMs: Date.now() - WEEK_MS }], 20);
  expect(await cell.counts()).toEqual({ [DEAD_LETTER_GONE]: 1 });
  expect(await cell.open("order-30")).toMatchObject([{ deadLetterGone: true }]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(20); // the partition's first records, for their time
  await cell.failed.indexOf("orders").update();
  expect(cell.reads.get("orders.dead")).toBeGreaterThan(500);
});

test("a copy of the topic has higher offsets, and begins after the named batch: the dead letter is found", async () => {
  const all = failures(600);
  await using cell = await openWithOwner(all, [{ ...all[90]!, letter: [0, 10, 1] }], 20);
  expect(await cell.counts()).toEqual({ "Error: broken": 1 });
  expect(await cell.open("order-90")).toMatchObject([{ error: "Error: broken" }]);
});

test.each([
  ["soon after it was sent: its dead letter is found with few reads", 0, 1_000],
  ["long after it was sent: so is that one", 2_000_000, 1_000],
])("the task of an older release's entry has died %s", async (_, waitedMs, readsMax) => {
  const all = failures(6_000, (i) => ({ error: i === 700 ? "own" : "other" }));
  await using cell = await openWithOwner([], [{ ...all[700]!, atMs: 700_000 + waitedMs }]);
  await cell.send(
    "orders.dead",
    all.map((each, i) => ({ ...deadLetterFor(each), timestampMs: 1_000 * i })),
  );
  expect(await cell.counts()).toEqual({ "Error: own": 1 });
  expect(cell.reads.get("orders.dead")).toBeLessThan(readsMax);
});

test("the task of an older release's entry has died in .later, days after it was sent: few letters are read", async () => {
  // Failures come in bursts, and their records' times are in no order.
  const all = failures(9_000, (i) => ({
    error: i === 2_345 ? "own" : "other",
    dueOffset: i + 50 * Math.floor(i / 700) ** 2,
  }));
  await using cell = await openWithOwner([], [all[2_345]!]);
  await cell.send(
    "orders.dead",
    all.map((each, i) => ({ ...deadLetterFor(each), timestampMs: 1 + ((i * 7_919) % 9_000) })),
  );
  expect(await cell.open("order-2345")).toMatchObject([{ error: "Error: own" }]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(500);
});

test("the letter of an older release's entry lies where neither order puts it: it is found", async () => {
  const all = failures(6_000, (i) => ({ error: i === 30 ? "own" : "other" }));
  await using cell = await openWithOwner(all.toSpliced(30, 1).toSpliced(3_000, 0, all[30]!), [all[30]!]);
  expect(await cell.open("order-30")).toMatchObject([{ error: "Error: own" }]);
});

test("the retention has passed the failure of an older release's entry: its story does not search the topic", async () => {
  const all = failures(6_000);
  await using cell = await openWithOwner(all, [{ ...all[30]!, atMs: Date.now() - WEEK_MS }], 20);
  expect(await cell.open("order-30")).toMatchObject([{ deadLetterGone: true }]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(20);
});

test("a search that outlasts its request goes on, and the next request does not begin another", async () => {
  const all = failures(2_400);
  await using cell = await openWithOwner(all, all.slice(0, 1));
  const { topic: dead } = cell.failed.indexOf("orders").open("orders.dead");
  const read = dead.read.bind(dead);
  const slow = Promise.withResolvers<void>();
  dead.read = (...asked) => slow.promise.then(() => read(...asked));
  expect(await cell.failed.open({ id: "order-0", withRecord: false, withinMs: 50 })).toMatchObject({ complete: false });
  slow.resolve();
  expect(await cell.open("order-0")).toMatchObject([{ error: "Error: broken" }]);
  expect(cell.reads.get("orders.dead")).toBeLessThan(2 * all.length);
});

test("an index that follows the list gets a tombstone and a new failure as soon as they are written", async () => {
  const all = failures(2);
  await using cell = await openWithOwner(all, all);
  const index = await cell.failed.indexOf("orders").openForAction();
  await index.update();
  const following = Promise.all([index.follow(60_000), index.follow(60_000)]);
  const again = { id: "order-0", offset: 3, error: "other" };
  await cell.writeDeadLetters([again]);
  await cell.send("orders.later", [buildTombstone(Buffer.from(entryFor(all[0]!).key!), 0, 0), entryFor(again)]);
  await following;
  const counts = (await index.groups()).map(({ error, count }) => `${count} ${error}`);
  expect([index.has(0), counts.sort()]).toEqual([false, ["1 Error: broken", "1 Error: other"]]);
});
