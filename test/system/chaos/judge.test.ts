import { expect, test } from "bun:test";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { type Circumstances, judge, STANDSTILL_MAX_MS } from "./judge.ts";
import { type Happening, TaskRecord } from "./record.ts";

const KILL = { name: "node-kill", hit: "node2", from: 50_000, to: 55_000 };
const DRAIN = { name: "node-drain", hit: "node1", from: 20_000, to: 35_000 };
const RUN: Circumstances = {
  attempts: 2,
  batchSize: 10,
  load: { from: 0, to: 60_000 },
  doubts: [KILL],
  faults: [DRAIN, KILL],
  sparing: [{ from: 40_000, to: 45_000 }],
  pauses: [{ topic: "mails", from: 57_000, to: 59_000 }],
  stalls: [],
};

const sent = (more = {}): Happening => ({ type: "sent", feature: "plain", topic: "mails", hasCheck: false, ...more });
const [start, effect, failed, throttled, failedForGood, answerLost] = (
  ["start", "effect", "failed", "throttled", "failed-for-good", "answer-lost"] as const
).map((type): Happening => ({ type, node: "node1", place: "0:0" }));
const checkSaysNo: Happening = { type: "check", node: "node2", executed: false };
const dead = (reason: string): Happening => ({ type: "dead", reason });
const parked = (reason: string): Happening => ({ type: "parked", reason });
const interrupted: Happening = { type: "interrupted", node: "node1" };
const call = (size: number): Happening => ({ type: "call", kind: "half-done", size });
const rerun: Happening = { type: "rerun" };
const decided = (outcome: string): Happening => ({ type: "decided", outcome });
const task = [sent(), { type: "acknowledged" }] as const;
const checkedTask = [sent({ hasCheck: true }), { type: "acknowledged" }] as const;
const throttledTask = [sent({ retryAfterMs: 1_000 }), { type: "acknowledged" }, start, throttled] as const;
const snoozed: Happening = { type: "snoozed", node: "node1", place: "0:0" };
const snoozedTask = [...throttledTask.slice(0, -1), snoozed] as const;

/** Events are a millisecond apart. A number sets the time. */
type Story = readonly (Happening | number | undefined)[];

const closed: Happening = { type: "closed" };
const skipped: Happening = { type: "skipped", node: "node1", place: "0:0" };
const cannotTell: Happening = { type: "check-cannot-tell", node: "node1" };
const replayFailed = (reason: string): Happening => ({ type: "replay-failed", kind: "dead", reason });
const deadTask = [...checkedTask, start, failedForGood, dead("failed-for-good")] as const;
const parkedTask = [...checkedTask, start, answerLost, cannotTell, parked("unknown")] as const;
const replayedTask = [...checkedTask, start, skipped, checkSaysNo, start] as const;

const GOOD: readonly Story[] = [
  [...task, start, effect],
  [...task, start, failed, start, effect],
  [...task, start, failed, start, failed, dead("attempts"), dead("attempts")],
  [...task, start, failedForGood, dead("failed-for-good"), { type: "sent-back" }, start, effect],
  [...task, start, effect, answerLost, parked("unknown")],
  [...checkedTask, start, call(10), answerLost, checkSaysNo, start, call(1), effect],
  [...task, 52_000, parked("unknown")],
  [...checkedTask, start, interrupted, checkSaysNo, start, effect],
  [...checkedTask, start, effect, 20_000, checkSaysNo, start, effect], // a pause held the first effect back
  [sent({ runAt: 9_000 }), { type: "acknowledged" }, 9_000, start, effect],
  [sent({ runAt: 54_000 }), { type: "acknowledged" }, 52_000, parked("unknown")], // clocks may differ
  [...task, start, failed, start, failed, start, failed, dead("attempts")], // one failure was an uncounted retry
  [...snoozedTask, 1_003, start, throttled, 2_004, start, throttled, 3_005, start, effect],
  [...throttledTask, 2_000, start, throttled, dead("attempts")],
  [21_000, ...throttledTask, start, effect], // its partition moved
  [...task, start, failedForGood, dead("failed-for-good"), rerun, start, effect, decided("executed")],
  [...task, start, answerLost, parked("unknown"), rerun, start, effect],
  [...task, decided("cancelled")],
  [...task, { type: "maybe-cancelled" }],
  [sent({ topic: "payments" }), { type: "acknowledged" }, 58_000, start, effect], // another topic is paused
  [sent(), { type: "aborted" }],
  [sent()],
];

