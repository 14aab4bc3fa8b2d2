/**
 * Draws the settings of a run from its seed: the size of the cell, its options, and which kinds of faults it has. Each
 * seed enables only a subset of the faults and features ("swarm testing"), so that one does not mask another.
 *
 * An added or reordered draw changes what existing seeds do. Give a new setting its own stream with `random.split`.
 */
import { nodeConfig } from "../../../src/config/node-config.ts";
import { LIMITS } from "../../../src/core/protocol/settings.ts";
import { defaultLinkSettings } from "../../../src/node/peers/links/link-settings.ts";
import { AIMED, DIES_BEFORE_REQUEUE_ROW, OF_ELECTIONS, OF_PARTNERS } from "./aimed-faults.ts";
import { drawCellLimits, withBurst } from "./cell-limits.ts";
import type { CoordinatorKind } from "./coordinator.ts";
import type { OperatorAction, SimulationSettings, WorldLimits } from "./observer.ts";
import { LOSES_ITS_END, OUTAGES } from "./outages.ts";
import { BEFORE_NEW, NODE_NAMES } from "./partition-numbers.ts";
import type { Random } from "./random.ts";
import { withTrouble } from "./troubles.ts";

export const DEFAULTS = {
  sessionMs: 6_000,
  coordinatorTickMs: 2_000,
  heartbeatMs: 500,
  leaseMs: 3_000,
  isolationGraceMs: 12_000,
  quarantineMarginMs: 1_500,
  inSyncEvictionMs: 3_000,
  checkQuorumMs: 6_000,
  isolateAfterMs: 15_000,
  uncleanStartAfterMs: 17_000,
  syncMaxMs: 2_000,
  electionBackoffMs: 500,
  watermarkPersistMs: 10_000,
  drainTimeoutMs: 30_000,
  kafkaSessionMs: 18_000,
  kafkaRebalanceMs: 60_000,
  kafkaHeartbeatMs: 2_000,
  doubtIntervalMs: 500,
  commitIntervalMs: 100,
  rowDelayMs: 25,
  checkBackoffMs: 1_000,
  handlerTimeoutMs: 20_000,
  abortGraceMs: 1_000,
  checkTimeoutMs: 5_000,
};

export type TimingSettings = Readonly<typeof DEFAULTS>;

export const SHORT: TimingSettings = {
  sessionMs: 3_000,
  coordinatorTickMs: 200,
  heartbeatMs: 400,
  leaseMs: 1_200,
  isolationGraceMs: 3_700,
  quarantineMarginMs: 500,
  inSyncEvictionMs: 1_200,
  checkQuorumMs: 2_400,
  isolateAfterMs: 5_000,
  uncleanStartAfterMs: 5_500,
  syncMaxMs: 800,
  electionBackoffMs: 200,
  watermarkPersistMs: 4_000,
  drainTimeoutMs: 12_000,
  kafkaSessionMs: 5_500,
  kafkaRebalanceMs: 8_000,
  kafkaHeartbeatMs: 1_000,
  doubtIntervalMs: 250,
  commitIntervalMs: 50,
  rowDelayMs: 0,
  checkBackoffMs: 300,
  handlerTimeoutMs: 6_000,
  abortGraceMs: 200,
  checkTimeoutMs: 2_000,
};

/** A majority can replace a leader only if its session is at most two leases, as with the defaults (R17). */
export const SHORT_REPLACEABLE: TimingSettings = { ...SHORT, sessionMs: 2 * SHORT.leaseMs };

/** Delays that use up five attempts within seconds. retry-policies.ts gives longer ones to some runs. */
export const DELAYS_MS: readonly number[] = [200, 400, 800, 1_600];
export const SHORT_DELAYS_MS: readonly number[] = [50, 100, 200, 400];

const FAULT_KINDS = [
  "kill",
  "power-loss",
  "stop",
  "drain",
  "cut-peers",
  "cut-peers-one-way",
  "split",
  "cut-coordinator",
  "cut-log",
  "cut-all",
  "drop-links",
  "slow-link",
  "half-open",
  "corrupt-link",
  "clock-jump",
  "block",
  "coordinator-quorum",
  "session-expiry",
  "lost-answers",
  "stale-reads",
  "slow-watches",
  "move",
  "rebalance-storm",
  "commit-trouble",
  "check-trouble",
  "set-aside-trouble",
  "slow-handlers",
  "foreign-commit",
  "offsets-lost",
  "stop-before-handler",
  "stale-commit-accepted",
  "lost-revocation",
  "late-batches",
  "slow-log",
  "retention",
  "rolling-restart",
] as const;

