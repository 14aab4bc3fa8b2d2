/** R25: a paused topic starts nothing, and holds no more than an idle one. */
import { expect, test } from "bun:test";
import { granted, metadataOf, OneMember } from "../one-member.ts";
import { BusyNode, endsOf, REFUSED, startsIn } from "./busy-node.ts";

const PAUSED = "an operator to resume the topic: it is paused";

function pauseEvent(paused: readonly number[], registeredUntil = Infinity) {
  return { type: "paused-topics", paused: new Set(paused), resumedAgoMs: new Map(), registeredUntil } as const;
}

test("R25: in a pause running handlers finish and are committed, nothing starts or stays reserved, and all ends after it", () => {
  const node = new BusyNode();
  const tasks = node.send(5_000, () => ({ ms: 50 }));
  node.run(1_000);
  expect(node.needlessDoubts()).toBeGreaterThan(0);
  node.pause(0);
  const pausedAt = node.now;
  node.run(300);
  expect(node.needlessDoubts()).toBe(0);
  expect(node.state.partitions.get(0)!.committed).toBe(startsIn(tasks, 0, Infinity));
  node.run(40_000);
  expect(startsIn(tasks, pausedAt + 0.5, Infinity)).toBe(0);
  expect([node.why(tasks.at(-1)!), node.whyTopic(0)]).toEqual([PAUSED, PAUSED]);
  expect(node.notes).toEqual([]);
  node.pause();
  node.run(5_000);
  expect(endsOf(tasks)).toEqual({ executed: 5_000 });
});

test("neither a retry nor a check begins in a pause, and a delayed task still moves to .later", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  const [retried] = node.send(1, () => ({ outcome: "failure" }));
  node.run(50);
  node.pause(0);
  const [suspect] = node.send(1, undefined, { isSuspect: true });
  const [delayed] = node.send(1, undefined, { inMs: 3_600_000 });
  node.run(5_000);
  expect([retried!.starts.length, suspect!.checks, delayed!.moves]).toEqual([1, 0, 1]);
  expect([node.why(retried!), node.why(suspect!)]).toEqual([PAUSED, PAUSED]);
});

test("a check that answers in a pause starts no handler, and is asked again after it", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  const [task] = node.send(1, undefined, { isSuspect: true });
  node.run(1_000, () => {
    if (task!.checks === 1) node.pause(0);
  });
  expect([task!.checks, task!.starts.length]).toEqual([1, 0]);
  node.pause();
  node.run(1_000);
  expect([task!.checks, task!.end]).toEqual([2, "executed"]);
});

test("the time for a check without an answer does not run out in a pause", () => {
  const node = new BusyNode([{ hasCheck: true, onUnknown: "park", attemptsMax: 1 }]);
  node.tickMs = 500;
  node.check = () => "none";
  const [task] = node.send(1, undefined, { isSuspect: true });
  node.run(2_000);
  node.send(1);
  node.run(2_000);
  node.pause(0);
  node.run(120_000);
  node.pause();
  node.run(59_000);
  expect(task!.end).toBe("");
  node.run(90_000);
  expect(task!.end).not.toBe("");
});

test("the hour of uncounted retries does not run out in a pause", () => {
  const node = new BusyNode([{ attemptsMax: 1 }]);
  node.tickMs = 500;
  const [task] = node.send(1, () => ({ ...REFUSED, isUncounted: true }));
  node.run(2_000);
  node.pause(0);
  node.run(4_000_000);
  node.pause();
  node.run(3_590_000);
  expect(task!.end).toBe("");
  node.run(30_000);
  expect(task!.end).not.toBe("");
});

test("R21: a resumed topic starts at once, although the slow handlers of another topic have come in its pause", () => {
  const node = new BusyNode([{}, {}]);
  node.pause(0);
  const tasks = node.send(10);
  node.send(500, () => ({ ms: 600_000 }), { topic: 1 });
  node.run(5_000);
  node.pause();
  node.run(2_000);
  expect(endsOf(tasks)).toEqual({ executed: 10 });
});

test("a paused topic keeps only one slot, and its doubts stop no other partition", () => {
  const node = new BusyNode([{ hasCheck: true }, {}], { doubtfulMax: 100 });
  node.pause(0);
  node.send(300, undefined, { isSuspect: true, inMs: 1 });
  node.send(500, () => ({ ms: 600_000 }), { topic: 1 });
  node.run(7_000);
  expect([node.state.slots.running, node.state.doubtCount, node.state.doubtCountToSettle()]).toEqual([99, 300, 0]);
});

test("what a former owner had reserved leaves the commits when it is granted in a pause", () => {
  const member = new OneMember();
  member.step(pauseEvent([0]));
  member.own({ committed: 0, metadata: metadataOf({ position: 0, mayRun: [0, 5] }) }).deliver(0, 5);
  expect(member.lastCommit.mayRun).toEqual([0, 5]);
  member.answerAll();
  member.tick(200);
  expect([member.lastCommit.mayRun, member.started]).toEqual([[], []]);
});

test("R25: a node that has lost its registration goes on, but after a gap in its lease it first reads the pauses", () => {
  const member = granted(1);
  member.step(pauseEvent([], member.now + 1));
  member.deliver(1, 1).answerAll();
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
  member.tick(3_500);
  member.tick(600);
  member.acknowledge();
  member.deliver(2, 1).answerAll();
  member.commitAll();
  expect(member.core.member.state.lease.valid(member.now)).toBe(true);
  expect(member.started).toEqual([0, 1]);
  member.step(pauseEvent([], member.now + 4_000));
  member.answerAll(); // J16: it has claimed nothing either
  member.commitAll();
  expect(member.started).toEqual([0, 1, 2]);
});
