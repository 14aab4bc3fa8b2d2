/** What the core does about calls of a `batched` function. */
import { expect, test } from "bun:test";
import { topicWaits } from "../../../src/node/inspect/task-waits.ts";
import { BusyNode, type Ending, endsOf } from "./busy-node.ts";

function refusal(retryAfterMs: number): Ending {
  return { outcome: "threw", trouble: { retryAfterMs }, isRefusedCall: true };
}

function once(ending: Ending): () => Ending {
  const endings = [ending];
  return () => endings.pop() ?? {};
}

test("R23d: a refused call pauses its topic but for probes, says so, raises no alarm, and leaves other topics alone", () => {
  const node = new BusyNode([{ hasCheck: true }, {}]);
  const refused = node.send(1, once(refusal(60_000)));
  const endsAt = node.now + 60_000;
  node.run(500);
  const [later, others] = [
    node.send(200, () => (node.now < endsAt ? refusal(endsAt - node.now) : {})),
    node.send(200, undefined, { topic: 1 }),
  ];
  node.run(59_000);
  expect([later.flatMap(({ starts }) => starts).length, endsOf(others)]).toEqual([11, { executed: 200 }]);
  expect(topicWaits(node.state, node.now)[0]!.waitsFor).toContain("the service has refused a call");
  expect(node.member.all("stalled")).toEqual([]);
  node.run(5_000);
  expect(endsOf([...refused, ...later])).toEqual({ executed: 201 });
});

test("R23d: the success of a call from before the refusal does not end the pause", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  const slow = node.send(1, () => ({ ms: 7_000 }));
  node.send(1, once(refusal(60_000)));
  node.run(500);
  const later = node.send(50, () => refusal(60_000));
  node.run(12_000);
  expect([endsOf(slow), later.flatMap(({ starts }) => starts).length]).toEqual([{ executed: 1 }, 2]);
});

test("R23d: refused probes do not extend the pause", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  node.send(1, once(refusal(18_000)));
  node.run(500);
  node.send(3, () => refusal(3_600_000));
  node.run(18_000);
  const later = node.send(50);
  node.run(1_000);
  expect(endsOf(later)).toEqual({ executed: 50 });
});

test.each(["failure", "threw"] as const)(
  "R23d: a retry after %p is the probe only if no untried task waits",
  (outcome) => {
    const node = new BusyNode([{ hasCheck: true }]);
    const retried = node.send(1, once({ outcome, trouble: { retryAfterMs: 3_000 } }));
    node.send(1, once(refusal(3_600_000)));
    node.run(500);
    const [untried] = node.send(1, () => refusal(3_600_000));
    node.run(7_000);
    expect([untried!.starts.length, retried[0]!.starts.length]).toEqual([1, 1]);
    node.run(4_000);
    expect(endsOf(retried)).toEqual({ executed: 1 });
  },
);

test("R23d: without a named pause, the topic's back-off doubles", () => {
  const node = new BusyNode([{ hasCheck: true, concurrency: 1 }]);
  const tasks = node.send(100, () => refusal(0));
  node.run(7_000);
  const starts = tasks.flatMap((task) => task.starts).toSorted((a, b) => a - b);
  expect(starts.slice(1).map((at, i) => Math.floor((at - starts[i]!) / 200))).toEqual([1, 2, 4, 8, 16]);
});

test("R23d: to pause and resume a topic ends the pause that its service has named", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  node.send(1, once(refusal(86_400_000)));
  node.run(500);
  const later = node.send(10);
  node.pause(0);
  node.pause();
  node.run(2_000);
  expect(endsOf(later)).toEqual({ executed: 10 });
});

test("R23d: a bad task in every batch throttles nothing, if the checks find the effects of the others", () => {
  const node = new BusyNode([{ hasCheck: true }]);
  node.check = () => "executed";
  let runs = 0;
  const tasks = node.send(500, () => ({ outcome: "threw", isShared: runs++ % 50 > 0 }));
  node.run(8_000);
  expect(tasks.filter(({ checks }) => checks === 0)).toHaveLength(0);
  expect(node.state.slots.topics[0]!.health.isFailing).toBe(false);
});

test.each([{}, { order: "key" }] as const)(
  "R23b: a snooze in doubt with %j uses no attempt, and the check comes first",
  (topic) => {
    const node = new BusyNode([{ hasCheck: true, attemptsMax: 2, ...topic }]);
    let runs = 0;
    const snooze: Ending = { outcome: "snoozedInDoubt", trouble: { retryAfterMs: 10_000 } };
    const [task] = node.send(1, () => (++runs <= 5 ? snooze : {}), { keyOf: () => 1 });
    node.run(70_000);
    expect(task).toMatchObject({ end: "executed", checks: 5 });
    expect(task!.starts[5]! - task!.starts[0]!).toBeGreaterThanOrEqual(50_000);
  },
);

test('R23d: without a check, a task in doubt that "execute" lets run can be the first probe', () => {
  const node = new BusyNode([{ hasCheck: false, onUnknown: "execute" }]);
  const inDoubt = node.send(1, once({ outcome: "threw", trouble: { retryAfterMs: 3_000 } }));
  node.send(1, once(refusal(30_000)));
  node.run(4_500);
  expect(inDoubt[0]!.starts).toHaveLength(1);
  node.run(2_000);
  expect(endsOf(inDoubt)).toEqual({ executed: 1 });
});
