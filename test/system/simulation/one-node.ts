/** Helpers for tests that stage an operator's actions in a simulated cell of one node. */
import type { Action, ActionProgress } from "../../../src/admin/api/actions.ts";
import { checkers } from "./checkers/index.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";
import { SHORT, swarmSettings } from "./swarm.ts";
import { Workload } from "./workload.ts";

export const QUICK: RunPlan = {
  beforeMs: 5,
  afterMs: 0,
  landMs: 1,
  outcome: "success",
  throwsExplicitError: false,
  stoppedMs: 0,
  blockMs: 0,
};

/** A topic that retries its errors, and has no check, order, limit or schedule. */
export const PLAIN_RETRIES: Partial<SimulationSettings> = {
  hasCheck: false,
  onUnknown: "park",
  onError: "retry",
  isOrdered: false,
  perKey: null,
  cellLimits: [],
  hasSchedules: false,
  keys: 0,
  drifts: false,
  operator: ["cancel"],
  throwsAfterEffect: false,
  timing: SHORT,
};

/** A cell of one node without faults, under all checkers. */
export function oneNode(own: Partial<SimulationSettings> = {}): Simulation {
  const random = new Random(1);
  const settings: SimulationSettings = {
    ...swarmSettings(random),
    nodes: 1,
    minInSync: 1,
    partitions: 1,
    newPartitions: 0,
    trouble: null,
    faults: [],
    hasCheck: true,
    checkIsTruthful: true,
    concurrency: 4,
    topicConcurrency: 4,
    recordBytes: 0,
    retryInPlaceMs: 100,
    ...own,
  };
  const behaviour = new Workload(random, settings);
  return new Simulation({ random, settings, behaviour, observers: checkers, withNotes: false });
}

/** Sends an action to a node. Returns a function that waits for the last line of the response. */
export function act(cell: Simulation, name: string, action: Action, waitMs?: number): () => ActionProgress {
  const { process, operator } = cell.nodes.get(name)!;
  let lines: ActionProgress[] = [];
  const request = { ...action, topic: FIRST_TOPIC, by: `ann at ${cell.now}` };
  process.enter(
    () =>
      void (async () =>
        (lines = await Array.fromAsync(operator!.act(request, new AbortController().signal, waitMs))))(),
  );
  return () => (cell.until(() => lines.length > 0, 60_000), lines.at(-1)!);
}
