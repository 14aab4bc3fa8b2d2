/**
 * Builds the record for an operator's decision about a task: rerun, close, cancel or reschedule (J14).
 * `src/node/operations/actions` writes it to a due partition of `<topic>.later`, where a node reads it and the leader judges it.
 *
 * - A rerun carries the task: it is the dead letter, turned into a requeued record that is due now.
 * - A reschedule carries the task too: it is the waiting record, with another `run-at`.
 * - A close carries no task, and a cancel only for its check. They have no header `vouch-due`.
 *
 * The decision itself is in the record's key: see `decision-key.ts`.
 */
import { type Decision, type DecisionAction } from "../../core/protocol/decisions.ts";
import { DedupClass, toDedupClass, JournalOutcome } from "../../core/protocol/outcomes.ts";
import { type Operator, operatorOf } from "../../core/protocol/operator.ts";
import { VouchError } from "../../util/errors.ts";
import type { OutgoingHeader, OutgoingRecord, TaskRecord } from "../../backends/task-log/task-log.ts";
import { checkedHeader } from "./checked-header.ts";
import { formatDecisionKey } from "./decision-key.ts";
import { findHeader, VOUCH_PREFIX, RUN_AT, readHeaderText } from "./headers.ts";
import { listHeaders, isBookkeepingHeader, DeadLetterHeader, RENEWAL_HEADER, STACK_HEADER } from "./dead-letter.ts";
import { KEPT_PREFIX } from "./later.ts";
import { type CellScope, parseAnyPosition } from "./redrive.ts";
import { stampHeader } from "./rerun-stamp.ts";

/** The task that a decision is about, as the index of unresolved tasks lists it. */
export interface DecisionTarget {
  readonly taskId: string;
  /** The name of the task's `JournalOutcome`. */
  readonly reason: string;
  /** The record that the decision refers to, as `topic:partition:offset`. */
  readonly origin: string;
  /**
   * The operator saw the task as the journal's rows below this offset left it. The leader examines all rows from here
   * on, so a higher offset spares it a search. null means from the start.
   */
  readonly checkedTo: number | null;
}

export interface DecisionSender extends CellScope, Operator {
  readonly topic: string;
  /** A due partition of `<topic>.later`: 1 or higher. Nodes consume these, while records in partition 0 wait. */
  readonly partition: number;
}

export interface DecisionRecord {
  readonly decision: Decision;
  readonly record: OutgoingRecord;
}

/**
 * Returns what the operator must provide to rerun a dead or parked task: nothing, the assurance that its effect did not
 * happen, or a new task id. `reason` is the name of the task's `JournalOutcome`.
 */
export function rerunNeeds(reason: string, hasCheck: boolean): "nothing" | "did-not-happen" | "new-id" {
  if (parseOutcomeName(reason) === JournalOutcome.conflict) return "new-id";
  return mayHaveRun(reason) && !hasCheck ? "did-not-happen" : "nothing";
}

/**
 * A dead letter without a task id cannot be rerun. It would get its position as its id, and its duplicates would run.
 */
export function hasTaskId(deadLetter: TaskRecord): boolean {
  return findHeader(deadLetter.headers, DeadLetterHeader.taskId) !== undefined;
}

/**
 * @throws VouchError if the task is a conflict (it has a known task id with another payload), or if its dead letter
 * has no task id.
 */