/** Each of these faults changes the whole run, so only few runs have one. */
const RARE_KINDS = ["fatal-commit", "coordinator-wipe", "replay", "parameter-mismatch", "full-restart"] as const;

/**
 * Each of these faults has its own random stream, so a new fault in the list changes only the runs that draw the new
 * fault.
 */
const LATER_KINDS = ["leaderless", "broker-restart", "rights-lost", "journal-trouble", "journal-loss"] as const;
const LATER_SHARE = 0.15;

export const REAL_LIMITS: WorldLimits = { ...LIMITS, unsentBytesMax: defaultLinkSettings.unsentBytesMax };

/** Small cells never reach the real limits, but they often reach these limits. */
const SMALL_LIMITS: WorldLimits = {
  frameBytesMax: 4_096,
  inflightBytesMax: 16_384,
  slotsMax: 512,
  slowStartSlots: 1,
  grantsMin: 1,
  quickHandlerMs: LIMITS.quickHandlerMs,
  lingerMs: LIMITS.lingerMs,
  unsentBytesMax: 65_536,
};
const SMALLEST_LIMITS: WorldLimits = { ...SMALL_LIMITS, frameBytesMax: 2_048, inflightBytesMax: 8_192, slotsMax: 256 };

function drawLimits(random: Random): Pick<SimulationSettings, "limits" | "gapMax"> & { spanMax: number } {
  const limits = random.pick([REAL_LIMITS, REAL_LIMITS, SMALL_LIMITS, SMALLEST_LIMITS]);
  if (limits === REAL_LIMITS) return { limits, gapMax: 3, spanMax: Infinity };
  return { limits, gapMax: random.pick([3, 3 * limits.slotsMax]), spanMax: Math.floor(0.4 * limits.slotsMax) };
}

/** In most runs records take no memory. In the other runs a node has room for five ordinary records. */
function memoryLimits(random: Random): Pick<SimulationSettings, "recordBytes" | "recordBytesMax"> {
  return { recordBytes: random.pick([0, 0, 100_000]), recordBytesMax: 500_000 };
}

export const FULL_SIZE: Partial<SimulationSettings> = {
  partitions: 16,
  tasks: 50_000,
  concurrency: 100,
  spanMax: 20_000,
  deltaLogMax: 10_000,
  remember: 4_000_000,
  filterFalsePositiveRate: 0.001,
  timing: DEFAULTS,
  effectSettleMs: 2_000,
  limits: REAL_LIMITS,
  gapMax: 3,
  claimBatchMax: 1_024,
  trouble: null,
  cellLimits: [],
};

/**
 * Among the runs with a small filter, the share in which the dedup window has only a few ids, and most retries move to
 * `<topic>.later` (J13).
 */
const FEW_IDS_SHARE = 0.25;
const SCHEDULES_SHARE = 0.2;
const TROUBLES_SHARE = 0.25;
/** The share of runs with outages, among those without a trouble. */
const OUTAGES_SHARE = 0.35;
/** Share of the runs without outages in which deploys add a topic and may remove it again. */
const DEPLOYS_SHARE = 0.15;

/** The share of all runs that have an operator. */
const OPERATOR_SHARE = 0.35;
const OPERATOR_ACTIONS = ["pause", "rerun", "close", "cancel"] as const;
const NEWER_ACTIONS = ["cancel-waiting", "reschedule", "trigger"] as const;

/** Share of all runs in which handlers throw after their effect. */
const BUGS_SHARE = 0.3;

const ORDER_SHARE = 0.2;

const PER_KEY_SHARE = 0.2;
/** Without an order or limits, keys matter only when their tasks fail. */
const PLAIN_KEYS_SHARE = 0.15;
const SNOOZES_SHARE = 0.2;
const URGENT_SHARE = 0.35;

const BATCHES_SHARE = 0.15;

export function withBatches(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(BATCHES_SHARE)) return settings;
  return { ...settings, batches: { size: random.pick([2, 5, 100]), waitMs: random.pick([0, 10, 10, 200]) } };
}

