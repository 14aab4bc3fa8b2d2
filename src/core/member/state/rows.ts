/**
 * Writes a row into the journal for each finished task. The journal is a Kafka topic that says how each task ended, and
 * the cell finds duplicates by it.
 *
 * Suppose that a node committed offset 7, and died before it wrote the row. Kafka would never deliver 7 again, no row
 * would ever be written, and a duplicate of the task would run. So the order is fixed (J2):
 *
 * 1. `ended` collects the task. Rows are batched for `rowDelayMs`, or for longer if nobody waits for them. If
 *    a client waits for one of them, they are due at once.
 * 2. `advance` writes all collected rows. Only one write is in flight, and it is repeated until it is acknowledged.
 * 3. `takeWriteResult` passes the rows to their partitions, whose commits can then pass the tasks.
 *
 * Invariant: a task counts as committable only after the journal has acknowledged its row, and only in the assignment
 * in which the write began.
 *
 * Rows with a task id serve deduplication. *Plain* rows, without one, are only for operators who look a task up. They
 * are kept apart, because they need no hashes. `MemberState.ended` calls `ended`, and `Member` calls the other two.
 *
 * Rows are stored in columns (`JournalRows`), and a column stays empty if all its values are the default. `ends` has
 * the outcomes, and is empty if all tasks were executed. A *decision* is an operator's request, such as a cancel.
 */
import { NO_BYTES, NO_NUMBERS, NO_WORDS } from "../../protocol/empty-columns.ts";
import type { EventOf } from "../../protocol/events.ts";
import { isLater, type PartitionId } from "../../protocol/identity.ts";
import { allowsPreReservation } from "../../protocol/settings.ts";
import { type Decision, isAwaited } from "../../protocol/decisions.ts";
import { JournalOutcome } from "../../protocol/outcomes.ts";
import {
  pushFirstRun,
  hasFirstRun,
  NO_ROWS,
  type FirstRun,
  type JournalRows,
  type RowsEnd,
} from "../../protocol/rows.ts";
import { packRuns } from "../../protocol/runs.ts";
import { fillByRange, offsetAt, packAnyOrder, packRanges } from "../../protocol/offsets.ts";
import { PositionMap } from "../../collections/position-map.ts";
import { isDeadOrDelayed, type PositionedTask, LocalTaskState, UNKNOWN_TASK } from "../partition/task-life.ts";
import type { PartitionState } from "../partition/partition-state.ts";
import { GONE_AFTER_MS, LostRows } from "../../journal/lost-rows.ts";
import type { SharedState } from "../shared-state.ts";
import { AwaitedIds } from "./awaited-ids.ts";

const LOST = "The journal does not have this record. So this partition's commits cannot pass tasks with an id.";
const WRITE_AGAIN_MS = 500;
const ROWS_MAX = 2_048;
/** Rows without a task id can wait this many times `rowDelayMs`, because only the next commit needs them. */
const PLAIN_LONGER = 3;
/**
 * The factor for *lazy* rows, for which nobody waits: those of executed tasks in a topic with a check (the user's
 * function that says whether a task was done), while the partition has a backlog, or its commits are deferred anyway
 * (rule C3). After a crash, each unwritten one costs a check.
 */
const LAZY_LONGER = 20;
const LAZY_ROWS_MAX = 512;
/** If all tasks ended this shortly before their journal record was written, the record's time is exact enough. */
const SHORTLY_MS = 100;

const NOT_KNOWN: FirstRun = { partition: 0, offset: 0, atMs: 0, payloadHi: 0, payloadLo: 0 };

/** Tasks at consecutive offsets that ended with the same outcome and run time, at the same moment. */
interface EndedRange {
  readonly offset: number;
  count: number;
  readonly end: JournalOutcome;
  readonly runMs: number;
  readonly at: number;
}

/** Up to `ROWS_MAX` tasks that ended and have no row yet, in the order in which they ended. */
interface EndedTasks {
  readonly partitionId: PartitionId;
  readonly hasId: boolean;
  readonly ranges: EndedRange[];
  count: number;
}

interface Draft extends JournalRows {
  attempts: Uint8Array;
  firsts: Float64Array;
  readonly ids: (string | null)[];
}

