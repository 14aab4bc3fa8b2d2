/** R21: a missed wake-up costs a second. The tests drop wake-ups by taking `touch` from a partition or a topic. */
import { expect, test } from "bun:test";
import type { Tracked } from "../../src/core/collections/tracked.ts";
import { granted, type OneMember } from "./one-member.ts";

const IDLE_TICK_MS = 100;
const BACKOFF = { topic: { retryDelaysMs: [400], attemptsMax: 200 }, settings: { hasExactDelays: true } };

/** Fires the timer as an idle node does. The leader and Kafka respond at once. */
function idle(member: OneMember, ms: number): void {
  for (let left = ms; left > 0; left -= IDLE_TICK_MS) {
    member.tick(Math.min(left, IDLE_TICK_MS));
    member.acknowledge();
    member.answerAll();
    while (member.core.member.commits.busy) member.commitDone();
  }
}

function withoutWakeUps(tracked: Tracked, act: () => void): void {
  tracked.touch = () => {};
  act();
  Reflect.deleteProperty(tracked, "touch");
}

function warnings(member: OneMember): string[] {
  return member.all("log").flatMap(({ message }) => (message.startsWith("a wake-up was missed: ") ? [message] : []));
}

function running(): OneMember {
  const member = granted(1, BACKOFF);
  idle(member, 1_000);
  expect(member.started).toEqual([0]);
  return member;
}

/** The task fails, and the end of its delay wakes nothing. */
function missesRetry(member: OneMember): void {
  member.end(0, "failure");
  idle(member, 399);
  withoutWakeUps(member.partition, () => member.tick(1));
}

test.each([0, 300, 600])(
  "the wake-up for a retry is lost, %d ms into a second: it starts within a second",
  (phaseMs) => {
    const member = running();
    idle(member, phaseMs);
    missesRetry(member);
    expect(member.started).toEqual([0]);
    idle(member, 1_000);
    expect(member.started).toEqual([0, 0]);
    expect(warnings(member)).toEqual([expect.stringMatching(/ in \S+\/0 was up to a second late\. /)]);
  },
);

test("the wake-up for a delivery is lost: its task is claimed and starts within a second", () => {
  const member = running();
  member.end(0, "success");
  idle(member, 5_000);
  withoutWakeUps(member.partition, () => member.deliver(1, 1, [], { claim: false }));
  idle(member, 1_000);
  expect(member.started).toEqual([0, 1]);
  expect(warnings(member)).toHaveLength(1);
});

test("wake-ups are lost again and again: the node logs that once a minute, and says how many it has left out", () => {
  const member = running();
  for (let second = 0; second < 70; second += 2) {
    missesRetry(member);
    idle(member, 1_600);
  }
  expect(warnings(member)).toEqual([expect.any(String), expect.stringMatching(/\(and \d\d more since /)]);
});

test("retries become due at all times of a second, and their timers work: the sweep finds nothing", () => {
  const member = running();
  for (let failures = 0; failures < 18; failures++) {
    member.end(0, "failure");
    idle(member, 500);
  }
  expect(member.started).toHaveLength(19);
  expect(warnings(member)).toEqual([]);
});

test("a success closes the topic's circuit breaker: its other partitions claim their tasks without a sweep", () => {
  const partitionIds = Array.from({ length: 20 }, (_, partitionId) => partitionId);
  const member = granted(1, { settings: { concurrency: 1 } }, { partitionIds });
  idle(member, 1_000);
  member.core.member.state.slots.of(0).health.breaker.isOpen = true;
  for (const partitionId of partitionIds.slice(1)) member.fetched(0, [0], 1, { partitionId });
  idle(member, 1_000);
  const claimed = (): number[] => member.claims.map(({ partitionId }) => partitionId).sort((a, b) => a - b);
  expect(claimed()).toEqual([0]);
  member.end(0, "success");
  idle(member, 2_000);
  expect(claimed()).toEqual(partitionIds);
  expect(warnings(member)).toEqual([]);
});

test("all tasks of a partition are committed: the sweep no longer visits it", () => {
  const member = running();
  member.end(0, "success");
  idle(member, 5_000);
  let visits = 0;
  member.partition.touch = () => {
    visits++;
  };
  idle(member, 5_000);
  expect(visits).toBe(0);
});

test("a partition that gets a task every 100 ms has no visit beside those of its tasks", () => {
  const member = running();
  const { scheduler } = member.core.member.state;
  const update = scheduler.update.bind(scheduler);
  let visits = 0;
  scheduler.update = (partition) => (visits++, update(partition));
  for (let offset = 1; offset <= 30; offset++) {
    member.deliver(offset, 1);
    for (let step = 0; step < 3; step++) idle(member, 1);
    const before = visits;
    member.tick(IDLE_TICK_MS - 3);
    expect(visits).toBe(before);
  }
});
