import { expect, test } from "bun:test";
import { Random } from "../simulation/random.ts";
import { BACKLOG, drawTask, POLICIES } from "./features.ts";
import { judge } from "./judge.ts";
import { FROZEN_COUNTS_MS, type PolicyCircumstances, PolicyJudge } from "./policies.ts";
import type { Happening, TaskEvent } from "./record.ts";

const { orderedTopic, limitedTopic, tickAt } = POLICIES;
const QUIET: PolicyCircumstances = {
  policies: POLICIES,
  halts: [],
  load: { from: 0, to: 0 },
  faults: [],
  doubts: [],
  newLeaders: [],
};

/** A run without an end was killed. */
type Step = "rerun" | readonly [from: number, to: number | null, node?: string];

/** The task's number is its offset. */
function history(topic: string, key: string, task: number, steps: readonly Step[]): TaskEvent[] {
  const events: TaskEvent[] = [{ task, at: 0, type: "sent", feature: "plain", topic, hasCheck: true, key }];
  const add = (at: number, happening: Happening) => events.push({ task, at, ...happening });
  for (const step of steps) {
    if (step === "rerun") {
      add(events.at(-1)!.at, { type: "rerun" });
      continue;
    }
    const [from, to, node = "node1"] = step;
    add(from, { type: "start", node, place: `0:${task}` });
    if (to !== null) add(to, { type: "ended", node });
  }
  return events;
}

const booking = (task: number, ...steps: Step[]) => history(orderedTopic, "a", task, steps);
const many = (count: number, keyOf: (task: number) => string, stepOf: (task: number) => Step) =>
  Array.from({ length: count }, (_, task) => history(limitedTopic, keyOf(task), task, [stepOf(task)]));
const oneKey = () => "a";
const every =
  (ms: number, lastsMs = 1) =>
  (task: number): Step => [task * ms, task * ms + lastsMs, `node${task % 3}`];

function ticks(...times: number[]): TaskEvent[][] {
  return times.map((at) => [
    { task: tickAt(at), at, type: "sent", feature: "tick", topic: "payments", hasCheck: true },
    { task: tickAt(at), at, type: "effect", node: "node1", place: "0:0" },
  ]);
}

function judged(histories: readonly TaskEvent[][], run: Partial<PolicyCircumstances> = {}): PolicyJudge {
  const policies = new PolicyJudge({ ...QUIET, ...run });
  for (const events of histories) policies.add(events);
  return policies;
}

function found(histories: readonly TaskEvent[][], run: Partial<PolicyCircumstances> = {}): Record<string, number[]> {
  return Object.fromEntries(Object.entries(judged(histories, run).violations()).filter(([, each]) => each.length > 0));
}

test("tasks of a key may follow each other at once, and other keys may run beside them", () => {
  const other = history(orderedTopic, "b", 0, [[15, 40]]);
  expect(found([booking(2, [30, 30]), booking(1, [0, 10], [20, 30]), booking(3, [30, 50]), other])).toEqual({});
});

test("a first attempt or a retry that starts after a later task of its key is out of order", () => {
  expect(found([booking(1, [20, 30]), booking(2, [0, 10])])).toEqual({ outOfOrder: [1] });
  expect(found([booking(1, [0, 10], [40, 50]), booking(2, [20, 30])])).toEqual({ outOfOrder: [1] });
});

test("a task that starts before the end of its key's last one is found, on any node", () => {
  expect(found([booking(1, [0, 10]), booking(2, [9, 20, "node2"])])).toEqual({ besideItsKey: [2] });
});

test("a rerun may come between two tasks of its key, but not beside one", () => {
  const later = [booking(2, [20, 30]), booking(3, [60, 70])];
  expect(found([booking(1, [0, 10], "rerun", [40, 50]), ...later])).toEqual({});
  expect(found([booking(1, [0, 10], "rerun", [25, 50]), ...later])).toEqual({ besideItsKey: [1] });
});

test("a run without an end lasts until its own process ends", () => {
  const histories = [booking(1, [100, null], [300, 310]), booking(2, [400, 410])];
  expect(found(histories, { halts: [{ node: "node1", from: 200 }] })).toEqual({});
  const otherHalts = [
    { node: "node1", from: 50 },
    { node: "node2", from: 200 },
  ];
  const killed = [booking(1, [100, null]), booking(2, [400, 410, "node2"])];
  expect(found(killed, { halts: otherHalts })).toEqual({ besideItsKey: [2] });
});

