/**
 * Looks up in the journal whether a task id has run before (J5). `settle.ts` calls it for each task in doubt that has
 * an id of its own, and `leader.ts` passes in the journal's events.
 *
 * The index in memory (`IdMemory`) has only the hashes of ids, and two ids can share a hash. So the leader compares the
 * full id in the journal record itself (`row-reader.ts`). While that record is being fetched, the result is "wait".
 *
 * Example: a node asks about "pay-7". The index has its hash at the journal offsets 120 (class unknown) and 480 (class
 * executed). Record 480 is cached, and its row has the id "pay-7": the result is `{ executed }`, and the task does
 * not run. Had that row another id, the leader would fetch record 120. If "pay-7" is there, the result is "unknown".
 *
 * Invariant: what cannot be read is not absent (J10). The result is "wait" until the index has caught up with the
 * journal, and "unknown" if a record is lost. It is "nothing" only if no row in the dedup window shows a possible
 * effect, or if an operator has overruled those rows (`overruling.ts`).
 *
 * A row's `DedupClass` is executed, failed (the task had no effect) or unknown (it may have had one).
 */
import { DedupClass, JournalOutcome } from "../../protocol/outcomes.ts";
import type { IndexedRow } from "../../journal/id-index.ts";
import type { Hang } from "../../journal/hanging-handlers.ts";
import { topicIndexOf, type PartitionId, type RecordPosition } from "../../protocol/identity.ts";
import { summarizeCancels, isCancelOf, isOverruledByOperator, putsInDoubt, type TaskRow } from "./task-rows.ts";
import type { OpenDecisions } from "./open-decisions.ts";
import { overruleByDenial, overruleByRedrive } from "./overruling.ts";
import {
  type AskedId,
  type InRecord,
  type Known,
  LOST,
  type OverruledRow,
  RowReader,
  strongest,
} from "./row-reader.ts";
import { JournalFallbackSearch } from "./journal-fallback-search.ts";
import type { SharedState } from "../shared-state.ts";
import type { Holders } from "../grants/holders.ts";
import type { JournalBarrier } from "../grants/journal-barrier.ts";

type Needs = Pick<SharedState, "ctx" | "replica" | "waiting" | "connected"> & {
  readonly holders: Holders;
  readonly journalBarrier: JournalBarrier;
  readonly openDecisions: OpenDecisions;
};

interface AskedTask extends Omit<AskedId, "listsRows"> {
  /** For a requeued record: the rows from this journal offset on count, even if the index has forgotten them (J13). */
  readonly checkedTo?: number;
  /** The record that a cancel must name to end the asked one: the one that it was requeued from, or itself (J14). */
  readonly cancelTarget?: RecordPosition | null;
  /** The asked record is that target itself. It waits for no unfinished cancel, because the cancel waits for it. */
  readonly isCancelTarget?: boolean;
}

/** What is known about earlier runs of a task. "wait": the leader cannot decide yet, and the node asks again. */
export type PriorExecution = Known | "wait" | "cancelled";

const LOST_ROW = {
  offset: -1,
  outcome: JournalOutcome.dropped,
  decision: undefined,
  payloadHi: 0,
  payloadLo: 0,
} as const;

export class DedupLookup {
  readonly reader: RowReader;
  readonly fallbackSearch: JournalFallbackSearch;
  readonly #leader: Needs;
  /** Where the journal ended after the new in-sync set was written. Rows that an earlier leader knew are below it. */
  #endAtStart = Infinity;

  constructor(leader: Needs) {
    this.#leader = leader;
    this.reader = new RowReader(leader);
    this.fallbackSearch = new JournalFallbackSearch(leader);
  }

  /** Whether the index has every row that this leader must know. Before that, tasks with an id wait (J4). */
  get isReady(): boolean {
    return this.#leader.replica.ids.readTo >= this.#endAtStart;
  }

