/**
 * Runs one seed of the simulation. Start here to understand a failing seed.
 *
 * 1. The seed draws the settings (swarm.ts), the faults (fault-plan.ts) and the tasks (workload.ts).
 * 2. The cell runs for `settings.faultMs` of virtual time while the faults happen.
 * 3. All faults are healed, and the history gets the event "quiet".
 * 4. The cell must come to rest: every record is committed, no handler runs, and there is one leader. If that takes too
 * long, the seed violates V2. The run also waits for delayed tasks that are due within a minute.
 * 5. The checkers make their last checks (`atRest`, `atEnd`).
 *
 * The checkers (checkers/index.ts) observe all of this, and the first violation ends the run. The seed is then run a
 * second time with the nodes' log lines, to print its story (trace.ts). That works because the seed alone decides
 * everything, including the order of callbacks.
 *
 * worker.ts calls `runSeed` for `bun run simulate` and `bun run mutations`.
 */
import { coreStatus } from "../../../src/node/inspect/read-core-status.ts";
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import { TAIL_WAIT_MS } from "../../../src/node/journal/journal.ts";
import { Simulation } from "./simulation.ts";
import { DIES_BEFORE_REQUEUE_ROW } from "./aimed-faults.ts";
import { withCoalesce } from "./coalescing.ts";
import { describeFault, planFaults } from "./fault-plan.ts";
import { Faults } from "./faults.ts";
import { isLater } from "../../../src/core/protocol/identity.ts";
import { partitionOf } from "./partition-numbers.ts";
import { Violation, type HistoryEvent } from "./history.ts";
import { endsOf, unfinishedRecordsOf } from "./checkers/outcome.ts";
import { operatorLimitsOf } from "./checkers/operator-limits.ts";
import { freeSlotsOf } from "./checkers/free-slots.ts";
import { checkers } from "./checkers/index.ts";
import { awaitsSuspectIds, stoppedPartitions, waitsForStoppedPartition } from "./checkers/stopped.ts";
import { ticksOf } from "./checkers/ticks.ts";
import { withKillers } from "./killers.ts";
import { withLateEffects } from "./late-effects.ts";
import type { SimulationSettings } from "./observer.ts";
import { SimulatedOperator } from "./operator.ts";
import { isPair, withPair } from "./pairs.ts";
import { withOneSlot } from "./moves/worlds.ts";
import { Random } from "./random.ts";
import { withOtherDelays } from "./retry-policies.ts";
import type { SeedOptions, SeedResult } from "./seed-result.ts";
import {
  drawCoordinator,
  drawLaterSnapshots,
  drawSnapshotBytes,
  swarmSettings,
  withBatches,
  withCoordinator,
  withPartners,
} from "./swarm.ts";
import { story } from "./trace.ts";
import { withTrimming } from "./trimming.ts";
import { breakerMs } from "./troubles.ts";
import { Workload } from "./workload.ts";
import { worldIn } from "./worlds.ts";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";

/** The run under way. An uncaught exception counts as the failure of this run. */
let running: Simulation | null = null;

export async function prepare(): Promise<void> {
  await loadKeyHash();
  process.on("uncaughtException", (error) => running?.fail(new Violation("crash", error.stack ?? String(error))));
}

/** The cell must come to rest within this many quarantines after the last fault, plus `breakerMs`. */
const REST_QUARANTINES_MAX = 60;

export function runSeed(seed: number, options: SeedOptions = {}): SeedResult {
  const { simulation, faults } = run(seed, options, false);
  const { failure, history, now, runs } = simulation;
  return {
    seed,
    coordinator: simulation.settings.coordinator ?? "zookeeper",
    isPair: isPair(simulation.settings),
    violation: failure === null ? null : { invariant: failure.invariant, message: failure.message, at: now },
    hash: history.hash(),
    virtualMs: now,
    tasks: new Set(runs.map(({ partition, offset }) => `${partition}:${offset}`)).size,
    runs: runs.length,
    judged: freeSlotsOf(simulation).judged,
    aborts: history.events.filter(
      (each) => each.type === "action" && each.action === "abort" && each.state === "done" && each.ids?.length === 1,
    ).length,
    limits: operatorLimitsOf(simulation).count,
    faults: faults.counts,
    story: failure === null && options.trace !== true ? [] : replayAsStory(seed, options),
  };
}

function replayAsStory(seed: number, options: SeedOptions): string[] {
  const { simulation, plan } = run(seed, options, true);
  return [
    `settings ${JSON.stringify(simulation.settings)}`,
    ...plan.map((fault) => `fault    ${describeFault(fault)}`),
    ...story(simulation.history.events, options.trace === true ? null : simulation.failure),
  ];
}

/** The world of a seeded bug has none of these, unless the bug asks for it. */
function withExtras(random: Random, swarm: SimulationSettings): SimulationSettings {
  const trimmed = withTrimming(random.split("trimming"), withOneSlot(random.split("one slot"), swarm));
  const settings = withPair(random.split("pair"), withBatches(random.split("batches"), trimmed));
  return withLateEffects(random.split("late effects"), withOtherDelays(random.split("retry"), settings));
}

