/**
 * Finds the attempt of a task that runs now, and waits for its end, so that a task that polls can be cancelled.
 *
 * Example: a task polls for 1 s, and then snoozes for 2 s. A cancel comes 0.3 s into a poll. If it stored a cancel
 * marker at once and the poll then ended with an unknown outcome, the result would be "too-late", and the task would
 * still have lost its further attempts. So the cancel stores nothing while the attempt runs. After the snooze it
 * cancels the task like any other that waits.
 *
 * All attempts of an action are looked up together, in rounds, and the last round comes when the wait is over. So no
 * end goes unseen, however many tasks there are. A repeated cancel could not make up for that: it finds the next
 * attempt, and begins to wait anew.
 *
 * The nodes' responses can be out of date, and safety does not rest on them: they only show when to try. Whether a task
 * is cancelled is decided by the leader (J14) or by the partition's owner (J16).
 *
 * `CancelOrReschedule` calls this. A node has one instance, which paces the requests of all its actions.
 */
import { LATER_FROM } from "../../../../core/protocol/identity.ts";
import type { TaskQuestion, TaskRecordReport, TaskReport } from "../../../../admin/api/task-answer.ts";
import { positionText } from "../../../../admin/api/task-end.ts";
import type { RecordView } from "../../../../admin/api/task-view.ts";
import { endsWithin } from "../../../../util/waiting.ts";
import { waitCodeOf } from "../../../../admin/api/last-release.ts";

export interface RunningAttempt {
  readonly question: TaskQuestion;
  /** The position of the record that runs, as topic:partition:offset. */
  readonly position: string;
  /** The positions of all records that the task had then. */
  readonly known: ReadonlySet<string>;
  readonly nodeId: string;
  /** How many attempts had failed before this one. A higher count later shows that this one has ended. */
  readonly failedBefore: number;
  /** The attempt had begun by this time, by `performance.now`. */
  readonly beganAtMs: number;
  /** Its handler has ended in doubt, and the task is moving to `<topic>.later`, or does so after `holdMs`. */
  readonly isSettling?: boolean;
  /** It is settling, and its check is asked before it moves (R23i). A cancel marker can use that answer. */
  readonly awaitsCheck?: boolean;
}

/**
 * - running: the attempt has not ended, or nobody knows yet how.
 * - no-effect: it has snoozed or failed, and the task waits for another attempt.
 * - in-doubt: it may have had its effect. The check or `onUnknown` decides whether the task runs again.
 * - done: the task is executed, or was ended for good.
 * - failed: the task is dead or parked.
 */
export type AttemptState = "running" | "no-effect" | "in-doubt" | "done" | "failed";

export type TooLate = Exclude<AttemptState, "no-effect">;

/** What an action does with its running tasks. Each task is given to exactly one of the two functions. */
export interface AttemptWatch {
  /** With 0, all tasks are too late at once. */
  readonly waitMs: number;
  /** `onNoEffect` also gets the tasks that wait in doubt, in `<topic>.later` or in place. */
  readonly takesDoubts?: boolean;
  readonly signal: AbortSignal;
  readonly onNoEffect: (ids: readonly string[]) => Promise<void>;
  /** `isRunning`: the attempt runs or settles, so that a repeat with a longer wait can succeed. */
  readonly onTooLate: (id: string, state: TooLate, isRunning?: boolean) => void;
}

/**
 * At most this many tasks are looked up to see whether they run, because each costs a request to every node. Any
 * further task gets its decision or marker at once, and the result of that waits for its attempt.
 */
export const ASKED_MAX = 100;
/** Each look-up puts off the node's next round by this time, because it makes every node scan its tables. */
const PAUSE_PER_ATTEMPT_MS = 50;
const PAUSE_MAX_MS = 2_000;
/**
 * A partition can move while the attempt runs. Its new owner then has the verdict "wait", and keeps it until the
 * attempt's result has gone through the leader. So only a "wait" that outlasts the attempt by this time means a doubt.
 */
const STALE_VERDICT_MS = 3_000;

/** The attempts that have not ended, each with the time since which its verdict is "wait", or else Infinity. */
type Watched = Map<RunningAttempt, number>;

export class RunningAttempts {
  readonly #ask: (question: TaskQuestion, signal: AbortSignal) => Promise<TaskReport>;
  #lastRoundAtMs = 0;

