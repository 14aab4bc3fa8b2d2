/**
 * Holds the watermark back until the leader has read the journal far enough (J4).
 *
 * The leader recognises a duplicate task id in two memories: the grant table has the uncommitted tasks, and the dedup
 * index, which is built from the journal, has the older ones. Raising the watermark removes entries from the table. If
 * the index did not have their rows yet, these ids would be in neither memory, and a duplicate would run. So each
 * commit carries the journal offset up to which the rows of its tasks lie (`RowsEnd`).
 *
 * Example: a node commits position 200, with rows up to journal offset 51. The leader has read up to 48, so the commit
 * waits here. When the index reaches 51, `read` raises the watermark to 200.
 *
 * Invariant: the watermark passes a task only when the leader's index has that task's row.
 *
 * If the index never gets there, Kafka may have lost the end of the journal (J10). After 5 s the barrier asks where the
 * journal ends. If the record is gone, it raises an alarm, and the topic's tasks with an id wait until it is back.
 *
 * `LeaderState.raiseWatermark` and `owners.ts` pass in the commits, and `leader.ts` the journal's events. `claims.ts`
 * and `dedup/dedup-lookup.ts` ask `isComplete` before they rely on the index.
 */
import { GONE_AFTER_MS, LostRows } from "../../journal/lost-rows.ts";
import type { RowsEnd } from "../../protocol/rows.ts";
import { topicIndexOf, type PartitionId } from "../../protocol/identity.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "epoch" | "replica" | "passWatermark">;

interface WaitingCommit {
  readonly position: number;
  readonly rows: RowsEnd;
}

/** At most this many commits of one partition wait for the journal. A further commit replaces the last one. */
const COMMITS_MAX = 64;
/** An index that is behind for this long may wait for rows that the journal no longer has. */
const ASK_AFTER_MS = 5_000;

export class JournalBarrier {
  readonly #leader: Needs;
  /** Commits that wait until the index has their rows, in order. The watermark has not passed them. */
  readonly #commits = new Map<PartitionId, readonly WaitingCommit[]>();
  /** Rows that new owners reported from the last commits. Tasks with an id wait until the index has these rows. */
  readonly #reported = new Map<PartitionId, RowsEnd>();
  /** Rows that commits refer to and the journal no longer has. Tasks with an id wait until it has them again (J10). */
  readonly #lost = new LostRows();
  /** The rows that each partition's newest commit refers to. */
  readonly #newest = new Map<PartitionId, RowsEnd>();
  /**
   * Where the rows of each partition's commits end, also of commits that do not raise the watermark, and since when.
   */
  readonly #committedRowsEnd = new Map<PartitionId, { readonly end: number; readonly since: number }>();
  #lostAt = Infinity; // when the first of the present losses was found
  #isRecorded = false; // the loss was passed on to the coordinator
  #askAt = Infinity;
  /** Rows that were missing when the leader last asked for the journal's end. Newer rows can lie beyond that end. */
  #missing: ReadonlySet<RowsEnd> = new Set();

  constructor(leader: Needs) {
    this.#leader = leader;
  }

  /** Whether the journal lacks rows that a commit refers to. Tasks with an id wait until it has them again. */
  get hasLost(): boolean {
    return this.#lost.size > 0;
  }

