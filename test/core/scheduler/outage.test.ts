/** What a node does while all tasks of a topic fail. */
import { expect, test } from "bun:test";
import { LocalTaskState } from "../../../src/core/member/partition/task-life.ts";
import { granted, type OneMember } from "../one-member.ts";

const TASKS = 60;
const SLOTS = 30;

function running(member: OneMember): number[] {
  return [...new Set(member.started)].filter((offset) => member.stateOf(offset) === LocalTaskState.executing);
}

function failAll(member: OneMember): void {
  for (const offset of running(member)) member.end(offset, "failure");
}

function pass(member: OneMember, ms: number): void {
  member.tick(ms);
  member.acknowledge();
  if (member.core.member.commits.busy) member.commitDone();
}

function failing(): OneMember {
  const member = granted(TASKS, { topic: { attemptsMax: 30, retryDelaysMs: [200] }, settings: { concurrency: SLOTS } });
  failAll(member);
  return member;
}

/** Lets each attempt fail for `ms`. Returns the attempts that started in that time. */
function failsFor(member: OneMember, ms: number): number[] {
  const before = member.started.length;
  for (let passed = 0; passed < ms; passed += 10) {
    pass(member, 10);
    failAll(member);
  }
  return member.started.slice(before);
}

test("R23d: when 20 tasks have failed one after the other, a slot starts one attempt per second", () => {
  const member = failing();
  expect(member.started).toHaveLength(SLOTS);
  expect(member.all("topic-fails")).toMatchObject([{ isOver: false, offset: 19 }]);
  for (let second = 0; second < 3; second++) expect(failsFor(member, 1_000).length).toBeWithin(SLOTS - 3, SLOTS + 4);
});

test("R23d: after the first success all slots work again, and failures use up attempts", () => {
  const member = failing();
  member.commitAll();
  expect(running(member).length).toBeWithin(1, 5);
  member.end(running(member)[0]!, "success");
  member.commitAll();
  expect(member.all("topic-fails").map(({ isOver }) => isOver)).toEqual([false, true]);
  const [offset, ...others] = running(member);
  expect(others).toHaveLength(SLOTS - 2); // all tasks that were never tried
  member.end(offset!, "failure");
  expect(member.partition.attemptsOf(offset!)).toBe(1);
});

test("R23d: during an outage one start in ten is a retry while untried tasks wait, so one that succeeds is found soon", () => {
  const member = failing();
  const tried = failsFor(member, 2_000);
  const untilLast = tried.slice(0, tried.indexOf(TASKS - 1) + 1);
  expect(untilLast.filter((offset) => offset >= SLOTS)).toHaveLength(TASKS - SLOTS);
  expect(untilLast.filter((offset) => offset < SLOTS).length).toBeWithin(2, 5);
});

test("R23d: after an outage, the next one begins only when 20 more tasks have failed", () => {
  const member = granted(TASKS, { topic: { attemptsMax: 2 }, settings: { concurrency: TASKS } });
  const changes = (): boolean[] => member.all("topic-fails").map(({ isOver }) => isOver);
  for (let offset = 0; offset < 20; offset++) member.end(offset, "failure");
  member.end(TASKS - 1, "success");
  member.tick(1);
  for (let offset = 20; offset < 39; offset++) member.end(offset, "failure");
  expect(changes()).toEqual([false, true]);
  member.end(39, "failure");
  expect(changes()).toEqual([false, true, false]);
});

test("R23d: tasks that fail while others succeed use up their attempts", () => {
  const member = granted(TASKS, { topic: { attemptsMax: 1 }, settings: { concurrency: TASKS } });
  for (const offset of member.started) {
    member.end(offset, offset % 10 === 0 ? "success" : "failure");
    member.tick(1);
  }
  expect(member.all("topic-fails")).toEqual([]);
  expect(member.all("side-topic-write")).toHaveLength((TASKS * 9) / 10);
});