interface Writing {
  readonly rows: readonly JournalRows[];
  /** The number of the assignment in which the write began. */
  readonly ownership: number;
  againAt: number; // when a failed write is repeated; Infinity while it is in flight
}

/** The rows of one partition in one write. They are many if each is that of a decision. */
interface Written {
  readonly partitionId: PartitionId;
  readonly rows: JournalRows[];
  readonly hasId: boolean;
  readonly at: RowsEnd;
  readonly ownership: number;
}

/** Lets the partition commit the tasks of these rows. `at`: where the journal has them. */
function takeWritten(partition: PartitionState, { offsets, ends, decision }: JournalRows, at: RowsEnd): void {
  // The row of an operator's decision makes no task committable. A rerun can end before its announcement is
  // acknowledged, and it needs a row of its own then (J2).
  if (decision !== undefined) return partition.commits.takeRows(at);
  partition.recorded(offsets, at);
  for (let i = 0; i < ends.length; i++) {
    if (ends[i] === JournalOutcome.executed) continue;
    const offset = offsetAt(offsets, i);
    // The leader must learn when a commit marks such a task as final: only then may its record in the side topic run.
    if (isDeadOrDelayed(partition.stateOf(offset))) partition.commits.dead.push(offset);
  }
}

/**
 * A dismissal has no effect on its id, so the leader need not have read its result (J14). A row can wait for its write
 * beyond a rebalance, and a truncated log can have another record at its offset by then. So the decision is compared.
 */
function endsDismissal({ requeued }: PartitionState, { ends, offsets, decision }: JournalRows): boolean {
  return ends[0] === JournalOutcome.dismissed && requeued.decisionAt(offsets.base) === decision;
}

function hasLazyRows({ ctx, partitions, slots }: SharedState, partitionId: PartitionId): boolean {
  const partition = partitions.get(partitionId);
  // The next task of a key can wait for a commit (R26), and so for a row.
  if (partition?.keys !== null || isLater(partitionId) || slots.of(partitionId).share !== null) return false;
  const topic = ctx.topic(partitionId);
  const hasBacklog = partition.fetchPosition < partition.log.end || partition.lanes.untried >= LAZY_ROWS_MAX;
  return partition.preReservation.isLazy || (hasBacklog && topic.hasCheck && allowsPreReservation(topic));
}

/**
 * At most this many rows of cancelled tasks wait for the journal's acknowledgement. Slots set the pace of other rows, but
 * one marker can end all fetched tasks at once. To build, write and read so many rows would block every node's loop.
 */
const CANCELS_UNWRITTEN_MAX = 4_096;

export class Rows {
  /** Raises an alarm for each partition whose last commit refers to a record that the journal has lost. */
  readonly lost = new LostRows();
  /** By partition: since when the journal record that its last commit refers to has been missing. */
  readonly #lackingSince = new Map<PartitionId, number>();
  readonly #state: SharedState;
  readonly #ended = new Map<PartitionId, Record<"plain" | "withIds", EndedTasks[]>>();
  /** The group to which the last task was added. The next one usually belongs there too. */
  #lastGroup: EndedTasks | null = null;
  /** For duplicates and conflicts: the record with the same task id that came first. */
  readonly #firsts = new PositionMap<FirstRun>();
  /** The records whose rows in the next write get the mark `aborted`. */
  readonly #aborted = new PositionMap<true>();
  /** The rows that `endedAs` has built. */
  readonly #others: JournalRows[] = [];
  /** The journal has these rows, but their tasks cannot be committed yet: see `#applyWritten`. */
  readonly #written: Written[] = [];
  /** How many rows wait for the next write. */
  #count = 0;
  #cancelsUnwritten = 0;
  #writing: Writing | null = null;
  #number = 0; // of the last write
  #hasIds = false;
  #isLazy = true;
  readonly #awaitedIds = new AwaitedIds();
  /** A client or the sender of a decision waits for one of the rows. */
  #isAwaited = false;
  #writtenAt = -Infinity;

  constructor(state: SharedState) {
    this.#state = state;
  }

