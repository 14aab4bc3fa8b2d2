/**
 * Finds task ids among the records of a topic that are not committed. It reads each record once, and keeps four
 * bytes of it. So only the first search of a long backlog is slow.
 */
import { backgroundReader, type NamedLog } from "../../task-log/partition-reader.ts";
import type { GroupOffset, TaskRecord } from "../../task-log/task-log.ts";

export interface FoundRecord {
  /** As the journal has it. */
  readonly id: string;
  readonly partition: number;
  readonly record: TaskRecord;
}

interface Block {
  readonly from: number;
  readonly to: number;
  readonly hashes: Uint32Array;
}

/** Null for a record that is no task. */
type IdOf = (record: TaskRecord, partition: number) => string | null;

export type Span = Pick<GroupOffset, "partition" | "committed" | "logEnd">;

/** The first of these records can be deleted. */
export function uncommitted({ committed, logEnd }: Span): readonly [from: number, to: number] {
  return [Math.min(committed ?? 0, logEnd), logEnd];
}

export class BacklogIndex {
  readonly #log: NamedLog;
  readonly #idOf: IdOf;
  /** By partition, rising and without gaps. */
  readonly #blocks = new Map<number, Block[]>();
  #searching: Promise<unknown> = Promise.resolve();

  constructor(log: NamedLog, idOf: IdOf) {
    this.#log = log;
    this.#idOf = idOf;
  }

  /** What was read before `signal` is aborted serves the next search. */
  find(ids: ReadonlySet<string>, offsets: readonly Span[], signal: AbortSignal): Promise<FoundRecord[]> {
    const found = this.#searching.then(() => Array.fromAsync(this.#search(ids, offsets, signal)));
    this.#searching = found.catch(() => undefined);
    return found;
  }

  async *#search(ids: ReadonlySet<string>, offsets: readonly Span[], signal: AbortSignal): AsyncGenerator<FoundRecord> {
    const wanted = new Set(ids.values().map(hashOf));
    for (const each of offsets) {
      const { partition } = each;
      const [start, end] = uncommitted(each);
      const known = (this.#blocks.get(partition) ?? []).filter(({ to }) => to > start);
      // Of two searches, the later one can have the older commit.
      const blocks = [
        ...(await Array.fromAsync(this.#read(partition, [start, known[0]?.from ?? start], signal))),
        ...known,
      ];
      this.#blocks.set(partition, blocks);
      for await (const block of this.#read(partition, [blocks.at(-1)?.to ?? start, end], signal)) blocks.push(block);
      for (const { from, to } of blocks.flatMap((block) => partWith(wanted, block) ?? []))
        for await (const { records } of backgroundReader(this.#log, partition).between(Math.max(from, start), to))
          for (const record of records) {
            const id = this.#idOf(record, partition);
            if (id !== null && ids.has(id)) yield { id, partition, record };
          }
    }
  }

  async *#read(partition: number, range: readonly [number, number], signal: AbortSignal): AsyncGenerator<Block> {
    let [from] = range;
    for await (const { records, next } of backgroundReader(this.#log, partition).between(...range)) {
      yield {
        from,
        to: next,
        hashes: Uint32Array.from(records, (record) => hashOf(this.#idOf(record, partition) ?? "")),
      };
      from = next;
      signal.throwIfAborted();
    }
  }
}

/** Offsets can have gaps, so this counts from both ends of the block. */
function partWith(wanted: ReadonlySet<number>, { from, to, hashes }: Block): Omit<Block, "hashes"> | null {
  const isWanted = (hash: number): boolean => wanted.has(hash);
  const first = hashes.findIndex(isWanted);
  return first < 0 ? null : { from: from + first, to: to - (hashes.length - 1 - hashes.findLastIndex(isWanted)) };
}

function hashOf(id: string): number {
  return Bun.hash.xxHash32(id) >>> 1;
}
