/**
 * The records in partition 0 of `<topic>.later` whose tasks are retrying, and since when. The table is empty in a
 * healthy topic, however many tasks are delayed.
 *
 * Its columns come last in a snapshot. A snapshot of 0.9.0 lacks them. Then every record
 * that could be a retry gets an *unread* row, and `readSome` looks at these records while tasks already move. For
 * example, with delays of at most 10 s, that leaves out a million reminders that are due tomorrow.
 */
import { longestOwnWaitMs, type RetryDelays } from "../../core/protocol/back-off.ts";
import type { RetryingShare } from "../../admin/api/retrying.ts";
import { DeadLetterHeader, parseTaskError, type TaskError } from "../../tasks/records/dead-letter.ts";
import { peekHeaderText } from "../../tasks/records/headers.ts";
import { isInBacklog } from "../../tasks/records/later.ts";
import { parseRetryingSince } from "../../tasks/records/retrying.ts";
import type { ScatteredReader } from "../../backends/task-log/scattered-reader.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { OffsetTable } from "../offsets/offset-table.ts";

const COLUMNS = { sinceMs: Float64Array, isInBacklog: Uint8Array };
/** The `sinceMs` of an unread row. */
const UNREAD = -1;
/** Due tasks wait for one such read at most. */
const READ_RECORDS_MAX = 500;
const READ_BYTES_MAX = 1024 * 1024;
const EXAMPLE_AGAIN_MS = 5_000;

export class RetryingWaits extends OffsetTable<keyof typeof COLUMNS> {
  readonly #delays: RetryDelays;
  /** No row below this offset is unread. Infinity if none is. */
  #unreadFrom = Infinity;
  /** One of the records. Its error is for the overview. */
  #example: { readonly offset: number; readonly error: TaskError | null } | null = null;
  #exampleReadAtMs = -Infinity;
  #isErrorWanted = false;

  constructor(delays: RetryDelays) {
    super(COLUMNS);
    this.#delays = delays;
  }

  get isComplete(): boolean {
    return this.#unreadFrom === Infinity;
  }

  /** A retry that is due later than this from now is in `FailedWaits`, unless an operator has rescheduled it. */
  get horizonMs(): number {
    return longestOwnWaitMs(this.#delays);
  }

  /** Call this for each waiting record, in the order of their offsets. */
  take(record: TaskRecord, nowMs: number): void {
    const sinceMs = parseRetryingSince(record);
    if (sinceMs !== null) this.#fill(this.add(record.offset), record, Math.min(sinceMs, nowMs));
  }

  /** Returns the error of one of the tasks. If none is known, `readExample` becomes due. */
  askForError(): TaskError | null {
    this.#isErrorWanted = !this.#hasExample;
    return this.#isErrorWanted ? null : this.#example!.error;
  }

  get #hasExample(): boolean {
    return this.#example !== null && this.includes(this.#example.offset);
  }

  /** Whether `readExample` is due: after the load of a snapshot, or when the example has moved before other tasks. */
  lacksExample(nowMs: number): boolean {
    if (!this.#isErrorWanted || this.size === 0 || this.#hasExample) return false;
    return Math.abs(nowMs - this.#exampleReadAtMs) >= EXAMPLE_AGAIN_MS;
  }

  async readExample(reader: Pick<ScatteredReader, "read">, nowMs: number): Promise<void> {
    this.#exampleReadAtMs = nowMs;
    this.#isErrorWanted = false;
    const row = this.from(0);
    const [record] = row < 0 ? [] : (await reader.read([this.offsetAt(row)], READ_BYTES_MAX)).records;
    if (record !== undefined) this.#keepExample(record);
  }

  /** Offsets must rise. */
  addUnread(offset: number): void {
    const row = this.add(offset);
    this.columns.sinceMs[row] = UNREAD;
    this.#unreadFrom = Math.min(this.#unreadFrom, offset);
  }

  async readSome(reader: Pick<ScatteredReader, "read">, nowMs: number): Promise<void> {
    const offsets: number[] = [];
    for (let row = this.from(this.#unreadFrom); row >= 0 && offsets.length < READ_RECORDS_MAX; row = this.after(row))
      if (this.columns.sinceMs[row] === UNREAD) offsets.push(this.offsetAt(row));
    this.#unreadFrom = offsets[0] ?? Infinity;
    if (offsets.length === 0) return;
    const { records, missing } = await reader.read(offsets, READ_BYTES_MAX);
    for (const offset of missing) this.delete(offset);
    for (const record of records) {
      const sinceMs = parseRetryingSince(record);
      if (sinceMs === null) this.delete(record.offset);
      else this.#fill(this.rowOf(record.offset), record, Math.min(sinceMs, nowMs));
    }
  }

  override load(saved: Uint8Array<ArrayBuffer>[]): void {
    super.load(saved);
    if (this.columns.sinceMs.includes(UNREAD)) this.#unreadFrom = 0;
  }

  override clear(): void {
    super.clear();
    this.#unreadFrom = Infinity;
    this.#example = null;
  }

  /** Only for a complete table. An outage can leave a million rows, so the loop only compares local numbers. */
  shares(topic: string, nowMs: number): RetryingShare[] {
    const { sinceMs, isInBacklog: inBacklog } = this.columns;
    let firstMs = nowMs;
    let due = 0;
    for (let row = 0, { length } = this; row < length; row++) {
      if (sinceMs[row]! < firstMs && this.has(row)) firstMs = sinceMs[row]!;
      if (inBacklog[row] === 1 && this.has(row)) due++;
    }
    const oldestMs = Math.round(nowMs - firstMs);
    const delayed = { topic, isDelayed: true, count: this.size - due, oldestMs };
    return due === 0 ? [delayed] : [delayed, { topic, isDelayed: false, count: due, oldestMs }];
  }

  #keepExample(record: TaskRecord): void {
    const text = (name: string): string => peekHeaderText(record, name);
    const error = parseTaskError(text(DeadLetterHeader.error), text(DeadLetterHeader.cause), "");
    this.#example = { offset: record.offset, error };
  }

  #fill(row: number, record: TaskRecord, sinceMs: number): void {
    if (!this.#hasExample || this.#example!.error === null) this.#keepExample(record);
    const { columns } = this;
    columns.sinceMs[row] = sinceMs;
    columns.isInBacklog[row] = Number(
      peekHeaderText(record, DeadLetterHeader.backlog) !== "" && isInBacklog(record.headers),
    );
  }
}