  /** Above 0 while finished tasks cannot be committed because of their rows. */
  get waiting(): number {
    return this.#count + this.#written.length + (this.#writing === null ? 0 : 1);
  }

  /**
   * Whether the last commit before a rebalance should wait for rows. The whole group waits with it. A node that has just
   * started applies written rows only after it has read the journal, which can take many seconds. So it leaves these
   * tasks to the next owner, whom the leader tells how they ended. A draining node may have no successor, and waits.
   */
  get delaysLastCommit(): boolean {
    const { ids, draining } = this.#state;
    return this.waiting > (ids.isReplaying && !draining ? this.#written.length : 0);
  }

  /** How many more tasks with a cancel marker may get their rows now. */
  get roomForCancels(): number {
    return CANCELS_UNWRITTEN_MAX - this.#cancelsUnwritten;
  }

  get canWait(): boolean {
    return this.#count === 0 || this.#isLazy;
  }

  /** Whether some written rows cannot be applied until this node has read more of the journal. */
  get awaitJournal(): boolean {
    return this.#written.length > 0;
  }

  /** `hasId`: the row has a task id. Takes numbers, not an object, because it runs for each task. */
  ended(partitionId: PartitionId, offset: number, outcome: JournalOutcome, runMs: number, hasId: boolean): void {
    let tasks = this.#lastGroup;
    if (tasks?.partitionId !== partitionId || tasks.hasId !== hasId || tasks.count === ROWS_MAX)
      tasks = this.#lastGroup = this.#withRoom(partitionId, hasId);
    const { now } = this.#state.ctx;
    const last = tasks.count === 0 ? null : tasks.ranges[tasks.ranges.length - 1]!;
    tasks.count++;
    this.#count++;
    if (hasId && !this.#awaitedIds.isEmpty) this.#isAwaited ||= this.#hasAwaitedId(partitionId, offset);
    if (last?.end === outcome && last.offset + last.count === offset && last.runMs === runMs && last.at === now) {
      last.count++;
      return;
    }
    tasks.ranges.push({ offset, count: 1, end: outcome, runMs, at: now });
    if (hasId) this.#hasIds = true;
    if (outcome === JournalOutcome.postponed && this.#state.partitions.get(partitionId)?.requeued.decisionAt(offset))
      this.#isAwaited = true;
    this.#isLazy &&= outcome === JournalOutcome.executed && hasLazyRows(this.#state, partitionId);
  }

  /** A short task often ends before this node hears that a client waits for it. So its row may be here already. */
  awaitIds(hashes: Uint32Array): void {
    this.#awaitedIds.add(hashes, this.#state.ctx.now);
    this.#isAwaited ||= this.#awaitedIds.findIn(this.#others).length > 0;
    for (const [partitionId, { withIds }] of this.#ended)
      for (const { offset, count } of withIds.flatMap(({ ranges }) => ranges))
        for (let i = 0; i < count && !this.#isAwaited; i++)
          this.#isAwaited = this.#hasAwaitedId(partitionId, offset + i);
  }

  #hasAwaitedId(partitionId: PartitionId, offset: number): boolean {
    const { partitions, revoked } = this.#state;
    const partition = partitions.get(partitionId);
    if (partition !== undefined && partition.stateOf(offset) !== LocalTaskState.absent)
      return this.#awaitedIds.has(partition.hashes[2 * partition.slot(offset) + 1]!);
    return this.#awaitedIds.has((revoked.get(partitionId, offset) ?? UNKNOWN_TASK).hashLo);
  }

  #withRoom(partitionId: PartitionId, hasId: boolean): EndedTasks {
    let here = this.#ended.get(partitionId);
    if (here === undefined) this.#ended.set(partitionId, (here = { plain: [], withIds: [] }));
    const parts = hasId ? here.withIds : here.plain;
    if (parts.length === 0 || parts.at(-1)!.count === ROWS_MAX)
      parts.push({ partitionId, hasId, ranges: [], count: 0 });
    return parts.at(-1)!;
  }

  /**
   * Like `ended`, but the caller brings the facts: for tasks that this node may have forgotten, and for the decisions
   * of operators. All tasks must be of one partition.
   */
  endedAs(all: readonly PositionedTask[], outcome: JournalOutcome, decision?: Decision): void {
    for (let from = 0; from < all.length; from += ROWS_MAX) {
      const tasks = all.slice(from, from + ROWS_MAX);
      const hashes = new Uint32Array(2 * tasks.length);
      const payloads = new Uint32Array(2 * tasks.length);
      for (let i = 0; i < tasks.length; i++) {
        const task = tasks[i]!;
        setPair(hashes, i, task.hashHi, task.hashLo);
        if (decision?.isMark) setPair(payloads, i, task.payloadHi, task.payloadLo);
      }
      this.#others.push({
        partitionId: tasks[0]!.partitionId,
        offsets: packAnyOrder(tasks.map(({ offset }) => offset)),
        ends: new Uint8Array(tasks.length).fill(outcome),
        attempts: NO_BYTES,
        runMs: NO_WORDS,
        agoMs: NO_WORDS,
        hashes,
        payloads,
        ids: tasks.map(({ id }) => id),
        firsts: NO_NUMBERS,
        decision,
      });
    }
    this.#count += all.length;
    if (decision?.isMark) this.#cancelsUnwritten += all.length;
    this.#hasIds = true;
    this.#isLazy = false;
    this.#isAwaited ||= isAwaited(decision) || all.some(({ hashLo }) => this.#awaitedIds.has(hashLo));
  }

  /** The row of a duplicate or a conflict names the record that came first. */
  cameFirst(partitionId: PartitionId, offset: number, first: FirstRun): void {
    this.#firsts.set(partitionId, offset, first);
  }

  /** Marks the row that was just added for this record: see `JournalRows.aborted`. */
  markAborted(partitionId: PartitionId, offset: number): void {
    this.#aborted.set(partitionId, offset, true);
  }

  advance(): void {
    const { ctx } = this.#state;
    if (this.#written.length > 0) this.#applyWritten();
    if (this.#writing !== null) {
      if (this.#writing.againAt <= ctx.now) this.#write(this.#writing.rows, this.#writing.ownership);
    } else if (this.#count > 0 && this.#isDue()) this.#write(this.#take(), this.#state.group.ownership);
  }

  #isDue(): boolean {
    const { ctx, group, draining } = this.#state;
    if (group.barrier || draining || this.#isAwaited) return true;
    const { rowDelayMs, uncommittedSpanMax } = ctx.settings;
    if (this.#count >= uncommittedSpanMax / 2) return true; // a partition that cannot commit pauses at that limit
    if (this.#isLazy && this.#count < LAZY_ROWS_MAX) return ctx.now >= this.#writtenAt + LAZY_LONGER * rowDelayMs;
    return ctx.now >= this.#writtenAt + (this.#hasIds ? rowDelayMs : PLAIN_LONGER * rowDelayMs);
  }

  #write(rows: readonly JournalRows[], ownership: number): void {
    const { ctx } = this.#state;
    this.#writtenAt = ctx.now;
    this.#writing = { rows, ownership, againAt: Infinity };
    ctx.emit({ type: "write-rows", number: ++this.#number, rows });
  }

  /** Returns the rows that the journal has acknowledged with this result. */
  takeWriteResult({ number, rows: at }: EventOf<"rows-written">): readonly JournalRows[] {
    const writing = this.#writing;
    if (writing === null || number !== this.#number) return [];
    if (at === null) {
      writing.againAt = this.#state.ctx.now + WRITE_AGAIN_MS;
      return [];
    }
    this.#writing = null;
    if (!this.#awaitedIds.isEmpty) this.#announceWritten(writing.rows);
    // Any partition may have waited for room.
    if (this.roomForCancels <= 0) for (const partition of this.#state.partitions.values()) partition.touch();
    for (const rows of writing.rows) {
      if (rows.decision?.isMark) this.#cancelsUnwritten -= rows.offsets.count;
      const { partitionId } = rows;
      const hasId = rows.ids.length > 0;
      const last = this.#written.at(-1);
      if (last?.at === at && last.partitionId === partitionId && last.hasId === hasId) last.rows.push(rows);
      else this.#written.push({ partitionId, rows: [rows], hasId, at, ownership: writing.ownership });
    }
    this.#applyWritten();
    return writing.rows;
  }

  #announceWritten(rows: readonly JournalRows[]): void {
    const { ctx } = this.#state;
    const hashes = this.#awaitedIds.findIn(rows);
    if (hashes.length > 0) ctx.emit({ type: "awaited-ids-written", hashes });
    this.#awaitedIds.expire(ctx.now);
  }

  /**
   * Passes acknowledged rows to their partitions. Each commit stores the position of the newest journal record with
   * rows of its partition, and replaces the commit before it. If the journal had lost the old record, nobody would
   * notice that any more (J10). So rows with task ids wait here until this node has read the old record in the journal.
   */
  #applyWritten(): void {
    const { ctx, ids } = this.#state;
    const lacking = new Map<PartitionId, RowsEnd>();
    for (const written of this.#written.splice(0)) {
      const { partitionId, hasId, at, ownership } = written;
      const partition = this.#state.partitions.get(partitionId);
      if (partition?.ownership !== ownership) continue;
      if (!hasId || ids.hasRead(partition.commits.journalEnd)) {
        partition.touch();
        for (const rows of written.rows) {
          takeWritten(partition, rows, hasId ? at : NO_ROWS);
          if (rows.decision?.isMark) this.#state.cancelled(partition, rows);
          else if (endsDismissal(partition, rows)) this.#state.finishDecision(partition, rows.offsets.base);
        }
        continue;
      }
      this.#written.push(written);
      // The node has read past that record without finding it.
      if (partition.commits.journalEnd.end <= ids.readTo) lacking.set(partitionId, partition.commits.journalEnd);
    }
    for (const partitionId of this.#lackingSince.keys()) {
      if (lacking.has(partitionId)) continue;
      this.#lackingSince.delete(partitionId);
      this.lost.delete(partitionId);
    }
    for (const [partitionId, journalEnd] of lacking) {
      const since = this.#lackingSince.getOrInsert(partitionId, ctx.now);
      if (ctx.now >= since + GONE_AFTER_MS) this.lost.raise(ctx, partitionId, journalEnd, LOST);
    }
  }

  #take(): JournalRows[] {
    const taken: JournalRows[] = this.#others.splice(0);
    for (const { plain, withIds } of this.#ended.values())
      for (const tasks of [...plain, ...withIds]) taken.push(this.#buildRows(tasks));
    this.#ended.clear();
    this.#lastGroup = null;
    this.#count = 0;
    this.#hasIds = this.#isAwaited = false;
    this.#isLazy = true;
    if (this.#aborted.size === 0) return taken;
    const marked = taken.map((rows) => this.#withAborted(rows));
    this.#aborted.clear();
    return marked;
  }

  #withAborted(rows: JournalRows): JournalRows {
    const aborted = rows.ends.map((_, i) => (this.#aborted.get(rows.partitionId, offsetAt(rows.offsets, i)) ? 1 : 0));
    return aborted.includes(1) ? { ...rows, aborted } : rows;
  }

  #buildRows(tasks: EndedTasks): JournalRows {
    const { partitionId, ranges, count, hasId } = tasks;
    const { now } = this.#state.ctx;
    const words = (isNeeded: boolean, valueOf: (range: EndedRange) => number): Uint32Array =>
      isNeeded ? fillByRange(new Uint32Array(count), ranges, valueOf) : NO_WORDS;
    const haveSucceeded = ranges.every(({ end }) => end === JournalOutcome.executed);
    const haveRunTimes = ranges.some(({ runMs }) => runMs >= 1);
    const rows: Draft = {
      partitionId,
      offsets: packRanges(ranges),
      ends: haveSucceeded ? NO_BYTES : fillByRange(new Uint8Array(count), ranges, ({ end }) => end),
      attempts: NO_BYTES,
      runMs: words(haveRunTimes, ({ runMs }) => runMs),
      agoMs: words(now - ranges[0]!.at > SHORTLY_MS, ({ at }) => now - at),
      hashes: hasId ? new Uint32Array(2 * count) : NO_WORDS,
      payloads: hasId ? new Uint32Array(2 * count) : NO_WORDS,
      ids: [],
      firsts: NO_NUMBERS,
    };
    this.#addTasks(rows);
    if (this.#firsts.size > 0) rows.firsts = this.#takeFirsts(rows);
    return this.#withRuns(rows);
  }

  /** Fills in the attempts, ids and hashes, from the partition or from what was kept of it after a rebalance. */
  #addTasks(rows: Draft): void {
    const { partitionId, offsets, ends, hashes, payloads, ids } = rows;
    const partition = this.#state.partitions.get(partitionId);
    if (hashes.length > 0) ids.length = offsets.count;
    for (let i = 0; i < offsets.count; i++) {
      const offset = offsetAt(offsets, i);
      const isHere = partition !== undefined && partition.stateOf(offset) !== LocalTaskState.absent;
      const kept = isHere ? null : (this.#state.revoked.get(partitionId, offset) ?? UNKNOWN_TASK);
      const attempts = (kept?.attempts ?? partition!.attemptsOf(offset)) + successesAt(ends, i);
      if (attempts !== 1) {
        if (rows.attempts.length === 0) rows.attempts = new Uint8Array(offsets.count).fill(1);
        rows.attempts[i] = Math.min(255, attempts);
      }
      if (hashes.length === 0) continue;
      ids[i] = kept === null ? partition!.idOf(offset) : kept.id;
      if (kept === null) {
        copyPair(partition!.hashes, partition!.slot(offset), hashes, i);
        if (partition!.payloads.length > 0) copyPair(partition!.payloads, partition!.slot(offset), payloads, i);
      } else {
        setPair(hashes, i, kept.hashHi, kept.hashLo);
        setPair(payloads, i, kept.payloadHi, kept.payloadLo);
      }
    }
  }

  #takeFirsts({ partitionId, offsets, ends }: JournalRows): Float64Array {
    const firsts: number[] = [];
    for (let i = 0; i < ends.length; i++) {
      if (!hasFirstRun(ends[i]!)) continue;
      pushFirstRun(firsts, this.#firsts.get(partitionId, offsetAt(offsets, i)) ?? NOT_KNOWN);
      this.#firsts.delete(partitionId, offsetAt(offsets, i));
    }
    return new Float64Array(firsts);
  }

  /** Adds the counts of earlier runs and checks, and marks the tasks that may have run twice. */
  #withRuns(rows: JournalRows): JournalRows {
    const { partitionId, offsets, ends } = rows;
    const { ctx, partitions, revoked, table } = this.#state;
    const known = partitions.get(partitionId)?.waits.runs;
    if (known?.size === 0 && ends.length === 0 && !revoked.partitions.has(partitionId)) return rows;
    const runsUnknown = ctx.topic(partitionId).onUnknown === "execute";
    const words: number[] = [];
    const reran: number[] = [];
    for (let i = 0; i < offsets.count; i++) {
      const offset = offsetAt(offsets, i);
      const runs = known?.get(offset) ?? revoked.get(partitionId, offset)?.runs;
      if (runs) words.push(i, ...packRuns({ ...runs, count: runs.count + successesAt(ends, i) }));
      // The node that has counted the runs may have died before its own row.
      const reranElsewhere =
        runsUnknown &&
        ends[i] === JournalOutcome.executedElsewhere &&
        table.partitions.get(partitionId)?.wasExecutedInDoubt(offset);
      if (runs?.afterUnknown || reranElsewhere) reran.push(i);
    }
    return {
      ...rows,
      ...(words.length > 0 && { runs: new Uint32Array(words) }),
      ...(reran.length > 0 && { reranAfterUnknown: new Uint32Array(reran) }),
    };
  }
}

/** 1 if the task at this index was executed, else 0. A successful attempt is in none of the task's counts yet. */
function successesAt(ends: Uint8Array, i: number): number {
  return ends.length === 0 || ends[i] === JournalOutcome.executed ? 1 : 0;
}

function copyPair(source: Uint32Array, from: number, target: Uint32Array, to: number): void {
  setPair(target, to, source[2 * from]!, source[2 * from + 1]!);
}

function setPair(pairs: Uint32Array, index: number, hi: number, lo: number): void {
  pairs[2 * index] = hi;
  pairs[2 * index + 1] = lo;
}