  /** `ask` sends a request to all nodes, and merges their responses. */
  constructor(ask: (question: TaskQuestion, signal: AbortSignal) => Promise<TaskReport>) {
    this.#ask = ask;
  }

  /** "in-doubt": an attempt has just ended in doubt, which the grant table shows only after `holdMs`. */
  async find(question: TaskQuestion, signal: AbortSignal): Promise<RunningAttempt | "in-doubt" | null> {
    const { records, nodes } = await this.#ask(question, signal);
    const known = new Set(records.map(positionText));
    for (const record of records) {
      const { live } = record;
      if (live === null) continue;
      const awaitsCheck = movesAfterCheck(record, nodes);
      const isSettling =
        awaitsCheck || (live.phase === "writing" && (live.withinMs !== null || movesInDoubt(record, nodes)));
      if (live.runsOn === "" && !isSettling) continue;
      const beganAtMs = performance.now() - (live.ageMs ?? 0);
      return {
        question,
        position: positionText(record),
        known,
        nodeId: live.runsOn || live.owner,
        isSettling,
        awaitsCheck,
        failedBefore: live.attempts,
        beganAtMs,
      };
    }
    const views = nodes.flatMap(({ answer }) => answer?.records ?? []);
    return views.some(hasJustEndedInDoubt) ? "in-doubt" : null;
  }

  /** The positions of the task's records whose owners report `isUnstartedInQueue`. */
  async findUnstarted(question: TaskQuestion, signal: AbortSignal): Promise<string[]> {
    const { nodes } = await this.#ask(question, signal);
    const views = nodes.flatMap(({ answer }) => answer?.records ?? []);
    return views.filter(({ own }) => own?.isUnstartedInQueue === true).map(positionText);
  }

  /** Resolves when each task has been given to `watch`, and the calls of `onNoEffect` have ended. */
  async awaitEnds(attempts: readonly RunningAttempt[], watch: AttemptWatch): Promise<void> {
    const deadlineMs = performance.now() + watch.waitMs;
    const watched: Watched = new Map(attempts.map((attempt) => [attempt, Infinity]));
    let cancels: Promise<unknown> = Promise.resolve();
    for (let hasTime = watch.waitMs > 0; watched.size > 0;) {
      if (hasTime) await this.#awaitTurn(watched.size, deadlineMs);
      // A cancel can have to wait for its task's next attempt. The other attempts must not end unseen meanwhile.
      else if (await endsWithin(cancels, PAUSE_MAX_MS)) break;
      watch.signal.throwIfAborted();
      hasTime = performance.now() < deadlineMs;
      const ids = await this.#lookUp(watched, watch);
      if (ids.length === 0) continue;
      cancels = Promise.all([cancels, watch.onNoEffect(ids)]);
      cancels.catch(() => undefined); // thrown below
    }
    for (const [{ question, isSettling }, waitsSinceMs] of watched)
      if (isSettling || waitsSinceMs < Infinity) watch.onTooLate(question.id, "in-doubt", watch.takesDoubts);
      else watch.onTooLate(question.id, "running");
    await cancels;
  }