  /** Takes the journal's end. Only the first one after the activation, or after `forget`, counts. */
  setJournalEnd(at: number): void {
    if (this.#endAtStart === Infinity) this.#endAtStart = at;
  }

  /** The journal lost records, so what is known of its offsets is outdated. */
  forget(): void {
    this.#endAtStart = Infinity;
    this.reader.forget();
    this.fallbackSearch.forget();
  }

  /**
   * An operator can close a task as "happened" while a node holds another record of it (J14). This quick test compares
   * only the hash, and returns true until the journal is read.
   */
  mayBeExecuted(partitionId: PartitionId, hi: number, lo: number): boolean {
    if (!this.isReady) return true;
    const rows = this.#leader.replica.ids.find(hi, lo, topicIndexOf(partitionId));
    return rows.some(({ outcomeClass }) => outcomeClass === DedupClass.executed);
  }

  /**
   * The main look-up. `asker` is the node that is nudged when a "wait" is over. Rows that an operator has overruled are
   * added to `overruled`.
   */
  findPriorExecution(asked: AskedTask, asker: string, overruled: OverruledRow[] = []): PriorExecution {
    if (!this.isReady || !this.#leader.journalBarrier.isComplete(asked.partitionId)) return "wait";
    const topic = topicIndexOf(asked.partitionId);
    // Handlers of this task that ignore their abort and still run. The task is in doubt, and waits while they may run.
    const hangs = this.#leader.replica.ids.hangs.findForTask(topic, asked.hash.hi, asked.hash.lo, asked.id);
    const forgotten = this.fallbackSearch.findForgotten(
      asked.partitionId,
      asked.hash,
      asked.checkedTo ?? Infinity,
      asker,
    );
    if (forgotten === null) return "wait";
    const rows = this.#leader.replica.ids.find(asked.hash.hi, asked.hash.lo, topic);
    for (const row of forgotten.rows) rows.push(row);
    const records = this.#readRecords(rows, asked, asker);
    if (records === null) return "wait";
    // A hang outlasts its row in the index. `isCut`: the retention has deleted records that could have had rows.
    const mayLackRows = hangs.length > 0 || forgotten.isCut;
    const past = overruleByRedrive(records, overruled) ?? strongest(records, mayLackRows ? "unknown" : "nothing");
    if (typeof past === "object" && asked.decided == null) return past;
    if (hangs.some((hang) => this.#mayRun(hang))) return "wait";
    if (typeof past === "object" || !records.some(hasDecisionRows)) return past;
    const listed = this.#listRowsForDecisions(asked, asker);
    if (listed === null) return "wait";
    const byCancel = this.#findCancel(listed, asked, asker);
    if (byCancel !== null) return byCancel;
    // Rows that are all overruled prove nothing about a run whose row is not among them.
    return overruleByDenial(listed, overruled) && !mayLackRows ? "nothing" : past;
  }

  /**
   * Reads the journal records of these rows; null if `asker` must wait. A redrive with a decision needs all, in the
   * journal's order (J8). Otherwise any executed row decides, so the records that are in memory come first.
   */
  #readRecords(rows: IndexedRow[], asked: AskedTask, asker: string): InRecord[] | null {
    const needsAll = asked.decided != null;
    if (rows.length > 1) {
      const mustRead = ({ offset }: IndexedRow): number =>
        Number(!needsAll && this.reader.cache.at(offset) === undefined);
      rows.sort((a, b) => mustRead(a) - mustRead(b) || a.offset - b.offset);
    }
    const records: InRecord[] = [];
    let last = NaN;
    for (const { offset, outcomeClass } of rows) {
      if (offset === last) continue;
      if (!needsAll && outcomeClass === DedupClass.failed) continue;
      const found = this.reader.find(offset, asked, asker);
      if (found === null) return null;
      last = offset;
      records.push(found);
      if (!needsAll && typeof found.all === "object") break;
    }
    return records;
  }

  #listRowsForDecisions(asked: AskedTask, asker: string): readonly TaskRow[] | null {
    const { cancelTarget = null } = asked;
    const known = this.listRows(asked, asker, Infinity);
    if (known === null) return null;
    // `known` leaves out the class failed. A cancel's result "too late" has that class, and so has a dead letter, whose
    // row shows how far its close reaches.
    const isClosed = known.some(({ outcome }) => outcome === JournalOutcome.notHappened);
    const first = known.find(
      (row) =>
        (cancelTarget !== null && isCancelOf(row, cancelTarget)) ||
        (isClosed && putsInDoubt(row) && !isOverruledByOperator(row, known)),
    );
    return first === undefined ? known : this.listRows(asked, asker, first.journalOffset);
  }

  /** J14: returns null if no cancel has ended the asked record, and it need not wait for one. */
  #findCancel(rows: readonly TaskRow[], asked: AskedTask, asker: string): "cancelled" | "wait" | null {
    const { replica, openDecisions } = this.#leader;
    if (asked.cancelTarget == null) return null;
    const { isCancelled, open } = summarizeCancels(rows, asked.cancelTarget);
    if (isCancelled) return "cancelled";
    // `open` lists the cancels without a result. One whose record is finished will get none: 0.1.0 has committed
    // the record of a cancel without a result.
    if (asked.isCancelTarget === true || open.every((cancel) => replica.isFinished(cancel))) return null;
    openDecisions.waitForRow(asker, asked.partitionId);
    return "wait";
  }

  /**
   * Returns the task's rows of the class unknown, and all its rows from offset `from` on, in the order of the journal.
   * None is missing from `checkedTo` on, unless the retention has deleted it. null: `asker` must wait.
   */
  listRows(asked: AskedTask, asker: string, from: number): readonly TaskRow[] | null {
    const { partitionId, hash, id, checkedTo = Infinity } = asked;
    const { ids } = this.#leader.replica;
    if (!this.isReady || !this.#leader.journalBarrier.isComplete(partitionId)) return null;
    // After a loss of records, `checkedTo` can lie beyond the journal's end (J10).
    const since = Math.min(checkedTo, ids.readTo);
    const watched = checkedTo === Infinity ? [] : this.fallbackSearch.findAll(partitionId, hash, since, asker);
    if (watched === null) return null;
    const offsets = new Set<number>();
    for (const { offset, outcomeClass } of ids.find(hash.hi, hash.lo, topicIndexOf(partitionId)))
      if (outcomeClass === DedupClass.unknown || offset >= from) offsets.add(offset);
    for (const { offset, outcomeClass } of watched)
      if (outcomeClass === DedupClass.unknown || from < Infinity) offsets.add(offset);
    const rows: TaskRow[] = [];
    for (const journalOffset of [...offsets].sort((a, b) => a - b)) {
      const found = this.reader.find(journalOffset, { partitionId, hash, id, listsRows: true }, asker);
      if (found === null) return null;
      if (found === LOST) rows.push({ journalOffset, partitionId, ...LOST_ROW });
      for (const row of found.rows ?? []) rows.push(row);
    }
    return rows;
  }

  /** Whether the handler may still run: its node, `on`, is connected or has not certainly stopped (R23f). */
  #mayRun({ partitionId, on }: Hang): boolean {
    const { holders } = this.#leader;
    return this.#leader.connected(on) || !holders.isGone(on, partitionId);
  }
}

function hasDecisionRows({ rows }: InRecord): boolean {
  return rows !== undefined && rows.length > 0;
}
