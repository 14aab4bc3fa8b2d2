/**
 * A fetched record, stored as indexes into the bytes of its batch. `record-batches.ts` creates them. Many records wait
 * for a long time, and the garbage collector would have to visit every object that they refer to. So buffers, strings
 * and headers are created only when they are read.
 */
import type { RecordHeader, TaskRecord } from "../../task-log.ts";
import { RecordReader } from "./record-reader.ts";

const USED_PART_MIN = 0.9;
const BYTE_ORDER_MARK = 0xfeff;

/**
 * The bytes of one batch's records. While they are a view of the fetch response, the whole response stays in memory.
 */
export class BatchBody {
  bytes: Buffer;
  headerCount = 0;
  /** True if decoding stopped before the batch's last record, at a limit of memory or of records. */
  isCut = false;
  /** The size of a decompression buffer that `keepOnly` has left to the garbage collector. */
  garbageBytes = 0;
  #isShared: boolean;

  constructor(bytes: Buffer, isShared: boolean) {
    this.bytes = bytes;
    this.#isShared = isShared;
  }

  /**
   * Narrows `bytes` to the records that were decoded. Decompressed bytes are copied if they fill less than
   * `USED_PART_MIN` of their buffer, because a view would keep that whole buffer in memory.
   */
  keepOnly(begin: number, end: number): void {
    const part = end - begin === this.bytes.length ? this.bytes : this.bytes.subarray(begin, end);
    if (!this.#isShared && part.length < USED_PART_MIN * part.buffer.byteLength)
      this.garbageBytes = part.buffer.byteLength;
    this.bytes = this.garbageBytes > 0 ? Buffer.from(part) : part;
  }

  copyOutOfResponse(): void {
    if (this.#isShared) this.bytes = Buffer.from(this.bytes);
    this.#isShared = false;
  }
}

export class FetchedRecord implements TaskRecord {
  readonly offset: number;
  readonly headerNames: readonly string[];
  readonly timestampMs: number;
  knownId: TaskRecord["knownId"];
  readonly #body: BatchBody;
  readonly #keyAt: number; // the index of the key's length field
  readonly #valueStart: number; // negative if the value is null
  readonly #valueEnd: number;
  #headers: TaskRecord["headers"] | undefined;

  constructor(
    offset: number,
    headerNames: readonly string[],
    timestampMs: number,
    body: BatchBody,
    keyAt: number,
    valueStart: number,
    valueEnd: number,
  ) {
    this.offset = offset;
    this.headerNames = headerNames;
    this.timestampMs = timestampMs;
    this.#body = body;
    this.#keyAt = keyAt;
    this.#valueStart = valueStart;
    this.#valueEnd = valueEnd;
  }

  get key(): Buffer | null {
    return this.#readerAt(this.#keyAt).bytes();
  }

  get value(): Buffer | null {
    return this.#valueStart < 0 ? null : this.#body.bytes.subarray(this.#valueStart, this.#valueEnd);
  }

  get headers(): TaskRecord["headers"] {
    return (this.#headers ??= this.copyHeaders());
  }

  valueText(): string {
    if (this.#valueStart < 0) return "";
    // The default is UTF-8. Passing "utf8" makes this call 50 % slower.
    const text = this.#body.bytes.toString(undefined, this.#valueStart, this.#valueEnd);
    return text.charCodeAt(0) === BYTE_ORDER_MARK ? text.slice(1) : text;
  }

  copyValue(target: Uint8Array): number {
    if (this.#valueStart < 0) return 0;
    const fits = this.#valueEnd - this.#valueStart <= target.length;
    return fits ? this.#body.bytes.copy(target, 0, this.#valueStart, this.#valueEnd) : -1;
  }

  asciiHeader(index: number): string | null {
    return this.#readerAt(this.#valueEnd).asciiHeader(index);
  }

  copyHeaders(): Readonly<Record<string, Buffer>> {
    return this.#readerAt(this.#valueEnd).headers(this.headerNames);
  }

  headerList(): readonly RecordHeader[] {
    return this.#readerAt(this.#valueEnd).headerList(this.headerNames);
  }

  #readerAt(at: number): RecordReader {
    const { bytes } = this.#body;
    return new RecordReader(bytes, at, bytes.length);
  }
}
