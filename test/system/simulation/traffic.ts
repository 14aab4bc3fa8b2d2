/**
 * Counts what a healthy cell of three sends for a given workload, in virtual time. traffic.isolated.test.ts bounds the
 * counts, and running this file prints them. The tasks have ids, the topic has six partitions and a check, and the
 * options are the defaults. Computing takes no time here, and a message takes 0.1 to 0.5 ms, unless the work
 * `hasDelays`.
 */
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { nodeConfig } from "../../../src/config/node-config.ts";
import type { Behaviour } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";
import { DEFAULTS, DELAYS_MS, REAL_LIMITS } from "./swarm.ts";

export interface Work {
  readonly tasks: number;
  /** A handler takes up to a tenth longer, so that the tasks end one by one. */
  readonly handlerMs: number;
  /** The handlers' times are exponential, with `handlerMs` as their mean. */
  readonly isUneven?: boolean;
  /** A round trip takes about 10 ms to Kafka, and 1 ms to a peer. */
  readonly hasDelays?: boolean;
  /** The concurrency of each node. */
  readonly slots: number;
  /** Without it, all tasks are sent at once. */
  readonly perSecond?: number;
  readonly partitions?: number;
  readonly hasCheck?: boolean;
  /** One in so many runs throws a plain error, if it is a first attempt. */
  readonly failsOneIn?: number;
  readonly settings?: Partial<SimulationSettings>;
}

const DELAYED_50_MS = { tasks: 4_000, handlerMs: 50, slots: 30, isUneven: true, hasDelays: true } as const;
const DELAYED_20_MS = { ...DELAYED_50_MS, tasks: 9_000, handlerMs: 20, slots: 100 } as const;

export const WORKS = {
  idle: { tasks: 0, handlerMs: 0, slots: 100 },
  "no-op": { tasks: 3_000, handlerMs: 0, slots: 100 },
  // In a backlog of 3,000 tasks, the beginning makes most of the traffic, and the frames vary by a third with the seed.
  "5 ms, 3 x 10 slots": { tasks: 9_000, handlerMs: 5, slots: 10 },
  "20 ms, 3 x 100 slots": { tasks: 9_000, handlerMs: 20, slots: 100 },
  "20 ms, no check": { tasks: 9_000, handlerMs: 20, slots: 100, hasCheck: false },
  "5 ms, 600 partitions": { tasks: 9_000, handlerMs: 5, slots: 10, partitions: 600 },
  "20 per second": { tasks: 100, handlerMs: 0, slots: 100, perSecond: 20 },
  "20 per second, no check": { tasks: 100, handlerMs: 0, slots: 100, perSecond: 20, hasCheck: false },
  "20 per second, 600 partitions": { tasks: 100, handlerMs: 0, slots: 100, perSecond: 20, partitions: 600 },
  "2,000 per second": { tasks: 2_000, handlerMs: 0, slots: 100, perSecond: 2_000 },
  "delays, 50 ms, 3 x 30 slots": DELAYED_50_MS,
  "delays, 50 ms, no check": { ...DELAYED_50_MS, hasCheck: false },
  "delays, 20 ms, 3 x 100 slots": DELAYED_20_MS,
  "delays, 20 ms, no check": { ...DELAYED_20_MS, hasCheck: false },
} as const satisfies Record<string, Work>;

export interface Counts {
  /** Between nodes. Frames that are sent together take one write. */
  readonly frames: number;
  readonly socketWrites: number;
  readonly socketBytes: number;
  /** Calls of `Member.advance`. */
  readonly turns: number;
  /** How many partitions the members visited in all their loops over partitions. */
  readonly visits: number;
  /** Requests to Kafka, for the tasks and for the journal. */
  readonly fetches: number;
  readonly commits: number;
  readonly produces: number;
  /** The bytes of the journal's records and of the commits' metadata. */
  readonly kafkaBytes: number;
}

export interface Traffic {
  /** Per 1,000 tasks, from the first task's sending until the last task is committed. Without tasks, per second. */
  readonly counts: Counts;
  /** From the first task's sending until the last handler has ended. */
  readonly elapsedMs: number;
  /** From sending to the start, in rising order. */
  readonly waitsMs: readonly number[];
}

const NODES = 3;
const PARTITIONS = 6;
const LATENCY_MS = [0.1, 0.5] as const;
const PEER_DELAY_MS = [0.4, 0.6] as const;
const KAFKA_DELAY_MS = [4.5, 5.5] as const;
const IDLE_S = 5;
const LIMIT_MS = 120_000;

