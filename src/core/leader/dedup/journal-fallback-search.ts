/**
 * Searches the journal for rows that the dedup index no longer has (J13).
 *
 * The index remembers only the newest task ids (the dedup window). But a task can wait in `<topic>.later` for longer
 * than that, while another record of the same task succeeds. So each requeued record carries a journal offset, below
 * which its task was known to be unfinished. If the window begins after that offset, the gap must be read from Kafka.
 *
 * Example: a record was requeued when the journal ended at 1,000. A week later it is due, and the window begins at
 * 90,000. `findForgotten` returns null, so the node waits, and `advance` emits "search-rows" from 1,000 on. The search
 * finds an executed row at 1,004. When the node asks again, the record ends as a duplicate.
 *
 * Invariant: for a watched task, `rows` has every row from `searchedFrom` to the end of what the leader has read. The
 * search supplies the old rows, and `read` adds the new ones. If the retention has deleted a part of the gap, the
 * result has `isCut`, and the task is in doubt.
 *
 * A search is costly, so one runs at a time, for all tasks that wait. `dedup-lookup.ts` and `settle.ts` ask;
 * `leader.ts` passes in the results and calls `advance`. Rows are matched by hash only, so the caller compares the full
 * ids.
 */
import type { JournalEvent } from "../../protocol/events.ts";
import { type PartitionId, topicIndexOf, type Hash } from "../../protocol/identity.ts";
import { dedupClassAt } from "../../protocol/outcomes.ts";
import type { IndexedRow } from "../../journal/id-index.ts";
import { ROWS_PER_KIND_MAX } from "../../journal/id-segment.ts";
import type { JournalEntry } from "../../protocol/rows.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "replica" | "waiting">;

/** A task about which no node has asked for this long is no longer watched. Waiting nodes ask again much sooner. */
const KEPT_MS = 60_000;
const AGAIN_MS = 1_000;
/** A made-up partition id, under which `leader.waiting` lists the nodes that wait for the search. */
const SEARCH: PartitionId = -2;

export interface Found {
  readonly rows: readonly IndexedRow[];
  /** The journal has deleted records that could have more rows. */
  readonly isCut: boolean;
}

interface Watched extends Hash {
  readonly rows: IndexedRow[];
  /** The lowest offset from which a caller needs the rows. */
  wantedFrom: number;
  /** `rows` has all rows from this offset on, as far as the journal had them. */
  searchedFrom: number;
  /** The journal had no records below this offset any more. */
  logStart: number;
  askedAt: number;
}

interface Search {
  readonly number: number;
  readonly from: number;
  readonly tasks: readonly Watched[];
}

const NOTHING: Found = { rows: [], isCut: false };

export class JournalFallbackSearch {
  readonly #leader: Needs;
  /** By `keyOf`. New rows are collected too, because the window can forget them meanwhile. */
  readonly #watched = new Map<number, Watched[]>();
  /** The tasks that wait for a search. */
  readonly #unsearched = new Set<Watched>();
  /** By topic: the journal offset at which its dedup window begins. Null until it is needed again. */
  #windows: ReadonlyMap<number, number> | null = null;
  #search: Search | null = null;
  #searchesAt = 0;
  #sweepsAt = 0;

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  /** Returns at least those rows from offset `since` on that the index lacks, or null if `asker` must wait. */
  findForgotten(partitionId: PartitionId, hash: Hash, since: number, asker: string): Found | null {
    if (since === Infinity || this.#dedupWindowStart(topicIndexOf(partitionId)) <= since) return NOTHING;
    const task = this.#searchedFor(this.#watch(hash), partitionId, since, asker);
    return task && { rows: task.rows.filter(({ offset }) => offset >= since), isCut: since < task.logStart };
  }

  /**
   * Returns at least all rows from offset `since` on, or null if `asker` must wait. The index keeps only a few rows of
   * a task, and a decision needs each (J14). So the task is watched from the first question on, which spares most
   * searches.
   */
  findAll(partitionId: PartitionId, hash: Hash, since: number, asker: string): readonly IndexedRow[] | null {
    const task = this.#watch(hash);
    if (since < task.searchedFrom) this.#fillFromIndex(task, topicIndexOf(partitionId), since);
    return this.#searchedFor(task, partitionId, since, asker)?.rows ?? null;
  }

  /** Does nothing unless the index has all rows of the task from `since` on. */
  #fillFromIndex(task: Watched, topic: number, since: number): void {
    const indexed = this.#leader.replica.ids.find(task.hi, task.lo, topic);
    const newer = indexed.filter(({ offset }) => offset >= since);
    // The index keeps a limited number of rows per task and kind. If a class has that many, some may be missing.
    const mayHideOthers = (row: IndexedRow): boolean =>
      indexed.filter(({ outcomeClass }) => outcomeClass === row.outcomeClass).length >= ROWS_PER_KIND_MAX;
    if (this.#dedupWindowStart(topic) > since || newer.some(mayHideOthers)) return;
    for (const row of newer) addRow(task, row);
    task.searchedFrom = since;
    task.logStart = 0;
  }

  #searchedFor(task: Watched, partitionId: PartitionId, since: number, asker: string): Watched | null {
    const { ctx, waiting } = this.#leader;
    task.askedAt = ctx.now;
    if (task.searchedFrom <= since) return task;
    if (since < task.wantedFrom) this.#unsearched.add(task);
    task.wantedFrom = Math.min(task.wantedFrom, since);
    waiting.waitFor(SEARCH, 0, asker, partitionId);
    return null;
  }