test("a frozen run counts, until the process has been frozen for about a quarantine", () => {
  const after = (frozenMs: number, nextAt: number) =>
    found([booking(1, [0, frozenMs + 20]), booking(2, [nextAt, nextAt + 1, "node2"])], {
      halts: [{ node: "node1", from: 10, to: 10 + frozenMs }],
    });
  expect(after(9_000, 8_000)).toEqual({ besideItsKey: [2] });
  expect(after(22_000, FROZEN_COUNTS_MS)).toEqual({ besideItsKey: [2] });
  expect(after(22_000, 18_000)).toEqual({});
});

test("a fifth handler in the cell, or a third of one key, is found", () => {
  expect(found(many(5, String, every(300, 1_200)))).toEqual({});
  expect(found(many(5, String, every(300, 1_201)))).toEqual({ overConcurrency: [4] });
  expect(found(many(3, oneKey, every(300, 600)))).toEqual({});
  expect(found(many(3, oneKey, every(300, 601)))).toEqual({ overKeyConcurrency: [2] });
});

test("the cell may start at its rate and in the bursts of the manual, and no faster", () => {
  expect(found(many(400, String, every(100)))).toEqual({});
  expect(found(many(15, String, every(0, 0)))).toEqual({});
  expect(found(many(16, String, every(0, 0)))).toEqual({ overRate: [15] });
  expect(Object.keys(found(many(400, String, every(90))))).toEqual(["overRate"]);
});

test("a key that starts too fast is found: on one node always, and on several unless one may be cut off", () => {
  const doubts = [{ from: 0, to: 60_000 }];
  expect(found(many(40, oneKey, every(250)))).toEqual({});
  expect(Object.keys(found(many(40, oneKey, every(200))))).toEqual(["overKeyRate"]);
  expect(found(many(40, oneKey, every(200)), { doubts })).toEqual({});
  const onOneNode = many(40, oneKey, (task) => [task * 200, task * 200 + 1]);
  expect(Object.keys(found(onOneNode, { doubts }))).toEqual(["overKeyRate"]);
});

test("a tick may be missing only if the leader is a new process, or a fault outlasts it by a minute", () => {
  const histories = ticks(10_000, 14_000);
  const load = { from: 9_000, to: 15_000 };
  const missing = { missingTick: [tickAt(12_000)] };
  expect(found(histories, { load })).toEqual(missing);
  expect(found(histories, { load, faults: [{ from: 11_000, to: 70_000 }] })).toEqual(missing);
  expect(found(histories, { load, newLeaders: [{ from: 16_000, to: 30_000 }] })).toEqual(missing);
  expect(found(histories, { load, faults: [{ from: 11_000, to: 73_000 }] })).toEqual({});
  expect(found(histories, { load, newLeaders: [{ from: 11_000, to: 30_000 }] })).toEqual({});
  expect(judged(histories, { load }).figures()).toMatchObject({ ticks: 2, ticksLeftOut: 1 });
});

test("a tick that runs twice, or a task out of order, makes the run unclean", async () => {
  const verdictOn = (...histories: TaskEvent[][]) => {
    const all = async function* () {
      yield* [[...booking(0), { task: 0, at: 0, type: "acknowledged" }, ...ticks(0)[0]!.slice(1)], ...histories];
    };
    const run = { ...QUIET, attempts: 2, faults: [], pauses: [], stalls: [], policies: QUIET };
    return judge(all() as AsyncIterable<TaskEvent[]>, run);
  };
  const tick = ticks(2_000)[0]!;
  expect((await verdictOn(tick)).clean).toBe(true);
  expect(await verdictOn([...tick, ...tick])).toMatchObject({ clean: false, violations: { twice: [tickAt(2_000)] } });
  const swapped = await verdictOn(booking(1, [20, 30]), booking(2, [0, 10]));
  expect(swapped).toMatchObject({ clean: false, violations: { outOfOrder: [1] } });
});

test("without the limits, one minute of the run's bursts would break each of them", () => {
  const random = new Random(1);
  const tasks = Array.from({ length: 12_000 }, (_, index) => drawTask(BACKLOG + index, random));
  const bursts = tasks.filter(({ feature }) => feature === "burst");
  const histories = bursts.map(({ topic, key, task, workMs }) =>
    history(topic, key!, task, [[task * 5, task * 5 + workMs]]),
  );
  expect(Object.keys(found(histories))).toEqual(["overConcurrency", "overRate", "overKeyConcurrency", "overKeyRate"]);
});