/** Calls `use` with a cell that has formed and is at rest. */
function inCell<T>(work: Work, random: Random, use: (cell: Simulation) => T): T {
  const behaviour = createBehaviour(work, random.split("handlers"));
  const latencyMs = work.hasDelays === true ? PEER_DELAY_MS : LATENCY_MS;
  const settings = { ...createSettings(work), latencyMs, ...work.settings };
  const cell = new Simulation({ random, settings, behaviour, observers: [], withNotes: false });
  Object.assign(cell.network.settings, { splitChance: 0, partialWriteChance: 0 });
  Object.assign(cell.kafka.settings, {
    latencyMs: work.hasDelays === true ? KAFKA_DELAY_MS : LATENCY_MS,
    batchRecords: [5e3, 5e3],
    brokers: 1,
    prefetchChance: 0,
  });
  return cell.within(() => {
    for (const name of cell.names) cell.start(name);
    const isReady = (): boolean =>
      cell.inSync.length === NODES && new Set(cell.owner).difference(NOBODY).size === NODES;
    if (!cell.until(isReady, LIMIT_MS)) throw new Error("the cell has not formed");
    cell.advance(2_000);
    return use(cell);
  });
}

/** Kills a node `afterMs` after the tasks were sent. Returns how many tasks are parked although they never started. */
export function parkedByKill(work: Work, afterMs: number, victim: "leader" | "member"): number {
  const random = new Random(1);
  return inCell(work, random, (cell) => {
    const parked = new Set<string>();
    cell.history.onEvent((event) => event.type === "set-aside" && event.kind === "parked" && parked.add(event.taskId));
    send(cell, work, random.split("tasks"));
    cell.advance(afterMs);
    cell.kill(cell.nodes.values().find(({ core }) => (core!.leader === null ? "member" : "leader") === victim)!.name);
    commitAll(cell);
    return parked.difference(cell.runsByTask).size;
  });
}

function commitAll(cell: Simulation): void {
  const isCommitted = (): boolean => cell.log.every(({ length }, partition) => cell.committed[partition] === length);
  if (!cell.until(isCommitted, LIMIT_MS, 10)) throw new Error("not all tasks were committed");
}

export function measure(work: Work, seed: number = 1): Traffic {
  const random = new Random(seed);
  return inCell(work, random, (cell) => {
    const counted = count(cell);
    const before = counted();
    const beganAt = cell.now;
    const sentAt = send(cell, work, random.split("tasks"));
    if (work.tasks === 0) cell.advance(1_000 * IDLE_S);
    commitAll(cell);
    const runs = cell.runs.filter(({ outcome }) => outcome === "success");
    if (runs.length !== work.tasks) throw new Error(`${work.tasks} tasks had ${runs.length} successful runs`);
    return {
      counts: perThousand(before, counted(), work.tasks || 1_000 * IDLE_S),
      elapsedMs: cell.runs.reduce((last, { endedAt }) => Math.max(last, endedAt), beganAt) - beganAt,
      waitsMs: cell.runs.map(({ taskId, startedAt }) => startedAt - sentAt.get(taskId)!).sort((a, b) => a - b),
    };
  });
}

const NOBODY = new Set([null]);

/** Returns when each task was sent, by its id. The ids are as long as UUIDs. */
function send(cell: Simulation, { tasks, perSecond }: Work, random: Random): Map<string, number> {
  const sentAt = new Map<string, number>();
  for (let task = 0; task < tasks; task++) {
    const id = Array.from({ length: 4 }, () => random.uint32().toString(16).padStart(9, "0")).join("");
    sentAt.set(id, cell.now);
    if (perSecond === undefined) cell.produce(task % cell.log.length, id, 1);
    else {
      cell.produce(random.below(cell.log.length), id, 1);
      cell.advance(1_000 / perSecond);
    }
  }
  return sentAt;
}

