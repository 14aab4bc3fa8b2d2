/**
 * An operator's decisions about a task: to rerun or close a dead or parked one, or to cancel or reschedule a delayed
 * one (J14). A decision is sent as a Kafka record in `<topic>.later`. Before it takes effect, it gets a row in the
 * journal that announces it. If several decisions compete, the order of these rows determines which one takes effect,
 * so every leader comes to the same result. `leader/verdicts/decisions.ts` applies that rule; this file has the types.
 */
import { isLater, type PartitionId, partitionOf } from "./identity.ts";
import { JournalOutcome } from "./outcomes.ts";
import type { Operator } from "./operator.ts";

/** Never change the order: nodes send the index. */
export const ACTIONS = [
  "rerun", // runs a dead or parked task again; if it may have run, its check is asked first
  "rerun-did-not-happen", // the same, and the operator states that the earlier runs had no effect
  "happened", // closes the task as executed
  "did-not-happen", // closes the task as not executed
  "dismiss", // closes a conflict or one dead record, and has no bearing on the other records with its id
  "cancel", // ends a delayed task without a run
  "reschedule", // gives a delayed task another due time
] as const;
export type DecisionAction = (typeof ACTIONS)[number];

/**
 * The actions as a node names them to the leader. The last two are a cancel for which the node can ask the check: before
 * and after its first "not-executed" (`member/cancel-check.ts`).
 */
export const ASKED_ACTIONS: readonly AskedAction[] = [...ACTIONS, "unchecked-cancel", "checked-cancel"];
export type AskedAction = DecisionAction | "unchecked-cancel" | "checked-cancel";

export interface Decision extends Operator {
  /** Chosen by the sender, who finds the decision's rows by it. */
  readonly id: string;
  readonly action: DecisionAction;
  /** The record that the decision is about: the one that died or was parked, or for a cancel the original record. */
  readonly answers: readonly [partition: number, offset: number];
  /**
   * A journal offset. The operator saw the task's state as of this offset, so later rows can make the decision stale.
   */
  readonly since: number;
  /**
   * Set if the task was cancelled by a cancel marker, which the coordinator stores, and not by a record in
   * `<topic>.later` (J16). The journal row of such a cancel has no announcement. In the task's own topic, many rows
   * share one such decision, and each is about its own record. The key is stored with the decision, so it keeps its
   * name.
   */
  readonly isMark?: true;
  /** Set for a cancel whose record contains the task, so that its check can be asked. */
  readonly isCheckable?: true;
  /** Only in the row "too late" of such a cancel: the check has answered "executed". It is only shown. */
  readonly foundEffect?: true;
  /**
   * Set for a **late cancel**: a forced cancel of a task that had begun or ended. It ends no record. Its row only keeps
   * the operator's word, for the replays that are asked for later (J16).
   */
  readonly isForced?: true;
  /** Only with `isForced`: the dead or parked record in `answers` is marked as cancelled. */
  readonly closesDead?: true;
}

/** The `by` of the dismissal that a call of `onFailed` stores when it returns "close". */
export const BY_ON_FAILED = "onFailed";

/**
 * Whether the sender waits for the decision's rows, so that they are written and read without the usual pauses. A call
 * of `onFailed` ends once its decision is stored, and such calls come in thousands. Only latency depends on this.
 */
export function isAwaited(decision: Decision | undefined): boolean {
  return decision !== undefined && !(decision.action === "dismiss" && decision.by === BY_ON_FAILED);
}

export function isRerun(action: DecisionAction): boolean {
  return action === "rerun" || action === "rerun-did-not-happen";
}

/** Whether the decision's record is a record of its task, which runs or is requeued. */
export function carriesTask(action: DecisionAction): boolean {
  return isRerun(action) || action === "reschedule";
}

/** Whether the decision ends all requeued records (those in `<topic>.later`) of the task that it is about. */
export function endsRequeuedRecords(action: DecisionAction | undefined): boolean {
  return action === "cancel" || action === "reschedule";
}

/** Returns the record that a decision is about, given the position of the record whose row carries the decision. */
export function findDecidedRecord(decision: Decision, partitionId: PartitionId, offset: number): Decision["answers"] {
  return decision.isMark && !isLater(partitionId) ? [partitionOf(partitionId), offset] : decision.answers;
}

/** Whether a journal row with this `JournalOutcome` announces a decision, has its result, or follows that. */
export function isDecisionRow(end: number): boolean {
  return end >= JournalOutcome.decided && end <= JournalOutcome.doubtKept && end !== JournalOutcome.filtered;
}

/** Whether a journal row with this `JournalOutcome` only announces a decision, whose result is in a later row. */
export function isAnnouncement(end: number): boolean {
  return end === JournalOutcome.decided || end === JournalOutcome.cancelling;
}

/** Returns null unless `value` is a valid decision. It comes from a Kafka record, which anyone may have written. */
export function parseDecision(value: unknown): Decision | null {
  const given = (value ?? {}) as Partial<Decision>;
  const { id, action, by, why, answers, since } = given;
  if (
    typeof id !== "string" ||
    typeof by !== "string" ||
    !ACTIONS.includes(action!) ||
    !isCount(since) ||
    since >= 2 ** 47
  )
    return null;
  if (!Array.isArray(answers) || answers.length !== 2 || !answers.every(isCount) || answers[0] > 65_535) return null;
  // Every node parses each decision in the journal, and spreads are slow.
  const decision: { -readonly [Key in keyof Decision]: Decision[Key] } =
    typeof why === "string"
      ? { id, action: action!, by, why, answers, since }
      : { id, action: action!, by, answers, since };
  for (const flag of FLAGS) if (given[flag] === true) decision[flag] = true;
  return decision;
}

const FLAGS = ["isMark", "isCheckable", "foundEffect", "isForced", "closesDead"] as const;

/** Any safe integer is allowed, because a scheduled task has a made-up offset beyond every real one (R29). */
function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
