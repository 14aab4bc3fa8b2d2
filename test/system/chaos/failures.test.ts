import { expect, test } from "bun:test";
import type { FailureHandling } from "./failures.ts";
import { type ChaosVerdict, judge } from "./judge.ts";
import type { HandlerStep, Happening, TaskEvent } from "./record.ts";

const HANDLING: FailureHandling = {
  retry: { attempts: 4, delaysMs: [1_000, 2_000] },
  batchedTopics: ["readings"],
  onFailedTopics: ["payments", "mails"],
  orderedTopic: "bookings",
};
const KILL = { name: "node-kill", hit: "node1", from: 50_000, to: 55_000 };

/** Events are a millisecond apart. A number sets the time. */
type Story = readonly (Happening | number | Story)[];

const sent = (topic: string, more = {}): Story => [
  { type: "sent", feature: "plain", topic, hasCheck: topic !== "mails", ...more },
  { type: "acknowledged" },
];
const run = (attempt: number, ...steps: HandlerStep[]): Story =>
  ["start" as const, ...steps].map((type) => ({ type, node: "node1", place: "0:0", attempt }));
const fails = (attempt: number): Story => run(attempt, "failed");
const succeeds = (attempt: number): Story => run(attempt, "effect");
const dead = (reason: string): Happening => ({ type: "dead", id: "task-1", reason });
const called = (reason: string, more = {}): Happening => ({
  type: "on-failed",
  node: "node1",
  id: "task-1",
  outcome: "dead",
  reason,
  throws: false,
  ...more,
});
const checkSaysNo: Happening = { type: "check", node: "node1", executed: false };

const payment = sent("payments");
const threeFailures = [payment, fails(1), 1_100, fails(2), 3_200, fails(3)];
const fourFailures = [threeFailures, 5_300, fails(4)];
const diesOfAttempts = [dead("attempts"), called("attempts")];
const refused = [payment, run(1, "failed-for-good"), dead("failed-for-good")];
const parks: Story = [run(1, "effect", "answer-lost"), { type: "parked", id: "task-1", reason: "unknown" }];
const refund: Story = [sent("payments", { feature: "refund" }), succeeds(1), { type: "acknowledged" }];

function eventsOf(story: Story, task: number): TaskEvent[] {
  let at = 0;
  const read = (part: Story[number]): TaskEvent[] => {
    if (typeof part !== "number") return "type" in part ? [{ ...part, task, at: at++ }] : part.flatMap(read);
    at = part;
    return [];
  };
  return read(story);
}

function judgeStories(stories: readonly Story[]): Promise<ChaosVerdict> {
  async function* histories(): AsyncGenerator<TaskEvent[]> {
    yield* stories.map(eventsOf);
  }
  const periods = { load: { from: 0, to: 60_000 }, doubts: [KILL], faults: [KILL], pauses: [] };
  return judge(histories(), { ...periods, attempts: 2, stalls: [], failureHandling: HANDLING });
}

async function violationsOf(story: Story): Promise<string[]> {
  const { violations } = await judgeStories([story]);
  return Object.entries(violations).flatMap(([name, tasks]) => (tasks.length > 0 ? name : []));
}

const GOOD: Record<string, Story> = {
  "a success in the last attempt": [threeFailures, 5_300, succeeds(4)],
  "a death after the last attempt": [fourFailures, diesOfAttempts],
  "a snooze that uses no attempt": [payment, run(1, "snoozed"), succeeds(1)],
  "a crash that uses no attempt": [payment, run(1), 51_000, checkSaysNo, succeeds(1)],
  "a count that a kill has lost": [payment, 49_990, fails(1), 50_100, succeeds(1)],
  "one more attempt after a kill": [fourFailures, 51_000, fails(5), diesOfAttempts],
  "an ordered task that skips a delay in a fault": [sent("bookings"), 51_000, fails(1), succeeds(2)],
  "any delay in a batched topic": [sent("readings"), fails(1), succeeds(2)],
  "a call that throws, and then returns": [
    refused,
    called("failed-for-good", { throws: true }),
    called("failed-for-good"),
  ],
  "a call about a parked task": [sent("mails"), parks, called("unknown", { outcome: "parked" })],
  "no call after a redrive has succeeded": [refused, { type: "sent-back" }, succeeds(1)],
  "no call after a close as happened": [sent("mails", { repair: "close" }), parks],
  "no call in a topic without onFailed": [sent("bookings"), refused.slice(1)],
  "a refund that is sent twice and runs once": refund,
};

test.each(Object.entries(GOOD))("the judge allows %s", async (_, story) => {
  expect(await violationsOf(story)).toEqual([]);
});

test.each<[string, string, Story]>([
  ["earlyRetry", "before the first delay", [payment, fails(1), 900, succeeds(2)]],
  ["earlyRetry", "before the repeated last delay", [threeFailures, 5_000, succeeds(4)]],
  ["earlyRetry", "after a lost answer", [payment, run(1, "answer-lost"), checkSaysNo, succeeds(2)]],
  ["earlyRetry", "in a fault", [payment, 51_000, fails(1), succeeds(2)]],
  ["earlyRetry", "of an ordered task", [sent("bookings"), fails(1), succeeds(2)]],
  ["skippedAttempt", "before a death in a fault", [threeFailures, 51_000, diesOfAttempts]],
  ["skippedAttempt", "after a crash", [payment, run(1), 51_000, checkSaysNo, succeeds(2)]],
  ["skippedAttempt", "after a snooze", [payment, run(1, "snoozed"), succeeds(2)]],
  ["extraAttempt", "after an uncounted failure", [payment, fails(1), 1_100, succeeds(1)]],
  ["extraAttempt", "after the last one", [fourFailures, 9_000, succeeds(5)]],
  ["extraAttempt", "beyond what one kill explains", [fourFailures, 51_000, fails(5), succeeds(6)]],
  ["extraAttempt", "after FailedForGood", [payment, run(1, "failed-for-good"), 1_100, succeeds(2)]],
  ["missingOnFailed", "of a dead task", refused],
  ["missingOnFailed", "of a parked task with an effect", [sent("mails"), parks]],
  ["missingOnFailed", "if the only call threw", [refused, called("failed-for-good", { throws: true })]],
  ["wrongOnFailed", "of an executed task", [payment, succeeds(1), called("attempts")]],
  ["wrongOnFailed", "with another reason", [refused, called("attempts")]],
  ["wrongOnFailed", "with another id", [refused, called("failed-for-good", { id: "task-2" })]],
])("the judge finds %s %s", async (name, _, story) => {
  expect(await violationsOf(story)).toEqual([name]);
});

test("the judge finds a refund that runs for each call", async () => {
  expect(await violationsOf([refund, succeeds(1)])).toEqual(["twice", "startedAgain"]);
});

test("a run is clean only if each kind of failure has occurred", async () => {
  expect(await judgeStories(Object.values(GOOD))).toMatchObject({ clean: true, neverOccurred: [] });
  const { clean, neverOccurred, failures } = await judgeStories([[payment, succeeds(1)]]);
  expect([clean, neverOccurred]).toEqual([false, Object.keys(failures!)]);
});
