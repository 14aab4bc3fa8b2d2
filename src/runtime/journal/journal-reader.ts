/**
 * Reads the journal for an operator's searches (`journal-search.ts`), in either direction. All searches share one queue
 * of reads, with a pause after each, so that they do not crowd out the node's own work.
 */
import { PartitionReader } from "../../task-log/partition-reader.ts";
import type { LogPart, DirectTopic } from "../../task-log/task-log.ts";
import { readJournalRecord } from "../../wire/journal-record.ts";
import type { Chunk, OffsetRange } from "./journal-times.ts";

/** The pause after each read, in which the node does its own work. */
const PAUSE_MS = 1;
const FIRST_STEP_RECORDS = 64;

export class JournalReader {
  bytesRead = 0;
  readonly #reader: PartitionReader;
  readonly #group: string;
  #reading: Promise<unknown> = Promise.resolve();
  /** The calls of `chunkWith` that the next pass serves, by offset. */
  readonly #wanted = new Map<number, PromiseWithResolvers<Chunk>>();
  #lastPass: Promise<void> = Promise.resolve();

  constructor(topic: DirectTopic, group: string) {
    this.#reader = new PartitionReader({ name: "the journal", topic }, 0, { mayEndEarly: true });
    this.#group = group;
  }

  /**
   * Reads one chunk, and keeps the records of this cell's consumer group. At the end of the journal, the chunk's `to`
   * equals `from`.
   */
  async read(from: number): Promise<Chunk> {
    const { records, next } = await this.#enqueueRead(from);
    const found = records.flatMap(({ offset, value }) => {
      this.bytesRead += value?.length ?? 0;
      const record = readJournalRecord(value);
      return record?.group === this.#group ? [{ offset, record }] : [];
    });
    return { from, to: next, records: found };
  }

  /**
   * Returns a chunk that covers this offset. Concurrent calls share one pass over the journal: a cancel looks up
   * hundreds of tasks at once, whose rows lie close together.
   */
  chunkWith(offset: number): Promise<Chunk> {
    if (this.#wanted.size === 0) this.#lastPass = this.#lastPass.then(() => this.#readWanted());
    return this.#wanted.getOrInsertComputed(offset, () => Promise.withResolvers()).promise;
  }

  async #readWanted(): Promise<void> {
    const wanted = [...this.#wanted].sort(([a], [b]) => a - b);
    this.#wanted.clear();
    let chunk: Chunk | null = null;
    for (const [offset, { resolve, reject }] of wanted)
      try {
        if (chunk === null || offset >= chunk.to) chunk = await this.read(offset);
        resolve(chunk);
      } catch (error) {
        reject(error);
      }
  }

  async *forwards(part: OffsetRange): AsyncGenerator<Chunk, void> {
    for (let { from } = part; from < part.to;) {
      const chunk = await this.read(from);
      if (chunk.to === from) return;
      yield truncateChunk(part.to, chunk);
      from = chunk.to;
    }
  }

  /** Kafka reads only forwards. So each step goes back by somewhat fewer records than the last read gave. */
  async *backwards(part: OffsetRange): AsyncGenerator<Chunk, void> {
    let step = FIRST_STEP_RECORDS;
    for (let { to } = part; to > part.from;) {
      const from = Math.max(part.from, to - step);
      const chunk = await this.read(from);
      const count = chunk.to - from;
      // The read did not reach `to`, and would leave a gap. Try again with a shorter step.
      if (count > 0 && chunk.to < to) {
        step = Math.ceil(0.75 * count);
        continue;
      }
      // A read that ends with the journal does not show how much a read can give.
      step = Math.max(step, Math.ceil(0.75 * count));
      yield truncateChunk(to, chunk);
      to = from;
    }
  }

  #enqueueRead(position: number): Promise<LogPart> {
    const part = this.#reading.then(() => this.#reader.read(position));
    this.#reading = part.then(
      () => Bun.sleep(PAUSE_MS),
      () => undefined,
    );
    return part;
  }
}

function truncateChunk(to: number, chunk: Chunk): Chunk {
  return chunk.to <= to ? chunk : { ...chunk, to, records: chunk.records.filter(({ offset }) => offset < to) };
}
