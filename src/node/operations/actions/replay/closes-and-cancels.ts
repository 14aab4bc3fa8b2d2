/**
 * Finds what people have decided about a task, so that its replay does not overrule them (J17). The check cannot know
 * that: it sees no payment that support has made by hand, and no customer who has left.
 *
 * A period leaves out a task that was closed by hand, or cancelled with `force`. To name the task's id is a newer
 * decision about it, so that replays it. But a cancel that comes while the command is at work stops it in both cases.
 */
import { isRerun } from "../../../../core/protocol/decisions.ts";
import { isDeadOrParked, JournalOutcome } from "../../../../core/protocol/outcomes.ts";
import { isReplayId } from "../../../../tasks/records/replay-id.ts";
import { VouchError } from "../../../../util/errors.ts";
import type { Period } from "../../../journal/journal-times.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";
import type { FirstRun } from "./first-runs.ts";
import type { JournalRows, Row, RowsById } from "./journal-rows.ts";
import { deriveReplayState } from "./replay-state.ts";

/** After one of these, a record that a cancel has stopped cannot succeed any more. */
const ENDS: readonly number[] = [
  JournalOutcome.cancelled,
  ...Object.values(JournalOutcome).filter((outcome) => outcome !== JournalOutcome.conflict && isDeadOrParked(outcome)),
];
/** A late cancel is stale if its task was rescheduled before. `decided` announces a rerun. */
const OUTCOMES = [JournalOutcome.tooLate, JournalOutcome.stale, JournalOutcome.decided, ...ENDS] as JournalOutcome[];
/** For clocks that differ, and for a run that has waited for its slot or its check. */
const TIME_SLACK_MS = 60_000;
/** Otherwise a script that replays the last minutes again and again would let one scan grow for ever. */
const KEPT_IDS_MAX = 10_000;

/**
 * `replays` are all replays of the task, and `replayId` is the one that the action would send. If that one has failed
 * and was closed, a repeated command must not bring it back. A replay of the other kind is a new order, for which the
 * close has made way, unless the close said that the effect has happened.
 */
export function wasClosedByHand({ row, rows }: FirstRun, replays: RowsById, replayId: string): boolean {
  const isHappened = ({ outcome }: Row): boolean => outcome === JournalOutcome.happened;
  if (rows.some((each) => isHappened(each) && each.id === row.id)) return true;
  if (deriveReplayState(replays.get(replayId) ?? []) === "closed") return true;
  return replays
    .values()
    .some((some) => some.some((each) => isHappened(each) && each.journalOffset > row.journalOffset));
}

/** What was found from the time `sinceMs` on. It is complete below the journal offset `readTo`, reached at `readAtMs`. */
interface Scan {
  readonly sinceMs: number;
  /** `JournalBlocks.rewinds` when the scan began. */
  readonly rewinds: number;
  /**
   * The late cancels, and the ends and reruns after one, which the dedup index may have evicted. By the stored id of the
   * task that its producer sent, so a cancel of any of its replays counts too.
   */
  readonly rows: Map<string, Row[]>;
  readTo: number;
  readAtMs: number;
}

/**
 * A scan that the next replay of a period in that topic can continue. However short its period, a replay needs all late
 * cancels up to now. So ten replays of last Monday would otherwise read the whole week ten times.
 */
const keptScans = new WeakMap<LocalTopicView, Scan>();

/** Follows the journal for the late cancels of one topic: see `cancel/late-cancels.ts`. */
export class LateCancels {
  readonly #context: ActionContext;
  readonly #journal: JournalRows;
  readonly #scan: Scan;
  readonly #hasPeriod: boolean;

  /** Without a period, it finds only the cancels from now on. */
  constructor(context: ActionContext, journal: JournalRows, period: Period | null) {
    const { node, topic } = context.view;
    this.#context = context;
    this.#journal = journal;
    this.#hasPeriod = period !== null;
    // A cancel can come while its task runs, so it can be older than the period.
    const { handlerTimeoutMs } = node.options.tasks.find((type) => type.topic === topic)!;
    const sinceMs = period === null ? -Infinity : period.sinceMs - handlerTimeoutMs - TIME_SLACK_MS;
    const { rewinds } = node.parts.journal.search.blocks;
    const readTo = period === null ? node.core.ids.readTo : 0;
    const kept = this.#findKeptScan(sinceMs);
    this.#scan = kept ? copyScan(kept) : { sinceMs, rewinds, rows: new Map(), readTo, readAtMs: -Infinity };
  }

