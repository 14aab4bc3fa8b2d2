/**
 * What the handlers of one process have done. It lies in a file that this process and the benchmark both map into their
 * memory. So the benchmark watches without messages, and can kill the process at the end.
 */
import { openSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const TASKS = 0;
const TIMED_TASKS = 1;
const IS_LOADED = 2;
const IS_RELEASED = 3;
const HANDLED = 4;
const FIRST_AT = 5;
const LAST_AT = 6;
const FIELDS = 7;
const FIELD_BYTES = Float64Array.BYTES_PER_ELEMENT;

/** Wall-clock time in milliseconds, so that the times of several processes can be compared. */
export function now(): number {
  return performance.timeOrigin + performance.now();
}

/** Node.js has no `mmap`, so it calls libc's, through the addon that a node uses too. */
function mapFile(file: string): ArrayBufferLike {
  if (process.versions["bun"] !== undefined) return Bun.mmap(file).buffer;
  const koffi = createRequire(import.meta.url)(`@koromix/koffi-linux-${process.arch}`);
  const mmap = koffi.load("libc.so.6").func("void *mmap(void *, size_t, int, int, int, long)");
  const [{ size }, READ_AND_WRITE, SHARED] = [statSync(file), 3, 1];
  return koffi.view(mmap(null, size, READ_AND_WRITE, SHARED, openSync(file, "r+"), 0), size);
}

export class Meter {
  readonly file: string;
  readonly #fields: Float64Array;
  /** By task. 0 if this process has not run it. Empty unless the meter is timed. */
  readonly starts: Float64Array;
  readonly ends: Float64Array;
  readonly #bits: Uint8Array;

  /** Tasks have the numbers from 0 to `tasks` - 1. */
  static create(file: string, tasks: number, isTimed: boolean): Meter {
    const timed = isTimed ? tasks : 0;
    const bytes = new Uint8Array((FIELDS + 2 * timed) * FIELD_BYTES + Math.ceil(tasks / 8));
    const fields = new Float64Array(bytes.buffer, 0, FIELDS);
    [fields[TASKS], fields[TIMED_TASKS], fields[FIRST_AT]] = [tasks, timed, Infinity];
    writeFileSync(file, bytes);
    return new Meter(file);
  }

  constructor(file: string) {
    this.file = file;
    const buffer = mapFile(file);
    this.#fields = new Float64Array(buffer, 0, FIELDS);
    const timed = this.#fields[TIMED_TASKS]!;
    this.starts = new Float64Array(buffer, FIELDS * FIELD_BYTES, timed);
    this.ends = new Float64Array(buffer, (FIELDS + timed) * FIELD_BYTES, timed);
    this.#bits = new Uint8Array(buffer, (FIELDS + 2 * timed) * FIELD_BYTES, Math.ceil(this.#fields[TASKS]! / 8));
  }

  get isLoaded(): boolean {
    return this.#fields[IS_LOADED] === 1;
  }

  get handled(): number {
    return this.#fields[HANDLED]!;
  }

  get firstAt(): number {
    return this.#fields[FIRST_AT]!;
  }

  get lastAt(): number {
    return this.#fields[LAST_AT]!;
  }

  has(task: number): boolean {
    return (this.#bits[task >> 3]! & (1 << (task & 7))) !== 0;
  }

  /** The start barrier. A process calls this when it has loaded its code. */
  async untilReleased(): Promise<void> {
    // A restarted process keeps what the one before has recorded.
    if (this.#fields[IS_RELEASED] === 1) return;
    // The first write to a page of the file is slow.
    for (const part of [this.starts, this.ends, this.#bits]) part.fill(0);
    this.#fields[IS_LOADED] = 1;
    while (this.#fields[IS_RELEASED] === 0) await Bun.sleep(2);
  }

  release(): void {
    this.#fields[IS_RELEASED] = 1;
  }

  record(task: number, startedAt: number, endedAt: number): void {
    const fields = this.#fields;
    if (task < this.starts.length) {
      this.starts[task] = startedAt;
      this.ends[task] = endedAt;
    }
    this.#bits[task >> 3]! |= 1 << (task & 7);
    if (startedAt < fields[FIRST_AT]!) fields[FIRST_AT] = startedAt;
    fields[LAST_AT] = endedAt;
    fields[HANDLED]!++;
  }
}

/** @throws unless each task has run once */
export function assertEachRanOnce(meters: readonly Meter[], tasks: number): void {
  for (let task = 0; task < tasks; task++) {
    if (!meters.some((meter) => meter.has(task))) throw new Error(`task ${task} of ${tasks} has not run`);
  }
  const handled = meters.reduce((total, meter) => total + meter.handled, 0);
  if (handled !== tasks) throw new Error(`expected ${tasks} runs, one of each task, got ${handled}`);
}
