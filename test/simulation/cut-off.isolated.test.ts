/**
 * A node that is cut off ends its handlers in time (R12). Whole nodes and their watchdogs run in virtual time, under
 * all checkers.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../native-ish/key-hash.ts";
import { checkers } from "./checkers/index.ts";
import type { Behaviour, RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";
import { SHORT, swarmSettings, type TimingSettings } from "./swarm.ts";

beforeAll(loadKeyHash);

const THREE_NODES: Partial<SimulationSettings> = {
  nodes: 3,
  minInSync: 2,
  partitions: 1,
  newPartitions: 0,
  trouble: null,
  faults: [],
  operator: [],
  hasSchedules: false,
  perKey: null,
  cellLimits: [],
  recordBytes: 0,
  drifts: false,
  latencyMs: [0.2, 1],
};

interface Ending {
  readonly isKilled: boolean;
  /** From the node's isolation deadline to the end of its handler. */
  readonly afterDeadlineMs: number;
}

/** Cuts a node off from its peers while its handler runs. */
function cutOff(times: Partial<TimingSettings>, outcome: RunPlan["outcome"]): Ending {
  const random = new Random(1);
  const timing = { ...SHORT, isolationGraceMs: 3_500, handlerTimeoutMs: 60_000, ...times };
  const settings = { ...swarmSettings(random), ...THREE_NODES, timing };
  const behaviour: Behaviour = {
    runPlan: () => ({
      beforeMs: 0,
      afterMs: 0,
      landMs: 0,
      throwsExplicitError: false,
      stoppedMs: 0,
      blockMs: 0,
      outcome,
    }),
    checkPlan: () => ({ ms: 5, answer: "truth" }),
  };
  const cell = new Simulation({ random, settings, behaviour, observers: checkers, withNotes: false });
  return cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.produce(0, "order-1", 1);
    expect(cell.until(() => cell.runs.length > 0, 20_000)).toBe(true);
    const run = cell.runs[0]!;
    const { core, process } = cell.nodes.get(run.node)!;
    for (const name of cell.names) if (name !== run.node) cell.network.cut(run.node, name);
    expect(cell.until(() => run.endedAt < Infinity, 20_000, 5)).toBe(true);
    const afterDeadlineMs = process.monotonicMs() - core!.member.isolationDeadline;
    cell.advance(500);
    return { isKilled: !cell.isAlive(run.node), afterDeadlineMs };
  });
}

test.each([
  [100, 150],
  [1, 50],
  [20, 300],
])("R12: a grace of %d ms, a margin of %d ms: a handler is aborted before the kill", (abortGraceMs, marginMs) => {
  const { isKilled, afterDeadlineMs } = cutOff({ abortGraceMs, quarantineMarginMs: marginMs }, "hang");
  expect(isKilled).toBe(false);
  expect(afterDeadlineMs).toBeWithin(-250, 0);
});

test("R12: with a small margin, a handler that ignores its signal is still killed within the margin", () => {
  const { isKilled, afterDeadlineMs } = cutOff({ abortGraceMs: 100, quarantineMarginMs: 150 }, "deaf");
  expect(isKilled).toBe(true);
  expect(afterDeadlineMs).toBeLessThan(60);
});
