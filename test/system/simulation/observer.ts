/**
 * What checkers see of a simulation, and the settings that a seed draws for it.
 *
 * A checker is an `Observer`. It reads the true state in `World`, and reports a violation by throwing `Violation`.
 * Checkers address a partition by one number across all topics (partition-numbers.ts).
 */
import type { UnresolvedTasksRecord } from "../../../src/backends/coordinator/coordinator.ts";
import type { SnapshotLimits } from "../../../src/node/delay/snapshot-writer.ts";
import type { BatchOptions } from "../../../src/tasks/batches/batched.ts";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import type { PartitionId } from "../../../src/core/protocol/identity.ts";
import type { NodeCore } from "../../../src/core/node.ts";
import type { Limit, Limits } from "../../../src/core/protocol/settings.ts";
import type { Past } from "./checkers/past.ts";
import type { CoordinatorKind } from "./coordinator.ts";
import type { FaultKind, HistoryEvent } from "./history.ts";
import type { TimingSettings } from "./swarm.ts";
import type { SimulatedProcess } from "./virtual-time.ts";

export interface SimulatedNode {
  readonly name: string;
  readonly process: SimulatedProcess;
  readonly incarnation: string;
  readonly knowsNew: boolean; // its version of the tasks has a handler for the topic that a deploy adds
  core: NodeCore | null; // null until the node is registered at the coordinator
}

/** One call of a handler, as it really happened. A time is Infinity until that moment has come. */
export interface Run {
  readonly number: number;
  readonly node: string;
  readonly pid: number;
  readonly partition: number;
  readonly offset: number;
  readonly taskId: string;
  readonly key: string | null;
  readonly payload?: unknown;
  readonly hasWaited: boolean; // the run is of a requeued record from `<topic>.later`
  readonly epoch: number;
  readonly grantNumber: number;
  readonly attempt: number;
  startedAt: number; // Infinity before the first instruction runs
  endedAt: number;
  snoozeMs?: number; // the handler threw `Snooze`; `outcome` counts that as a failure
  effectAt: number;
  outcome: "running" | "success" | "failure" | "unknown" | "died";
  retryAfterMs?: number; // the `Retry-After` that its error had
  call?: readonly Run[]; // all runs in its call of a `batched` function
  ownOutcome?: "success" | "failure" | "unknown"; // how its own part of that call has ended
  isCallRefused?: boolean; // that call threw a refusal, which pauses the topic
  needsCheck?: boolean; // it had no effect, but its error does not prove that, and the topic has a check
  isGuessed?: boolean; // it threw an ordinary error, so the node only assumes that it had no effect
  trouble: Trouble["kind"] | null; // null: the run has none of these troubles, but can fail for another reason
}

export interface LogRecordTruth {
  readonly taskId: string; // from the record's header; "" without a header
  readonly payload: number;
  readonly key?: Uint8Array | null;
  readonly isGap: boolean; // never delivered: compacted away, or a marker of a transaction
}

export interface WrittenRow {
  readonly at: number;
  readonly topic: string;
  readonly taskId: string;
  readonly end: number; // a `TaskOutcome`
}

/** A record that a node has written into the cell's topic, when Kafka is the coordinator. */
export interface CellStep {
  readonly at: number; // when it was stored
  readonly pid: number;
  readonly number: number; // counts the records in the order in which the process has sent them
  readonly counts: boolean; // it is not void
  readonly expires: number | null; // the process whose session it has ended as expired
}