function count(cell: Simulation): () => Counts {
  let frames = 0;
  let kafkaBytes = 0;
  let turns = 0;
  let visits = 0;
  for (const { core } of cell.nodes.values()) {
    const { member } = core!;
    const turn = member.advance.bind(member);
    member.advance = (...given) => (turns++, turn(...given));
    const { scheduler } = member.state;
    const update = scheduler.update.bind(scheduler);
    scheduler.update = (partition) => (visits++, update(partition));
    for (const partitions of [member.state.partitions, member.state.active])
      for (const name of ["values", "keys", Symbol.iterator] as const) {
        const walk = partitions[name].bind(partitions);
        Object.assign(partitions, { [name]: () => walk().map((each) => (visits++, each)) });
      }
  }
  cell.onMoment = (_node, _event, effects) => (frames += effects.filter(({ type }) => type === "send").length);
  cell.kafka.brokers.onJournalRecord = (value) => (kafkaBytes += value.length);
  cell.history.onEvent((event) => {
    if (event.type === "committed") kafkaBytes += event.metadata.length;
  });
  return () => {
    const { writes: socketWrites, bytes: socketBytes } = cell.network.sent;
    const { fetch: fetches, commit: commits, produce: produces } = cell.kafka.brokers.link.requests;
    return { frames, socketWrites, socketBytes, turns, visits, fetches, commits, produces, kafkaBytes };
  };
}

function perThousand(before: Counts, after: Counts, tasks: number): Counts {
  const counts = { ...after };
  for (const name of Object.keys(counts) as (keyof Counts)[])
    counts[name] = Math.round(((after[name] - before[name]) * 10_000) / tasks) / 10;
  return counts;
}

export function createBehaviour(
  { handlerMs, isUneven = false, failsOneIn = Infinity }: Work,
  random: Random,
): Behaviour {
  const plain = {
    beforeMs: 0,
    afterMs: 0,
    outcome: "success",
    throwsExplicitError: false,
    stoppedMs: 0,
    blockMs: 0,
  } as const;
  return {
    runPlan({ number, attempt }) {
      const ms = handlerMs * (isUneven ? -Math.log(1 - random.next()) : 1 + random.next() / 10);
      const fails = attempt === 1 && number % failsOneIn === 0;
      return fails ? { ...plain, outcome: "failure", beforeMs: ms, landMs: 0 } : { ...plain, landMs: ms };
    },
    checkPlan: () => ({ ms: 0, answer: "truth" }),
  };
}

export function createSettings({ tasks, slots, partitions = PARTITIONS, hasCheck = true }: Work): SimulationSettings {
  const config = nodeConfig({ zookeeper: "simulated:2181", kafkaBrokers: ["simulated:9092"] });
  const { commitIntervalMs, rowDelayMs, heartbeatMs } = config;
  return {
    nodes: NODES,
    minInSync: 2,
    partitions,
    newPartitions: 0,
    startsWithNew: false,
    tasks,
    headerIds: 1,
    duplicateIds: 0,
    hasCheck,
    checkIsTruthful: true,
    onUnknown: "park",
    concurrency: slots,
    topicConcurrency: slots,
    timing: { ...DEFAULTS, commitIntervalMs, rowDelayMs, heartbeatMs },
    attempts: 5,
    retryDelaysMs: DELAYS_MS,
    retryInPlaceMs: config.retryInPlaceMs,
    effectSettleMs: 2_000,
    remember: config.remember,
    filterFalsePositiveRate: config.filterFalsePositiveRate,
    checkConcurrency: config.checkConcurrency,
    claimBatchMax: config.claimBatchMax,
    spanMax: config.uncommittedSpanMax,
    deltaLogMax: config.deltaLogMax,
    recordBytesMax: config.recordBytesMax,
    limits: REAL_LIMITS,
    latencyMs: LATENCY_MS,
    trouble: null,
    delayed: 0,
    cancellable: 0,
    keys: 0,
    isOrdered: false,
    perKey: null,
    hasSchedules: false,
    cellLimits: [],
    sinkChecksTokens: false,
    oneHost: true,
    faults: [],
    faultMs: 0,
    operator: [],
    recordBytes: 0,
    gapMax: 0,
    drifts: false,
  };
}

if (import.meta.main) {
  await loadKeyHash();
  const rows = Object.entries<Work>(WORKS).map(([name, work]) => {
    const { counts, elapsedMs, waitsMs } = measure(work);
    const times = {
      elapsedMs,
      p50Ms: waitsMs[Math.floor(work.tasks / 2)] ?? 0,
      p99Ms: waitsMs[Math.floor(0.99 * work.tasks)] ?? 0,
    };
    return [
      name,
      { ...counts, ...Object.fromEntries(Object.entries(times).map(([key, ms]) => [key, +ms.toFixed(1)])) },
    ];
  });
  console.table(Object.fromEntries(rows));
  const parked = [400, 405, 410, 415, 420].map((ms) => parkedByKill(WORKS["20 ms, no check"], ms, "member"));
  console.log(`20 ms, no check: a kill parks ${parked.join(", ")} tasks that never started`);
}
