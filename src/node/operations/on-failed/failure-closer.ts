/**
 * Closes the dead letter of a call whose `onFailed` has returned "close". It stores the decision "dismiss" for the
 * position of the record that has died (J14). That resolves this one failure, and says nothing about the task id.
 *
 * Example: "pay-7" dies at pay:0:1. While its call runs, the id is sent again, and pay:0:2 is parked. A close by id
 * would end that doubt, and a third send could pay twice. The dismissal of pay:0:1 leaves it alone.
 *
 * The dead letter cannot tell whether the task had no effect: a task that dies after a run in doubt gets the same
 * headers as any other. Only its row in the journal can, and that is written after the dead letter. And until the
 * record is committed, a crash can make it end a second time. So a close waits for both. In a backlog of calls they
 * have happened long ago, and the look-up of `FailureGate` shows that without another read. A slow neighbour
 * does not delay this, because a commit also lists the finished records beyond its position.
 *
 * Invariant: the call succeeds only once its decision is stored. So after a crash, the call is repeated and closes.
 */
import { type Identified, SendQueue } from "../../../tasks/sending/send-queue.ts";
import { BY_ON_FAILED, isDecisionRow } from "../../../core/protocol/decisions.ts";
import { DedupClass, JournalOutcome, toDedupClass } from "../../../core/protocol/outcomes.ts";
import type { Attempt } from "../../handlers/attempt.ts";
import { isSecondHand, positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import { type DecisionTarget, dismissRecord, mayHaveRun } from "../../../tasks/records/decision.ts";
import type { FailedRecordFacts } from "../../../tasks/records/failure-call.ts";
import { WAITING_PARTITION } from "../../../tasks/records/later.ts";
import { idFromPosition } from "../../../tasks/records/task-id.ts";
import { answerWithin, rejectOnAbort } from "../../../util/waiting.ts";
import type { ActingNode } from "../actions/lookup/topic-view.ts";
import type { FoundState, TaskStates } from "../task-status/task-states.ts";
import type { FailureLookUps } from "./failure-look-ups.ts";

type Failure = DecisionTarget & {
  /** False while its record can get another row. */
  readonly isFinal: boolean;
};

/** How long a close waits for the row of a committed record. A node that died may never have written it. */
const ROW_WAIT_MS_MAX = 5_000;
const LOOK_AGAIN_MS = 100;
/** A write gives up this much before its call is aborted, so that the error names the true reason. */
const BEFORE_ABORT_MS = 250;
const STAYS_OPEN = 'onFailed returned "close", but the task stays open, because it may have had its effect';
const NOT_FOUND = 'onFailed returned "close", but no open failure of that record was found';

export class FailureCloser {
  readonly #node: ActingNode;
  readonly #states: TaskStates;
  readonly #lookUps: FailureLookUps;
  /** The closes of a topic that come during a write share the next one. */
  #writes: SendQueue<Identified> | null = null;

  constructor({ node, states }: { readonly node: ActingNode; readonly states: TaskStates }, lookUps: FailureLookUps) {
    this.#states = states;
    this.#node = node;
    this.#lookUps = lookUps;
  }

  /** `known`: what the look-up before the call has found, if there was one. If this throws, the call is retried. */
  async dismiss(facts: FailedRecordFacts, attempt: Attempt, known: FoundState | null): Promise<void> {
    const failed = this.#withId(facts);
    if (!failed.isDead) return attempt.log.warn(STAYS_OPEN, { taskId: failed.id });
    let failure = known && findFailure(failed.position, known, this.#states);
    if (failure?.isFinal !== true) failure = await this.#awaitFailure(failed, attempt);
    if (failure === null) return attempt.log.warn(NOT_FOUND, { taskId: failed.id });
    if (mayHaveRun(failure.reason)) return attempt.log.warn(STAYS_OPEN, { taskId: failed.id });
    const { signal } = attempt;
    signal.throwIfAborted();
    await Promise.race([this.#store(failed.topic, failure, attempt), rejectOnAbort(signal)]);
  }

  async close(): Promise<void> {
    await this.#writes?.abort("the node stops");
  }

  /** The dead letter of a record without a usable id has none. Its row has the id of its position. */
  #withId(failed: FailedRecordFacts): FailedRecordFacts {
    if (failed.id !== "") return failed;
    const { topic, position } = failed;
    const [partition, offset] = position.split(":").slice(1).map(Number);
    return { ...failed, id: idFromPosition(topic, this.#node.parts.identityOf(topic), partition!, offset!) };
  }

  /** Returns null if the cell has no such failure any more, and none is to come. */
  async #awaitFailure(failed: FailedRecordFacts, attempt: Attempt): Promise<Failure | null> {
    const { now } = this.#node;
    const commitUntilMs = now() + (attempt.deadlineMs - now()) / 2;
    const rowUntilMs = Math.min(now() + ROW_WAIT_MS_MAX, commitUntilMs);
    for (; ; await Bun.sleep(LOOK_AGAIN_MS)) {
      attempt.signal.throwIfAborted();
      const search = Promise.race([this.#lookUps.findAnew(failed), rejectOnAbort(attempt.signal)]);
      const found = await answerWithin(search, attempt.deadlineMs - now() - BEFORE_ABORT_MS);
      const failure = findFailure(failed.position, found, this.#states);
      if (failure?.isFinal === true) return failure;
      const mayEndAgain = isUncommitted(failed.position, found);
      if (now() < (mayEndAgain ? commitUntilMs : rowUntilMs)) continue;
      if (mayEndAgain) throw new Error(`the task cannot be closed yet, because ${failed.position} is not committed`);
      if (failure !== null || found.gap === null) return failure;
      throw new Error(`the task cannot be closed yet, because no row of ${failed.position} was found in the journal`);
    }
  }

  #store(topic: string, failure: DecisionTarget, { deadlineMs }: Attempt): Promise<unknown> {
    const { options, parts, now } = this.#node;
    const { laterTopic, laterPartitions } = parts.topics.find(topic)!;
    const { record } = dismissRecord(failure, {
      group: options.consumer.groupId,
      dedupEpoch: options.dedupEpoch,
      topic,
      by: BY_ON_FAILED,
      // Like an operator's close, it goes to the last due partition, where no rerun waits for a slot.
      partition: WAITING_PARTITION + laterPartitions,
    });
    this.#writes ??= new SendQueue(options.taskLog.producer());
    const timeoutMs = Math.max(1, deadlineMs - now() - BEFORE_ABORT_MS);
    return this.#writes.send(laterTopic, [{ ...record, id: failure.taskId }], timeoutMs);
  }
}

/** Returns how the record at this position has ended, or null if that is not known. */
function findFailure(position: string, found: FoundState, { rowSources }: TaskStates): Failure | null {
  const { rows, records } = found;
  const own = rows.filter((row) => positionText(row) === position && !isDecisionRow(JournalOutcome[row.end]));
  const last = own.findLast((row) => !isSecondHand(row)) ?? own.at(-1);
  // A task stays listed for longer than the cell remembers its rows.
  const listed = last ? undefined : records.find((record) => record.position === position)?.failure;
  const failure =
    listed ??
    (last && {
      taskId: last.taskId!,
      reason: last.end,
      origin: position,
      checkedTo: rowSources.get(last)!.journalOffset,
    });
  if (failure === undefined) return null;
  // An invalid record asks no check, so it has ended no doubt. But it has taken the id's place in the list of failures.
  const doubt = (failure.reason === "invalid" && found.state !== "executed" ? rows : own).find(isInDoubt);
  if (doubt !== undefined) return { ...failure, reason: doubt.end, isFinal: true };
  // After a crash between the dead letter and its row, the record can run again, and move or succeed.
  if (last !== undefined && last.outcome !== "dead" && !isSecondHand(last)) return null;
  return { ...failure, isFinal: !(last && isSecondHand(last)) && !isUncommitted(position, found) };
}

function isInDoubt({ end }: TaskEnd): boolean {
  return toDedupClass(JournalOutcome[end]) === DedupClass.unknown && !isDecisionRow(JournalOutcome[end]);
}

function isUncommitted(position: string, { records }: FoundState): boolean {
  return records.some((record) => record.position === position && record.isEntry !== true);
}