export function rerunRecord(
  entry: DecisionTarget,
  deadLetter: TaskRecord,
  sender: DecisionSender & {
    readonly didNotHappen: boolean;
    readonly orderedAtMs?: number | undefined;
    /** Whether only the check's "not-executed" lets the task run. By default, that follows from its failure. */
    readonly isInDoubt?: boolean;
    /** The headers of an earlier dead letter, if only that one has the task's error. */
    readonly errorHeaders?: TaskRecord["headers"] | undefined;
  },
): DecisionRecord {
  if (parseOutcomeName(entry.reason) === JournalOutcome.conflict || !hasTaskId(deadLetter))
    throw new VouchError("usage", `the record at ${entry.origin} can run only as a new record with a new task id`);
  const { didNotHappen, dedupEpoch, orderedAtMs = Date.now(), isInDoubt = mayHaveRun(entry.reason) } = sender;
  const { errorHeaders = deadLetter.headers } = sender;
  const stack = findHeader(errorHeaders, STACK_HEADER);
  const copied = (...names: string[]): OutgoingHeader[] =>
    listHeaders(deadLetter).filter(([name]) => names.includes(name));
  // The operator's "did not happen" travels with the task, in the same headers as on a dead letter that was redriven by
  // hand (J8). Without a new such decision, the headers of an earlier one are kept.
  const overruling: OutgoingHeader[] = didNotHappen
    ? [
        [DeadLetterHeader.decision, "run"],
        [DeadLetterHeader.parkedAt, entry.origin],
        [DeadLetterHeader.dedupEpoch, String(dedupEpoch)],
      ]
    : readHeaderText(deadLetter.headers, DeadLetterHeader.decision) === ""
      ? []
      : copied(DeadLetterHeader.decision, DeadLetterHeader.parkedAt, DeadLetterHeader.dedupEpoch);
  const userHeaders = listHeaders(deadLetter).filter(([name]) => !isBookkeepingHeader(name));
  const kept = [
    ...copied(DeadLetterHeader.taskId, DeadLetterHeader.origin, DeadLetterHeader.overruled),
    ...overruling,
    stampHeader(errorHeaders, orderedAtMs, parseOutcomeName(entry.reason)),
  ];
  const headers: OutgoingHeader[] = [
    ...userHeaders.map(([name, value]): OutgoingHeader => [
      name.startsWith(KEPT_PREFIX) ? KEPT_PREFIX + name : name,
      value,
    ]),
    ...kept.map(([name, value]): OutgoingHeader => [KEPT_PREFIX + name, value]),
    ...copied(
      DeadLetterHeader.origin,
      DeadLetterHeader.rescheduled,
      DeadLetterHeader.dedupEpoch,
      DeadLetterHeader.firstEpoch,
    ),
    ...(stack === undefined ? [] : [[STACK_HEADER, stack] as const]),
    // "later-unclear" marks a task that may have run, so that it is not simply run again.
    [DeadLetterHeader.reason, isInDoubt && !didNotHappen ? "later-unclear" : "later"],
    timestampHeader(deadLetter),
    [DeadLetterHeader.due, new Date().toISOString()],
    ...(deadLetter.key === null ? [] : [[DeadLetterHeader.key, deadLetter.key] as const]),
    ...(deadLetter.value === null ? [[DeadLetterHeader.noValue, "true"] as const] : []),
  ];
  return buildDecisionRecord(didNotHappen ? "rerun-did-not-happen" : "rerun", entry, sender, {
    headers,
    value: deadLetter.value,
  });
}

/**
 * Closes a dead or parked task without running it, so the dead letter is not needed. A conflict is only dismissed,
 * whatever `happened` says, because its task id belongs to another task.
 */
export function closeRecord(
  entry: DecisionTarget,
  sender: DecisionSender & { readonly happened: boolean },
): DecisionRecord {
  if (parseOutcomeName(entry.reason) === JournalOutcome.conflict) return dismissRecord(entry, sender);
  return buildCloseRecord(sender.happened ? "happened" : "did-not-happen", entry, sender);
}

/**
 * Resolves one dead letter, and says nothing about its task id. It has no effect on a task that may have run. For a
 * dead task, `checkedTo` should be the journal offset of its row: see `JournalSearch.findByIds`.
 */
export function dismissRecord(entry: DecisionTarget, sender: DecisionSender): DecisionRecord {
  return buildCloseRecord("dismiss", entry, sender);
}

function buildCloseRecord(action: DecisionAction, entry: DecisionTarget, sender: DecisionSender): DecisionRecord {
  const headers: OutgoingHeader[] = [[DeadLetterHeader.dedupEpoch, String(sender.dedupEpoch)]];
  return buildDecisionRecord(action, entry, sender, { headers });
}

/** The headers of a requeued record that say whether its task may have run, or was triggered. A cancel needs these. */
const HISTORY_HEADERS: ReadonlySet<string> = new Set([
  DeadLetterHeader.origin,
  DeadLetterHeader.reason,
  DeadLetterHeader.dedupEpoch,
  DeadLetterHeader.firstEpoch,
  DeadLetterHeader.trigger,
  RENEWAL_HEADER,
  ...["origin", "group", "decision", "parked-at", "dedup-epoch"].map((name) => KEPT_PREFIX + VOUCH_PREFIX + name),
]);

/** `record` is the task's record in any partition of `<topic>.later`, exactly as it is stored (not a `DueRecord`). */
export function cancelRecord(
  requeued: DecisionTarget & { readonly record: TaskRecord },
  sender: DecisionSender,
): DecisionRecord {
  return buildDecisionRecord("cancel", requeued, sender, {
    headers: listHeaders(requeued.record).filter(([name]) => HISTORY_HEADERS.has(name)),
  });
}

/**
 * See `Decision.isForced`. `target.checkedTo` should be the journal's end, so that the leader searches no rows. The
 * record says that its task may have run, and has nothing to give to a check. So its result is always "too late".
 */
export function lateCancelRecord(
  target: Omit<DecisionTarget, "reason">,
  sender: DecisionSender & { readonly closesDead: boolean },
): DecisionRecord {
  const headers: OutgoingHeader[] = [
    [DeadLetterHeader.reason, "later-unclear"],
    [DeadLetterHeader.dedupEpoch, String(sender.dedupEpoch)],
  ];
  const flags = { isForced: true as const, ...(sender.closesDead && { closesDead: true as const }) };
  return buildDecisionRecord("cancel", target, sender, { headers, flags });
}

