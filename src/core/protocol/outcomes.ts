/** The outcomes that the journal stores for tasks, and what each of them means for deduplication. */

/**
 * How a task ended, as stored in a row of the journal. This is the lasting and most detailed form: an `AttemptResult`
 * is about one call of the handler, and a `GrantPhase` lives only until the commit. Fields that hold such a value are
 * often called `end`. See docs/internals/protocol.md#the-states-of-a-task. Never reuse a number: old rows stay in the
 * journal.
 */
export const JournalOutcome = {
  executed: 1, // its handler returned
  checked: 2, // the user's check said that the task was done
  duplicate: 3, // another record with the same task id was executed
  dropped: 4, // the task is in doubt, and `onUnknown` is "drop"
  dead: 5, // every attempt failed without an effect, or the handler was never called
  deadUnclear: 6, // the last attempts failed, and an earlier run may have had an effect
  parked: 7, // the task is in doubt, and waits for an operator
  conflict: 8, // parked: another record with this task id and another payload was executed, or is in doubt
  // The next three: another node finished the task and has written, or will write, a row with the details.
  executedElsewhere: 9, // it succeeded there
  failedElsewhere: 10, // it had no effect there
  unclearElsewhere: 11, // it ended in doubt there
  invalid: 12, // dead: its record has no usable task id or payload
  failedForGood: 13, // dead: its handler said that no attempt can succeed
  poison: 14, // parked: its runs crashed the process or did not end when they were told to, or one was aborted (R23h)
  postponed: 15, // it waits in `<topic>.later`, and runs when it is due
  postponedUnclear: 16, // like `postponed`, and its last attempt may have had an effect
  hanging: 17, // like `postponed`, and its handler still runs on the node that wrote this row
  hangEnded: 18, // the hanging handler has ended, and it is not known whether it had an effect
  passedBy: 19, // skipped: a dead letter for another consumer group, or a decision of an earlier dedup epoch
  // The next eight are about an operator's decision (J14). Older releases read all of them as unknown.
  decided: 20, // announces a rerun or a close
  happened: 21, // the operator has closed the task as executed
  notHappened: 22, // overrules the rows of the class unknown that the operator had seen
  dismissed: 23, // a conflict or one dead record was closed
  stale: 24, // another decision came first, or the task has ended in another way since
  cancelling: 25, // announces a cancel or a reschedule: the task's requeued records wait for its result
  cancelled: 26, // the task's requeued records are committed without a run
  tooLate: 27, // the cancel does nothing, because the task has ended or may have run
  filtered: 28, // the definition's `filter` returned false for its record
  rescheduled: 29, // like `cancelled`, and the record of the decision becomes the task's original record
  doubtKept: 30, // means nothing. 0.7.0 to 0.10.0 have written it after the results of some decisions
} as const;
export type JournalOutcome = (typeof JournalOutcome)[keyof typeof JournalOutcome];

/**
 * A `JournalOutcome`, reduced to what deduplication needs: may another record with this task id run? The index of task
 * ids returns only this. If several rows have the same id, the highest class wins, whatever their order (J3).
 */
export const DedupClass = {
  failed: 1, // the task had no effect, so another record may run
  unknown: 2, // the task may have had an effect, so the user's check decides
  executed: 3, // the task is done, so another record is a duplicate
} as const;
export type DedupClass = (typeof DedupClass)[keyof typeof DedupClass];