const BAD: readonly (readonly [violation: string, story: Story])[] = [
  ["lost", task],
  ["oversizedBatch", [...task, start, call(11), effect]],
  ["startedAgain", [...checkedTask, start, call(10), answerLost, start, call(1), effect]],
  ["lost", [...task, start, failed]],
  ["lost", [...task, start, failedForGood, dead("failed-for-good"), { type: "sent-back" }]],
  ["twice", [...checkedTask, start, checkSaysNo, start, effect, effect]],
  ["twice", [...checkedTask, start, effect, checkSaysNo, start, effect]],
  ["interrupted", [...checkedTask, start, 41_000, interrupted, checkSaysNo, start, effect]],
  ["startedAgain", [...task, start, start, effect]],
  ["early", [sent({ runAt: 9_000 }), { type: "acknowledged" }, 8_999, start, effect]],
  ["early", [sent({ runAt: 9_000 }), { type: "acknowledged" }, checkSaysNo, 9_000, start, effect]],
  ["impatient", [...throttledTask, 900, start, effect]],
  ["impatient", [...snoozedTask, 900, start, effect]],
  ["wrongReason", [...snoozedTask, dead("attempts")]],
  ["lost", throttledTask],
  ["wrongReason", [...throttledTask, dead("attempts")]],
  ["wrongReason", [...throttledTask, parked("unknown")]],
  ["lost", [...task, start, answerLost, parked("unknown"), rerun]],
  ["twice", [...task, start, effect, answerLost, parked("unknown"), rerun, start, effect]],
  ["startedInPause", [...task, 58_000, start, effect]],
  ["cancelledRan", [...task, decided("cancelled"), start, effect]],
  ["barredRan", [...task, { type: "barred" }, 100, start, effect]],
  ["decidedTwice", [...task, start, failedForGood, dead("failed-for-good"), decided("closed"), decided("closed")]],
  ["paidAfterClose", [...deadTask, closed, rerun, start, effect]],
  ["paidAfterClose", [...parkedTask, closed, checkSaysNo, start, effect]],
  ["paidAfterClose", [...replayedTask, failedForGood, replayFailed("failed-for-good"), closed, start, effect]],
  ["lost", [...checkedTask, start, skipped]],
  ["startedAgain", [...checkedTask, start, skipped, start, effect]],
  ["wrongReason", [...replayedTask, replayFailed("failed-for-good")]],
  ["wrongReason", [...checkedTask, start, answerLost, parked("unknown"), cannotTell]],
  ["abortedRan", [sent(), { type: "aborted" }, start, effect]],
  ["deadWithEffect", [...task, start, failedForGood, dead("failed-for-good"), start, effect]],
  ["wrongReason", [...task, start, failed, dead("attempts")]],
  ["wrongReason", [...task, start, failed, dead("failed-for-good")]],
  ["wrongReason", [...task, dead("invalid")]],
  ["wrongReason", [...task, start, parked("unknown")]], // before the fault
  ["wrongReason", [56_000, ...task, start, parked("unknown")]], // after it
  ["wrongReason", [...checkedTask, start, 52_000, parked("unknown")]],
  ["wrongReason", [...task, start, 52_000, parked("poison")]],
  ["wrongReason", [...task, start, effect, parked("conflict")]],
];

async function verdictOn(stories: readonly Story[], run = RUN) {
  await using folder = await temporaryFolder("vouch-judge");
  const record = new TaskRecord(folder.path);
  appendFileSync(join(folder.path, "0.ndjson"), '\n{"task":0,"at":1,"type":"eff'); // cut short by a kill
  for (const [number, story] of stories.entries()) {
    let at = 0;
    for (const step of story) {
      if (typeof step === "number") at = step;
      else record.add(number, step!, at++);
    }
  }
  return await judge(record.histories(), run);
}

test("a record in which every task ends as promised is clean", async () => {
  expect(await verdictOn(GOOD)).toMatchObject({
    clean: true,
    acknowledged: 20,
    batchCalls: { "half-done": 1 },
    decisions: { executed: 1, cancelled: 1 },
    outcomes: {
      executed: 9,
      executedByRerun: 2,
      cancelled: 1,
      maybeCancelled: 1,
      executedAgain: 1,
      dead: 3,
      parked: 1,
      parkedUnstarted: 2,
      aborted: 1,
      none: 1,
    },
  });
});

test("in a record with faults of each sort, the judge names each bad task and no other", async () => {
  const { violations } = await verdictOn([...BAD.map(([, story]) => story), ...GOOD]);
  const expected = Object.groupBy(BAD.keys(), (number) => BAD[number]![0]);
  expect<object>(violations).toEqual({ ...expected });
});

test("a run is clean only if some task has gone through each remedy", async () => {
  const remedied = (remedy: string, story: Story): Story => [
    sent({ hasCheck: true, remedy }),
    ...story.slice(1),
    { type: "remedied" },
  ];
  const stories = [
    remedied("close", [...deadTask, closed]),
    remedied("close", [...parkedTask, closed]),
    remedied("close", [...replayedTask, failedForGood, replayFailed("failed-for-good"), closed]),
    remedied("replay", [...replayedTask, effect]),
  ];
  const run = { ...RUN, remedies: ["close", "replay"] };
  expect(await verdictOn(stories, run)).toMatchObject({ clean: true, remedies: { close: 3, replay: 1 } });
  expect(await verdictOn(stories.slice(0, -1), run)).toMatchObject({ clean: false, neverOccurred: ["replay"] });
});

