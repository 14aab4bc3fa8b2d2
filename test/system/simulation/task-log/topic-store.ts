/** The records of all partitions in the simulated Kafka. */
import { DeadLetterHeader } from "../../../../src/tasks/records/dead-letter.ts";
import { toHeaderList, type OutgoingRecord, type TaskRecord } from "../../../../src/backends/task-log/task-log.ts";
import type { LogRecordTruth } from "../observer.ts";

export interface StoredRecord extends TaskRecord, Omit<LogRecordTruth, "key"> {
  readonly leaderEpoch: number;
}

export type AppendedRecord = Omit<OutgoingRecord, "partition" | "preferredPartition">;

export interface FetchedRun {
  readonly leaderEpoch: number;
  readonly records: TaskRecord[];
  nextPosition: number;
}

export const RECORD_OVERHEAD_BYTES = 70;
const NO_BYTES = new Uint8Array();
const NO_HEADERS: Readonly<Record<string, Uint8Array>> = {};
const decoder = new TextDecoder();
const encoder = new TextEncoder();

export class PartitionLog {
  /** The index is the offset. */
  readonly records: StoredRecord[] = [];
  start = 0;
  leaderEpoch = 0;
  isLeaderless = false;
  #flushedEnd = 0;
  readonly #firstByKey = new Map<string, StoredRecord>();
  #indexedEnd = 0;
  readonly waiting = new Set<() => void>();

  get end(): number {
    return this.records.length;
  }

  append(record: AppendedRecord, timestampMs: number): number {
    const offset = this.records.length;
    const list = toHeaderList(record.headers).map(([name, content]) => [name, bytesOf(content)] as const);
    const headers: Record<string, Uint8Array> = {};
    for (const [name, bytes] of list) headers[name] = bytes ?? NO_BYTES;
    const headerList = (): typeof list => list;
    const key = bytesOf(record.key);
    const value = bytesOf(record.value);
    const taskId = decoder
      .decode(headers["task-id"] ?? headers[DeadLetterHeader.taskId] ?? NO_BYTES)
      .replace(/@[^:]+/, "");
    const payload = Number(decoder.decode(value ?? NO_BYTES)) || 0;
    const { leaderEpoch } = this;
    const content = { key, value, headers, headerList, taskId, payload };
    this.records.push({ offset, timestampMs, leaderEpoch, isGap: false, ...content });
    return offset;
  }

  /** The oldest record with this key. */
  findFirst(key: Uint8Array): StoredRecord | undefined {
    for (const record of this.records.slice(this.#indexedEnd))
      if (record.key !== null) this.#firstByKey.getOrInsert(record.key.toHex(), record);
    this.#indexedEnd = this.end;
    return this.#firstByKey.get(key.toHex());
  }

  appendGap(timestampMs: number): void {
    const offset = this.records.length;
    const { leaderEpoch } = this;
    const gap = { key: null, value: null, headers: NO_HEADERS, taskId: "", payload: 0, isGap: true };
    this.records.push({ offset, timestampMs, leaderEpoch, ...gap });
  }

  /** Returns null if the position is outside of the log. Otherwise returns at least one record if there is one. */
  read(position: number, recordsMax: number, bytesMax: number): FetchedRun[] | null {
    if (position < this.start || position > this.end) return null;
    const runs: FetchedRun[] = [];
    let bytes = 0;
    let count = 0;
    for (let at = position; at < this.end && count < recordsMax; at++) {
      const record = this.records[at]!;
      if (!record.isGap) {
        bytes += RECORD_OVERHEAD_BYTES + (record.key?.length ?? 0) + (record.value?.length ?? 0);
        if (bytes > bytesMax && count > 0) break;
        count++;
      }
      let run = runs.at(-1);
      if (run === undefined || run.leaderEpoch !== record.leaderEpoch) {
        run = { leaderEpoch: record.leaderEpoch, records: [], nextPosition: at };
        runs.push(run);
      }
      run.nextPosition = at + 1;
      if (!record.isGap) run.records.push(record);
    }
    return runs;
  }

  leadAgain(): void {
    this.leaderEpoch++;
    this.isLeaderless = false;
    this.wake();
  }

  epochEnd(leaderEpoch: number): number {
    const end = this.records.findIndex((record) => record.leaderEpoch > leaderEpoch);
    return end < 0 ? this.end : end;
  }

  flush(): void {
    this.#flushedEnd = this.end;
  }

  losePower(): void {
    this.#endAt(Math.max(this.#flushedEnd, this.start));
  }

  loseNewest(count: number): void {
    this.#endAt(Math.max(this.end - count, this.start));
  }

  #endAt(offset: number): void {
    this.records.length = Math.min(offset, this.records.length);
    this.#firstByKey.clear();
    this.#indexedEnd = 0;
    this.leaderEpoch++;
    this.wake();
  }

  raiseStart(offset: number): void {
    this.start = Math.max(this.start, Math.min(offset, this.end));
    this.wake();
  }

  wake(): void {
    if (this.waiting.size === 0) return;
    for (const wake of Array.from(this.waiting)) wake(); // a copy, because a served fetch removes itself from the set
  }
}

export class TopicStore {
  readonly #topics = new Map<string, PartitionLog[]>();

  create(topic: string, partitions: number): void {
    if (this.#topics.has(topic)) return;
    this.#topics.set(
      topic,
      Array.from({ length: partitions }, () => new PartitionLog()),
    );
  }

  partitions(topic: string): readonly PartitionLog[] {
    return this.#topics.get(topic) ?? [];
  }

  has(topic: string): boolean {
    return this.#topics.has(topic);
  }

  partition(topic: string, partition: number): PartitionLog | undefined {
    return this.#topics.get(topic)?.[partition];
  }
}

export function bytesOf(content: Uint8Array | string | null | undefined): Uint8Array | null {
  if (typeof content === "string") return encoder.encode(content);
  return content ?? null;
}
