/** R32: urgent tasks, on one busy node. */
import { expect, test } from "bun:test";
import type { TopicSettings } from "../../../src/core/protocol/settings.ts";
import { BusyNode, endsOf, type Ending, startsIn, type Task } from "./busy-node.ts";

const KEY = { keyOf: () => 1 };
const URGENT = { ...KEY, isUrgent: true };
const handler = (): Ending => ({ ms: 100 });

/** Each lets about ten tasks start in a second. */
const LIMITS: readonly (readonly [string, Partial<TopicSettings>])[] = [
  ["the topic's only slot", { concurrency: 1 }],
  ["the topic's rate", { limits: { perSecond: 10 } }],
  ["the topic's rate, where a doubt parks its task", { onUnknown: "park", limits: { perSecond: 10 } }],
  ["the key's rate", { limits: { perKey: { perSecond: 10 } } }],
  ["the key's concurrency", { limits: { perKey: { concurrency: 1 } } }],
  ["the topic's slot, with room for five of the key", { concurrency: 1, limits: { perKey: { concurrency: 5 } } }],
];

function run(node: BusyNode, ms: number): void {
  if (node.state.slots.topics[0]!.share === null) node.run(ms);
  else node.runWithTokens(ms);
}

/** Sends an urgent task, and returns how many of the others have started while it waited. */
function startsBeforeUrgent(node: BusyNode, others: readonly Task[], ms = 1_000): number {
  const sentAt = node.now;
  const [urgent] = node.send(1, handler, URGENT);
  run(node, ms);
  expect(urgent!.end).toBe("executed");
  return startsIn(others, sentAt, urgent!.starts[0]!);
}

test.each(LIMITS)("an urgent task passes a backlog that waits for %s", (_, topic) => {
  const node = new BusyNode([topic]);
  const backlog = node.send(500, handler, KEY);
  run(node, 2_030);
  for (let i = 0; i < 3; i++) expect(startsBeforeUrgent(node, backlog)).toBeLessThanOrEqual(1);
});

test.each(LIMITS)("many urgent tasks keep to %s, and leave a tenth of the starts to newer tasks", (_, topic) => {
  const node = new BusyNode([topic]);
  const urgent = node.send(300, handler, URGENT);
  const others = node.send(300, handler, KEY);
  run(node, 15_000);
  const all = startsIn([...urgent, ...others], 0, Infinity);
  expect(all).toBeWithin(120, 153);
  expect(startsIn(others, 0, Infinity) / all).toBeWithin(0.09, 0.15);
});

test("R32: with one token in two seconds, an urgent task gets the next one", () => {
  const node = new BusyNode([{ limits: { perKey: { perSecond: 0.5 } } }]);
  const backlog = node.send(50, handler, KEY);
  node.run(4_500);
  expect(startsBeforeUrgent(node, backlog, 3_000)).toBe(0);
});

test("R32: an urgent task does not wait for the task of its key that waits for a slot behind other keys", () => {
  const node = new BusyNode([{ concurrency: 1, limits: { perKey: { concurrency: 1 } } }]);
  const backlog = node.send(200, handler, { keyOf: (index) => 100 - (index % 100) });
  node.run(1_000);
  expect(startsBeforeUrgent(node, backlog)).toBeLessThanOrEqual(1);
  node.run(30_000);
  expect(endsOf(backlog)).toEqual({ executed: 200 });
});

test("R32: an urgent task stays when its key's backlog moves, and does not wait for it", () => {
  const node = new BusyNode([{ limits: { perKey: { perSecond: 10 } } }], { uncommittedSpanMax: 1_000 });
  const backlog = node.send(900, handler, KEY);
  const urgent = node.send(50, handler, URGENT);
  backlog.push(...node.send(100, handler, KEY));
  node.run(7_000);
  expect([endsOf(urgent), urgent.filter(({ moves }) => moves > 0).length]).toEqual([{ executed: 50 }, 0]);
  expect(node.backlog.size).toBeGreaterThan(900);
  expect(startsBeforeUrgent(node, backlog)).toBeLessThanOrEqual(1);
});

test.each([{ perSecond: 10 }, { concurrency: 1 }])(
  "urgent tasks that stop their partition under %j make room, and still go first",
  (perKey) => {
    const node = new BusyNode([{ limits: { perKey } }], { uncommittedSpanMax: 1_000 });
    const urgent = node.send(300, handler, URGENT);
    const backlog = node.send(1_000, handler, KEY);
    const [other] = node.send(1, handler, { keyOf: () => 2 });
    node.run(5_000);
    expect(other!.end).toBe("executed");
    const since = node.now;
    node.run(33_000);
    expect(endsOf(urgent)).toEqual({ executed: 300 });
    expect(startsIn(backlog, since, since + 20_000)).toBeWithin(18, 30);
  },
);

