/**
 * A journal row as JSON: how one record of a task ended. `vouch history --json` prints one `TaskEnd` per line. The
 * journal's many exact outcomes (`end`) are grouped into the few that an operator sees (`outcome`).
 */
import { formatPartition } from "../../core/protocol/identity.ts";
import type { DecisionAction } from "../../core/protocol/decisions.ts";
import type { EndName } from "../../core/protocol/outcomes.ts";
import type { MoveReason, Runs } from "../../core/protocol/runs.ts";
import type { Operator, Trigger } from "../../core/protocol/operator.ts";

/** The outcomes that an operator sees. If a task has several, the one that comes first in this list is shown. */
export const DISPLAY_OUTCOMES = [
  "executed",
  "checked",
  "closed",
  "cancelled",
  "parked",
  "unclear",
  "dropped",
  "dead",
  "duplicate",
  "later",
  "passed-by",
  "decided",
] as const;
export type DisplayOutcome = (typeof DISPLAY_OUTCOMES)[number];

export interface TaskEnd {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** The `--dedup-epoch` under which the task ended. Missing if it was 0. */
  readonly dedupEpoch?: number;
  /** Rises with each move to another Kafka cluster, where offsets begin anew. Missing if it was 1. */
  readonly topicGeneration?: number;
  readonly taskId: string | null; // null if the journal has no id for the task
  /** Only for a replay: the id of the task that it repeats, and the id in its reference, which `--again` changes. */
  readonly replay?: { readonly of: string; readonly effectId: string };
  readonly outcome: DisplayOutcome;
  readonly end: EndName; // the exact outcome, as the journal has it
  readonly node: string;
  readonly at: string; // ISO 8601, by the clock of the node
  readonly attempts: number;
  /** Only if a run did not succeed or began in doubt, or the check answered something else than "executed". */
  readonly runs?: Runs;
  /** Only if `onUnknown: "execute"` ran the task although an earlier run may have had its effect. */
  readonly reranAfterUnknown?: true;
  /** Only if the run did not call the handler: `postgresTasks` found the task's row, or `onFailed` was skipped. */
  readonly handlerSkipped?: true;
  /** Only if the task is parked although its check has answered "executed" (alarm `check-follow-ups`). */
  readonly checkFound?: true;
  /** Only for a duplicate by `coalesce`: `first` is a task with another id, whose run stands for this one. */
  readonly coalesced?: true;
  readonly tookMs: number | null; // how long the last attempt took; null if the task was not executed
  readonly first: FirstRecord | null; // null unless the task is a duplicate or a conflict
  /**
   * The side topic that has the record of a dead, parked or delayed task; "" for other tasks. The key is public JSON,
   * so it keeps its name.
   */
  readonly letterTopic: string;
  /** Only in the rows of an operator's decision: who made it (`by`), the reason if one was given, and what it asks for. */
  readonly by?: string;
  readonly why?: string;
  readonly action?: DecisionAction;
  /** Only in the row of a forced cancel that came when the task had begun or ended. It holds for the task's replays. */
  readonly forced?: true;
  /** Only if an operator has aborted the record's last run: who that was, and the reason if one was given. */
  readonly abortedBy?: string;
  readonly abortedWhy?: string;
  /** Only if the task is dead or parked again because an operator has taken its rerun back. */
  readonly takenBack?: Operator;
  /** Only if an operator has cancelled the task, and it is dead or parked all the same, as when it may have run. */
  readonly stopped?: Operator;
  /** Only for a scheduled task that an operator has triggered. */
  readonly trigger?: Trigger;
  /**
   * Why the task moved to `<topic>.later`. Missing for a plain delay, and in rows of older releases. `dueAt` is null if
   * the reason is "key".
   */
  readonly moved?: { readonly reason: MoveReason; readonly dueAt: string | null };
  /** Only in the report about one task: it moved to `<topic>.later`, and that topic has lost its record. */
  readonly isGone?: true;
  /** Only in the report about one task: another record of its id has ended since, and this one waits or is parked. */
  readonly isOpen?: true;
}

/** The executed record that has the same task id. */
export interface FirstRecord {
  readonly partition: number;
  readonly offset: number;
  readonly at: string | null; // null if unknown
}

const DISPLAY_OUTCOME_BY_END: Readonly<Record<EndName, DisplayOutcome>> = {
  executed: "executed",
  checked: "checked",
  duplicate: "duplicate",
  dropped: "dropped",
  dead: "dead",
  deadUnclear: "dead",
  invalid: "dead",
  failedForGood: "dead",
  parked: "parked",
  poison: "parked",
  conflict: "parked",
  executedElsewhere: "executed",
  failedElsewhere: "dead",
  unclearElsewhere: "unclear",
  postponed: "later",
  postponedUnclear: "later",
  hanging: "later",
  hangEnded: "unclear",
  passedBy: "passed-by",
  filtered: "passed-by",
  decided: "decided",
  happened: "closed",
  notHappened: "closed",
  dismissed: "closed",
  stale: "decided",
  cancelling: "decided",
  cancelled: "cancelled",
  tooLate: "decided",
  rescheduled: "later",
  doubtKept: "decided",
};

export function toDisplayOutcome(end: EndName): DisplayOutcome {
  return DISPLAY_OUTCOME_BY_END[end];
}

/** True if the row was written by another node than the one that finished the task. Such a row has no details. */
export function isSecondHand({ end }: Pick<TaskEnd, "end">): boolean {
  return end.endsWith("Elsewhere");
}

/** A record's position, with its topic's name. The core numbers its topics, and uses `RecordPosition`. */
export type NamedPosition = Pick<TaskEnd, "topic" | "partition" | "offset">;

/**
 * A map key for the record of a row. Its position is not enough: a replay runs the same offsets again, and a topic that
 * was created again or has moved gives them to other records. The first two need a higher dedup epoch.
 */
export function recordKey({ topic, partition, offset, dedupEpoch = 0, topicGeneration = 1 }: TaskEnd): string {
  return `${topic}:${partition}:${offset}:${dedupEpoch}:${topicGeneration}`;
}

/** Returns "topic:partition:offset", which `vouch task` accepts in place of an id. */
export function positionText({ topic, partition, offset }: NamedPosition): string {
  return `${formatPartition(topic, partition)}:${offset}`;
}