/** What `DueRecord` needs to restore the task, besides the user's headers. */
const TASK_HEADERS: ReadonlySet<string> = new Set([
  ...HISTORY_HEADERS,
  DeadLetterHeader.key,
  DeadLetterHeader.noValue,
  DeadLetterHeader.rescheduled,
]);

/** Like `cancelRecord`, for a task that may be in doubt. */
export function checkableCancelRecord(
  requeued: DecisionTarget & { readonly record: TaskRecord },
  sender: DecisionSender,
): DecisionRecord {
  const { record } = requeued;
  const kept = listHeaders(record).filter(([name]) => TASK_HEADERS.has(name) || !isBookkeepingHeader(name));
  const headers = [...kept, timestampHeader(record)];
  return buildDecisionRecord("cancel", requeued, sender, {
    headers,
    value: record.value,
    flags: { isCheckable: true },
  });
}

function timestampHeader({ headers, timestampMs }: TaskRecord): OutgoingHeader {
  return [DeadLetterHeader.timestamp, readHeaderText(headers, DeadLetterHeader.timestamp) || String(timestampMs)];
}

/** The headers of the waiting record that a reschedule drops or writes anew. */
const REPLACED_BY_RESCHEDULE: ReadonlySet<string> = new Set([
  RUN_AT,
  DeadLetterHeader.reason,
  DeadLetterHeader.taskId,
  DeadLetterHeader.group,
  DeadLetterHeader.checked,
  DeadLetterHeader.timestamp,
  DeadLetterHeader.ends,
  DeadLetterHeader.backlog,
]);

/**
 * `record` is the task's record in any partition of `<topic>.later`, exactly as it is stored (not a `DueRecord`). For a
 * task in doubt, `doubtFrom` is a journal offset at or before the row of that doubt. The leader must see that row.
 */
export function rescheduleRecord(
  requeued: DecisionTarget & { readonly record: TaskRecord; readonly doubtFrom?: number | undefined },
  sender: DecisionSender & { readonly runAtMs: number },
): DecisionRecord {
  const { record, doubtFrom } = requeued;
  const reason = doubtFrom === undefined ? readHeaderText(record.headers, DeadLetterHeader.reason) : "later-unclear";
  const checkedTo = Math.min(requeued.checkedTo ?? 0, doubtFrom ?? Infinity);
  const headers: OutgoingHeader[] = [
    ...listHeaders(record).filter(([name]) => !REPLACED_BY_RESCHEDULE.has(name.toLowerCase())),
    [RUN_AT, new Date(sender.runAtMs).toISOString()],
    [DeadLetterHeader.reason, reason],
    timestampHeader(record),
  ];
  return buildDecisionRecord("reschedule", { ...requeued, checkedTo }, sender, { headers, value: record.value });
}

/** Adds what all decision records share: the key with the decision, the task id, the group and the journal offset. */
function buildDecisionRecord(
  action: DecisionAction,
  { taskId, origin, checkedTo }: Omit<DecisionTarget, "reason">,
  { topic, group, dedupEpoch, by, why, partition }: DecisionSender,
  content: {
    readonly headers: readonly OutgoingHeader[];
    readonly value?: Uint8Array | null;
    readonly flags?: Pick<Decision, "isCheckable" | "isForced" | "closesDead">;
  },
): DecisionRecord {
  // `answers` is the position of the record that the decision is about. `since` is the journal offset from which the
  // leader looks for rows that make the decision stale.
  const answers = parseAnyPosition(origin, topic);
  if (answers === null) throw new VouchError("usage", `expected a position in ${topic}, got ${JSON.stringify(origin)}`);
  const decision = {
    id: crypto.randomUUID(),
    action,
    ...operatorOf({ by, why }),
    answers,
    since: checkedTo ?? 0,
    ...content.flags,
  };
  const headers: OutgoingHeader[] = [
    ...content.headers,
    [DeadLetterHeader.taskId, taskId],
    [DeadLetterHeader.group, group],
    checkedHeader(dedupEpoch, decision.since),
  ];
  const value = content.value ?? "";
  return { decision, record: { partition, key: formatDecisionKey(decision, group), value, headers } };
}

/** Returns the `JournalOutcome` with this name, or 0 if there is none. */
function parseOutcomeName(reason: string): number {
  return Object.hasOwn(JournalOutcome, reason) ? JournalOutcome[reason as keyof typeof JournalOutcome] : 0;
}

/** True if a task with this `JournalOutcome` name is in doubt: its effect may have happened or not. */
export function mayHaveRun(reason: string): boolean {
  return toDedupClass(parseOutcomeName(reason)) === DedupClass.unknown;
}
