/**
 * Cancels or reschedules tasks by their ids. `Decisions` creates one instance for each such action.
 *
 * What must be done depends on where the task is, and it can move while the action runs:
 * - A task in `<topic>.later` gets a decision record, which the leader judges (J14).
 * - A task that still waits in its own topic gets a cancel marker (J16). It cannot be rescheduled there.
 * - A task whose handler runs gets neither, so that it keeps its further attempts if the cancel is too late. A cancel
 *   waits for the end of that attempt. If the attempt had no effect, a second pass cancels the task.
 * - A task in doubt is cancelled only if its check answers "not-executed". The owner of its record asks that.
 *
 * Example: reminder-7 is at payments:0:700, with a `run-at` of tomorrow. The cancel finds nothing in `.later`, and then
 * finds offset 700 in the backlog. Before the marker is confirmed, the owner moves the task to `.later`. So offset 700
 * is finished without a row "cancelled". The action therefore reads `.later` a second time, finds the requeued record,
 * and writes a decision for it.
 *
 * Two things always hold:
 * - "cancelled" is reported only after the journal has that row, or if a commit that was read after the marker's
 *   confirmation shows that the task has never started. For a queued duplicate, its owner can show that too.
 * - Every id gets a result. One that is found nowhere is explained from the journal, in `#countNotFound`.
 *
 * A "stored id" is a task id as the journal has it, which can be a hash. The `tally` counts the results for the
 * operator.
 */
import { DedupClass, JournalOutcome } from "../../../core/protocol/outcomes.ts";
import { putsInDoubt, type TaskRow } from "../../../core/leader/dedup/task-rows.ts";
import type { PositionInTopic } from "../../../core/protocol/events.ts";
import { operatorOf } from "../../../core/protocol/operator.ts";
import { endsWithin } from "../../../util/waiting.ts";
import { cancelRecord, checkableCancelRecord, rescheduleRecord } from "../../../records/decision.ts";
import { parseRunAt } from "../../../records/later.ts";
import { isTickOffset } from "../../../records/tick.ts";
import type { FoundRecord } from "../lookup/backlog-index.ts";
import { catchUp } from "../markers/catch-up.ts";
import { findDoubtOffset } from "./doubt-offset.ts";
import {
  findWaitingReruns,
  isCancelled,
  isLostReschedule,
  waitsAlone,
  withoutCancelled,
} from "../lookup/earlier-decisions.ts";
import { findOpenDeadLetters, OPEN_DEAD_LETTER } from "../rerun/open-dead-letters.ts";
import type { SelectedTask } from "../progress/decision-run.ts";
import {
  type ActionContext,
  newMarker,
  ACTION_TIMEOUT_MS,
  backOff,
  readCancels,
  storeMarker,
} from "../markers/cancel-marker-store.ts";
import { type Commits, type LaterRecord, isUntouched } from "../lookup/unfinished-records.ts";
import { findCoveredTime, isNow, newTimesById } from "./new-times.ts";
import { findQueuedDuplicates } from "./queued-duplicates.ts";
import { ASKED_MAX, type RunningAttempt, type RunningAttempts, type TooLate } from "../lookup/running-attempts.ts";
import type { DecisionRequest } from "../progress/tally.ts";
import {
  ENDED_OR_IN_DOUBT,
  FOUND_EFFECT,
  HAS_HAPPENED,
  HAS_HUNG,
  isExecuted,
  lastKnownFate,
  MARKED_AND_DUE,
  MARKED_IN_DOUBT,
  mayHaveRun,
  NOT_REACHED,
  RERUN_WAITS,
  STOPPED,
  STOPPED_WITH_EFFECT,
  tooLateText,
  whyTooLate,
} from "../lookup/too-late.ts";
import { belongsToRerun } from "../../../records/rerun-stamp.ts";

