/**
 * Finds the journal's rows about the record at a position, for `JournalSearch`. `JournalBlocks` names the blocks that can
 * have them, but a block of a long journal has megabytes, and nothing is known of the part that this node has skipped.
 * So the search first tries the places where a row usually is:
 *
 * 1. Where the rows of its partition pass its offset. Tasks end roughly in order, so that can be bisected.
 * 2. Where the dedup index has the record's task id. That finds a task which took long.
 * 3. At the record's time. That finds a task of a partition with so few rows that the samples of step 1 have none.
 *
 * Example: orders:3:1200 ran for an hour. Step 1 finds the rows of 1199 and 1201, but not its own. The record has the id
 * order-7, whose row the index has at offset 90,000, and step 2 reads that.
 *
 * Invariant: these steps only save reads. If they miss the row of a finished task, everything that can have it is read.
 * If that takes over two seconds, the search fails, and does not say that there is no row.
 */
import { endName, JournalOutcome } from "../../core/protocol/outcomes.ts";
import { isSecondHand, type NamedPosition } from "../../admin/api/task-end.ts";
import { closeIn, type Sample } from "../offsets/close-in.ts";
import { VouchError } from "../../util/errors.ts";
import type { NamedRows } from "./format/journal-columns.ts";
import type { DecodedRecord } from "./format/journal-record.ts";
import type { JournalBlocks } from "./journal-blocks.ts";
import type { JournalReader } from "./journal-reader.ts";
import type { Chunk, OffsetRange } from "./journal-times.ts";

/** What the record itself says about the place of its row. */
export interface RowHints {
  /** The journal records that can have rows of its task id, in rising order. */
  readonly offsets: readonly number[];
  readonly sentAtMs: number;
}

export interface PositionQuestion {
  readonly position: NamedPosition;
  /** False if the task is not known to have ended. Then only the usual places are tried. */
  readonly hasEnded: boolean;
  /** Returns null if the record cannot be read. */
  readonly findHints?: (() => Promise<RowHints | null>) | undefined;
  /** The journal records that another search has found in the usual places. Then those are not tried again. */
  readonly rowsAt?: readonly number[] | undefined;
}

export interface PositionSources {
  readonly reader: JournalReader;
  readonly blocks: JournalBlocks;
  /** False for the rows of an earlier dedup epoch, or of a topic that was created again since. */
  readonly isCurrent: (record: DecodedRecord, rows: NamedRows) => boolean;
  /** May be wrong in a mirrored journal. */
  readonly isCheckpoint: (offset: number) => boolean;
}

export interface FoundRow {
  readonly journalOffset: number;
  readonly record: DecodedRecord;
  readonly rows: NamedRows;
  readonly i: number;
}

/** Compares the chunk's last suitable record with the wanted row; null if it has none. */
type Comparison = (chunk: Chunk) => Sample | null;

const SEARCH_MS = 2_000;
/** The sizes of the reads that one sample may take. */
const SAMPLE_BYTES = [4_096, 16_384, 65_536];
/** The sizes of the reads on each side of a bisection's result. */
const NEAR_BYTES = [16_384, 16_384, 65_536];
/** Twice the largest read-ahead. A task ends before one that is so many offsets behind it in its partition begins. */
const DISORDER_MAX = 40_000;

export class PositionSearch {
  readonly #question: PositionQuestion;
  readonly #sources: PositionSources;
  readonly #giveUpAtMs = performance.now() + SEARCH_MS;
  /** The blocks that can have the row, the newest first. */
  readonly #candidates: readonly OffsetRange[];
  /** By journal offset. */
  readonly #found = new Map<number, readonly FoundRow[]>();

  constructor(question: PositionQuestion, sources: PositionSources) {
    this.#question = question;
    this.#sources = sources;
    this.#candidates = sources.blocks.blocksWith(question.position);
  }

