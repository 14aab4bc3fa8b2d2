/**
 * What one node's core has in memory about one task. `find-task.ts` fills these types in, and they are sent as a part
 * of the response to `GET /task`. Durations are milliseconds, or null if unknown.
 */
import type { CheckResult } from "../../core/protocol/events.ts";
import type { Incarnation, PartitionId } from "../../core/protocol/identity.ts";
import type { Attestation, FinalState, GrantPhase, ClaimVerdict } from "../../core/protocol/messages.ts";
import type { LocalTaskState } from "../../core/member/partition/task-life.ts";

/** A task id with its hash. `topic` is the index of the topic. */
export interface IdInTopic {
  readonly topic: number;
  readonly id: string;
  readonly hashHi: number;
  readonly hashLo: number;
  readonly asked: boolean; // false if the request gave the position of another record, which has the same task id
}

/** What to look for: task ids, and the position of a record. */
export interface TaskQuery {
  readonly ids: readonly IdInTopic[];
  readonly record: { readonly partitionId: PartitionId; readonly offset: number } | null;
}

/** JSON says "dropped" for the core's state "alreadyDone". */
export type PublicName<Name extends string> = Name extends "alreadyDone" ? "dropped" : Name;

export function publicName<Name extends string>(name: Name): PublicName<Name> {
  return (name === "alreadyDone" ? "dropped" : name) as PublicName<Name>;
}

export type OwnState = PublicName<Exclude<keyof typeof LocalTaskState, "absent">>;

export interface DoubtView {
  readonly ageMs: number;
  /** how often the node has asked the leader about the task */
  readonly asks: number;
  /** the leader's last verdict; "" if there is none yet */
  readonly verdict: keyof typeof ClaimVerdict | "";
  readonly verdictAgeMs: number | null;
  /** the leader may have granted the task to this node, but no grant has arrived */
  readonly verdictLost: boolean;
  /** an earlier attempt has ended with an unknown outcome */
  readonly ranUnknown: boolean;
  readonly checks: number;
  /** checks that gave no usable answer */
  readonly uselessChecks: number;
  readonly checkAnswer: CheckResult | "";
  readonly checkRuns: boolean;
}

/**
 * The waits that a program tells apart. "turn": only for the tasks before it. "concurrency": for a slot of its topic.
 * "turn-at-concurrency": for both.
 * "duplicate": for another record with its id. "decision": a repeated cancel waits for the result of the first.
 */
export type WaitCode = "turn" | "concurrency" | "turn-at-concurrency" | "duplicate" | "decision" | "other";

/** The task's state on this node. */
export interface OwnView {
  /** Only if the task gets no further attempt: who has cancelled it. */
  readonly stopped?: { readonly by: string; readonly why?: string };
  readonly state: OwnState;
  readonly owned: boolean; // false after the partition has moved to another node
  readonly attempts: number;
  readonly stamp: number; // the grant number, which is a part of the fencing token; 0 before the first grant
  readonly ageMs: number | null;
  readonly waitsFor: string;
  readonly waitCode?: WaitCode;
  readonly withinMs: number | null;
  /** the task waits for a verdict, so the leader may know why that is late */
  readonly awaitsLeader?: boolean;
  /** a confirmed cancel marker covers this record, which waits for its key and certainly has not started */
  readonly isUnstartedInQueue?: true;
  /** the task has failed or is in doubt, and goes on by itself */
  readonly isRetrying?: true;
  readonly doubt: DoubtView | null;
  /** why the task is being moved to a side topic; "" if it is not */
  readonly reason: string;
}

/** The task's entry in this node's replica of the grant table. */
export interface EntryView {
  readonly phase: PublicName<keyof typeof GrantPhase | FinalState>;
  readonly holder: Incarnation;
  readonly epoch: number;
  /** the grant number */
  readonly stamp: number;
  readonly dirty: boolean; // an earlier run may have happened, so the next holder must check first
  readonly unknownRuns: number;
  readonly attempts: number;
}

/** What only the leader knows about the record. */
export interface LeaderView {
  readonly owner: Incarnation;
  /** of the node that has the grant; "" if none has */
  readonly holderStanding: "connected" | "silent" | "dead" | "";
  readonly goneInMs: number | null; // how long until a silent or dead holder counts as stopped (R12)
  readonly attestation: PublicName<Attestation> | "";
  readonly settlesInMs: number | null; // how long an earlier run, whose outcome is unknown, can still have an effect
  readonly suspect: boolean; // after a restart of the whole cell: no node knows whether the task has run (R15d)
  /** members that have not acknowledged the newest change, so verdicts wait for them */
  readonly behind: readonly Incarnation[];
  readonly waiters: readonly Incarnation[]; // nodes that asked for the task and must wait
}

/** The state of the record's partition on this node. */
export interface PartitionView {
  readonly from: number; // where the cell began to read; -1 if this node does not know the partition
  readonly watermark: number; // every offset from `from` up to here is committed
  readonly owned: boolean;
  readonly generation: number; // this field and the next three are -1 if this node does not own the partition
  readonly position: number;
  readonly fetchPosition: number;
  readonly logEnd: number;
  readonly stopped: string;
}

export interface RecordView {
  readonly partitionId: PartitionId;
  readonly offset: number;
  /** "" if the record has no id of its own; null if this node does not know the id */
  readonly taskId: string | null;
  readonly asked: boolean;
  /** The state of the record's partition on this node. The key is public JSON, so it keeps its name. */
  readonly place: PartitionView;
  readonly own: OwnView | null;
  readonly entry: EntryView | null;
  readonly leader: LeaderView | null;
}

export interface TaskView {
  readonly records: readonly RecordView[];
  /** Offsets of the journal records that can have rows of these task ids. */
  readonly journal: readonly number[];
  readonly idsRemembered: number;
}

export type Wait = Pick<OwnView, "waitsFor" | "waitCode" | "withinMs" | "awaitsLeader">;