export interface CancelOrRescheduleOptions extends ActionContext {
  readonly request: Extract<DecisionRequest, { action: "cancel" | "reschedule" }>;
  /** Why the cell cannot use cancel markers (some nodes are of an older release), or null if it can. */
  readonly refusal: string | null;
  /** Some nodes are of a release before 0.7.0. */
  readonly hasOlderNodes: boolean;
  readonly attempts: RunningAttempts;
  /**
   * A second pass does not look for running attempts again. After a short snooze the next attempt may
   * already have begun, so a task that runs at each look could otherwise never be cancelled.
   */
  readonly isSecondPass?: true;
  /** How long the action waits for running attempts. */
  readonly waitMs: number;
  /** Set if `ForcedCancel` has marked the records. The rows of its markers lie at the journal offset `since` or later. */
  readonly forced?: { readonly since: number; readonly skipsReruns: boolean };
}

const COMMITS_EVERY_MS = 250;
const DUPLICATES_EVERY_MS = 1_000;
/**
 * A caller with a `waitMs` below this, such as the client, gets "pending" once no marked record has ended for so long.
 * It then repeats the cancel for those, and the other tasks of its request have their results in time.
 */
export const QUIET_MS = 3_000;
/** How long a reschedule waits for a task with a future `run-at` to be moved to `<topic>.later`. */
const MOVED_WITHIN_MS = 2_000;
const SEARCHES = "searching the backlog";
const AWAITS_ATTEMPTS = "waiting for the end of attempts that run; `vouch abort` stops one";
const FAILED = "it is dead or parked, and does not start again by itself: it can be closed";
const NOT_MOVED = "it is not delayed yet: no node has read it, or it is due within seconds";
const NOT_OPEN = {
  cancelled: "it was cancelled before, and will not run unless it is sent again",
  ended: "it has ended",
  unknown: "no task that waits has this id, and the cell remembers no other",
  undefined: "no task that waits has this id",
} as const;
const UNDECIDED = "it does not start any more, but it may have begun";

export class CancelOrReschedule {
  readonly #options: CancelOrRescheduleOptions;
  /** The ids as the operator gave them, by the form in which the journal stores them. */
  readonly #requestedIds: ReadonlyMap<string, string>;
  readonly #ids: ReadonlySet<string>;
  /** The operator's ids that have no result yet. */
  readonly #withoutResult: Set<string>;
  /** The original records ("partition,offset") whose row "cancelled" was read. It also ends their requeued records. */
  readonly #cancelledOrigins = new Set<string>();
  /** The stored ids for which this pass has stored a marker. */
  readonly #marked = new Set<string>();
  /** The attempts that run, by stored id. No record with such an id gets a decision or a marker in this pass. */
  readonly #running = new Map<string, RunningAttempt>();
  readonly #idsJustInDoubt = new Set<string>();
  /** The operator's ids that had nothing to cancel, and were not cancelled before. */
  readonly #endedIds = new Set<string>();