const CLASSES: Readonly<Record<keyof typeof JournalOutcome, DedupClass>> = {
  executed: DedupClass.executed,
  checked: DedupClass.executed,
  duplicate: DedupClass.executed,
  dropped: DedupClass.unknown,
  dead: DedupClass.failed,
  deadUnclear: DedupClass.unknown,
  parked: DedupClass.unknown,
  conflict: DedupClass.failed,
  executedElsewhere: DedupClass.executed,
  failedElsewhere: DedupClass.failed,
  unclearElsewhere: DedupClass.unknown,
  invalid: DedupClass.failed,
  failedForGood: DedupClass.failed,
  poison: DedupClass.unknown,
  postponed: DedupClass.failed,
  postponedUnclear: DedupClass.unknown,
  hanging: DedupClass.unknown,
  hangEnded: DedupClass.unknown,
  passedBy: DedupClass.failed,
  filtered: DedupClass.failed,
  decided: DedupClass.failed,
  happened: DedupClass.executed,
  dismissed: DedupClass.failed,
  stale: DedupClass.failed,
  tooLate: DedupClass.failed,
  // These put no task in doubt. They have this class so that the leader sees them: for an ordinary record it skips rows
  // of the class failed. In the index they have kinds of their own (`row-kinds.ts`), and so evict no row in doubt.
  notHappened: DedupClass.unknown,
  cancelling: DedupClass.unknown,
  cancelled: DedupClass.unknown,
  rescheduled: DedupClass.unknown,
  doubtKept: DedupClass.unknown,
};

const CLASS_OF = new Uint8Array(256);
for (const [name, outcomeClass] of Object.entries(CLASSES))
  CLASS_OF[JournalOutcome[name as keyof typeof JournalOutcome]] = outcomeClass;

/** An outcome that only a later release defines counts as unknown. */
export function toDedupClass(outcome: number): DedupClass {
  return (CLASS_OF[outcome] || DedupClass.unknown) as DedupClass;
}

/** Returns the class of row `i`. If the column `ends` is empty, every task of these rows was executed. */
export function dedupClassAt(ends: Uint8Array, i: number): DedupClass {
  return ends.length === 0 ? DedupClass.executed : toDedupClass(ends[i]!);
}

export type EndName = keyof typeof JournalOutcome;

const NAMES = new Map<number, EndName>(Object.entries(JournalOutcome).map(([name, end]) => [end, name as EndName]));

/** Returns the name of a `JournalOutcome`. A number that only a later version knows counts as an unknown outcome. */
export function endName(end: number): EndName {
  return NAMES.get(end) ?? "unclearElsewhere";
}

/** A side topic: `<topic>.dead`, `<topic>.parked` or `<topic>.later`. */
export type SideTopicKind = "dead" | "parked" | "later";

/** The outcomes with which a task has moved to a side topic. */
const MOVES: Partial<Record<number, { readonly to: SideTopicKind; readonly reason?: string }>> = {
  [JournalOutcome.dead]: { to: "dead" },
  [JournalOutcome.deadUnclear]: { to: "dead" },
  [JournalOutcome.invalid]: { to: "dead", reason: "invalid" },
  [JournalOutcome.failedForGood]: { to: "dead", reason: "failed-for-good" },
  [JournalOutcome.parked]: { to: "parked", reason: "unknown" },
  [JournalOutcome.poison]: { to: "parked", reason: "poison" },
  [JournalOutcome.conflict]: { to: "parked", reason: "conflict" },
  [JournalOutcome.postponed]: { to: "later", reason: "later" },
  [JournalOutcome.postponedUnclear]: { to: "later", reason: "later-unclear" },
  [JournalOutcome.hanging]: { to: "later", reason: "hangs" },
  [JournalOutcome.hangEnded]: { to: "later" },
};

/** Whether the task has become a dead letter, which waits for an operator. */
export function isDeadOrParked(outcome: number): boolean {
  return (sideTopicForOutcome(outcome) ?? "later") !== "later";
}

/** Returns the side topic to which a task with this outcome has moved, or undefined if it has not moved. */
export function sideTopicForOutcome(outcome: number): SideTopicKind | undefined {
  return outcome === JournalOutcome.executed ? undefined : MOVES[outcome]?.to;
}

/** The reason for a move to a side topic, as the record's header and `vouch task` spell it. */
export function reasonForOutcome(outcome: number): string {
  return MOVES[outcome]?.reason ?? "attempts";
}

/** Whether another node finished the task. */
export function endedElsewhere(outcome: number): boolean {
  return outcome >= JournalOutcome.executedElsewhere && outcome <= JournalOutcome.unclearElsewhere;
}
