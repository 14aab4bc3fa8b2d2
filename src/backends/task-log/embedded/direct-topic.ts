/**
 * `DirectTopic` on the embedded task log. A read that waits for records polls the file, and is woken at once by the
 * writes of this process.
 */
import { TopicMissingError, VouchError } from "../../../util/errors.ts";
import type { LogEnds, LogPart, DirectTopic } from "../task-log.ts";
import { WakeUp } from "../../../util/waiting.ts";
import { limits } from "./limits.ts";
import type { EmbeddedProducer } from "./producer.ts";
import type { FetchedRecords, RecordStore } from "./record-store.ts";

const PARTITION = 0;

export class EmbeddedDirectTopic implements DirectTopic {
  readonly #topic: string;
  readonly #open: () => Promise<RecordStore>;
  readonly #producer: EmbeddedProducer;
  readonly #onEnded: () => void;
  readonly #wakeUp = new WakeUp();
  #closed = false;

  constructor(topic: string, open: () => Promise<RecordStore>, producer: EmbeddedProducer, onEnded: () => void) {
    this.#topic = topic;
    this.#open = open;
    this.#producer = producer;
    this.#onEnded = onEnded;
  }

  append(values: readonly Uint8Array[]): Promise<number> {
    return this.#producer.append(
      this.#topic,
      values.map((value) => ({ partition: PARTITION, value })),
    );
  }

  async read(position: number, maxWaitMs: number, bytesMax?: number, partition: number = PARTITION): Promise<LogPart> {
    const endsAtMs = performance.now() + maxWaitMs;
    const bytes = bytesMax ?? (maxWaitMs === 0 ? limits.journalLookUpBytesMax : limits.journalReadBytesMax);
    let idleMs: number = limits.pollMinMs;
    for (;;) {
      this.#assertOpen();
      const store = await this.#open();
      const found = await store.fetch(this.#topic, partition, position, bytes);
      if (found === null) throw this.#missing();
      const leftMs = endsAtMs - performance.now();
      if (found.records.length > 0 || found.logEnd !== position || leftMs <= 0) return toJournalPart(found, position);
      const woken = await this.#wakeUp.wait(Math.min(idleMs, leftMs));
      idleMs = woken ? limits.pollMinMs : Math.min(idleMs * 2, limits.pollMaxMs);
    }
  }

  async ends(partition: number = PARTITION): Promise<LogEnds> {
    this.#assertOpen();
    const store = await this.#open();
    const ends = await store.ends(this.#topic, partition);
    if (ends === null) throw this.#missing();
    return ends;
  }

  wake(): void {
    this.#wakeUp.wake();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.wake();
    await this.#producer.close();
    this.#onEnded();
  }

  #missing(): VouchError {
    return new TopicMissingError(`topic ${this.#topic} does not exist`);
  }

  #assertOpen(): void {
    if (this.#closed) throw new VouchError("closed", `the journal ${this.#topic} was closed`);
  }
}

function toJournalPart({ records: found, logStart, logEnd }: FetchedRecords, position: number): LogPart {
  const last = found.at(-1);
  return { records: found, next: last === undefined ? position : last.offset + 1, logStart, logEnd };
}
