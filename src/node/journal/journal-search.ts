/**
 * Searches the journal for an operator: what became of a task, and which tasks ended in a period. The journal can have
 * gigabytes and has no index on disk, so each search first narrows down where to read. There are three ways in:
 * - By a record's position (`findByPosition`): see `position-search.ts`.
 * - By task id (`findByIds`). The caller already has the journal offsets.
 * - By time and outcome (`page`, `backwards`). Blocks that cannot match are skipped, and the rest is bisected by time.
 *
 * Calls of `onFailed` and repeated follow-ups search by task id too. The leader's deduplication uses `journal-scan.ts`
 * instead. A search by position gives up after two seconds, and a page ends after half a second. `Journal` owns this
 * class and fills its `blocks`. `src/node/operations` and `RunningNode.history` call it.
 *
 * A row records how one task ended. Its `end` is its `JournalOutcome`, and a `TaskEnd` is a row as an operator sees it.
 * But `topic.ends()` returns the first and the end offset of the log.
 */
import {
  endName,
  JournalOutcome,
  isDeadOrParked,
  sideTopicForOutcome,
  type SideTopicKind,
} from "../../core/protocol/outcomes.ts";
import { findFirstRunOfRow } from "../../core/protocol/rows.ts";
import { findRunsOfRow, type LetterBatch } from "../../core/protocol/runs.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { operatorOf } from "../../core/protocol/operator.ts";
import {
  byTime,
  type HistoryPage,
  type HistoryCursor,
  type HistoryQuery,
  type PauseEntry,
} from "../../admin/api/history.ts";
import {
  type NamedPosition,
  isSecondHand,
  type DisplayOutcome,
  toDisplayOutcome,
  type TaskEnd,
} from "../../admin/api/task-end.ts";
import type { DirectTopic } from "../../backends/task-log/task-log.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import type { DecodedRecord } from "./format/journal-record.ts";
import { outcomeBit, type RowFilter, JournalBlocks, PAUSE_BIT } from "./journal-blocks.ts";
import { JournalReader, type LazyChunk } from "./journal-reader.ts";
import type { Chunk, OffsetRange } from "./journal-times.ts";
import {
  findRowIndex,
  type FoundRow,
  type PositionQuestion,
  PositionSearch,
  type PositionSources,
} from "./position-search.ts";
import { noteToDetails, type TaskDetails } from "../../admin/api/task-runs.ts";
import { noteAt } from "./format/journal-notes.ts";
import type { RecentRecords } from "./recent-records.ts";
import type { RecordCodec } from "./record-codec.ts";
import { RowOrigins } from "./row-origins.ts";
import { readRowNote } from "./journal-rows.ts";
import { effectIdOf, isReplayId, parseReplayId } from "../../tasks/records/replay-id.ts";
import type { TaskName } from "../../tasks/records/task-id.ts";

export interface JournalSearchOptions {
  readonly topic: DirectTopic;
  readonly group: string;
  readonly codec?: RecordCodec;
  readonly recent?: RecentRecords;
  readonly isCurrent?: PositionSources["isCurrent"];
  readonly isCheckpoint?: PositionSources["isCheckpoint"];
  /** Returns the rows that a snapshot has of an old record, or null. */
  readonly oldRecordAt?: (offset: number) => Promise<DecodedRecord | null>;
  /** Returns the topic that took this topic's dead or parked tasks at that time, or "" if it is not known. */
  readonly deadLetterTopicAt: (topic: string, kind: SideTopicKind, atMs: number) => string;
}

/** What a `TaskEnd` must not show. `error` is that of a dead or parked task's last run, or else "". */
export interface RowSource {
  readonly journalOffset: number;
  readonly error: string;
}

interface WantedEnds extends Pick<HistoryQuery, "topic" | "outcomes"> {
  readonly sinceMs?: number;
  readonly matches: (id: string) => boolean;
}

interface FoundEnds {
  readonly from: number;
  readonly records: Iterable<{ readonly offset: number; readonly atMs: number; readonly ends: readonly TaskEnd[] }>;
}

const SEARCH_MS = 2_000;
const PAGE_MS = 500;
const PAGE_TASKS_MAX = 1_000;
const SOON_READS = 4;

type Page = Omit<HistoryPage, "topics">;

export class JournalSearch {
  readonly blocks = new JournalBlocks();
  /** Knows the rows of decisions, and those that were read with `details`. */
  readonly origins = new RowOrigins();
  readonly #options: JournalSearchOptions;
  readonly #reader: JournalReader;