/** Hundreds of retries are due, and wait beside a backlog. */
function behindRetries(topic: Partial<TopicSettings>, retry: object): { node: BusyNode; others: Task[] } {
  const node = new BusyNode([{ retryDelaysMs: [500], ...topic }]);
  const others = [...node.send(300, handler, { ...KEY, ...retry }), ...node.send(100, handler, KEY)];
  run(node, 1_030);
  return { node, others };
}

test.each(LIMITS)(
  "an urgent task's retry passes the retries that wait for %s, in place and when it is due",
  (_, topic) => {
    const { node, others } = behindRetries(topic, { isDue: true, attempts: 1 });
    let runs = 0;
    const [inPlace] = node.send(1, () => (runs++ === 0 ? { outcome: "failure" } : handler()), URGENT);
    run(node, 1_500);
    expect([inPlace!.end, inPlace!.starts.length, inPlace!.moves]).toEqual(["executed", 2, 0]);
    const dueAt = node.now;
    const [due] = node.send(1, handler, { ...URGENT, isDue: true, attempts: 1 });
    run(node, 500);
    expect(due!.end).toBe("executed");
    expect(startsIn(others, dueAt, due!.starts[0]!)).toBeLessThanOrEqual(1);
  },
);

test.each(LIMITS)("an urgent task's check passes the checks that wait for %s", (_, topic) => {
  const { node, others } = behindRetries({ ...topic, hasCheck: true }, { isDue: true, isSuspect: true });
  const dueAt = node.now;
  const [due] = node.send(1, handler, { ...URGENT, isDue: true, isSuspect: true });
  run(node, 1_500);
  expect([due!.end, due!.checks]).toEqual(["executed", 1]);
  expect(startsIn(others, dueAt, due!.starts[0]!)).toBeLessThanOrEqual(10);
});

test("R32: an urgent task waits for its time and for a pause", () => {
  const node = new BusyNode([{ concurrency: 2 }]);
  node.send(500, handler);
  const dueAt = node.now + 1_500;
  const [delayed] = node.send(1, handler, { inMs: 1_500, isUrgent: true });
  node.run(3_000);
  expect(delayed!.starts[0]! - dueAt).toBeWithin(0, 300);
  node.pause(0);
  const [paused] = node.send(1, handler, URGENT);
  node.run(3_000);
  expect(paused!.starts).toEqual([]);
  node.pause();
  node.run(500);
  expect(paused!.end).toBe("executed");
});

test("R32: urgent tasks that lie scattered in a backlog do not make a crash put the tasks between them in doubt", () => {
  const node = new BusyNode([{ onUnknown: "park" }]);
  const urgent = Array.from({ length: 200 }, () => {
    node.send(20, handler);
    return node.send(1, handler, { isUrgent: true })[0]!;
  });
  let most = 0;
  for (let ms = 0; ms < 1_300; ms += 50) {
    node.run(50);
    most = Math.max(most, node.needlessDoubts());
  }
  expect(endsOf(urgent)).toEqual({ executed: 200 });
  expect(most).toBeLessThan(500);
});

test.each([{ concurrency: 4 }, { concurrency: 25 }, { perSecond: 130 }])(
  "the others keep their tenth when several tasks of a key with %j pass at once",
  (perKey) => {
    const node = new BusyNode([{ limits: { perKey } }]);
    const others = node.send(400, handler, KEY);
    const urgent = node.send(900, handler, URGENT);
    while (urgent.at(-1)!.end === "") node.run(500);
    expect(startsIn(others, urgent[0]!.starts[0]!, urgent.at(-1)!.starts[0]!)).toBeWithin(97, 125);
  },
);

test("slow urgent tasks that lie scattered leave the others room in the commits [long]", () => {
  const node = new BusyNode([{}]);
  let count = 0;
  const slow = (): Ending => ({ ms: 2_000 + ((count++ * 37) % 1_000) });
  const [others, urgent]: [Task[], Task[]] = [[], []];
  for (let i = 0; i < 500; i++) {
    others.push(...node.send(30, slow));
    urgent.push(...node.send(1, slow, { isUrgent: true }));
  }
  node.run(10_000);
  const since = node.now;
  node.run(5_000);
  expect(startsIn(others, since, Infinity)).toBeWithin(10, startsIn(urgent, since, Infinity) / 2);
});