const KAFKA_SHARE = 1 / 3;

export function drawCoordinator(random: Random): CoordinatorKind {
  return random.chance(KAFKA_SHARE) ? "kafka" : "zookeeper";
}

/** With the product's own interval, few runs would reach a snapshot, and none the retention. */
export function drawSnapshotBytes(random: Random): number | undefined {
  return random.pick([4_096, 4_096, 16_384, undefined]);
}

/** With the product's own limits, no run would reach a snapshot of the index of `<topic>.later`. */
export function drawLaterSnapshots(random: Random): SimulationSettings["laterSnapshots"] {
  const bytesMin = random.pick([1_024, 1_024, 8_192, undefined]);
  if (bytesMin === undefined) return undefined;
  // Only with bytes for each entry does a stopping owner renew its snapshot.
  return {
    bytesMin,
    partBytesMax: random.pick([512, 65_536]),
    bytesPerEntry: random.pick([0, 0, 512]),
    bytesPerRecord: 512,
    restMs: 0,
  };
}

const MIXED_SHARE = 0.25;

/** For Kafka as the coordinator: faults that are aimed at partners, and nodes that promise no short grace (R12). */
export function withPartners(random: Random, settings: SimulationSettings): SimulationSettings {
  const givenGrace = random.chance(MIXED_SHARE) ? NODE_NAMES.filter(() => random.chance(0.5)) : [];
  const hasAimedFaults = settings.faults.some((name) => AIMED.has(name));
  const more = Object.keys(OF_PARTNERS).filter(() => hasAimedFaults && random.chance(0.4));
  return { ...settings, givenGrace, faults: [...settings.faults, ...more] };
}

/** The short grace that the node must have by the manual; undefined if it has only the long one. */
export function aloneGraceOf(settings: SimulationSettings, name: string): number | undefined {
  const { aloneGraceMs, minInSync, givenGrace = [], timing } = settings;
  if (aloneGraceMs === undefined || minInSync === 1 || givenGrace.includes(name)) return undefined;
  return Math.min(aloneGraceMs, timing.isolationGraceMs);
}

/** What the product's 30 s are among the short times. */
const SHORT_OUTAGE_MS = 4_000;

/** The times for Kafka as the coordinator: a longer grace, and those that follow from it. */
export function timesOnKafka(timing: TimingSettings): Pick<SimulationSettings, "timing" | "aloneGraceMs"> {
  const longer = { ...timing };
  const names = ["isolationGraceMs", "isolateAfterMs", "uncleanStartAfterMs", "kafkaSessionMs"] as const;
  if (timing.isolationGraceMs === DEFAULTS.isolationGraceMs) {
    const config = nodeConfig({ coordinator: "kafka", kafkaBrokers: ["simulated:9092"] });
    for (const name of [...names, "quarantineMarginMs"] as const) longer[name] = config[name];
  } else {
    for (const name of [...names, "kafkaRebalanceMs"] as const) longer[name] += SHORT_OUTAGE_MS;
  }
  return { timing: longer, aloneGraceMs: timing.isolationGraceMs };
}

export function withCoordinator(coordinator: CoordinatorKind, settings: SimulationSettings): SimulationSettings {
  return { ...settings, coordinator, ...(coordinator === "kafka" && timesOnKafka(settings.timing)) };
}

export function swarmSettings(random: Random): SimulationSettings {
  const settings = withBugs(random.split("bugs"), unlimitedSettings(random));
  const plain = random.split("plain keys");
  const keys = settings.keys || (plain.chance(PLAIN_KEYS_SHARE) ? plain.pick([1, 3]) : 0);
  const snoozes = random.split("snoozes").chance(SNOOZES_SHARE) ? 0.15 : 0;
  const urgency = random.split("urgent");
  const urgent = urgency.chance(URGENT_SHARE) ? urgency.pick([0.05, 0.3, 0.8]) : 0;
  return { ...settings, keys, snoozes, urgent, cellLimits: drawCellLimits(random.split("cell limits"), settings) };
}

/**
 * A world with a trouble keeps `onError: "retry"`, because its number of tasks assumes that ordinary errors are
 * retried.
 */
function withBugs(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(BUGS_SHARE)) return settings;
  const onError = settings.trouble === null && random.chance(0.5) ? "unknown" : "retry";
  return { ...settings, throwsAfterEffect: true, onError };
}