  /** @throws VouchError if it runs out of time */
  async run(): Promise<readonly FoundRow[]> {
    const { hasEnded } = this.#question;
    const { reader, blocks, isCurrent } = this.#sources;
    const candidates = this.#candidates;
    await this.#tryUsualPlaces([...candidates, blocks.skipped].filter(({ from, to }) => from < to));
    const usual = this.#rows;
    if (!hasEnded || usual.some((row) => isFirstHand(row) && isCurrent(row.record, row.rows))) return usual;

    // A topic that is created again begins at offset 0. So the newest block with a first-hand row counts.
    this.#found.clear();
    for (const block of candidates) {
      for await (const chunk of reader.forwards(block)) this.#take(chunk);
      if (this.#isDone) return this.#rows;
    }
    if (usual.some(isFirstHand)) return usual;
    await this.#readOutwards(blocks.skipped);
    return this.#rows;
  }

  /** The newest block first, and within a block in the journal's order. */
  get #rows(): FoundRow[] {
    const blocksAfter = (offset: number): number => this.#candidates.filter(({ from }) => from > offset).length;
    return [...this.#found].sort(([a], [b]) => blocksAfter(a) - blocksAfter(b) || a - b).flatMap(([, rows]) => rows);
  }

  get #isDone(): boolean {
    return this.#rows.some(isFirstHand);
  }

  /** `parts`: the newest first. */
  async #tryUsualPlaces(parts: readonly OffsetRange[]): Promise<void> {
    const { rowsAt } = this.#question;
    for (const offset of rowsAt ?? []) this.#take(await this.#sources.reader.read(offset, 1));
    if (parts.length === 0 || rowsAt !== undefined) return;
    for (const part of parts) if (!this.#isDone) await this.#readNear(part, this.#compareOffsets);
    const hints = this.#isDone ? null : await this.#question.findHints?.();
    if (!hints) return;
    for (const offset of hints.offsets) this.#take(await this.#sources.reader.read(offset, 1));
    const compareTimes: Comparison = ({ records }) => {
      const last = records.at(-1);
      return last === undefined ? null : { offset: last.offset, gap: hints.sentAtMs - last.record.atMs };
    };
    for (const part of parts) if (!this.#isDone) await this.#readNear(part, compareTimes);
  }

  readonly #compareOffsets: Comparison = ({ records }) => {
    const { position } = this.#question;
    for (const { offset, record } of records.toReversed()) {
      const last = record.rows.findLast((rows) => isIn(rows, position))?.offsets;
      if (last !== undefined) return { offset, gap: position.offset + 1 - (last.base + last.count) };
    }
    return null;
  };

  /** A rebalance can add more rows about a record near its first one, so both sides are read even after a hit. */
  async #readNear(part: OffsetRange, compare: Comparison): Promise<void> {
    const place = await this.#findPlace(part, compare);
    const middle = this.#isDone ? [...this.#found.keys()].at(-1)! : place;
    if (middle === null) return;
    let [from, to] = [middle, middle];
    for (const bytes of NEAR_BYTES) {
      const after = await this.#read(Math.min(to, part.to - 1), bytes, part);
      // So many records have about the same size.
      const begin = Math.max(part.from, from - (after.to - after.from));
      for (let at = begin; at < from;) at = Math.max(at + 1, (await this.#read(at, bytes, part)).to);
      [from, to] = [begin, after.to];
      if (this.#isDone || (from <= part.from && to >= part.to)) return;
    }
  }

  /**
   * Returns null if the part's samples do not say where the row should be. A partition's offsets can begin again within
   * a part, as in 900 ... 999, 0 ... 50. Then 7 is searched in the second run, and 950 in the first.
   */
  async #findPlace(part: OffsetRange, compare: Comparison): Promise<number | null> {
    const first = await this.#sample(part.from, part, compare);
    if (first === null) return null;
    const last = await this.#sample(part.to - Math.ceil(0.75 * (first.offset + 1 - part.from)), part, compare);
    const beginsAgain = last !== null && last.gap > first.gap;
    const isInSecondRun = beginsAgain && last.gap <= 0;
    // Neighbouring blocks have overlapping offsets, so often all of a block lies behind the row.
    if (first.gap <= 0 && !isInSecondRun) return null;
    return closeIn(part, async (offset) => {
      const sample = this.#isDone ? null : await this.#sample(offset, part, compare);
      if (sample === null || !beginsAgain || sample.gap > first.gap === isInSecondRun) return sample;
      return { offset: sample.offset, gap: isInSecondRun ? Infinity : NaN };
    });
  }

  /** Returns null if the records from there on show nothing. */
  async #sample(from: number, part: OffsetRange, compare: Comparison): Promise<Sample | null> {
    for (const bytes of SAMPLE_BYTES) {
      const chunk = await this.#read(from, bytes, part);
      const sample = compare({ ...chunk, records: chunk.records.filter(({ offset }) => offset < part.to) });
      if (sample !== null) return sample;
      if (chunk.to >= part.to) return { offset: from, gap: NaN };
      from = chunk.to;
    }
    return null;
  }

