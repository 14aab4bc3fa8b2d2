/**
 * The interface through which `src/node/operations` uses a node that has started. `src/node/lifecycle` implements it. A feature does not
 * take all of it, but declares what it needs with `NodeWith`.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import type { Coordinator, MemberInfo } from "../../backends/coordinator/coordinator.ts";
import type { CoreEvent } from "../../core/protocol/events.ts";
import type { CoreSettings } from "../../core/protocol/settings.ts";
import type { Runner } from "../handlers/runner.ts";
import type { HistoryPage, HistoryQuery } from "../../admin/api/history.ts";
import type { NodeStatus } from "../../admin/api/node-status.ts";
import type { NodeTrust } from "../../admin/requests/node-trust.ts";
import type { NodeTaskAnswer, TaskQuestion } from "../../admin/api/task-answer.ts";
import type { Consumption } from "../consumer/consumption.ts";
import type { Bypass } from "../delay/bypass.ts";
import type { LaterTopics } from "../delay/later-topics.ts";
import type { CrashLog } from "../membership/crash-log.ts";
import type { Journal } from "../journal/journal.ts";
import type { CellClock } from "../membership/cell-clock.ts";
import type { Coordination } from "../membership/coordination.ts";
import type { Peers } from "../membership/peers.ts";
import type { UnresolvedTaskReconciler } from "../unresolved/reconciler.ts";
import type { ScheduleManager } from "../schedules/schedule-manager.ts";
import type { BatchHasher } from "../hashing/batch-hasher.ts";
import type { CellTopics } from "../topics/cell-topics.ts";
import type { PartitionNames } from "../topics/partition-names.ts";
import type { PauseManager } from "../pauses/pause-manager.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { TaskLog, ConsumerOptions } from "../../backends/task-log/task-log.ts";
import type { BearerToken } from "./bearer-token.ts";
import type { RequestOptions } from "../../admin/requests/node-request.ts";
import type { Address } from "../../util/address.ts";
import type { CheckTesters } from "../samples/check-testers.ts";
import type { CoreQueries } from "../inspect/core-queries.ts";

/** The part of the node's options that `src/node/operations` reads. */
export interface AdminOptions {
  readonly self: { readonly wallMs: () => number };
  readonly httpListen: Address | null;
  readonly nodeId: string;
  readonly cell: string;
  /** The HTTP port requires this token, and this node sends it in its requests to the other nodes. */
  readonly adminToken?: BearerToken | undefined;
  /** Verifies the certificates of the other nodes' HTTP ports. */
  readonly trust?: NodeTrust;
  /** Set by `vouch dev`, whose dashboard offers a form that sends tasks. */
  readonly isDev?: true;
  /** The runtime closes the coordinator and the task log, also if the start fails. */
  readonly coordinator: Coordinator;
  readonly taskLog: TaskLog;
  readonly consumer: Omit<ConsumerOptions, "topics">;
  readonly singleNode: boolean;
  readonly minInSync: number;
  readonly recordBytesMax: number;
  readonly journalIds: "readable" | "hashed";
  readonly dedupEpoch: number;
  readonly tasks: readonly TaskType[];
  readonly log: RuntimeLog;
}

/** The node's services that connect its core with Kafka, the coordinator and the handlers. */
export interface RuntimeServices {
  readonly settings: CoreSettings;
  readonly self: MemberInfo;
  readonly coordination: Coordination;
  readonly topics: CellTopics;
  readonly crashes: Pick<CrashLog, "withoutReturn">;
  /** For each topic that waits for its `startAt`: what an operator must do. */
  readonly waitingTopics: ReadonlyMap<string, string>;
  /** For those topics: how many records would run. */
  readonly unreadRecords: ReadonlyMap<string, number>;
  readonly checkTesters: CheckTesters;
  readonly pauses: PauseManager;
  readonly schedules: ScheduleManager;
  readonly hasher: BatchHasher;
  /** Returns what distinguishes a topic from an earlier one with the same name. Default task ids contain it. */
  readonly identityOf: (topic: string) => string;
  /** See `TopicRecord.renewal`. Only for a topic that this node has a handler for. */
  readonly renewalOf: (topic: string) => number | undefined;
  /** After this, `identityOf` is right even on a node that has never read the topic. */
  readonly learnIdentity: (topic: string) => Promise<void>;
  readonly consumption: Consumption;
  readonly journal: Journal;
  readonly peers: Peers;
  readonly later: LaterTopics;
  readonly bypass: Bypass;
  readonly unresolvedTasks: UnresolvedTaskReconciler;
  readonly runner: Runner;
}

export interface NodeHandle {
  readonly options: AdminOptions;
  readonly parts: RuntimeServices;
  readonly core: CoreQueries;
  readonly names: PartitionNames;
  readonly cellClock: CellClock;
  /** The core's clock. */
  readonly now: () => number;
  readonly post: (event: CoreEvent) => void;
  readonly status: () => NodeStatus;
  readonly task: (question: TaskQuestion) => Promise<NodeTaskAnswer>;
  readonly history: (question: HistoryQuery) => Promise<HistoryPage>;
}

/** The fields of a `NodeHandle`, and those of its `RuntimeServices`, that one feature needs. */
export type NodeWith<Field extends keyof NodeHandle, Part extends keyof RuntimeServices = never> = Pick<
  NodeHandle,
  Field
> & { readonly parts: Pick<RuntimeServices, Part> };

/** Returns the options for a request from this node to another node. */
export function peerRequestOptions(
  { adminToken, trust }: Pick<AdminOptions, "adminToken" | "trust">,
  signal?: AbortSignal,
): RequestOptions {
  return { token: adminToken?.current(), trust, signal, isDirect: true };
}
