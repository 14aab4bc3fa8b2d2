/** One partition in memory that measures its reads. Like Kafka, it returns whole batches, and at least one. */
import { estimateRecordBytes } from "../../src/backends/task-log/split.ts";
import {
  type DirectTopic,
  type LogEnds,
  type LogPart,
  type OutgoingRecord,
  type TaskRecord,
  toHeaderList,
} from "../../src/backends/task-log/task-log.ts";
import { yieldToEventLoop } from "../../src/util/waiting.ts";
import { RoundTrips } from "./round-trips.ts";

interface Batch {
  readonly records: readonly TaskRecord[];
  readonly end: number;
  readonly bytes: number;
}

const toBytes = (field: OutgoingRecord["key"]): Uint8Array | null =>
  typeof field === "string" ? Buffer.from(field) : (field ?? null);

export class BatchedLog implements Pick<DirectTopic, "read" | "ends"> {
  readonly trips = new RoundTrips();
  /** The offsets that compaction has removed. */
  readonly deleted = new Set<number>();
  bytesRead = 0;
  mostBytesInFlight = 0;
  #bytesInFlight = 0;
  readonly #batchByOffset: Batch[] = [];

  get logEnd(): number {
    return this.#batchByOffset.length;
  }

  write(outgoing: readonly OutgoingRecord[]): readonly TaskRecord[] {
    const records = outgoing.map(({ key, value, headers }, index) => ({
      offset: this.logEnd + index,
      key: toBytes(key),
      value: toBytes(value),
      headers: Object.fromEntries(toHeaderList(headers).map(([name, field]) => [name, toBytes(field)!])),
      timestampMs: 1,
    }));
    const bytes = outgoing.reduce((sum, record) => sum + estimateRecordBytes(record), 0);
    const batch = { records, bytes, end: this.logEnd + records.length };
    this.#batchByOffset.push(...records.map(() => batch));
    return records;
  }

  /** All other partitions are empty. */
  async ends(partition = 0): Promise<LogEnds> {
    await this.trips.count(yieldToEventLoop());
    return { logStart: 0, logEnd: partition === 0 ? this.logEnd : 0 };
  }

  async read(position: number, _maxWaitMs: number, bytesMax = 65_536): Promise<LogPart> {
    const { logEnd } = this;
    const records: TaskRecord[] = [];
    let next = position;
    let fetchedBytes = 0;
    while (next < logEnd && fetchedBytes < bytesMax) {
      const batch = this.#batchByOffset[next]!;
      const isCutOff = fetchedBytes > 0 && fetchedBytes + batch.bytes > bytesMax;
      fetchedBytes = isCutOff ? bytesMax : fetchedBytes + batch.bytes;
      if (isCutOff) break;
      records.push(...batch.records.filter(({ offset }) => offset >= position && !this.deleted.has(offset)));
      next = batch.end;
    }
    this.bytesRead += fetchedBytes;
    this.#bytesInFlight += fetchedBytes;
    this.mostBytesInFlight = Math.max(this.mostBytesInFlight, this.#bytesInFlight);
    await this.trips.count(yieldToEventLoop());
    this.#bytesInFlight -= fetchedBytes;
    return { records, next, fetchedBytes, logStart: 0, logEnd };
  }
}
