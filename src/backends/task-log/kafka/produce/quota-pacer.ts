/**
 * Keeps the copies of delayed tasks to one topic from running far over the user's write quota.
 *
 * A broker takes every write, and adds up the user's bytes over a window of about 11 s. While the sum is too high, it
 * mutes each connection that writes, for as long as the quota needs for the excess (KIP-219). At 100 kB/s, the window
 * holds 1.1 MB. If three nodes write 500 kB each, every beat of the coordinator then waits 4 s, and sessions end.
 *
 * A node cannot read its quota without an ACL on the cluster, and learns of it only when it is exceeded. Hence:
 *
 * - Slow start. A write has at most a sixteenth of what the last window has taken. So the writes that cross the quota
 *   exceed it by about 0.7 s, whatever its size. Nothing waits here: without a quota, the writes just grow.
 * - A throttled write begins a pause. The broker's own time is too short for that, because the excess stays until the
 *   burst has left the window, and each further write adds to it.
 * - A slight throttling harms no beat, and may never end, as under a quota on requests. So it costs only the broker's
 *   own time, and the writes keep growing.
 *
 * Invariant: only this pacer's own write begins a pause, so each pause is followed by a write, whoever uses the quota.
 */
import { estimateRecordBytes } from "../../split.ts";
import type { OutgoingRecord, WritePacer } from "../../task-log.ts";

/** By default, Kafka keeps 11 samples of a second, and the one that they overlap. */
const WINDOW_MS = 12_000;
const SAMPLE_MS = 1_000;
const FIRST_WRITE_BYTES = 8 * 1024;
const WRITES_PER_WINDOW = 16;
/** On a slow link, a window has too few writes for them to grow. So this many count, unless a window was idle. */
const WRITES_KEPT_MIN = 2 * WRITES_PER_WINDOW;
/** A pause is so many times the broker's throttle time, and ends with the window at the latest. */
const PAUSE_FACTOR = 20;
const SLIGHT_THROTTLE_MS = 200;

/** Returns the broker's throttle time in milliseconds. */
type Write = (records: readonly OutgoingRecord[]) => Promise<number>;

export class QuotaPacer implements WritePacer {
  readonly #write: Write;
  readonly #nowMs: () => number;
  /** What was written since the last pause, the oldest first. */
  #samples: { readonly beganAtMs: number; bytes: number; writes: number }[] = [];
  /** By this time, the writes that led to the throttling have left the broker's window. */
  #clearAtMs = 0;
  #pausedUntilMs = 0;

  constructor(write: Write, nowMs: () => number = () => performance.now()) {
    this.#write = write;
    this.#nowMs = nowMs;
  }

  get waitMs(): number {
    return Math.max(0, Math.ceil(this.#pausedUntilMs - this.#nowMs()));
  }

  get bytesMax(): number {
    this.#dropOldSamples();
    return Math.max(FIRST_WRITE_BYTES, this.#samples.reduce((sum, { bytes }) => sum + bytes, 0) / WRITES_PER_WINDOW);
  }

  async send(records: readonly OutgoingRecord[]): Promise<void> {
    const throttleMs = await this.#write(records);
    if (throttleMs > SLIGHT_THROTTLE_MS) return this.#pause(throttleMs);
    this.#pausedUntilMs = this.#nowMs() + throttleMs;
    this.#count(records.reduce((sum, record) => sum + estimateRecordBytes(record), 0));
  }

  #count(bytes: number): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#lastSampleAtMs >= SAMPLE_MS) this.#samples.push({ beganAtMs: nowMs, bytes: 0, writes: 0 });
    const last = this.#samples.at(-1)!;
    last.bytes += bytes;
    last.writes++;
  }

  get #lastSampleAtMs(): number {
    return this.#samples.at(-1)?.beganAtMs ?? -Infinity;
  }

  #dropOldSamples(): void {
    const fromMs = this.#nowMs() - WINDOW_MS;
    if (this.#lastSampleAtMs < fromMs) this.#samples = [];
    let writes = this.#samples.reduce((sum, sample) => sum + sample.writes, 0);
    this.#samples = this.#samples.filter((sample) => {
      writes -= sample.writes;
      return sample.beganAtMs >= fromMs || writes < WRITES_KEPT_MIN;
    });
  }

  #pause(throttleMs: number): void {
    const nowMs = this.#nowMs();
    this.#samples = [];
    if (nowMs >= this.#clearAtMs) this.#clearAtMs = nowMs + WINDOW_MS;
    this.#pausedUntilMs = Math.max(nowMs + throttleMs, Math.min(nowMs + PAUSE_FACTOR * throttleMs, this.#clearAtMs));
  }
}
