/** Cancels and reschedules (J14, J16). Whole nodes run in virtual time, under all checkers. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { nodeIdOf } from "../../../src/core/protocol/identity.ts";
import { checkers } from "./checkers/index.ts";
import type { SimulationSettings } from "./observer.ts";
import { act, oneNode } from "./one-node.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { Random } from "./random.ts";
import { BEGINS_AT_MS } from "./schedules.ts";
import { Simulation } from "./simulation.ts";
import { SHORT, swarmSettings } from "./swarm.ts";
import { TROUBLED_KEY } from "./troubles.ts";
import { Workload } from "./workload.ts";

beforeAll(loadKeyHash);

/** Without a check, each needless doubt would park a task. */
function inCell(nodes: number, body: (cell: Simulation) => void, timing = SHORT): void {
  const random = new Random(1);
  const settings: SimulationSettings = {
    ...swarmSettings(random),
    ...({ nodes, minInSync: Math.min(nodes, 2), partitions: 3, newPartitions: 0, trouble: null, faults: [] } as const),
    ...({ hasCheck: false, onUnknown: "park", recordBytes: 0, keys: 0, isOrdered: false, perKey: null } as const),
    ...({ hasSchedules: false, operator: ["cancel"], drifts: false, cellLimits: [] } as const),
    timing,
    spanMax: 64,
  };
  const behaviour = new Workload(random, settings);
  const cell = new Simulation({ random, settings, behaviour, observers: checkers, withNotes: false });
  cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.advance(6_000);
    body(cell);
  });
}

const idsOf = ({ rows }: Simulation, wanted: number) =>
  new Set(rows.flatMap(({ end, taskId }) => (end === wanted ? taskId : [])));

test.each(["the leader", "every node [long]"])("600 waiting tasks are cancelled through the death of %s", (who) => {
  inCell(3, (cell) => {
    const leader = nodeIdOf(cell.leader!.incarnation);
    const other = cell.names.find((name) => name !== leader)!;
    act(cell, other, { action: "pause", why: "a wrong import" })();
    for (let i = 0; i < 600; i++) cell.produce(i % 3, i % 2 === 0 ? `wrong${i}` : null, 1);
    cell.advance(500);
    const answer = act(cell, other, { action: "cancel-waiting" });
    const cancelled = (): number => idsOf(cell, JournalOutcome.cancelled).size;
    cell.until(() => cancelled() > 100, 10_000, 1);
    expect(cancelled()).toBeWithin(100, 600);
    for (const name of who === "the leader" ? [leader] : cell.names) cell.kill(name);
    if (who === "the leader") expect(answer().outcomes).toEqual({ cancelled: 600 });
    else for (const name of cell.names) cell.start(name);
    for (let i = 0; i < 3; i++) cell.produce(i, `right${i}`, 1);
    cell.until(() => cancelled() === 600, 60_000);
    act(cell, other, { action: "resume" })();
    cell.until(() => cell.runsByTask.size === 3, 30_000);
    expect([cancelled(), [...cell.runsByTask.keys()].toSorted()]).toEqual([600, ["right0", "right1", "right2"]]);
  });
});

test.each([
  ["cancelling", " [long]"],
  ["rescheduled", ""],
] as const)("a task runs at its new time if its only node dies after the row %s%s", (end) => {
  inCell(1, (cell) => {
    cell.produce(0, "t", 1, { delayMs: 3_000, isCancellable: true });
    cell.advance(1_000);
    const runAt = cell.now + 20_000;
    act(cell, "a", { action: "reschedule", ids: ["t"], runAt: new Date(BEGINS_AT_MS + runAt).toISOString() });
    cell.until(() => idsOf(cell, JournalOutcome[end]).size > 0, 1_000, 0.25);
    cell.kill("a");
    cell.start("a");
    cell.advance(25_000);
    expect(cell.runs.filter(({ attempt }) => attempt === 1).map(({ startedAt }) => startedAt >= runAt - 1)).toEqual([
      true,
    ]);
  });
});

test.each([
  ["are delayed", { delayMs: 3_600_000 }],
  ["wait in their topic", {}],
])("tasks that %s are cancelled one after another, and no cancel waits for a slow poll", (_, extras) => {
  inCell(1, (cell) => {
    const ids = Array.from({ length: 10 }, (_none, i) => `t${i}`);
    if (!("delayMs" in extras)) act(cell, "a", { action: "pause", why: "a wrong import" })();
    for (const id of ids) cell.produce(0, id, 1, extras);
    cell.advance(2_000);
    const began = cell.now;
    for (const id of ids) expect(act(cell, "a", { action: "cancel", ids: [id] })().outcomes).toEqual({ cancelled: 1 });
    expect((cell.now - began) / ids.length).toBeLessThan(500);
  });
});

test("the cancel of a task that has just moved goes on with the commit of that move", () => {
  const doubtIntervalMs = 2_000;
  const body = (cell: Simulation): void => {
    for (const id of ["t0", "t1", "t2"]) {
      cell.produce(0, id, 1, { delayMs: 3_600_000 });
      cell.until(() => idsOf(cell, JournalOutcome.postponed).has(id), 10_000, 1);
      const began = cell.now;
      expect(act(cell, "a", { action: "cancel", ids: [id] })().outcomes).toEqual({ cancelled: 1 });
      expect(cell.now - began).toBeLessThan(doubtIntervalMs);
    }
  };
  inCell(1, body, { ...SHORT, commitIntervalMs: 500, doubtIntervalMs });
});

test("a cancel finds tasks in doubt that always time out: they are parked, and the later ones die", () => {
  const cell = oneNode({
    ...({ hasCheck: false, onUnknown: "execute", attempts: 2, effectSettleMs: 2_000 } as const),
    ...({ keys: 0, isOrdered: false, perKey: null, hasSchedules: false, operator: ["cancel-waiting"] } as const),
    trouble: { scope: "key", kind: "timeout", ms: 2, tasks: 6 },
    cellLimits: [{ concurrency: 3, perSecond: 30 }],
    retryInPlaceMs: 30_000,
    timing: SHORT,
  });
  cell.within(() => {
    cell.start("a");
    cell.advance(6_000);
    for (let i = 0; i < 3; i++) cell.produce(0, `early${i}`, 1, { key: TROUBLED_KEY });
    cell.until(() => cell.runs.length === 3, 10_000);
    cell.advance(300);
    const by = { node: "a", pid: 0, topic: FIRST_TOPIC, by: "ann", action: "cancel-waiting", message: "", ids: [] };
    cell.history.add({ type: "action", at: cell.now, ...by, state: "began" });
    expect(act(cell, "a", { action: "cancel-waiting" })().outcomes).toEqual({ "too-late": 3 });
    cell.history.add({ type: "action", at: cell.now, ...by, state: "done" });
    cell.advance(100);
    for (let i = 0; i < 3; i++) cell.produce(0, `late${i}`, 1, { key: TROUBLED_KEY });
    cell.advance(12_000);
    expect([idsOf(cell, JournalOutcome.parked).size, cell.runs.length]).toEqual([3, 3 + 3 * 2]);
    cell.atRest();
    expect(cell.failure).toBeNull();
  });
});