test("with a small dedup window, each record of a task that was sent twice may run once, and nothing else may run again", async () => {
  const [otherStart, otherEffect] = [start, effect].map((event) => ({ ...event, place: "0:9" }) as Happening);
  const twice = [sent({ sendAgainAfterMs: 9_000 }), { type: "acknowledged" }] as const;
  const stories: readonly Story[] = [
    [...twice, start, effect, otherStart, otherEffect],
    [...task, start, effect, otherStart, otherEffect],
    [...twice, start, effect, start, effect],
    [...twice, start, effect, otherStart, otherEffect, start, effect],
    [...twice, start, otherStart, effect, otherEffect],
  ];
  const { violations } = await verdictOn(stories, { ...RUN, forgets: true });
  expect(violations).toMatchObject({ twice: [1, 2, 3, 4], startedAgain: [1, 2, 3, 4] });
  expect((await verdictOn(stories)).violations.twice).toEqual([0, 1, 2, 3, 4]);
});

test("one bad task is enough to make a record unclean", async () => {
  for (const [, story] of BAD) expect((await verdictOn([...GOOD, story])).clean).toBe(false);
});

test("the judge finds the longest time without an effect and its faults, also at the end of the load", async () => {
  const stories = [1_000, 40_000, 45_000].map((at) => [...task, start, at, effect]);
  expect(await verdictOn(stories)).toMatchObject({
    clean: true,
    standstills: { mails: { from: 1_000, to: 40_000, faults: [DRAIN] } },
  });
  const to = 45_001 + STANDSTILL_MAX_MS;
  const verdict = await verdictOn(stories, { ...RUN, load: { from: 0, to } });
  expect(verdict).toMatchObject({ clean: false, standstills: { mails: { from: 45_000, to, faults: [KILL] } } });
});

test("effects in one topic do not hide that another stands still", async () => {
  const mails = [100_000, 200_000].map((at) => [...task, start, at, effect]);
  const payment = [sent({ topic: "payments" }), start, 1_000, effect];
  const run = { ...RUN, load: { from: 0, to: 250_000 } };
  expect((await verdictOn(mails, run)).clean).toBe(true);
  const verdict = await verdictOn([...mails, payment], run);
  expect(verdict).toMatchObject({ clean: false, standstills: { payments: { from: 1_000, to: 250_000 } } });
});

test("one alarm `stalled` makes a run unclean", async () => {
  const stalls = ["mails stands still"];
  expect(await verdictOn(GOOD, { ...RUN, stalls })).toMatchObject({ clean: false, stalls });
});

test("a drain meets a long handler only if the handler runs on its node, from before it until long after", async () => {
  const drains = async (...story: Story) => (await verdictOn([[...task, ...story]])).drainsWithLongHandlers;
  expect(await drains(19_000, start, 30_000, effect)).toBe(1);
  expect(await drains(10_000, start, 21_000, effect)).toBe(0);
  expect(await drains(21_000, start, 34_000, effect)).toBe(0);
  expect(await drains(19_000, { type: "start", node: "node3", place: "0:0" }, 30_000, effect)).toBe(0);
});

test("an early retry is allowed, and counted, only if its node was killed right after an earlier pause of that task", async () => {
  const story = (node: string, at: number): Story => [
    ...throttledTask.slice(0, -1),
    at,
    { ...throttled, node } as Happening,
    60_000,
    start,
    throttled,
    60_100,
    start,
    effect,
  ];
  const verdict = await verdictOn([story("node2", 49_500), story("node1", 49_500), story("node2", 47_000)]);
  expect(verdict).toMatchObject({ earlyAfterKill: 1, violations: { impatient: [1, 2] } });
});

test("an early retry is allowed if a fault has moved its task during the attempt", async () => {
  const story = (at: number, node: string): Story => [
    at,
    ...throttledTask.slice(0, -1),
    39_000,
    throttled,
    { ...start, node } as Happening,
    effect,
  ];
  const verdict = await verdictOn([story(34_000, "node2"), story(34_000, "node1"), story(38_000, "node2")]);
  expect(verdict.violations.impatient).toEqual([1, 2]);
});

test("a record without tasks is not clean", async () => {
  expect((await verdictOn([])).clean).toBe(false);
});

test("the judge and its record import no other file of the project", () => {
  const importsOf = (file: string) =>
    readFileSync(join(import.meta.dir, file), "utf8").match(/(?<=from ")(?!node:)[^"]+/g);
  expect([...importsOf("judge.ts")!]).toEqual(["./failures.ts", "./policies.ts", "./record.ts"]);
  expect([...importsOf("failures.ts")!]).toEqual(["./record.ts"]);
  expect([...importsOf("policies.ts")!]).toEqual(["./record.ts"]);
  expect(importsOf("record.ts")).toBeNull();
});