function run(seed: number, { set, overrides }: SeedOptions, withNotes: boolean) {
  const random = new Random(seed);
  const snapshotEveryBytes = drawSnapshotBytes(random.split("snapshots"));
  const laterSnapshots = drawLaterSnapshots(random.split("later snapshots"));
  const swarm = { ...swarmSettings(random.split("swarm")), snapshotEveryBytes, laterSnapshots };
  const drawn = set === undefined ? swarm : withExtras(random, swarm);
  const coordinator = overrides?.coordinator ?? (set && drawCoordinator(random.split("coordinator"))) ?? "zookeeper";
  const aimed = coordinator === "kafka" ? withPartners(random.split("partners"), drawn) : drawn;
  const world = withCoordinator(coordinator, set === undefined ? aimed : worldIn(set, aimed, random.split("set")));
  const chosen = { ...(set === "promise" ? withKillers(random.split("has killers"), world) : world), ...overrides };
  const settings = withCoalesce(random.split("coalesce"), chosen, set !== undefined);
  const plan = planFaults(random.split("faults"), settings);
  const workload = new Workload(random.split("workload"), settings);
  const simulation = new Simulation({ random, settings, behaviour: workload, observers: checkers, withNotes });
  const faults = new Faults(simulation, workload, plan);
  running = simulation;
  simulation.within(() => {
    try {
      runUntilRest(simulation, workload, faults);
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      simulation.fail(error);
    }
  });
  running = null;
  return { simulation, faults, plan };
}

function runUntilRest(simulation: Simulation, workload: Workload, faults: Faults): void {
  const { settings } = simulation;
  const { timing } = settings;
  const operator = new SimulatedOperator(simulation, simulation.random.split("operator"));
  workload.schedule(simulation);
  operator.schedule();
  killSenders(simulation, workload);
  for (const name of simulation.names) simulation.start(name);
  simulation.until(() => simulation.now >= faults.endsAt, settings.faultMs, 500);
  if (faults.endsAt < Infinity) return;
  faults.heal();
  workload.calm = true;
  simulation.history.add({ type: "quiet", at: simulation.now });
  const quietAt = simulation.now;
  const limitMs = (): number =>
    REST_QUARANTINES_MAX * quarantineMs(timing) +
    breakerMs(simulation, quietAt) +
    // R12: a poison task goes on killing, and each quarantine ends only when late effects have settled.
    simulation.past.timesOf("kill").filter((at) => at >= quietAt).length * settings.effectSettleMs +
    simulation.past.latenessMs(simulation.runsByTask.keys());
  const settledAt = simulation.now + settleMs(simulation, faults);
  // The cell must stay at rest this long, because the last commits and watermarks need time to arrive everywhere.
  const stillMs = 3 * timing.heartbeatMs + timing.commitIntervalMs;
  const hasWorked = watchForWork(simulation);
  let restsSince = Infinity;
  const hasRested = (): boolean => {
    faults.restartDead(); // some nodes were draining when the faults ended, and stop only now
    const worked = hasWorked();
    if (!operator.finish() || simulation.now < settledAt || !isAtRest(simulation)) restsSince = Infinity;
    else if (restsSince === Infinity || worked) restsSince = simulation.now;
    // Wait for commits in flight: the one that withdraws the pre-reservation (rule C3) comes long after the last task.
    // A commit that never gets a response violates V2.
    const isCommitting = simulation.nodes.values().some(({ core }) => core?.member.commits.busy === true);
    return simulation.now >= restsSince + stillMs && !isCommitting;
  };
  const leftMs = (): number => quietAt + limitMs() + stillMs - simulation.now;
  while (!simulation.until(hasRested, leftMs(), 200))
    if (leftMs() <= 0)
      throw new Violation("V2", `not at rest ${limitMs()} ms after the last fault\n${describe(simulation)}`);
  simulation.atRest();
  simulation.atEnd();
}

/**
 * Sometimes kills a node after it has written a schedule's tick to Kafka, and before it has recorded that in the
 * coordinator (R29).
 */
function killSenders(simulation: Simulation, workload: Workload): void {
  if (!simulation.settings.faults.some((name) => name === "kill" || name === DIES_BEFORE_REQUEUE_ROW)) return;
  const random = simulation.random.split("senders");
  simulation.onTick = (taskId, node) => {
    if (!random.chance(0.1)) return;
    simulation.time.after(0, () => {
      if (workload.calm || !simulation.isAlive(node)) return;
      simulation.fault("kill", node, `after it has written ${taskId}`);
      simulation.kill(node);
    });
  };
}

/** These faults can leave a request to Kafka without a response. */
const UNANSWERED = [
  "commit-trouble",
  "cut-log",
  "cut-all",
  "slow-log",
  "set-aside-trouble",
  "journal-trouble",
  "rights-lost",
  "broker-restart",
] as const;