  constructor(options: CancelOrRescheduleOptions) {
    const { request, view } = (this.#options = options);
    this.#requestedIds = view.lazyIndex.index.byStoredId(request.ids);
    this.#ids = new Set(this.#requestedIds.keys());
    this.#withoutResult = new Set(request.ids);
  }

  async run(commits: Commits): Promise<void> {
    const { view, records, request, tally, decide, signal, forced } = this.#options;
    tally.activity = `reading the unresolved tasks of ${request.topic}`;
    const isWanted = ({ task }: LaterRecord): boolean =>
      !(forced?.skipsReruns && task && belongsToRerun(task, view.topic));
    const readLaterRecords = async (): Promise<LaterRecord[]> =>
      (await Array.fromAsync(records.inLaterTopic(this.#ids, commits, signal))).filter(isWanted);
    // Step 1: the tasks in `.later`. They do not wait for the search of the backlog, which can be long or fail, because
    // they could become due meanwhile.
    const search = records.inBacklog(this.#ids, commits, signal);
    search.catch(() => undefined);
    let [laterRecords] = await Promise.all([readLaterRecords(), catchUp(this.#options)]);
    tally.activity = "";
    const deadLetters = this.#findOpenDeadLetters(laterRecords);
    // A cancel can wait long for its check, and the tasks of the backlog could start meanwhile.
    const decisions = decide(await this.#selectForDecision(laterRecords, commits), tally);
    if (await endsWithin(decisions, QUIET_MS)) await decisions;
    // Step 2: the tasks that are still in their own topic.
    tally.activity ||= SEARCHES;
    const found = await search;
    if (tally.activity === SEARCHES) tally.activity = "";
    const originOf = (each: LaterRecord): string => describeOrigin(each, view);
    const decided = new Set(laterRecords.map(originOf));
    const unmoved = (): FoundRecord[] => {
      const moved = decided.union(new Set(laterRecords.map(originOf)));
      return found.filter((each) => !moved.has(positionOf(each).join()));
    };
    if (unmoved().length > 0) {
      const willMove = ({ record }: FoundRecord): boolean =>
        request.action === "reschedule" && parseRunAt(record) > view.node.cellClock.nowMs();
      for (const atMs = performance.now(); unmoved().some(willMove) && performance.now() < atMs + MOVED_WITHIN_MS;)
        laterRecords = await backOff(atMs).then(readLaterRecords);
      await this.#handleBacklogRecords(unmoved(), commits);
      // Step 3: the tasks that have moved to `.later` during step 2.
      if (!found.every((each) => this.#cancelledOrigins.has(positionOf(each).join())))
        [laterRecords] = await Promise.all([readLaterRecords(), catchUp(this.#options)]);
      const undecided = laterRecords.filter((each) => !decided.has(originOf(each)));
      await decide(await this.#selectForDecision(undecided, commits), tally);
    }
    // Step 4: the reruns, the ids that were not found, and the tasks that run.
    for (const id of this.#running.keys()) this.#takeRequestedId(id);
    for (const id of await findWaitingReruns(view, laterRecords))
      if (!this.#running.has(id))
        tally.count(this.#takeRequestedId(id), "too-late", RERUN_WAITS, { mayStillRun: true });
    await this.#countNotFound(laterRecords);
    await Promise.all([decisions, this.#awaitRunning(found, laterRecords)]);
    for (const id of await deadLetters) if (!this.#endedIds.has(id)) tally.warn(id, OPEN_DEAD_LETTER);
  }

  /** Returns the operator's ids. A cancel does not fail for want of this warning. */
  async #findOpenDeadLetters(found: readonly LaterRecord[]): Promise<string[]> {
    const { view, records, request, isSecondPass } = this.#options;
    if (request.action !== "cancel" || isSecondPass) return [];
    const ids = await findOpenDeadLetters(view, this.#ids, { found, listedTo: records.listedTo }).catch(() => []);
    return ids.map((id) => this.#requestedIds.get(id)!);
  }

  async #awaitRunning(found: readonly FoundRecord[], laterRecords: readonly LaterRecord[]): Promise<void> {
    const { view, request, tally, signal } = this.#options;
    const awaited: RunningAttempt[] = [];
    for (const attempt of this.#running.values())
      if (request.action === "cancel" || attempt.isSettling) awaited.push(attempt);
      else this.#countTooLate(attempt.question.id, "running");
    if (awaited.length === 0) return;
    const { activity } = tally;
    tally.activity = AWAITS_ATTEMPTS;
    await this.#options.attempts.awaitEnds(awaited, {
      takesMovedDoubts: view.hasCheck || request.action === "reschedule",
      waitMs: this.#options.waitMs,
      signal,
      onNoEffect: (ids) => this.#runSecondPass(ids),
      onTooLate: (id, state, isRunning) => {
        this.#countTooLate(id, state, isRunning);
        // The id's other records got no decision while it ran, and its death does not end them.
        const origins = new Set([
          ...found.filter((each) => this.#requestedIds.get(each.id) === id).map((each) => positionOf(each).join()),
          ...laterRecords
            .filter((each) => each.task && view.lazyIndex.index.isTask(each.unresolved, id))
            .map((each) => describeOrigin(each, view)),
        ]);
        if (state !== "failed" || origins.size < 2) return;
        tally.total++;
        tally.count(id, "too-late", NOT_REACHED, { mayStillRun: true });
      },
    });
    if (tally.activity === AWAITS_ATTEMPTS) tally.activity = activity;
  }

  /** `ids` are as the operator gave them. */
  async #runSecondPass(ids: readonly string[]): Promise<void> {
    const { records, request } = this.#options;
    const secondPass = new CancelOrReschedule({ ...this.#options, request: { ...request, ids }, isSecondPass: true });
    await secondPass.run(await records.commits());
  }

  #tooLateText(state: TooLate): string {
    const { view, request } = this.#options;
    const isPaused = view.node.parts.pauses.has(request.topic);
    return tooLateText(state, { action: request.action, hasCheck: view.hasCheck, isPaused });
  }

  #countTooLate(id: string, state: TooLate, isRunning: boolean = state === "running"): void {
    this.#options.tally.count(id, "too-late", this.#tooLateText(state), {
      ...((state === "running" || state === "in-doubt") && { mayStillRun: true }),
      ...(isRunning && { isRunning }),
    });
  }

  /**
   * Handles records that are still in the task topic: stores a marker for those that can be cancelled, and counts the
   * others.
   */
  async #handleBacklogRecords(found: readonly FoundRecord[], commits: Commits): Promise<void> {
    const { view, request, tally, refusal } = this.#options;
    const rows = await this.#readRows(found.map(({ id }) => id));
    const markers = view.node.parts.pauses.markersOf(request.topic);
    // A task under an earlier marker has lost its further attempts anyway, so there is no use in waiting for its
    // attempt. A forced cancel waits, to learn whether the attempt has an effect.
    const unmarked = found.filter(({ record, partition }) => markers.findMarker(record, partition) === undefined);
    await this.#findRunning(
      (this.#options.forced ? found : unmarked).map((each) => [each.id, positionOf(each)]),
      commits,
    );
    const waiting: FoundRecord[] = [];
    for (const each of found) {
      const { id, partition, record } = each;
      if (this.#running.has(id) || isCancelled(view, rows.get(id)!, positionOf(each))) continue;
      const isInDoubt = this.#idsJustInDoubt.has(id) || view.tableOf(partition)?.isDirty(record.offset) === true;
      const asksCheck = isInDoubt && request.action === "cancel" && view.hasCheck && !isExecuted(rows.get(id)!);
      const marker = markers.findMarker(record, partition);
      if (request.action === "reschedule" && isInDoubt && marker?.isConfirmed === true && !isExecuted(rows.get(id)!))
        tally.count(this.#takeRequestedId(id), "too-late", STOPPED);
      else if ((isInDoubt || mayHaveRun(rows.get(id)!)) && !asksCheck)
        this.#countTooLate(this.#takeRequestedId(id), whyTooLate(rows.get(id)!));
      else if (request.action === "reschedule" && marker !== undefined)
        tally.count(this.#takeRequestedId(id), "too-late", NOT_OPEN.cancelled);
      else if (request.action === "reschedule" && !(parseRunAt(record) > view.node.cellClock.nowMs()))
        tally.count(
          this.#takeRequestedId(id),
          "too-late",
          "it is not delayed, but waits in its topic: it can be cancelled, unless it is about to be dead or parked",
        );
      else if (request.action === "reschedule")
        tally.count(this.#takeRequestedId(id), "not-open", NOT_MOVED, { mayStillRun: true });
      else if (refusal !== null) tally.count(this.#takeRequestedId(id), "refused", refusal, { mayStillRun: true });
      else if (request.dryRun === true) tally.countSelected(this.#takeRequestedId(id));
      else waiting.push(each);
    }
    if (waiting.length > 0) await this.#cancelWithMarker(waiting, commits);
  }

  /**
   * Stores one marker for these records, and waits for their results. A record that has moved or ended meanwhile gets
   * no result here: the later steps of `run` find it.
   */
  async #cancelWithMarker(found: readonly FoundRecord[], before: Commits): Promise<void> {
    const { view, records, request, tally, signal, forced, patience } = this.#options;
    const { journal, pauses } = view.node.parts;
    const marker = newMarker(view, { ...operatorOf(request), places: found.map(positionOf) });
    const isMarked = forced && found.every((each) => pauses.markersOf(view.topic).isConfirmedAt(positionOf(each)));
    if (!isMarked) await storeMarker(this.#options, marker, before);
    tally.sent += found.length;
    for (const { id } of found) this.#marked.add(id);
    const awaited = new Map(found.map((each) => [positionOf(each).join(), each]));
    const cancelled: string[] = [];
    const beganAtMs = performance.now();
    // The commits are fetched only if a row is missing. The journal is read after them, so it has the row of any record
    // that they show as finished.
    let commits: Commits | null = null;
    let position = (forced ?? marker).since;
    let asksAtMs = beganAtMs + COMMITS_EVERY_MS;
    // An owner at once writes the rows of marked records that it has read. For an untouched record (unread or
    // unclaimed) no row may come soon, so the commits are fetched without waiting.
    if (found.some((each) => isUntouched(records.statusOf(positionOf(each), before)))) asksAtMs = 0;
    const quietMs = patience?.quietMs ?? (this.#options.waitMs < QUIET_MS ? QUIET_MS : Infinity);
    let endedAtMs = beganAtMs;
    let lookedAtMs = beganAtMs;
    while (awaited.size > 0 && performance.now() < Math.min(beganAtMs + ACTION_TIMEOUT_MS, endedAtMs + quietMs)) {
      signal.throwIfAborted();
      let duplicates: ReadonlySet<FoundRecord> | undefined;
      if (performance.now() >= Math.max(endedAtMs, lookedAtMs) + DUPLICATES_EVERY_MS) {
        duplicates = await findQueuedDuplicates(this.#options, [...awaited.values()], this.#requestedIds);
        lookedAtMs = performance.now();
      }
      // `decisionAfter` waits until the journal may have a new row of a decision, or until the time is over.
      if (performance.now() < asksAtMs) await journal.pace.decisionAfter(position, asksAtMs - performance.now());
      else {
        commits = await records.commits();
        asksAtMs = performance.now() + COMMITS_EVERY_MS;
      }
      position = await readCancels(
        view,
        [position, commits === null ? journal.end : await journal.scan.end()],
        (first, end) => end === JournalOutcome.cancelled && this.#cancelledOrigins.add(first.join()),
      );
      for (const [position, each] of awaited) {
        const status = commits && records.statusOf(positionOf(each), commits);
        if (this.#cancelledOrigins.has(position) || isUntouched(status) || duplicates?.has(each)) {
          cancelled.push(each.id);
          this.#options.markerCleaner.noteEnded(marker, positionOf(each));
        } else if (status !== "final") continue;
        awaited.delete(position);
        endedAtMs = performance.now();
      }
      if (commits !== null && performance.now() > (patience?.untilMs ?? Infinity)) break;
      commits = null;
    }
    await catchUp(this.#options, position);
    // Another record with the same id may have run meanwhile.
    const rows = await this.#readRows(cancelled);
    for (const id of cancelled)
      if (mayHaveRun(rows.get(id)!)) this.#countTooLate(this.#takeRequestedId(id), whyTooLate(rows.get(id)!));
      else tally.count(this.#takeRequestedId(id), "cancelled");
    for (const { id } of awaited.values()) tally.count(this.#takeRequestedId(id), "pending", UNDECIDED);
  }

  /**
   * Selects the tasks in `<topic>.later` that get a decision, and counts those that cannot. One decision covers all
   * requeued records that have the same original record. A task waits in partition 0 of `<topic>.later`, and moves to
   * another partition of that topic when it is due. `due` is its position there, or null before. `task` is null for a
   * dead or parked task.
   */
  async #selectForDecision(found: readonly LaterRecord[], commits: Commits): Promise<SelectedTask[]> {
    const { view, request, tally, hasOlderNodes } = this.#options;
    const { node, topic, cell, lazyIndex } = view;
    const storedIdOf = ({ unresolved }: LaterRecord): string => lazyIndex.index.storedId(unresolved.taskId);
    const rows = await this.#readRows(found.map(storedIdOf));
    const laterRecords = found.filter((each) => !isLostReschedule(view, each, rows.get(storedIdOf(each))!));
    const markers = node.parts.pauses.markersOf(topic);
    const newTimes = newTimesById(request);
    // A cancel marker spares tasks whose `run-at` lies after its own time. The new time must stay after every marker,
    // or a task that was spared would now be cancelled.
    const earliestMs = Math.max(Math.floor(node.cellClock.nowMs()), ...markers.all.map(({ atMs }) => atMs + 1));
    // If an earlier cancel already waits for a task's attempt, the task has lost its further attempts anyway.
    const beingCancelled = new Set(
      laterRecords.filter(({ task }) => task?.decision?.action === "cancel").map(storedIdOf),
    );
    await this.#findRunning(
      laterRecords.flatMap((each) =>
        each.due === null || beingCancelled.has(storedIdOf(each)) ? [] : [[storedIdOf(each), each.due] as const],
      ),
      commits,
    );
    const origins = new Set(laterRecords.map(({ unresolved }) => unresolved.origin));
    const byId = Map.groupBy(laterRecords, storedIdOf);
    const chosen = new Map<string, SelectedTask>();
    const requeued = laterRecords.filter(({ task }) => task?.decision === null);
    const waiting = new Set((await withoutCancelled(view, requeued, rows)).map(({ task }) => task));
    for (const { unresolved, task, due } of laterRecords) {
      const id = lazyIndex.index.storedId(unresolved.taskId);
      if (this.#running.has(id)) continue;
      const name = `${unresolved.origin} ${id}`;
      // An earlier reschedule is under way. It may win, and the requeued record with its new time is not written yet.
      if (
        task?.decision?.action === "reschedule" &&
        !origins.has(task.rescheduledAt!) &&
        !isCancelled(view, rows.get(id)!, due!)
      )
        tally.count(this.#takeRequestedId(id), "stale");
      if (task === null || !waiting.has(task) || chosen.has(name)) continue;
      const isMarked = markers.findMarker(task, 0) !== undefined;
      const doubtFrom = findDoubtOffset(task, rows.get(id)!, { ...cell, hasOlderNodes });
      // Only the leader can tell whether an older row in doubt still counts.
      const mayBeInDoubt = doubtFrom !== undefined || rows.get(id)!.some(putsInDoubt);
      const askedMs = newTimes.get(this.#requestedIds.get(id)!) ?? 0;
      // A marked task in doubt can be made due now, so that its check or `onUnknown` ends it.
      const coveredMs = isMarked && mayBeInDoubt && isNow(askedMs, view) ? findCoveredTime(markers, task) : undefined;
      if (request.action === "reschedule" && isMarked && coveredMs === undefined) {
        const text = mayBeInDoubt ? MARKED_IN_DOUBT : NOT_OPEN.cancelled;
        tally.count(this.#takeRequestedId(id), "too-late", text);
        continue;
      }
      // An older leader cannot read a decision about a tick (a task that a schedule creates), and would let the tick
      // run.
      if (this.#options.refusal !== null && isTickOffset(task.origin.offset)) {
        tally.count(this.#takeRequestedId(id), "refused", this.#options.refusal, { mayStillRun: true });
        continue;
      }
      const runAtMs = coveredMs ?? Math.max(earliestMs, askedMs);
      // A repeated reschedule finds its work done. Otherwise a caller who gives up each slow request would never see it
      // succeed. If the id has any other record, such as another decision, the leader must judge.
      const hasNewTime =
        request.action === "reschedule" && due === null && task.isRescheduled && task.dueAtMs === runAtMs;
      if (hasNewTime && request.dryRun !== true && waitsAlone(view, byId.get(id)!, rows.get(id)!)) {
        tally.count(this.#takeRequestedId(id), "rescheduled");
        continue;
      }
      const sender = { ...cell, topic, ...operatorOf(request), runAtMs };
      const target = { ...unresolved, doubtFrom };
      // A due task can be in doubt by a run that no header or row shows yet.
      const mayNeedCheck = view.mayHaveCheck && (mayBeInDoubt || due !== null);
      const recordOf =
        request.action === "reschedule" ? rescheduleRecord : mayNeedCheck ? checkableCancelRecord : cancelRecord;
      // -1: the task has left partition 0, so it has no entry there.
      const entry = due === null ? unresolved.record.offset : -1;
      const needsCheck = request.action === "cancel" && view.mayHaveCheck && mayBeInDoubt;
      const waitsText = isMarked ? MARKED_IN_DOUBT : this.#tooLateText("in-doubt");
      const inDoubtText = unresolved.reason === "hangs" ? HAS_HUNG : waitsText;
      chosen.set(name, {
        id: this.#takeRequestedId(id),
        entry,
        tooLateText: mayBeInDoubt ? inDoubtText : ENDED_OR_IN_DOUBT,
        foundEffectText: isMarked ? STOPPED_WITH_EFFECT : FOUND_EFFECT,
        needsCheck,
        rescheduledText: isMarked ? MARKED_AND_DUE : undefined,
        decide: (partition) => recordOf(target, { ...sender, partition }),
      });
    }
    return [...chosen.values()];
  }

  /** Gives a result to each id that has none yet, with what the journal remembers of it. */
  async #countNotFound(laterRecords: readonly LaterRecord[]): Promise<void> {
    const { view, tally } = this.#options;
    const { index } = view.lazyIndex;
    if (this.#withoutResult.size > 0) await catchUp(this.#options);
    const failed = new Set(
      laterRecords.flatMap(({ unresolved, task }) => (task === null ? index.storedId(unresolved.taskId) : [])),
    );
    const rows = await view.readRows(new Set([...this.#withoutResult].flatMap((id) => index.storedIdsOf(id))));
    for (const id of this.#withoutResult) {
      const stored = index.storedIdsOf(id);
      const ofId = stored.flatMap((each) => rows.get(each)!);
      const was = lastKnownFate(ofId);
      if (was !== "cancelled") this.#endedIds.add(id);
      // The marker has ended the task after its move to `.later`.
      if (was === "cancelled" && stored.some((each) => this.#marked.has(each))) tally.count(id, "cancelled");
      else if (was !== "cancelled" && stored.some((each) => failed.has(each)))
        tally.count(id, "refused", FAILED, { was: "ended" });
      else tally.count(id, "not-open", isExecuted(ofId) ? HAS_HAPPENED : NOT_OPEN[`${was}`], was && { was });
    }
  }

  /**
   * Fills `#running`. A task can run only if a commit reserves it (rule C1), so the nodes are asked only about those.
   */
  async #findRunning(
    found: readonly (readonly [id: string, position: PositionInTopic])[],
    commits: Commits,
  ): Promise<void> {
    const { view, records, request, attempts, signal } = this.#options;
    if (this.#options.isSecondPass) return;
    const reserved = new Set(
      found.flatMap(([id, position]) => (records.statusOf(position, commits) === "may-run" ? id : [])),
    );
    const find = async (id: string): Promise<void> => {
      const attempt = await attempts.find({ id: this.#requestedIds.get(id)!, topic: view.topic }, signal);
      if (attempt === "in-doubt" || (attempt?.awaitsCheck === true && request.action === "cancel"))
        this.#idsJustInDoubt.add(id);
      else if (attempt !== null) this.#running.set(id, attempt);
    };
    await Promise.all([...reserved].slice(0, ASKED_MAX).map(find));
  }

  /**
   * Returns the journal rows that show whether these tasks may have run, or are cancelled. Those are the rows of the
   * class unknown or executed.
   */
  #readRows(ids: readonly string[]): Promise<Map<string, TaskRow[]>> {
    return this.#options.view.readRows(new Set(ids), DedupClass.unknown);
  }

  /**
   * Notes that the task is getting a result, and returns its id as the operator gave it. An id with several original
   * records gets a result for each, so the total grows.
   */
  #takeRequestedId(storedId: string): string {
    const id = this.#requestedIds.get(storedId)!;
    if (!this.#withoutResult.delete(id)) this.#options.tally.total++;
    return id;
  }
}

function positionOf({ partition, record }: FoundRecord): PositionInTopic {
  return [partition, record.offset];
}

/**
 * "partition,offset" of the task's original record; only "," for a dead or parked task. An origin in a topic that was
 * since created again is marked, so that it equals no position of the present one.
 */
function describeOrigin({ task }: LaterRecord, { node, topic }: CancelOrRescheduleOptions["view"]): string {
  const position = [task?.origin.partition, task?.origin.offset].join();
  const isOld = task !== null && task.renewal !== node.parts.renewalOf(topic);
  return isOld ? `${position} of ${task.renewal}` : position;
}
