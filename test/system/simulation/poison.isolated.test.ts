/**
 * Tasks that kill their process are parked as poison (R23g). Whole nodes run in virtual time, and a supervisor restarts
 * dead ones. All but the largest run are under all checkers.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { checkers } from "./checkers/index.ts";
import { DEATHS_MAX, onlyKillersArePoison } from "./checkers/poison.ts";
import type { Behaviour } from "./handlers.ts";
import type { HistoryEventOf } from "./history.ts";
import { KILLED_BY, KILLER_PAYLOAD } from "./killers.ts";
import type { ObserverFactory, SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { type RecordExtras, Simulation } from "./simulation.ts";
import { DEFAULTS, REAL_LIMITS, SHORT, swarmSettings } from "./swarm.ts";

beforeAll(loadKeyHash);

interface Case extends Partial<SimulationSettings> {
  /** Further records of each killer. */
  readonly duplicates?: number;
  readonly healthy?: number;
  readonly healthyMs?: number;
  readonly extras?: RecordExtras;
  readonly observers?: readonly ObserverFactory[];
}

const PLAIN: Partial<SimulationSettings> = {
  nodes: 1,
  minInSync: 1,
  partitions: 1,
  newPartitions: 0,
  trouble: null,
  faults: [],
  operator: [],
  hasCheck: true,
  checkIsTruthful: true,
  onUnknown: "park",
  attempts: 5,
  hasSchedules: false,
  keys: 0,
  isOrdered: false,
  perKey: null,
  cellLimits: [],
  headerIds: 1,
  remember: 40_000,
  recordBytes: 0,
  concurrency: 100,
  topicConcurrency: 100,
  checkConcurrency: 10,
  spanMax: 20_000,
  limits: REAL_LIMITS,
  timing: { ...SHORT, handlerTimeoutMs: 60_000 },
  effectSettleMs: 400,
  latencyMs: [0.2, 1],
  oneHost: true,
};
const THREE = { nodes: 3, minInSync: 2, partitions: 3 };

function inCell({ healthyMs = 1_500, observers, ...given }: Case, body: (cell: Simulation) => void): void {
  const random = new Random(1);
  const settings = { ...swarmSettings(random), ...PLAIN, ...given };
  const plan = { beforeMs: healthyMs, afterMs: 0, landMs: 0, throwsExplicitError: false, stoppedMs: 0, blockMs: 0 };
  const behaviour: Behaviour = {
    runPlan: () => ({ ...plan, outcome: "success" }),
    checkPlan: () => ({ ms: 5, answer: "truth" }),
  };
  const cell = new Simulation({ random, settings, behaviour, observers: observers ?? checkers, withNotes: false });
  cell.within(() => {
    supervise(cell, () => cell.now >= 8_000);
    body(cell);
  });
}

function supervise(cell: Simulation, isDone: () => boolean): void {
  const look = (): boolean => {
    for (const name of cell.names) if (!cell.isAlive(name)) cell.start(name);
    return isDone();
  };
  expect(cell.until(look, 900_000, 1_000)).toBe(true);
}

function deadLettersOf({ history }: Simulation) {
  return history.events.filter((event) => event.type === "set-aside").filter(({ kind }) => kind !== "later");
}

function parked(cell: Simulation): string[] {
  return [...new Set(deadLettersOf(cell).map(({ taskId, reason }) => `${taskId} ${reason}`))].sort();
}

function killers(afterMs: number, more: Partial<SimulationSettings["killers"]> = {}): Case {
  return { killers: { tasks: 1, afterMs, checksKill: false, ...more } };
}

const EXECUTE = { hasCheck: false, onUnknown: "execute" } as const;

