/** R23i: a task's attempts and times follow from its definition and its own failures. */
import { expect, test } from "bun:test";
import { AttemptResult, type RetryHint } from "../../src/core/protocol/events.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import type { TopicSettings } from "../../src/core/protocol/settings.ts";
import { granted, metadataOf, OneMember } from "./one-member.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

function policy(topic: Partial<TopicSettings> = {}): { topic: Partial<TopicSettings> } {
  return { topic: { retryDelaysMs: [DAY, 3 * DAY], attemptsMax: 4, hasCheck: true, ...topic } };
}

/** Lets time pass, with a leader that gives the node each task that it asks for. */
function pass(member: OneMember, ms = 1_000): void {
  for (let passed = 0; passed < ms; passed += 250) {
    member.tick(250);
    member.acknowledge();
    member.answerAll();
    member.commitAll();
  }
}

/** Task 0 runs, after this many failed attempts. */
function running(attempts: number, topic?: Partial<TopicSettings>, uncountedForMs?: number): OneMember {
  const member = new OneMember(policy(topic)).own();
  const uncounted = uncountedForMs !== undefined && { uncountedRetries: { count: 1, agoMs: uncountedForMs } };
  member.fetched(0, [0], 1, { keys: [7], waits: new Map([[0, { attempts, ms: 0, ...uncounted }]]) });
  pass(member);
  expect(member.started).toEqual([0]);
  return member;
}

function refuse(member: OneMember, retryAfterMs: number, hint?: RetryHint): void {
  member.step({
    type: "results",
    partitionId: 0,
    offsets: Float64Array.of(0),
    outcomes: Uint8Array.of(AttemptResult.failure),
    runMs: Uint32Array.of(0),
    handlerMs: 0,
    errorHints: new Map([[0, { retryAfterMs }]]),
    retryHints: hint && new Map([[0, hint]]),
  });
}

test.each([
  [1, DAY],
  [2, 3 * DAY],
  [3, 3 * DAY],
])("R23i: refusal number %d uses an attempt, and is followed by %d ms and at most a minute", (attempts, delayMs) => {
  const member = running(attempts - 1);
  refuse(member, 1_000);
  expect(member.last("side-topic-write")).toMatchObject({ reason: "later", attempts });
  expect(member.last("side-topic-write").waitMs).toBeWithin(delayMs, delayMs + MINUTE);
});

test("R23i: jitter adds up to a quarter, a batch gets none, and a longer `Retry-After` wins", () => {
  const waitAfter = (retryAfterMs: number, hint?: RetryHint): number | undefined => {
    const member = running(0, { retryDelaysMs: [8_000] });
    refuse(member, retryAfterMs, hint);
    return member.last("side-topic-write").waitMs;
  };
  expect(waitAfter(0)).toBeWithin(8_001, 10_000);
  expect([waitAfter(0, "batched"), waitAfter(HOUR)]).toEqual([8_000, HOUR]);
});

test("R23i: a refusal of the last attempt makes the task dead at once", () => {
  const member = running(3);
  refuse(member, HOUR);
  expect(member.last("side-topic-write")).toMatchObject({ kind: "dead", attempts: 4 });
});

test("R23i: a topic whose tasks all fail is reported, and each failure uses an attempt", () => {
  const member = granted(25, policy({ retryDelaysMs: [4_000] }));
  for (let offset = 0; offset < 25; offset++) {
    member.answerAll();
    member.commitAll();
    member.end(offset, "failure");
  }
  expect(member.all("topic-fails")).toMatchObject([{ isOver: false }]);
  expect(member.started.map((offset) => member.partition.attemptsOf(offset))).toEqual(Array(25).fill(1));
});

test.each(["not-executed", "unknown", "none"] as const)(
  "R23i: after the early check's %j, the task waits for its delay, in doubt",
  (answer) => {
    const member = running(0);
    member.end(0, "threw");
    pass(member);
    member.answerCheck(answer);
    expect(member.all("side-topic-write")).toMatchObject([{ reason: "later-unclear", attempts: 1 }]);
    expect(member.last("side-topic-write").waitMs).toBeWithin(DAY - 2_000, DAY + MINUTE);
    expect(member.started).toEqual([0]);
  },
);

test("R23i: a task whose early check finds the effect does not wait", () => {
  const member = running(0);
  member.end(0, "threw");
  pass(member);
  member.answerCheck("executed");
  pass(member);
  expect([member.lastCommit.position, member.all("side-topic-write")]).toEqual([1, []]);
});

test("R23i: a delay of a minute has no early check", () => {
  const member = running(0, { retryDelaysMs: [MINUTE] });
  member.end(0, "threw");
  pass(member, 3_000);
  expect([member.all("check"), member.last("side-topic-write").reason]).toEqual([[], "later-unclear"]);
});

test("R23i: a task that will be parked does not wait for its delay", () => {
  const member = running(0, { hasCheck: false, onUnknown: "park" });
  member.end(0, "threw");
  pass(member);
  expect(member.all("side-topic-write")).toMatchObject([{ kind: "parked" }]);
});

test("R23i: what Vouch repeats by itself is quick and free, for an hour", () => {
  const early = running(0, {}, HOUR - MINUTE);
  refuse(early, 100, "uncounted");
  pass(early);
  expect(early.all("execute").map(({ attempts }) => attempts[0])).toEqual([1, 1]);
  const late = running(0, {}, HOUR);
  refuse(late, 100, "uncounted");
  expect(late.last("side-topic-write")).toMatchObject({ kind: "later", attempts: 1 });
});

test("R23i: the delay also follows a handler that hangs", () => {
  const member = running(0);
  member.step({ type: "handler-hangs", partitionId: 0, offset: 0, runMs: 61_000 });
  expect(member.last("side-topic-write")).toMatchObject({ reason: "hangs", attempts: 1, waitMs: DAY });
});

test("R23i: a node that learns only the count of a failure lets its delay begin", () => {
  const member = new OneMember(policy()).own();
  member.fetched(0, [0], 1, { waits: new Map([[0, { attempts: 1, ms: 0 }]]) });
  member.claim();
  member.answerClaim(ClaimVerdict.granted, 2);
  pass(member);
  expect(member.started).toEqual([]);
  expect(member.last("side-topic-write").waitMs).toBeWithin(3 * DAY, 3 * DAY + MINUTE);
});

test("R23i: an ordered task is checked early, waits in place, and is checked again when it is due", () => {
  const member = running(0, { order: "key", retryDelaysMs: [64_000] });
  member.end(0, "threw");
  pass(member);
  member.answerCheck("not-executed");
  pass(member, MINUTE);
  expect([member.all("check").length, member.started, member.all("side-topic-write")]).toEqual([1, [0], []]);
  pass(member, 20_000);
  member.answerCheck("not-executed");
  expect([member.all("check").length, member.started]).toEqual([2, [0, 0]]);
});

test("R23i: an ordered task that is due does not wait anew on the next owner", () => {
  const topic = { order: "key", retryDelaysMs: [8_000] } as const;
  const member = running(0, topic);
  member.end(0, "failure");
  pass(member, 11_000);
  const next = new OneMember(policy(topic));
  pass(next, 13_000);
  next.own({ committed: 0, metadata: metadataOf({ ...member.lastCommit, mayRun: [] }) });
  next.fetched(0, [0], 1, { keys: [7] });
  pass(next);
  expect(next.all("execute").map(({ attempts }) => attempts[0])).toEqual([2]);
});