  /** A checkpoint has no rows, but hundreds of kilobytes, which a read that begins there would fetch. */
  async #read(from: number, bytes: number, part: OffsetRange): Promise<Chunk> {
    const { reader, isCheckpoint } = this.#sources;
    const chunk = await reader.read(isCheckpoint(from) ? from + 1 : from, bytes);
    this.#take(chunk, part);
    return chunk;
  }

  /** Reads in both directions from where the row probably is, as far as it can be. */
  async #readOutwards(part: OffsetRange): Promise<void> {
    const { reader } = this.#sources;
    if (part.from >= part.to) return;
    // The record is older than the journal.
    if (this.#isBeyond(await reader.read(part.from), 1)) return;
    const sampleAt = async (offset: number): Promise<Sample> =>
      (await this.#sample(offset, part, this.#compareOffsets)) ?? { offset, gap: NaN };
    const middle = (await closeIn(part, sampleAt))!;
    const sides = new Map<1 | -1, AsyncGenerator<Chunk, void>>([
      [1, reader.forwards({ from: middle, to: part.to })],
      [-1, reader.backwards({ from: part.from, to: middle })],
    ]);
    while (sides.size > 0 && !this.#isDone)
      for (const [direction, chunks] of sides) {
        const { value: chunk } = await chunks.next();
        if (chunk) this.#take(chunk);
        if (!chunk || this.#isBeyond(chunk, direction)) sides.delete(direction);
      }
  }

  /** Whether the chunk has a row of the partition that must lie after the wanted one (1), or before it (-1). */
  #isBeyond({ records }: Chunk, direction: 1 | -1): boolean {
    const { position } = this.#question;
    return records.some(({ record }) =>
      record.rows.some(
        (rows) =>
          isIn(rows, position) &&
          direction * (rows.offsets.base - position.offset) > DISORDER_MAX &&
          this.#sources.isCurrent(record, rows),
      ),
    );
  }

  #take({ records }: Chunk, { to }: Pick<OffsetRange, "to"> = { to: Infinity }): void {
    for (const { offset, record } of records) {
      const found = record.rows
        .map((rows) => ({ journalOffset: offset, record, rows, i: findRowIndex(rows, this.#question.position) }))
        .filter(({ i }) => i >= 0);
      if (found.length > 0 && offset < to) this.#found.set(offset, found);
    }
    if (performance.now() > this.#giveUpAtMs && !this.#isDone)
      throw new VouchError("unavailable", "the journal is too long to search it now");
  }
}

/** Whether the row is from the node that has finished the task. */
function isFirstHand({ rows, i }: FoundRow): boolean {
  return !isSecondHand({ end: endName(rows.ends[i] ?? JournalOutcome.executed) });
}

function isIn({ topic, partition }: NamedRows, position: NamedPosition): boolean {
  return topic === position.topic && partition === position.partition;
}

/** Returns the index of the row about the record at this position, or -1. */
export function findRowIndex(rows: NamedRows, position: NamedPosition): number {
  if (!isIn(rows, position)) return -1;
  // The tasks' offsets are `base` plus each of `deltas`. Without deltas, they are `count` offsets in a row.
  const { base, count, deltas } = rows.offsets;
  const delta = position.offset - base;
  return deltas.length > 0 ? deltas.indexOf(delta) : delta >= 0 && delta < count ? delta : -1;
}