function unlimitedSettings(random: Random): SimulationSettings {
  return withPerKey(random.split("per key"), withOrder(random.split("order"), withOperator(random)));
}

/** An ordered task never moves to `<topic>.later`, so a node on which all tasks fail would keep them forever. */
function withOrder(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(ORDER_SHARE) || settings.trouble?.scope === "node") return settings;
  return { ...settings, isOrdered: true, keys: random.pick([1, 3, 3, 10, 40]) };
}

/**
 * With limits per key, a due task returns to the owner of its partition. So a node on which all tasks fail would keep
 * them forever.
 */
function withPerKey(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(PER_KEY_SHARE) || settings.trouble?.scope === "node") return settings;
  const concurrency = random.pick([1, 1, 2, 5]);
  const perSecond = random.pick([4, 10, 50]);
  const limits = [{ concurrency }, { perSecond }, { concurrency, perSecond }];
  const perKey = random.pick(settings.isOrdered ? [{ perSecond }] : limits);
  const keys = settings.keys || random.pick([1, 1, 3, 10]);
  const faults = random.chance(0.5) ? [...new Set([...settings.faults, DIES_BEFORE_REQUEUE_ROW])] : settings.faults;
  // A key's backlog moves to `<topic>.later` only when the read-ahead is full, so make that small.
  const spanMax =
    !settings.isOrdered && settings.trouble === null && random.chance(0.5)
      ? Math.min(16, settings.spanMax)
      : settings.spanMax;
  return { ...settings, perKey: withBurst(random, perKey), keys, faults, spanMax };
}

function withOperator(random: Random): SimulationSettings {
  const settings = cellSettings(random);
  const operatorRandom = random.split("operator");
  if (!operatorRandom.chance(OPERATOR_SHARE)) return settings;
  const operator: OperatorAction[] = OPERATOR_ACTIONS.filter(() => operatorRandom.chance(0.7));
  const newer = operatorRandom.split("newer actions");
  operator.push(...NEWER_ACTIONS.filter(() => newer.chance(0.4)));
  if (operatorRandom.split("limits").chance(0.4)) operator.push("limit");
  if (operatorRandom.split("abort").chance(0.5)) operator.push("abort");
  const delays = (operator.includes("cancel") || operator.includes("reschedule")) && settings.trouble === null;
  if (!delays) return { ...settings, operator };
  // With the longer limit, a task that is due soon moves only because of its header `vouch-cancellable`.
  return {
    ...settings,
    operator,
    delayed: operatorRandom.pick([0.05, 0.4]),
    retryInPlaceMs: operatorRandom.pick([100, 100, 30_000]),
  };
}