const cases: Record<string, Case> = {
  "on a single node, at once": killers(0),
  "after 8 s, beside tasks of 20 s [long]": { ...killers(8_000), healthyMs: 20_000 },
  "on three nodes that die together": { ...THREE, ...killers(1_000, { tasks: 3 }) },
  "and was sent four times": { ...killers(0), partitions: 3, duplicates: 3 },
  "and was sent to each of three nodes [long]": { ...THREE, ...killers(1_000), duplicates: 2 },
  "and was sent twice, without a check [long]": { ...killers(0), ...EXECUTE, duplicates: 1 },
  "and was sent twice with a delay [long]": {
    ...killers(0),
    duplicates: 1,
    retryInPlaceMs: 100,
    extras: { delayMs: 3_000 },
  },
  "without a check or ids [long]": { ...killers(1_000), ...EXECUTE, headerIds: 0 },
  "in its check [long]": killers(0, { checksKill: true }),
  "after a delay [long]": { ...killers(1_000), retryInPlaceMs: 100, extras: { delayMs: 3_000 } },
  "in its second attempt [long]": killers(1_000, { failsFirst: true }),
  "in its second attempt, and moves after the crash [long]": {
    ...THREE,
    ...killers(0, { failsFirst: true }),
    effectSettleMs: 5_000,
  },
  "in a retry that has moved [long]": { ...killers(0, { failsFirst: true }), ...EXECUTE, retryInPlaceMs: 1 },
  "before others of its key [long]": { ...killers(1_000), isOrdered: true, keys: 1, extras: { key: "k" } },
  "with limits for its key [long]": { ...killers(1_000), perKey: { concurrency: 3 }, keys: 1, extras: { key: "k" } },
  "with a rate for the cell [long]": { ...killers(1_000), ...EXECUTE, cellLimits: [{ perSecond: 2 }] },
  "in a single slot [long]": { ...killers(0), concurrency: 1 },
  "beside two others that do [long]": killers(1_000, { tasks: 3 }),
  "on one of three nodes, after 8 s [long]": { ...THREE, ...killers(8_000), healthy: 15, healthyMs: 20_000 },
  "on three machines, at once [long]": { ...THREE, ...killers(0, { tasks: 3 }), ...EXECUTE, oneHost: false },
  "on three nodes, after 8 s [long]": { ...THREE, ...killers(8_000, { tasks: 3 }), healthy: 15, healthyMs: 20_000 },
  "beside 80 tasks of 20 s [long]": { ...killers(8_000), healthy: 80, healthyMs: 20_000 },
};

firstInGate(Object.entries(cases))("R23g: only the task is parked that kills its process %s", (_, given) => {
  inCell(given, (cell) => {
    const { partitions, headerIds } = cell.settings;
    const produce = (count: number, payload: number): string[] =>
      Array.from({ length: count }, (_each, i) => {
        const id = headerIds === 0 ? null : `task-${payload}-${i}`;
        return cell.taskIdOf(i % partitions, cell.produce(i % partitions, id, payload, given.extras));
      });
    const first = produce(2, 1);
    const bad = produce(given.killers!.tasks, KILLER_PAYLOAD);
    for (let copy = 1; copy <= (given.duplicates ?? 0); copy++)
      for (const id of bad) cell.produce(copy % partitions, id, KILLER_PAYLOAD, given.extras);
    const healthy = [...first, ...produce((given.healthy ?? 5) - first.length, 2)];
    const ended = (): number => parked(cell).length + healthy.filter((id) => cell.effects(id) > 0).length;
    supervise(cell, () => ended() === bad.length + healthy.length);
    supervise(cell, () => deadLettersOf(cell).length > (given.duplicates ?? 0));
    expect(parked(cell)).toEqual(bad.map((id) => `${id} poison`));
    const faults = cell.history.events.filter((event) => event.type === "fault");
    const deaths = bad.map((id) => faults.filter(({ detail }) => detail === KILLED_BY + id).length);
    // A death counts for all killers that it ends.
    expect(Math.max(...deaths)).toBeWithin(bad.length > 1 ? 1 : DEATHS_MAX, DEATHS_MAX + 1);
  });
});

test("R23g: four killers of one partition that move after their first crash return to one node", () => {
  inCell({ ...THREE, ...killers(200, { tasks: 4 }), effectSettleMs: 8_000, observers: [] }, (cell) => {
    const deaths = () => cell.history.events.filter((event) => event.type === "process" && event.what === "killed");
    for (let i = 0; i < 4; i++) cell.produce(0, `killer-${i}`, KILLER_PAYLOAD);
    supervise(cell, () => deaths().length >= 2);
    cell.advance(2_000);
    const moves = cell.history.events.filter((event) => event.type === "set-aside");
    expect(new Set(moves.map(({ taskId }) => taskId)).size).toBe(4);
    expect(deaths()).toHaveLength(2);
  });
});

test("R23g: kills from outside park no task in doubt that only waits for a slot", () => {
  inCell({ healthyMs: 3_000 }, (cell) => {
    const ids = ["a", "b", "c", "d", "e"];
    const [name] = cell.names as [string];
    for (const id of ids) cell.produce(0, id, 1);
    cell.configure(name, { concurrency: 1 });
    for (let kills = 0; kills < DEATHS_MAX + 2; kills++) {
      supervise(cell, () => cell.runs.some(({ outcome }) => outcome === "running"));
      cell.fault("kill", name);
      cell.kill(name);
    }
    supervise(cell, () => cell.committed[0] === ids.length);
    expect(parked(cell)).toEqual([]); // each was in doubt at six deaths, but the one with the fewest ran
  });
});