/** The true state of the cell and of everything around it. Observers must not change this state. */
export interface World {
  readonly now: number;
  readonly settings: SimulationSettings;
  readonly past: Past;
  readonly nodes: ReadonlyMap<string, SimulatedNode>;
  readonly journalEnd: number; // how many records the cell's journal has
  readonly rows: readonly WrittenRow[]; // of tasks with an id, also those that the journal has lost since
  readonly runs: readonly Run[];
  readonly runsByTask: ReadonlyMap<string, readonly Run[]>;
  /** The first index of this array and of the next four is the partition. */
  readonly log: readonly (readonly LogRecordTruth[])[];
  readonly committed: readonly (number | null)[];
  readonly metadata: readonly string[];
  readonly logStart: readonly number[];
  readonly owner: readonly (string | null)[];
  readonly groupMembers: readonly SimulatedProcess[]; // none while the consumer group rebalances
  readonly groupGeneration: number;
  readonly lastingFaults: readonly FaultKind[]; // those that have begun and are not healed yet
  readonly cellSteps: readonly CellStep[];
  readonly epoch: number;
  readonly inSync: readonly string[];
  readonly inSyncVersion: number;
  readonly laterProgress: UnresolvedTasksRecord | undefined; // of the first topic, as the coordinator has it
  readonly leader: { readonly incarnation: string; readonly epoch: number } | null;
  /** Call this only while the checkers are created. */
  attach(observer: Observer): void;
  taskIdOf(partition: number, offset: number): string;
  partitionIdOf(partition: number): PartitionId;
  effects(taskId: string): number;
  linked(a: string, b: string): boolean;
  reachesCoordinator(node: string): boolean;
  reachesLog(node: string): boolean;
}

export interface WorldLimits extends Limits {
  readonly unsentBytesMax: number;
}

/** Something that is wrong with some tasks from the beginning of a run to its end. */
export interface Trouble {
  /**
   * The troubled tasks share one key, so they open that key's circuit breaker and do not make their topic count as
   * failing. Applies only without an order or limits per key.
   */
  readonly hasOneKey?: boolean;
  /**
   * - tasks: some tasks among the others.
   * - key: the tasks of one key, which come in bursts and are all in one partition.
   * - topic: all tasks of the first topic.
   * - node: all tasks, but only on the last node.
   */
  readonly scope: "tasks" | "key" | "topic" | "node";
  /** An ordinary error, a refused connection, HTTP 429 with `Retry-After`, a request that times out, or a slow success. */
  readonly kind: "error" | "refused" | "throttled" | "timeout" | "slow";
  readonly ms: number; // how long each attempt takes
  readonly tasks: number;
}

/** Tasks that kill their process before they have an effect. */
export interface Killers {
  readonly tasks: number;
  readonly afterMs: number;
  readonly checksKill: boolean; // the check of such a task kills the process too, at once
  readonly failsFirst?: boolean; // the first attempt only throws
}

export interface Trimming {
  readonly marked: readonly string[]; // the topics whose finished records the leader deletes
  readonly keepsMs: number;
  readonly hasOtherCell: boolean; // it reads all topics, and lags behind
}

export type OperatorAction =
  "pause" | "rerun" | "close" | "cancel" | "cancel-waiting" | "reschedule" | "trigger" | "limit" | "abort";