  /** The index has every row of the topic from this offset on. It changes only when the leader reads the journal. */
  #dedupWindowStart(topic: number): number {
    this.#windows ??= new Map(this.#leader.replica.ids.windows.map((window) => [window.topic, window.offset]));
    return this.#windows.get(topic) ?? 0;
  }

  #watch({ hi, lo }: Hash): Watched {
    const known = this.#findWatched(hi, lo);
    if (known !== undefined) return known;
    const task = { hi, lo, rows: [], wantedFrom: Infinity, searchedFrom: Infinity, logStart: 0, askedAt: 0 };
    this.#watched.getOrInsert(keyOf(lo), []).push(task);
    return task;
  }

  #findWatched(hi: number, lo: number): Watched | undefined {
    return this.#watched.get(keyOf(lo))?.find((task) => task.hi === hi);
  }

  /** One search runs at a time, for all tasks that wait. */
  advance(): void {
    const { ctx, replica } = this.#leader;
    if (ctx.now >= this.#sweepsAt) this.#sweep(ctx.now);
    if (this.#search !== null || this.#unsearched.size === 0 || ctx.now < this.#searchesAt) return;
    const tasks = [...this.#unsearched];
    const from = tasks.reduce((lowest, { wantedFrom }) => Math.min(lowest, wantedFrom), Infinity);
    // The number is random, so that the result of a search by an earlier leader, or from before a loss, does not match.
    this.#search = { number: ctx.random(), from, tasks };
    const lows = Uint32Array.from(tasks, ({ lo }) => lo);
    ctx.emit({ type: "search-rows", number: this.#search.number, lows, from, to: replica.ids.readTo });
  }

  #sweep(now: number): void {
    this.#sweepsAt = now + KEPT_MS;
    for (const [key, all] of this.#watched) {
      const kept = all.filter((task) => now < task.askedAt + KEPT_MS || this.#unsearched.has(task));
      if (kept.length === 0) this.#watched.delete(key);
      else this.#watched.set(key, kept);
    }
  }

  /** Takes the result of "search-rows". `found` is null if the search has failed, and then it is repeated. */
  searched({ number, found }: Extract<JournalEvent, { type: "rows-searched" }>): void {
    const search = this.#search;
    if (search?.number !== number) return;
    this.#search = null;
    if (found === null) {
      this.#searchesAt = this.#leader.ctx.now + AGAIN_MS;
      return;
    }
    for (const { hi, lo, offset, outcomeClass } of found.rows) {
      const task = this.#findWatched(hi, lo);
      if (task !== undefined) addRow(task, { offset, outcomeClass });
    }
    for (const task of search.tasks) {
      task.searchedFrom = search.from;
      task.logStart = found.logStart;
      if (task.wantedFrom >= search.from) this.#unsearched.delete(task);
    }
    this.#leader.waiting.wake(SEARCH, 0);
  }

  /** Takes the newest records of the journal. */
  read(entries: readonly JournalEntry[]): void {
    this.#windows = null;
    if (this.#watched.size === 0) return;
    for (const { offset, rows } of entries)
      for (const { hashes, ends } of rows)
        for (let i = 0; 2 * i < hashes.length; i++) {
          const task = this.#findWatched(hashes[2 * i]!, hashes[2 * i + 1]!);
          if (task !== undefined) addRow(task, { offset, outcomeClass: dedupClassAt(ends, i) });
        }
  }

  /** The journal lost records, or this node has not read some. */
  forget(): void {
    this.#windows = null;
    this.#watched.clear();
    this.#unsearched.clear();
    this.#search = null;
  }
}

/** The lower half of a hash, signed: the engine treats larger numbers as floating point, which is slower. */
function keyOf(lo: number): number {
  return lo | 0;
}

function addRow({ rows }: Watched, row: IndexedRow): void {
  if (!rows.some(({ offset, outcomeClass }) => offset === row.offset && outcomeClass === row.outcomeClass))
    rows.push(row);
}