test.each([1, 2])("R21: after %i kills, handlers that only wait get their slots before the first one ends", (kills) => {
  inCell({ healthyMs: 58_000 }, (cell) => {
    const [name] = cell.names as [string];
    for (let killed = 0; killed < kills; killed++) {
      const backAt = cell.now + 15_000;
      cell.fault("kill", name);
      cell.kill(name);
      supervise(cell, () => cell.now >= backAt);
    }
    for (let i = 0; i < 80; i++) cell.produce(0, `task-${i}`, 1);
    supervise(cell, () => cell.runs.length === 80);
    expect(cell.runs.filter(({ outcome }) => outcome === "running")).toHaveLength(80);
  });
});

/** The tasks that a killed process was running or about to start, as its last commits say. */
function crashedTasks(cell: Simulation): Set<string> {
  const killed = new Set<number>();
  const lastCommits = new Map<string, HistoryEventOf<"committed">>();
  for (const event of cell.history.events)
    if (event.type === "committed") lastCommits.set(`${event.pid}:${event.partition}`, event);
    else if (event.type === "process" && event.what === "killed") killed.add(event.pid);
  const tasks = new Set<string>();
  for (const { pid, partition, position, metadata } of lastCommits.values()) {
    const ranges = killed.has(pid) ? parseMetadata(metadata, position)!.mayRun : [];
    for (let i = 0; i < ranges.length; i += 2)
      for (let offset = ranges[i]!; offset < ranges[i + 1]!; offset++) tasks.add(cell.taskIdOf(partition, offset));
  }
  return tasks;
}

/** Sends tasks with evenly spread killers. Returns the ids of all, and of the killers. */
function sendBacklog(cell: Simulation, tasks: number): { readonly ids: string[]; readonly bad: string[] } {
  const every = Math.floor(tasks / cell.settings.killers!.tasks);
  const ids = Array.from({ length: tasks }, (_, i) => `task-${i}`);
  const bad = ids.filter((_, i) => i % every === every >> 1);
  for (const id of ids)
    cell.produce(cell.random.below(cell.settings.partitions), id, bad.includes(id) ? KILLER_PAYLOAD : 1);
  return { ids, bad };
}

test("R23g: four killers cause at most five crashes before the tasks that were in none are done [long]", () => {
  inCell({ ...killers(0, { tasks: 4 }), concurrency: 4, healthyMs: 1_000 }, (cell) => {
    const { ids } = sendBacklog(cell, 160);
    const open = (): Set<string> => new Set(ids.filter((id) => cell.effects(id) === 0));
    supervise(cell, () => open().isSubsetOf(crashedTasks(cell)));
    expect(cell.history.events.filter(({ type }) => type === "fault").length).toBeLessThanOrEqual(5);
    expect(open().size).toBeLessThan(80);
  });
});

/** The tasks whose handler or check was running when its process was killed. */
function interruptedTasks(cell: Simulation): Set<string> {
  const tasks = new Set(cell.runs.filter(({ outcome }) => outcome === "died").map(({ taskId }) => taskId));
  const checks = new Map<number, HistoryEventOf<"check-start">>();
  for (const event of cell.history.events)
    if (event.type === "check-start") checks.set(event.check, event);
    else if (event.type === "check-end") checks.delete(event.check);
    else if (event.type === "process" && event.what === "killed")
      for (const { pid, taskId } of checks.values()) if (pid === event.pid) tasks.add(taskId);
  return tasks;
}

// Without a data folder, each death of the leader stops the cell for 8 s. R23g says why the tasks that a crash
// had only reserved need longer there: about 480 s. The others need 185 to 220 s, depending on the seed.
test.each([
  ["reserved", 240, "without", crashedTasks],
  ["interrupted", 300, "with", interruptedTasks],
])(
  "R23g: 30 of 10,000 tasks kill their process, and those that no crash %s are done within %i s, %s a data folder [long]",
  (_, seconds, folder, tasksInCrashes) => {
    const defaults = { timing: DEFAULTS, effectSettleMs: 2_000, claimBatchMax: 1_024, hasDataDir: folder === "with" };
    const backlog = { ...killers(0, { tasks: 30 }), partitions: 6, healthyMs: 500, observers: [onlyKillersArePoison] };
    inCell({ ...THREE, ...defaults, ...backlog }, (cell) => {
      cell.history.onEvent((event) => {
        if (event.type === "process" && event.what !== "started") cell.time.after(1_000, () => cell.start(event.node));
      });
      const { ids, bad } = sendBacklog(cell, 10_000);
      const countWaiting = (): number =>
        new Set(ids.filter((id) => cell.effects(id) === 0)).difference(tasksInCrashes(cell)).size;
      cell.until(() => countWaiting() === 0, 1_000 * seconds, 10_000);
      expect(countWaiting()).toBe(0);
      expect(bad.map((id) => `${id} poison`)).toEqual(expect.arrayContaining(parked(cell)));
    });
  },
  900_000,
);