function cellSettings(random: Random): SimulationSettings {
  const nodes = random.pick([1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 7]);
  const isShort = random.chance(0.85);
  const short = random.split("session").chance(0.65) ? SHORT_REPLACEABLE : SHORT;
  const timing = isShort ? short : DEFAULTS;
  const hasCheck = random.chance(0.85);
  const smallFilter = random.chance(0.35);
  const share = random.pick([0.2, 0.4, 0.7]);
  const faults: string[] = FAULT_KINDS.filter(() => random.chance(share));
  faults.push(...RARE_KINDS.filter(() => random.chance(0.08)));
  faults.push(
    ...[...AIMED.keys()].filter(
      (name) =>
        name !== DIES_BEFORE_REQUEUE_ROW && !(name in OF_ELECTIONS || name in OF_PARTNERS) && random.chance(0.25),
    ),
  );
  faults.push(...Object.keys(OF_ELECTIONS).filter((name) => random.split(name).chance(0.4)));
  faults.push(...LATER_KINDS.filter((name) => random.split(name).chance(LATER_SHARE)));
  const { spanMax, ...limits } = drawLimits(random.split("limits"));
  const settings: SimulationSettings = {
    nodes,
    partitions: random.pick([1, 1, 2, 3, 4, 6, 16]),
    newPartitions: 0,
    startsWithNew: false,
    trouble: null,
    delayed: random.split("delayed").pick([0, 0, 0, 0.05, 0.4]),
    cancellable: 0.5,
    keys: 0,
    isOrdered: false,
    perKey: null,
    hasSchedules: random.split("schedules").chance(SCHEDULES_SHARE),
    tasks: 0,
    minInSync: nodes === 1 ? 1 : 2,
    hasCheck,
    checkIsTruthful: !random.chance(0.06),
    onUnknown: random.pick(["execute", "drop", "park"]),
    headerIds: random.pick([0, 0.3, 0.5, 1]),
    duplicateIds: random.pick([0, 0.1, 0.3]),
    attempts: random.pick([1, 3, 5]),
    retryDelaysMs: isShort ? SHORT_DELAYS_MS : DELAYS_MS,
    // In most runs no delay is longer than this, so no task moves to `<topic>.later`.
    retryInPlaceMs: random.split("later").pick([30_000, 30_000, 30_000, 100]),
    effectSettleMs: isShort ? 400 : 2_000,
    remember: smallFilter ? random.pick([50, 100, 300]) : 40_000,
    filterFalsePositiveRate: smallFilter ? 0.2 : 0.001,
    sinkChecksTokens: random.chance(0.15),
    oneHost: random.chance(0.5),
    hasDataDir: random.split("data folder").chance(0.6),
    faults: faults.length > 0 ? faults : ["kill"],
    operator: [],
    cellLimits: [],
    timing,
    concurrency: random.pick([1, 4, 20, 100]),
    checkConcurrency: random.pick([1, 10]),
    claimBatchMax: random.split("claims").pick([1_024, 1_024, 8, 2]),
    spanMax: Math.min(spanMax, random.pick([64, 1_000, 20_000])),
    deltaLogMax: random.pick([20, 1_000, 10_000]),
    latencyMs: random.pick([
      [0.2, 1],
      [0.5, 3],
      [1, 30],
    ] as const),
    drifts: random.chance(0.3),
    isSealed: random.split("sealed").chance(0.15),
    faultMs: 62_500,
    ...memoryLimits(random.split("memory")),
    topicConcurrency: random.split("share").pick([100_000, 100_000, 100_000, 1, 2, 3]),
    ...limits,
  };
  if (smallFilter && random.split("few ids").chance(FEW_IDS_SHARE))
    Object.assign(settings, withFewIds(random.split("few"), settings));
  const troubles = random.split("troubles");
  if (troubles.chance(TROUBLES_SHARE)) return withTrouble(troubles, settings);
  const outages = random.split("outages");
  if (outages.chance(OUTAGES_SHARE)) return withOutages(outages, settings);
  const deploys = random.split("deploys");
  return deploys.chance(DEPLOYS_SHARE) ? withNewTopic(deploys, settings) : settings;
}

/**
 * Retries wait in `<topic>.later` for longer than a takeover lasts. So a requeued record becomes due after its id has
 * left the dedup window.
 */
function withFewIds(random: Random, { timing, faults }: SimulationSettings): Partial<SimulationSettings> {
  return {
    remember: random.pick([2, 5, 12]),
    retryInPlaceMs: 100,
    retryDelaysMs: [timing === DEFAULTS ? 10_000 : 2_000],
    faults: [...faults, DIES_BEFORE_REQUEUE_ROW],
  };
}

function withNewTopic(random: Random, settings: SimulationSettings): SimulationSettings {
  return { ...settings, partitions: BEFORE_NEW, newPartitions: random.pick([1, 2, 3]) };
}

/**
 * Most of these runs have no check, so only the cell's own records show which tasks may have run. Half of the runs have
 * no other faults, because after some faults the checkers must allow more.
 */
function withOutages(random: Random, settings: SimulationSettings): SimulationSettings {
  const outages = Array.from({ length: random.pick([1, 1, 2]) }, () => random.pick([...OUTAGES.keys()]));
  return {
    ...settings,
    partitions: random.pick([1, 1, 2]),
    concurrency: random.pick([1, 2, 4]),
    hasCheck: random.chance(0.2),
    onUnknown: random.pick(["execute", "drop", "drop", "park", "park"]),
    attempts: random.pick([3, 5]),
    faults: random.chance(0.5) ? outages : [...settings.faults, ...outages],
    // After the log has lost records, new records get the same offsets. Then only task ids tell old and new tasks
    // apart.
    ...(outages.some((name) => name.startsWith(LOSES_ITS_END)) ? { headerIds: 1 } : {}),
  };
}