  constructor(options: JournalSearchOptions) {
    this.#options = options;
    this.#reader = new JournalReader(options.topic, options.group, options.codec);
  }

  /**
   * Returns the rows about the record at this position. `hasEnded`: false if the record may have no row yet, which keeps
   * the search short. `details` collects the notes of the rows.
   */
  async findByPosition(
    position: NamedPosition,
    hasEnded = true,
    details?: TaskDetails[],
    shortcuts: Pick<PositionQuestion, "findHints" | "rowsAt"> = {},
  ): Promise<readonly TaskEnd[]> {
    const found = await this.#searchPosition({ position, hasEnded, ...shortcuts });
    return found.map(({ record, rows, i }) => this.#describeRow(record, rows, i, details));
  }

  /** Tries the usual places of the position's rows, and returns `rowsAt` for further searches. */
  async locatePosition(position: NamedPosition, findHints: PositionQuestion["findHints"]): Promise<number[]> {
    const found = await this.#searchPosition({ position, hasEnded: false, findHints });
    return [...new Set(found.map(({ journalOffset }) => journalOffset))];
  }

  #searchPosition(question: PositionQuestion): Promise<readonly FoundRow[]> {
    const { isCurrent = () => true, isCheckpoint = () => false } = this.#options;
    return new PositionSearch(question, { reader: this.#reader, blocks: this.blocks, isCurrent, isCheckpoint }).run();
  }

  /**
   * Returns the rows of these task ids, in the order of the journal. `offsets`: the journal records that can have them,
   * in rising order. `sources` collects more about each row.
   */
  async findByIds(
    offsets: readonly number[],
    ids: readonly TaskName[],
    details?: TaskDetails[],
    sources: WeakMap<TaskEnd, RowSource> = new WeakMap(),
  ): Promise<readonly TaskEnd[]> {
    const found: TaskEnd[] = [];
    const wanted = new Map(
      [...Map.groupBy(ids, ({ topic }) => topic)].map(([topic, some]) => [topic, new Set(some.map(({ id }) => id))]),
    );
    const isWanted = (topic: string, id: string): boolean => wanted.get(topic)?.has(id) === true;
    await this.forEachRow(offsets, isWanted, ({ journalOffset, record, rows, i }) => {
      found.push(this.#describeRow(record, rows, i, details));
      const calls = isDeadOrParked(rows.ends[i] ?? JournalOutcome.executed) ? noteAt(rows.notes, i)?.calls : [];
      // Attempt 0 is a check.
      const [, , , , error = ""] = calls?.findLast(([, , attempt]) => attempt > 0) ?? [];
      sources.set(found.at(-1)!, { journalOffset, error });
    });
    return found.sort((a, b) => sources.get(a)!.journalOffset - sources.get(b)!.journalOffset);
  }

  /**
   * Calls `take` for the wanted rows in the journal records at these offsets, which must rise.
   *
   * The dedup index keeps only the first and the newest rows of an id. So after some retries, the two rows of a
   * dismissal evict that of the death, and the task would seem to wait for its next attempt. But the dismissal names
   * the record with that row, which is then read too, after the others.
   */
  async forEachRow(
    offsets: readonly number[],
    isWanted: (topic: string, id: string) => boolean,
    take: (row: FoundRow) => void,
  ): Promise<void> {
    const dismissedAt = new Set<number>();
    const read = async (some: readonly number[]): Promise<void> => {
      for await (const { offset, record } of this.recordsAt(some))
        for (const rows of record.rows)
          for (let i = 0; i < rows.ids.length; i++) {
            if (!isWanted(rows.topic, rows.ids[i]!)) continue;
            take({ journalOffset: offset, record, rows, i });
            if (rows.decision?.action === "dismiss") dismissedAt.add(rows.decision.since);
          }
    };
    await read(offsets);
    if (dismissedAt.size > 0) await read([...dismissedAt.difference(new Set(offsets))].sort((a, b) => a - b));
  }

  /** Returns the first rows of this task from the offset `from` on, if a few reads reach them. */
  findSoonAfter(from: number, task: TaskName, details?: TaskDetails[]): Promise<readonly TaskEnd[]> {
    return this.#findFirst(this.#reader.forwards({ from, to: Infinity }), task, details, SOON_READS);
  }

  /**
   * Returns the row of a task's move to `<topic>.later`, which can be a whole run after the offset `from`. Blocks without
   * moves are skipped. Nothing is read if the retention has passed `from`, because the row is then likely gone too.
   */
  async findMoveAfter(from: number, task: TaskName, details?: TaskDetails[]): Promise<readonly TaskEnd[]> {
    if (from < (await this.#options.topic.ends()).logStart) return [];
    const moves = { topic: task.topic, sinceMs: -Infinity, untilMs: Infinity, ends: buildOutcomeMask(["later"]) };
    return this.#findFirst(this.chunks({ from, to: Infinity }, moves, "forwards"), task, details);
  }

  /** Reads until it has a first-hand row of the task. */
  async #findFirst(
    chunks: AsyncIterable<Chunk>,
    { topic, id }: TaskName,
    details: TaskDetails[] | undefined,
    readsMax = Infinity,
  ): Promise<readonly TaskEnd[]> {
    const found: TaskEnd[] = [];
    const giveUpAt = performance.now() + SEARCH_MS;
    let reads = 0;
    for await (const { records } of chunks) {
      for (const { record } of records)
        for (const rows of record.rows)
          for (let i = 0; rows.topic === topic && i < rows.ids.length; i++)
            if (rows.ids[i] === id) found.push(this.#describeRow(record, rows, i, details));
      if (found.some((end) => !isSecondHand(end)) || ++reads === readsMax || performance.now() > giveUpAt) break;
    }
    return found;
  }

  /** Where the dead letter of the record at this position is, if its row is at one of these offsets, and says so. */
  async findLetterBatch(offsets: readonly number[], position: NamedPosition): Promise<LetterBatch | undefined> {
    for await (const { record } of this.recordsAt(offsets))
      for (const rows of record.rows) {
        const i = findRowIndex(rows, position);
        const batch = i < 0 ? undefined : noteAt(rows.notes, i)?.letter;
        if (batch !== undefined) return batch;
      }
    return undefined;
  }

  /** Yields the records at these offsets. One that the retention has deleted comes from a snapshot, or is left out. */
  async *recordsAt(offsets: readonly number[]): AsyncGenerator<Chunk["records"][number]> {
    let chunk: LazyChunk = { from: 0, to: 0, recordAt: () => null };
    for (const offset of offsets) {
      const kept = await this.#options.recent?.get(offset);
      if (!kept && offset >= 0 && (offset < chunk.from || offset >= chunk.to))
        chunk = await this.#reader.chunkWith(offset);
      const record = kept ?? chunk.recordAt(offset) ?? (await this.#options.oldRecordAt?.(offset));
      if (record) yield { offset, record };
    }
  }

  /** Returns the cell's oldest record that the journal still has. */
  async firstRecord(): Promise<DecodedRecord | undefined> {
    const { logStart, logEnd } = await this.#options.topic.ends();
    for await (const { records } of this.#reader.forwards({ from: logStart, to: logEnd }))
      if (records[0] !== undefined) return records[0].record;
    return undefined;
  }

  /** Returns the oldest record, and whether the journal has had older ones. */
  async beginning(): Promise<{ readonly first: DecodedRecord | undefined; readonly hasLostOlder: boolean }> {
    const first = await this.firstRecord();
    const { logStart } = await this.#options.topic.ends();
    // A copy on another cluster begins at offset 0, but its first record still says how many ids came before it.
    return { first, hasLostOlder: logStart > 0 || (first?.named ?? 0) > 0 };
  }

  /** Returns one page of finished tasks, and where the next page begins. */
  async page(question: HistoryQuery): Promise<Page> {
    // `page` is the cursor. `newest` asks for that many of the newest tasks; with 0, the pages go forwards in time.
    const { topic, sinceMs, untilMs, page, newest = 0 } = question;
    const within = { topic, sinceMs, untilMs, ends: buildOutcomeMask(question.outcomes) };
    const pauses: PauseEntry[] = [];
    const found = await (newest === 0
      ? this.#pageAfter(page, within, pauses)
      : this.#pageBefore(page, within, newest, pauses));
    return { ...found, tasks: found.tasks.toSorted(byTime), ...(pauses.length > 0 && { pauses }) };
  }

  /** How many bytes all searches together have read. */
  get bytesRead(): number {
    return this.#reader.bytesRead;
  }

  /** Yields the records below offset `to`, the newest first, one read at a time. */
  async *backwards(
    { topic, outcomes, sinceMs = -Infinity, matches }: WantedEnds,
    to: number,
  ): AsyncGenerator<FoundEnds> {
    const within = { topic, sinceMs, untilMs: Infinity, ends: buildOutcomeMask(outcomes) };
    for await (const { from, records } of this.chunks({ from: 0, to }, within, "backwards")) {
      const found = records
        .toReversed()
        .values()
        .map(({ offset, record }) => {
          const rows = rowsWithin(record, within).filter(([{ ids }, i]) => matches(ids[i] ?? ""));
          return { offset, atMs: record.atMs, ends: rows.map(([some, i]) => this.#describeRow(record, some, i)) };
        });
      yield { from, records: found };
    }
  }

  async #pageAfter(page: HistoryCursor, within: RowFilter, pauses: PauseEntry[]): Promise<Page> {
    const tasks: TaskEnd[] = [];
    const endsAt = performance.now() + PAGE_MS;
    for await (const { to, records } of this.chunks({ from: page.from, to: Infinity }, within, "forwards")) {
      for (const { offset, record } of records) {
        addPause(pauses, record, within);
        const rows = rowsWithin(record, within);
        const skip = offset === page.from ? page.skip : 0;
        const room = skip + PAGE_TASKS_MAX - tasks.length;
        for (const [some, i] of rows.slice(skip, room)) tasks.push(this.#describeRow(record, some, i));
        if (rows.length > room) return { tasks, next: { from: offset, skip: room } };
      }
      if (tasks.length >= PAGE_TASKS_MAX || performance.now() >= endsAt) return { tasks, next: { from: to, skip: 0 } };
    }
    return { tasks, next: null };
  }

  /**
   * Returns the newest `wanted` tasks before `page`, or more. It takes whole records, and one read more than it needs,
   * because the records of different nodes are not in the order of their times.
   */
  async #pageBefore(page: HistoryCursor, within: RowFilter, wanted: number, pauses: PauseEntry[]): Promise<Page> {
    const found: TaskEnd[][] = [];
    let count = 0;
    const endsAt = performance.now() + PAGE_MS;
    const pageFrom = (from: number): Page => ({
      tasks: found.toReversed().flat(),
      next: from === 0 ? null : { from, skip: 0 },
    });
    for await (const { from, records } of this.chunks({ from: 0, to: page.from || Infinity }, within, "backwards")) {
      const hadEnough = count >= wanted;
      for (const { offset, record } of records.toReversed()) {
        addPause(pauses, record, within);
        const rows = rowsWithin(record, within);
        found.push(rows.map(([some, i]) => this.#describeRow(record, some, i)));
        count += rows.length;
        if (count >= PAGE_TASKS_MAX) return pageFrom(offset);
      }
      if (hadEnough || performance.now() >= endsAt) return pageFrom(from);
    }
    return pageFrom(0);
  }

  /** Reads the pieces of `range` that can have such rows. */
  async *chunks(range: OffsetRange, within: RowFilter, direction: "forwards" | "backwards"): AsyncGenerator<Chunk> {
    const { logStart, logEnd } = await this.#options.topic.ends();
    const begin = Math.max(logStart, range.from);
    const end = range.to;
    const parts = this.blocks.partsWithin(within, logEnd).filter(({ from, to }) => from < end && to > begin);
    for (const part of direction === "forwards" ? parts : parts.toReversed()) {
      const kept = { ...part, from: Math.max(part.from, logStart) };
      const { from, to } = await this.blocks.times.narrow(kept, within, (offset) => this.#reader.read(offset));
      yield* this.#reader[direction]({ from: Math.max(from, begin), to: Math.min(to, end) });
    }
  }

  /** Describes row `i` for an operator. */
  #describeRow(record: DecodedRecord, rows: NamedRows, i: number, details?: TaskDetails[]): TaskEnd {
    const { node, atMs, dedupEpoch } = record;
    const { topic, partition, offsets, agoMs, attempts, runMs, ids, decision, topicGeneration } = rows;
    const end = rows.ends[i] ?? JournalOutcome.executed;
    const name = endName(end);
    // For a duplicate or a conflict: the executed record with the same task id.
    const first = findFirstRunOfRow(rows, i);
    const deadLetterKind = sideTopicForOutcome(end);
    const runs = findRunsOfRow(rows.runs, i);
    // True if the task moved to `<topic>.later`. The row's note then says why, and until when.
    const isMove = end === JournalOutcome.postponed || end === JournalOutcome.postponedUnclear;
    const mayBeAborted = end === JournalOutcome.poison || end === JournalOutcome.hanging;
    const { abortedBy, abortedWhy } = (mayBeAborted ? noteAt(rows.notes, i) : undefined) ?? {};
    const trigger = partition >= LATER_FROM ? noteAt(rows.notes, i)?.trigger : undefined;
    const { takenBack, stopped } = (isDeadOrParked(end) ? noteAt(rows.notes, i) : undefined) ?? {};
    const note = details !== undefined || isMove ? readRowNote(record, rows, i) : undefined;
    if (note) details?.push(noteToDetails(note, topic, node));
    const [reason, dueAtMs] = (isMove ? note?.moved : undefined) ?? [];
    const described: TaskEnd = {
      topic,
      partition,
      offset: offsetAt(offsets, i),
      ...(dedupEpoch > 0 && { dedupEpoch }),
      ...(topicGeneration !== undefined && { topicGeneration }),
      taskId: ids[i] || null,
      ...(isReplayId(ids[i] ?? "") && { replay: describeReplay(ids[i]!) }),
      outcome: toDisplayOutcome(name),
      end: name,
      node,
      at: formatTime(atMs - (agoMs[i] ?? 0)),
      attempts: Math.max(attempts[i] ?? 1, end === JournalOutcome.checked ? (runs?.count ?? 0) : 0),
      ...(runs && { runs }),
      ...(rows.reranAfterUnknown?.includes(i) && { reranAfterUnknown: true }),
      ...(end === JournalOutcome.executed && noteAt(rows.notes, i)?.skipped === true && { handlerSkipped: true }),
      ...(end === JournalOutcome.parked &&
        noteAt(rows.notes, i)?.calls?.at(-1)?.[3] === "executed" && { checkFound: true }),
      ...(end === JournalOutcome.duplicate && noteAt(rows.notes, i)?.coalesced === true && { coalesced: true }),
      tookMs: end === JournalOutcome.executed ? (runMs[i] ?? 0) : null,
      first:
        first === null
          ? null
          : { partition: first.partition, offset: first.offset, at: first.atMs === 0 ? null : formatTime(first.atMs) },
      letterTopic: deadLetterKind === undefined ? "" : this.#options.deadLetterTopicAt(topic, deadLetterKind, atMs),
      ...(reason && { moved: { reason, dueAt: dueAtMs === undefined ? null : formatTime(dueAtMs) } }),
      ...(abortedBy !== undefined && { abortedBy }),
      ...(abortedWhy !== undefined && { abortedWhy }),
      ...(trigger && { trigger }),
      ...(takenBack && { takenBack: operatorOf(takenBack) }),
      ...(stopped && { stopped: operatorOf(stopped) }),
      ...(decision && { ...operatorOf(decision), action: decision.action }),
      ...(decision?.isForced && { forced: true }),
    };
    if (details !== undefined || decision) this.origins.note(described, rows, i);
    return described;
  }
}

function describeReplay(id: string): NonNullable<TaskEnd["replay"]> {
  return { of: parseReplayId(id).firstId, effectId: effectIdOf(id) };
}

function formatTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Returns the mask of the journal outcomes that are shown as these outcomes. With none, all bits are set. */
function buildOutcomeMask(outcomes: readonly DisplayOutcome[]): number {
  if (outcomes.length === 0) return -1;
  const ends = Object.values(JournalOutcome).filter((end) => outcomes.includes(toDisplayOutcome(endName(end))));
  return ends.reduce<number>((bits, end) => bits | outcomeBit(end), 0);
}

type Row = readonly [rows: NamedRows, i: number];

export function rowsWithin({ atMs, rows }: DecodedRecord, { topic, ends, sinceMs, untilMs }: RowFilter): Row[] {
  const found: Row[] = [];
  for (const some of rows) {
    if (topic !== "" && some.topic !== topic) continue;
    for (let i = 0; i < some.offsets.count; i++) {
      if ((outcomeBit(some.ends[i] ?? JournalOutcome.executed) & ends) === 0) continue;
      const endedMs = atMs - (some.agoMs[i] ?? 0);
      if (endedMs >= sinceMs && endedMs <= untilMs) found.push([some, i]);
    }
  }
  return found;
}

function addPause(pauses: PauseEntry[], { pause }: DecodedRecord, within: RowFilter): void {
  const { topic, ends, sinceMs, untilMs } = within;
  if (pause === undefined || (ends & PAUSE_BIT) === 0 || (topic !== "" && pause.topic !== topic)) return;
  if (pause.at >= sinceMs && pause.at <= untilMs) pauses.push({ ...pause, at: formatTime(pause.at) });
}