/** How long the last faults still have consequences: sessions expire, and requests without a response time out. */
function settleMs({ settings, kafka }: Simulation, { counts }: Faults): number {
  const unanswered = UNANSWERED.some((kind) => (counts[kind] ?? 0) > 0);
  // A broker may hold a read at the journal's end, so the loss of that request shows latest.
  const timeoutMs = Math.max(kafka.settings.commitTimeoutMs, kafka.settings.requestTimeoutMs + TAIL_WAIT_MS);
  return Math.max(1.5 * settings.timing.sessionMs, unanswered ? timeoutMs : 0);
}

const WORK: ReadonlySet<HistoryEvent["type"]> = new Set([
  "handler-start",
  "handler-end",
  "check-start",
  "check-end",
  "dropped",
  "set-aside",
]);

/**
 * Returns a function that reports whether the cell has worked since its last call. A rebalance counts as work: it can
 * begin and end between two calls, and new commits follow it.
 */
function watchForWork(simulation: Simulation): () => boolean {
  let read = 0;
  let generation = 0;
  return () => {
    const { events } = simulation.history;
    let worked = generation !== simulation.groupGeneration;
    generation = simulation.groupGeneration;
    for (; read < events.length; read++) worked ||= WORK.has(events[read]!.type);
    return worked;
  };
}

function isAtRest(simulation: Simulation): boolean {
  const { log, nodes, names } = simulation;
  // A commit counts even if the group lost it afterwards: the owner does not notice the loss, and does not repeat it.
  const committed = simulation.highestCommit;
  for (let partition = 0; partition < log.length; partition++) {
    const records = log[partition]!;
    let end = records.length;
    while (end > 0 && records[end - 1]!.isGap) end--;
    if ((committed[partition] ?? 0) < end && !isStopped(simulation, partition)) return false;
  }
  if (simulation.runs.some(({ endedAt }) => endedAt === Infinity) || ticksOf(simulation).areAwaited) return false;
  if (simulation.handlers.pendingEffects > 0) return false;
  const { owner, groupGeneration } = simulation;
  for (let partition = 0; partition < log.length; partition++) {
    const partitions = nodes.get(owner[partition] ?? "")?.core?.member.state.partitions;
    const partitionState = partitions?.values().find(({ partitionId }) => partitionOf(partitionId) === partition);
    if (partitionState?.generation !== groupGeneration) return false;
    // If the group's offsets were lost, the owner reads the whole partition again and must finish all its records.
    if (partitionState.committable < partitionState.fetchPosition && !isStopped(simulation, partition)) return false;
  }
  if (hasPostponedWork(simulation)) return false;
  const leaders = names.filter((name) => nodes.get(name)?.core?.leader?.state.active === true);
  if (leaders.length !== 1) return false;
  return names.every((name) => nodes.get(name)?.core?.member.state.admitted === true);
}

/** Whether tasks in `<topic>.later` still have to run. Tasks that wait for a stopped partition do not count. */
function hasPostponedWork(simulation: Simulation): boolean {
  if (stoppedPartitions(simulation).current.size > 0 || stoppedPartitions(simulation).lacksRows)
    return unfinishedRecordsOf(simulation).anyIsPostponed;
  if (endsOf(simulation).anyIsDue) return true;
  for (const { core } of simulation.nodes.values())
    for (const partition of core?.member.state.partitions.values() ?? [])
      if (isLater(partition.partitionId) && partition.committable < partition.fetchPosition) return true;
  return false;
}

function isStopped(simulation: Simulation, partition: number): boolean {
  if (stoppedPartitions(simulation).lacksRows) return true;
  const stopped = stoppedPartitions(simulation).current;
  // Other partitions can wait for a stopped one, if it has a record of the same task or the start was unclean (R15e).
  return (
    stopped.has(partition) ||
    (stopped.size > 0 && (awaitsSuspectIds(simulation) || waitsForStoppedPartition(simulation, stopped, partition)))
  );
}

function describe(simulation: Simulation): string {
  const lines = simulation.names.map((name) => {
    const node = simulation.nodes.get(name);
    const core = node?.core;
    if (core === null || core === undefined) return `${name} ${node?.process.state ?? "absent"}, not registered`;
    const status = coreStatus(core, node!.process.monotonicMs());
    return `${name} ${node!.process.state} ${status.role} e${status.epoch} member=${status.member} doubtful=${status.doubtful} running=${status.running} waits="${status.waitingFor}" ${JSON.stringify(status.partitions)}`;
  });
  const { committed, log, owner, inSync, leader } = simulation;
  return [
    `leader=${leader?.incarnation ?? "none"} inSync=${inSync.join(",")} committed=${committed.join(",")} of ${log.map((records) => records.length).join(",")} owners=${owner.join(",")}`,
    ...lines,
  ].join("\n");
}
