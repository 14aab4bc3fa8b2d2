/**
 * A node that is cut off ends its handlers in time (R12). Whole nodes and their watchdogs run in virtual time, under
 * all checkers.
 */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { checkers } from "./checkers/index.ts";
import type { CoordinatorKind } from "./coordinator.ts";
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

function cellOf(more: Partial<SimulationSettings>, outcome: RunPlan["outcome"]): Simulation {
  const random = new Random(1);
  const settings = { ...swarmSettings(random), ...THREE_NODES, ...more };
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
  return new Simulation({ random, settings, behaviour, observers: checkers, withNotes: false });
}

/** Cuts a node off from its peers while its handler runs. */
function cutOff(times: Partial<TimingSettings>, outcome: RunPlan["outcome"]): Ending {
  const cell = cellOf({ timing: { ...SHORT, isolationGraceMs: 3_500, handlerTimeoutMs: 60_000, ...times } }, outcome);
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

/** A session of ten leases, and the times that it demands. */
const LONG_SESSION: TimingSettings = {
  ...SHORT,
  sessionMs: 12_000,
  isolationGraceMs: 12_500,
  isolateAfterMs: 14_000,
  uncleanStartAfterMs: 14_500,
  kafkaSessionMs: 14_500,
  kafkaRebalanceMs: 15_000,
  checkQuorumMs: 12_000,
  inSyncEvictionMs: 12_000,
};

test.each<[CoordinatorKind, number, number, TimingSettings]>([
  ["zookeeper", 3_000, 3_000, SHORT],
  ["zookeeper", 12_000, 12_000, LONG_SESSION],
  ["zookeeper", 12_000, 2_400, LONG_SESSION],
  ["kafka", 12_000, 12_000, LONG_SESSION],
  ["kafka", 12_000, 2_400, LONG_SESSION],
])(
  "R12: %s ends a cut-off leader's session of %d ms early, others have %d ms: its handler ends within the quarantine",
  (coordinator, _, othersSessionMs, times) => {
    const timing = { ...times, handlerTimeoutMs: 60_000, syncMaxMs: 100 };
    const cell = cellOf({ coordinator, timing, partitions: 3, hasCheck: true, effectSettleMs: 0 }, "deaf");
    cell.within(() => {
      const [leader, ...others] = cell.names as [string, ...string[]];
      cell.start(leader);
      expect(cell.until(() => cell.coordinator.leader !== null, 20_000)).toBe(true);
      for (const name of others) {
        cell.configure(name, { sessionMs: othersSessionMs });
        cell.start(name);
      }
      cell.advance(5_000);
      cell.produce(cell.owner.indexOf(leader), "order-1", 1);
      expect(cell.until(() => cell.runs.length > 0, 20_000)).toBe(true);
      // The worst moment is just after the coordinator has confirmed the session.
      const { state } = cell.nodes.get(leader)!.core!.leader!;
      const { deadline } = state;
      expect(cell.until(() => state.deadline > deadline, 20_000, 5)).toBe(true);

      for (const name of others) cell.network.cut(leader, name);
      cell.setReach(leader, "coordinator", false);
      cell.setReach(leader, "log", false); // or it would learn of the new epoch there
      cell.coordinator.expireSessionOf(leader);

      expect(cell.until(() => cell.runs.length > 1, 60_000)).toBe(true);
      expect(cell.runs[0]!.endedAt).toBeLessThan(cell.runs[1]!.startedAt);
    });
  },
);