export interface SimulationSettings {
  readonly coordinator?: CoordinatorKind; // default: ZooKeeper
  readonly aloneGraceMs?: number; // with Kafka as the coordinator: the grace of a node that meets no partner
  readonly givenGrace?: readonly string[]; // these nodes are given their grace, so like 0.4.0 they promise no shorter one
  readonly snapshotEveryBytes?: number | undefined; // in the cell's topic; default: as in the product
  readonly laterSnapshots?: SnapshotLimits | undefined; // of the index of `<topic>.later`; default: as in the product
  readonly nodes: number;
  readonly partitions: number; // of the first topic
  readonly newPartitions: number; // of the topic that a deploy adds; 0: there is one topic
  readonly startsWithNew: boolean; // all nodes have both topics from the beginning, and there are no deploys
  readonly trouble: Trouble | null;
  readonly killers?: Killers;
  readonly batches?: BatchOptions; // the handlers are made by `batched`
  readonly delayed: number; // share of records with the header `run-at`, 0..1
  readonly cancellable: number; // share of these with the header `vouch-cancellable`, 0..1
  readonly keys: number; // how many keys the healthy records of a partition have; 0: these records have none
  readonly isOrdered: boolean; // the definitions have `order: "key"`
  readonly perKey: Limit | null; // `limits.perKey` of the definitions
  readonly hasCoalesce?: boolean; // an override that gives all runs the key `coalesce`, or none
  readonly gatherMs?: number; // the definitions have `coalesce`, with this time
  readonly hasSchedules: boolean; // the definitions have those of schedules.ts
  readonly tasks: number; // 0: the workload draws the number
  readonly minInSync: number;
  readonly hasCheck: boolean;
  readonly checkIsTruthful: boolean;
  readonly onUnknown: "execute" | "drop" | "park";
  readonly onError?: "retry" | "unknown";
  readonly urgent?: number; // share of the records that are urgent, and of the task ids that are promoted
  readonly snoozes?: number; // share of the runs that throw `Snooze` while faults come
  readonly throwsAfterEffect?: boolean; // a handler that throws an ordinary error has had its effect
  readonly headerIds: number; // share of records with a task id in the header, 0..1
  readonly duplicateIds: number; // share of the records with a task id that repeat an earlier id
  readonly attempts: number; // `retry.attempts` of the definitions
  readonly retryDelaysMs: readonly number[]; // their `retry.delaysMs`
  readonly retryInPlaceMs: number;
  readonly effectSettleMs: number;
  readonly lateEffects?: number; // share of the runs whose effects need up to `effectSettleMs`, while faults come
  readonly trimming?: Trimming; // default: no topic has the mark
  readonly remember: number;
  readonly filterFalsePositiveRate: number;
  readonly sinkChecksTokens: boolean; // the sink refuses an effect with an old fencing token (G3)
  readonly oneHost: boolean;
  readonly hasDataDir?: boolean; // each node has a folder for its lock, which outlasts its processes
  readonly faults: readonly string[];
  readonly operator: readonly OperatorAction[]; // what the operator does while the faults come; each pause has a resume
  readonly timing: TimingSettings;
  readonly concurrency: number;
  readonly topicConcurrency: number; // the limit that the definition of the tasks sets
  readonly cellLimits: readonly Limit[]; // of each topic in the whole cell, by its index; empty if none has any
  readonly checkConcurrency: number;
  readonly claimBatchMax: number;
  readonly spanMax: number; // the read-ahead: how many offsets above the commit a node may read, per partition
  readonly deltaLogMax: number;
  readonly limits: WorldLimits;
  readonly recordBytes: number; // memory per record; every tenth record takes ten times as much
  readonly recordBytesMax: number;
  readonly gapMax: number;
  readonly latencyMs: readonly [low: number, high: number];
  readonly isSealed?: boolean; // the nodes have a cell secret
  readonly drifts: boolean; // clocks run up to 1 % too fast or too slow
  readonly faultMs: number; // all faults come in this first part of the run
}

export interface Observer {
  /** A step without effects is reported to `onStep` only if one of these events caused it. Default: any event. */
  readonly quietSteps?: readonly CoreEvent["type"][];
  /**
   * `afterEvent` is called only after callbacks of the coordinator, the log and the workload, not after callbacks of
   * nodes.
   */
  readonly worldOnly?: boolean;
  /** `afterEvent` is called at most once in this time, in virtual ms. */
  readonly everyMs?: number;
  /** Called after each step of a node's core, before its effects are carried out. `now` is the node's own clock. */
  onStep?(node: SimulatedNode, event: CoreEvent, effects: readonly CoreEffect[], now: number): void;
  onHistory?(event: HistoryEvent): void;
  /** Called after every callback and its microtasks. `process` is null if the callback ran outside of all processes. */
  afterEvent?(process: SimulatedProcess | null): void;
  /** Called when the cell has finished all work, while the nodes still run. */
  atRest?(): void;
  atEnd?(): void;
}

export type ObserverFactory = (world: World) => Observer;
