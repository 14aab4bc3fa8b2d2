/**
 * The due time of each record that waits in partition 0 of `<topic>.later`, by offset. `LaterTopic` asks it which
 * records are due. A million can wait, so a record takes only 16 bytes plus spare capacity.
 *
 * Some records move `MOVE_AHEAD_MS` before their time. The table does not store which: any release may load its columns.
 */
import { MOVE_AHEAD_MS } from "../../core/member/retries/waiting.ts";
import { OffsetTable } from "../offsets/offset-table.ts";

/** The due time of a record in a key's backlog (`backlogs.ts`). Such a record is never due by time. */
export const WHEN_PULLED = Number.MAX_VALUE;

export class DelayedTasks {
  /**
   * A row is an index into the table's columns, and -1 means none. A removed row is due at Infinity, so that `due`
   * scans only one column.
   */
  readonly #table = new OffsetTable({ dueAtMs: Float64Array });
  readonly #movesEarly: (offset: number) => boolean;
  #next = Infinity;
  #keyBacklog = 0;

  /** `movesEarly` is asked only about records that are due within `MOVE_AHEAD_MS`. */
  constructor(movesEarly: (offset: number) => boolean = () => false) {
    this.#movesEarly = movesEarly;
  }

  get count(): number {
    return this.#table.size;
  }

  /** How many of the records are in the backlogs of keys. */
  get keyBacklog(): number {
    return this.#keyBacklog;
  }

  get bytes(): number {
    return this.#table.bytes;
  }

  /** When the next record moves, in milliseconds since 1970; Infinity if none waits. Can be too early, and is inexact once it has passed. */
  get nextMs(): number {
    return this.#next;
  }

  /** Offsets must come in order. */
  add(offset: number, dueAtMs: number): void {
    if (dueAtMs === WHEN_PULLED) this.#keyBacklog++;
    this.#set(this.#table.add(offset), dueAtMs);
  }

  has(offset: number): boolean {
    return this.#table.includes(offset);
  }

  /** True if the record is in its key's backlog: it waits until the key's node has room, and asks for it (a pull). */
  awaitsPull(offset: number): boolean {
    return this.#table.columns.dueAtMs[this.#table.rowOf(offset)] === WHEN_PULLED;
  }

  delete(offset: number): void {
    const row = this.#table.rowOf(offset);
    if (row < 0) return;
    if (this.#table.columns.dueAtMs[row] === WHEN_PULLED) this.#keyBacklog--;
    this.#set(row, Infinity);
    this.#table.remove(row);
  }

  /** Changes the due time of a record, which must be in the table. */
  delay(offset: number, dueAtMs: number): void {
    if (this.awaitsPull(offset)) this.#keyBacklog--;
    this.#set(this.#table.rowOf(offset), dueAtMs);
  }

  /** Returns the offsets of up to `most` records that are to move, in order. */
  due(nowMs: number, most: number): number[] {
    const found: number[] = [];
    if (nowMs < this.#next) return found;
    this.#next = Infinity;
    const { dueAtMs } = this.#table.columns;
    const length = this.#table.length;
    // If the scan ends early, `#next` is the time of a due record, so the next call scans again.
    for (let row = 0; row < length; row++) {
      let at = dueAtMs[row]! - MOVE_AHEAD_MS;
      if (at <= nowMs && dueAtMs[row]! > nowMs && !this.#movesEarly(this.#table.offsetAt(row))) at = dueAtMs[row]!;
      if (at < this.#next) this.#next = at;
      if (at > nowMs) continue;
      if (found.length >= most) break;
      found.push(this.#table.offsetAt(row));
    }
    return found;
  }

  forEach(visit: (offset: number, dueAtMs: number) => void): void {
    const table = this.#table;
    for (let row = table.from(0); row >= 0; row = table.after(row))
      visit(table.offsetAt(row), table.columns.dueAtMs[row]!);
  }

  save(): ArrayBuffer[] {
    return this.#table.save();
  }

  load(saved: Uint8Array<ArrayBuffer>[]): void {
    this.#table.load(saved);
    const { dueAtMs } = this.#table.columns;
    for (let row = 0, { length } = this.#table; row < length; row++) {
      if (dueAtMs[row] === WHEN_PULLED) this.#keyBacklog++;
      this.#next = Math.min(this.#next, dueAtMs[row]! - MOVE_AHEAD_MS);
    }
  }

  #set(row: number, dueAtMs: number): void {
    this.#table.columns.dueAtMs[row] = dueAtMs;
    this.#next = Math.min(this.#next, dueAtMs - MOVE_AHEAD_MS);
  }
}