  #awaitTurn(attempts: number, deadlineMs: number): Promise<void> {
    const nowMs = performance.now();
    const turnAtMs = Math.max(nowMs, this.#lastRoundAtMs) + attempts * PAUSE_PER_ATTEMPT_MS;
    this.#lastRoundAtMs = Math.min(turnAtMs, nowMs + PAUSE_MAX_MS);
    return Bun.sleep(Math.max(0, Math.ceil(Math.min(this.#lastRoundAtMs, deadlineMs) - nowMs)));
  }

  /** One round. Removes the attempts that have ended, and returns the task ids of those that had no effect. */
  async #lookUp(watched: Watched, { signal, onTooLate, takesDoubts }: AttemptWatch): Promise<string[]> {
    const askedAtMs = performance.now();
    const withoutEffect: string[] = [];
    const lookUps = [...watched].map(async ([attempt, waitsSinceMs]) => {
      const state = attemptState(attempt, await this.#ask(attempt.question, signal), askedAtMs);
      if (state === "running") watched.set(attempt, Infinity);
      else if (state === "verdict-wait" && askedAtMs < waitsSinceMs + STALE_VERDICT_MS)
        watched.set(attempt, Math.min(waitsSinceMs, askedAtMs));
      else {
        watched.delete(attempt);
        const waitsInDoubt = state === "verdict-wait" || state === "waits-in-doubt";
        if (state === "no-effect" || (waitsInDoubt && takesDoubts)) withoutEffect.push(attempt.question.id);
        else onTooLate(attempt.question.id, waitsInDoubt ? "in-doubt" : state);
      }
    });
    await Promise.all(lookUps);
    return withoutEffect;
  }
}

function movesAfterCheck(record: TaskRecordReport, nodes: TaskReport["nodes"]): boolean {
  return viewsOf(record, nodes).some(({ own }) => own && waitCodeOf(own) === "moves-after-check");
}

function movesInDoubt(record: TaskRecordReport, nodes: TaskReport["nodes"]): boolean {
  return viewsOf(record, nodes).some(({ own }) => own?.reason === "later-unclear");
}

function viewsOf(record: TaskRecordReport, nodes: TaskReport["nodes"]): Pick<RecordView, "own">[] {
  const views = nodes.flatMap(({ answer }) => answer?.records ?? []);
  return views.filter((view) => positionText(view) === positionText(record));
}

/** After a throw, the task is in doubt on a node that still has the grant of that attempt. */
function hasJustEndedInDoubt({ own, entry }: Pick<RecordView, "own" | "entry">): boolean {
  if (own?.state !== "doubtful" || own.doubt === null) return false;
  const hasGrant = entry !== null && entry.holder !== "" && entry.stamp === own.stamp && !own.doubt.verdictLost;
  return own.doubt.ranUnknown || (own.attempts > 0 && hasGrant);
}

function attemptState(
  attempt: RunningAttempt,
  { records, nodes }: TaskReport,
  askedAtMs: number,
): AttemptState | "verdict-wait" | "waits-in-doubt" {
  const record = records.find((each) => positionText(each) === attempt.position);
  // In the dedup index, each snooze of a task soon replaces the one before it. So after the next poll this attempt's
  // row is not found, and only the row of a newer record shows that the task has gone on.
  const isNewer = (each: TaskRecordReport): boolean =>
    each.partition >= LATER_FROM &&
    each.end !== null &&
    each.state !== "decided" &&
    !attempt.known.has(positionText(each));
  if (record === undefined || (record.live === null && record.end === null))
    return records.some(isNewer) ? "no-effect" : "running";
  const { live, state } = record;
  if (live === null) return record.end?.end === "postponedUnclear" ? "waits-in-doubt" : stateAfterEnd(record);
  if (movesAfterCheck(record, nodes)) return "running";
  // The task may have run: the leader has given it to a node for its check.
  if (state === "adopted") return "waits-in-doubt";
  if (state === "doubtful" && live.verdict === "wait") return "verdict-wait";
  // Without a response of the node that ran it, or before the leader's verdict, an attempt that is over cannot be
  // distinguished from one that still runs.
  const hasResponded = nodes.some(({ nodeId, answer }) => nodeId === attempt.nodeId && answer !== null);
  // "writing": the task is moving to `.dead`, `.parked` or `.later`.
  if (!hasResponded || state === "doubtful" || live.phase === "writing") return "running";
  // An ordered task snoozes in its record, and a snooze counts no attempt. So only its age tells the next attempt from
  // this one. Half the age leaves room for clocks that run at different speeds.
  const isNextAttempt =
    live.attempts > attempt.failedBefore || (live.ageMs ?? Infinity) < (askedAtMs - attempt.beganAtMs) / 2;
  return live.runsOn === "" || isNextAttempt ? "no-effect" : "running";
}

/**
 * `end` is the record's journal row. Its `outcome` is the coarse result, and its own `end` the exact `JournalOutcome`.
 */
function stateAfterEnd({ end }: TaskRecordReport): AttemptState {
  if (end === null || end.outcome === "decided") return "running"; // its row is on the way
  if (end.end === "hanging" || end.outcome === "unclear") return "in-doubt";
  if (end.outcome === "later" || end.outcome === "cancelled") return "no-effect";
  return end.outcome === "dead" || end.outcome === "parked" ? "failed" : "done";
}