  /** A new owner has read the partition's last commit, which refers to these rows. */
  reported(partitionId: PartitionId, rows: RowsEnd): void {
    this.#newest.set(partitionId, rows);
    if (this.#leader.replica.ids.hasRead(rows)) return;
    this.#reported.set(partitionId, rows);
    this.#leader.ctx.emit({ type: "rows-awaited" });
  }

  /** Whether the index has the rows of every commit that owners of the topic's partitions reported. */
  isComplete(topicOf: PartitionId): boolean {
    if (this.#reported.size + this.#lost.size === 0) return true;
    const isOfTopic = (partitionId: PartitionId): boolean => topicIndexOf(partitionId) === topicIndexOf(topicOf);
    return !this.#reported.keys().some(isOfTopic) && !this.#lost.keys().some(isOfTopic);
  }

  /** Whether some watermark lags a commit, because the index lacks that commit's rows. */
  get holdsCommits(): boolean {
    return this.#commits.size > 0;
  }

  /** Returns whether the watermark may rise to this commit now. If not, `read` raises the watermark later. */
  passesOrQueues(partitionId: PartitionId, position: number, rows: RowsEnd): boolean {
    this.#newest.set(partitionId, rows);
    const waiting = this.#commits.get(partitionId) ?? [];
    if (waiting.length === 0 && this.#leader.replica.ids.hasRead(rows)) return true;
    // Keep the earlier commits: the watermark can rise to them before the index has the rows of this one.
    this.#commits.set(partitionId, [...waiting.slice(0, COMMITS_MAX - 1), { position, rows }]);
    return false;
  }

  noteCommittedRows(partitionId: PartitionId, { end }: RowsEnd): void {
    if (end > (this.#committedRowsEnd.get(partitionId)?.end ?? 0))
      this.#committedRowsEnd.set(partitionId, { end, since: this.#leader.ctx.now });
  }

  /**
   * Whether the index is about to read rows that a commit of this partition refers to. Lost rows count only for a
   * while.
   */
  isBehind(partitionId: PartitionId): boolean {
    const { ctx, replica } = this.#leader;
    const named = this.#committedRowsEnd.get(partitionId);
    return named !== undefined && named.end > replica.ids.readTo && ctx.now < named.since + ASK_AFTER_MS;
  }

  /** The journal lost records, perhaps also some that the index had read. */
  recheckAfterLoss(): void {
    for (const [partitionId, rows] of this.#newest) this.reported(partitionId, rows);
  }

  /** The index has read more rows. Returns whether tasks that waited may go on. */
  read(): boolean {
    const { ids } = this.#leader.replica;
    const before = this.#reported.size + this.#lost.size;
    // `hasRead` assumes that a very old record was read. A lost one must really be back, which `remembers` tests.
    for (const [partitionId, rows] of this.#lost) if (ids.remembers(rows)) this.#lost.delete(partitionId);
    if (this.#lost.size === 0 && this.#isRecorded) this.#record(null);
    for (const [partitionId, waiting] of this.#commits) {
      if (this.#lost.has(partitionId)) continue;
      const firstUnread = waiting.findIndex(({ rows }) => !ids.hasRead(rows));
      if (firstUnread === 0) continue;
      const due = firstUnread < 0 ? waiting : waiting.slice(0, firstUnread);
      if (firstUnread < 0) this.#commits.delete(partitionId);
      else this.#commits.set(partitionId, waiting.slice(firstUnread));
      this.#leader.passWatermark(partitionId, due.at(-1)!.position);
    }
    for (const [partitionId, rows] of this.#reported)
      if (!this.#lost.has(partitionId) && ids.hasRead(rows)) this.#reported.delete(partitionId);
    return this.#reported.size + this.#lost.size < before;
  }

  /** Asks for the journal's end if the index stays behind, to tell a slow index from lost rows. */
  advance(): void {
    const { ctx, epoch } = this.#leader;
    if (this.#lost.size > 0 && !this.#isRecorded && ctx.now >= this.#lostAt + GONE_AFTER_MS)
      this.#record([...this.#lost.values()].reduce((newest, rows) => (rows.end > newest.end ? rows : newest)));
    if (this.#commits.size === 0 && this.#reported.size === 0) this.#askAt = Infinity;
    else if (this.#askAt === Infinity) this.#askAt = ctx.now + ASK_AFTER_MS;
    else if (ctx.now >= this.#askAt) {
      this.#askAt = ctx.now + ASK_AFTER_MS;
      this.#missing = new Set(this.#waitedFor().map(([, rows]) => rows));
      ctx.emit({ type: "find-journal-end", epoch });
    }
  }

  /**
   * Has the loss written to the coordinator. A node that starts later cannot notice it itself once the journal has many
   * newer records. null: the journal has the record again.
   */
  #record(rows: RowsEnd | null): void {
    this.#isRecorded = rows !== null;
    this.#leader.ctx.emit({ type: "journal-lacks", rows });
  }

  #waitedFor(): readonly (readonly [PartitionId, RowsEnd])[] {
    const first = [...this.#commits].map(([partitionId, [waiting]]) => [partitionId, waiting!.rows] as const);
    return [...first, ...this.#reported];
  }

  /**
   * The result of "find-journal-end". Rows are lost if they lie beyond that end, or if another record has their offset.
   */
  checkAgainstJournalEnd(at: number): void {
    const { ids } = this.#leader.replica;
    const isLost = (rows: RowsEnd): boolean => rows.end > at || (rows.end <= ids.readTo && !ids.hasRead(rows));
    for (const [partitionId, rows] of this.#waitedFor()) {
      if (!this.#missing.has(rows) || !isLost(rows)) continue;
      if (this.#lost.size === 0) this.#lostAt = this.#leader.ctx.now;
      const finding =
        `The journal ends at ${at} and does not have this record. So tasks with an id wait, because nobody can tell ` +
        `whether they ran.`;
      this.#lost.raise(this.#leader.ctx, partitionId, rows, finding);
    }
  }
}
