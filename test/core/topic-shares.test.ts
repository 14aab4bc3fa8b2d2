/** How the topics of a cell share the handlers of a node, and what happens when all tasks of a topic fail. */
import { expect, test } from "bun:test";
import { partitionId } from "../../src/core/identity.ts";
import { newSlots, type Slots } from "../../src/core/member/slots.ts";
import { granted, OneMember } from "./one-member.ts";

const [REPORTS, EMAILS] = [partitionId(0, 0), partitionId(1, 0)];

function shared(concurrency: number, ...most: readonly number[]): Slots {
  const slots = newSlots(
    concurrency,
    most.map((each) => ({ concurrency: each })),
  );
  slots.share(most.map((_, index) => partitionId(index, 0)));
  return slots;
}

test("R21: a topic cannot take all handler slots from another", () => {
  const slots = shared(100, 100, 100);
  expect(slots.roomFor(REPORTS)).toBe(75);
  slots.handlersBegin(REPORTS, 75);
  expect(slots.roomFor(REPORTS)).toBe(0);
  expect(slots.roomFor(EMAILS)).toBe(25);
  slots.checkBegins(EMAILS);
  expect([slots.roomFor(REPORTS), slots.roomFor(EMAILS)]).toEqual([0, 24]);
  slots.handlersEnded(REPORTS, 70);
  expect(slots.roomFor(EMAILS)).toBe(74);
});

test("R21: a topic can have a limit of its own, and slots are kept only for topics that this node works on", () => {
  expect(shared(100, 10, 100).roomFor(REPORTS)).toBe(10);
  expect(shared(100, 10, 100).roomFor(EMAILS)).toBe(90);
  const alone = shared(100, 100, 100);
  alone.share([REPORTS]);
  expect(alone.roomFor(REPORTS)).toBe(100);
});

test("R21: with more topics than slots, each topic can still start a task when a slot is free", () => {
  for (const concurrency of [1, 2, 3]) {
    const slots = shared(concurrency, 9, 9, 9, 9, 9);
    for (let running = 0; running < concurrency; running++) {
      expect(slots.roomFor(partitionId(running, 0))).toBeGreaterThanOrEqual(1);
      slots.handlersBegin(partitionId(running, 0), 1);
    }
    expect(slots.roomFor(partitionId(4, 0))).toBe(0);
  }
});

const TASKS = 60;

/** Waits for the longest pause between two tries of a topic that fails. */
function pause(member: OneMember): void {
  for (let ms = 0; ms < 10_000; ms += 500) {
    member.tick(500);
    member.acknowledge();
    if (member.core.member.commits.busy) member.commitDone();
  }
}

/** Lets all started tasks fail, one after the other, and returns how many that were. */
function failAll(member: OneMember, ended: number): number {
  const started = member.started.slice(ended);
  for (const offset of started) member.end(offset, "failure");
  return started.length;
}

function failing(): { readonly member: OneMember; readonly ended: number } {
  const member = granted(TASKS, { topic: { attemptsMax: 2 }, settings: { concurrency: 30 } });
  return { member, ended: failAll(member, 0) };
}

test("R23: when 20 tasks have failed one after the other, one task at a time is tried, and no attempt is used up", () => {
  const { member, ended: first } = failing();
  expect(first).toBe(30);
  expect(member.all("topic-fails")).toMatchObject([{ isOver: false, offset: 19 }]);
  let ended = first;
  for (let round = 0; round < 30; round++) {
    pause(member);
    expect(member.started.length - ended).toBeLessThanOrEqual(1);
    ended += failAll(member, ended);
  }
  expect(ended - first).toBeGreaterThanOrEqual(20);
  expect(member.all("set-aside")).toEqual([]);
  expect(Array.from({ length: TASKS }, (_, offset) => member.window.attemptsOf(offset))).toEqual(
    Array.from({ length: TASKS }, () => 0),
  );
});

test("R23: if a task's partition moves during an outage, the task's failure uses up no attempt", () => {
  const { member, ended } = failing();
  pause(member);
  const [offset] = member.started.slice(ended);
  member.lose();
  member.end(offset!, "failure");
  expect(member.core.member.state.retained.get(0, offset!)).toMatchObject({ attempts: 0 });
});

test("R23: after the first success the number of tasks at a time doubles, and failures use up attempts again", () => {
  const { member, ended: first } = failing();
  let ended = first;
  const atOnce: number[] = [];
  while (atOnce.length < 4) {
    pause(member);
    const now = member.started.slice(ended);
    ended += now.length;
    atOnce.push(now.length);
    member.end(now[0]!, "success");
    for (const offset of now.slice(1)) member.end(offset, "failure");
  }
  expect(atOnce).toEqual([1, 2, 4, 8]);
  expect(member.all("topic-fails").map(({ isOver }) => isOver)).toEqual([false, true]);
  expect(Math.max(...Array.from({ length: TASKS }, (_, offset) => member.window.attemptsOf(offset)))).toBeGreaterThan(
    0,
  );
});

test("R23: during an outage each task is tried once before one is tried again, so one that succeeds is found soon", () => {
  const { member, ended: first } = failing();
  let ended = first;
  const tried: number[] = [];
  for (let ms = 0; ms < 5_000; ms += 100) {
    member.tick(100);
    member.acknowledge();
    if (member.core.member.commits.busy) member.commitDone();
    tried.push(...member.started.slice(ended));
    ended += failAll(member, ended);
  }
  expect(new Set(tried).size).toBe(tried.length);
  expect(tried.filter((offset) => offset >= first)).toHaveLength(TASKS - first);
});

test("R23: if an outage was short, the next one begins only when twice as many tasks have failed", () => {
  const member = granted(TASKS, { topic: { attemptsMax: 2 }, settings: { concurrency: TASKS } });
  const [last] = member.started.slice(-1);
  for (const offset of member.started.slice(0, 20)) member.end(offset, "failure");
  member.end(last!, "success");
  for (const offset of member.started.slice(20, 59)) member.end(offset, "failure");
  expect(member.all("topic-fails").map(({ isOver }) => isOver)).toEqual([false, true]);
});

test("R23: tasks that fail while others succeed use up their attempts", () => {
  const member = granted(TASKS, { topic: { attemptsMax: 1 }, settings: { concurrency: TASKS } });
  for (const offset of member.started.slice()) member.end(offset, offset % 10 === 0 ? "success" : "failure");
  expect(member.all("topic-fails")).toEqual([]);
  expect(member.all("set-aside")).toHaveLength((TASKS * 9) / 10);
});

test("R21: two partitions with a backlog get the same share, however many idle partitions the node has", () => {
  const pids = Array.from({ length: 12 }, (_, partition) => partition);
  const member = new OneMember({ settings: { concurrency: 1, claimBatchMax: 10 } }).own({ pids });
  const backlog = Array.from({ length: 500 }, (_, offset) => offset);
  for (const pid of [0, 1]) member.fetched(0, backlog, backlog.length, { pid });
  for (let ended = 0; ended < 200; ended++) {
    member.claim();
    member.answerAll();
    member.commitAll();
    const { pid, offsets } = member.last("execute");
    member.end(offsets[0]!, "success", pid);
  }
  const startedInFirst = member.all("execute").filter(({ pid }) => pid === 0).length;
  expect(startedInFirst).toBeWithin(90, 111);
});