  /**
   * Reads at least up to `end`, which by default is where the journal ends now. Returns the offset that it has reached.
   * @throws VouchError if the journal has lost records (J10). A new cancel can then lie below the offsets that the
   * action has checked.
   */
  async update(end?: number): Promise<number> {
    await catchUp(this.#context, end);
    const to = this.#context.view.node.core.ids.readTo;
    if (to > this.#scan.readTo) await this.#readUpTo(to);
    if (!this.#isValid(this.#scan)) throw new VouchError("unavailable", "the journal has lost records meanwhile");
    return to;
  }

  async #readUpTo(to: number): Promise<void> {
    const { view } = this.#context;
    const scan = this.#scan;
    const search = { sinceMs: scan.sinceMs, outcomes: OUTCOMES };
    for await (const rows of this.#journal.scan({ from: scan.readTo, to }, search, "forwards"))
      for (const row of rows)
        if (isLateCancel(row)) scan.rows.getOrInsert(this.#journal.firstIdOf(row.id), []).push(row);
        else if (scan.rows.size > 0 && separatesRuns(row)) scan.rows.get(this.#journal.firstIdOf(row.id))?.push(row);
    scan.readTo = to;
    scan.readAtMs = view.node.cellClock.nowMs();
    const kept = this.#findKeptScan(scan.sinceMs);
    if (!this.#hasPeriod || (kept !== null && kept.sinceMs < scan.sinceMs)) return;
    if (scan.rows.size <= KEPT_IDS_MAX) keptScans.set(view, scan);
    else keptScans.delete(view);
  }

  /** Returns the kept scan if it covers this time. */
  #findKeptScan(sinceMs: number): Scan | null {
    const kept = keptScans.get(this.#context.view);
    return kept && this.#isValid(kept) && kept.sinceMs <= sinceMs && sinceMs <= kept.readAtMs ? kept : null;
  }

  #isValid({ rewinds }: Scan): boolean {
    return rewinds === this.#context.view.node.parts.journal.search.blocks.rewinds;
  }

  /** Whether `update` has found a cancel of this task from this journal offset on. */
  hasSince(id: string, journalOffset: number): boolean {
    const rows = this.#scan.rows.get(this.#journal.firstIdOf(id)) ?? [];
    return rows.some((row) => isLateCancel(row) && row.journalOffset >= journalOffset);
  }

  /**
   * Whether a cancel holds for this run. One that came before the success holds only if it has stopped the very record
   * that succeeded. Otherwise the id was sent again, or an operator has asked for the run since.
   */
  holdsFor({ id, row, rows, origin }: FirstRun): boolean {
    const known = [...(this.#scan.rows.get(this.#journal.firstIdOf(id)) ?? []), ...rows];
    const cancels = known.filter(isLateCancel);
    const separators = known.filter((each) => separatesRuns(each) && each.journalOffset <= row.journalOffset);
    return cancels.some(({ journalOffset, decision }) => {
      if (journalOffset >= row.journalOffset) return true;
      if (separators.some((each) => each.journalOffset > journalOffset)) return false;
      return isReplayId(id) || decision!.answers.join() === origin?.join();
    });
  }
}

/** A scan that is still reading has rows from `readTo` on, which the copy will read itself. */
function copyScan(scan: Scan): Scan {
  const rows = new Map<string, Row[]>();
  for (const [id, some] of scan.rows)
    if (some[0]!.journalOffset < scan.readTo)
      rows.set(
        id,
        some.filter((row) => row.journalOffset < scan.readTo),
      );
  return { ...scan, rows };
}

function isLateCancel({ decision }: Row): boolean {
  return decision?.isForced === true;
}

/** Whether a success after this row is that of another run than those that were under way before it. */
function separatesRuns({ outcome, decision }: Row): boolean {
  return (
    ENDS.includes(outcome) || (outcome === JournalOutcome.decided && decision !== undefined && isRerun(decision.action))
  );
}
