/** The hashes of the keys of delayed tasks, so that `cancel --waiting --key` reads only the records that may have its key. */
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { peekHeaderText } from "../../../tasks/records/headers.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { OffsetTable } from "../../offsets/offset-table.ts";
import { toReadableText } from "../../../util/utf8.ts";

export class DelayedKeys {
  /** By the offset in partition 0 of `<topic>.later`. */
  readonly #table = new OffsetTable({ hash: Uint32Array });

  /** Offsets must rise. */
  add(record: TaskRecord): void {
    const key = peekHeaderText(record, DeadLetterHeader.key);
    if (key === "" && !(record.headerNames ?? Object.keys(record.headers)).includes(DeadLetterHeader.key)) return;
    const row = this.#table.add(record.offset);
    this.#table.columns.hash[row] = Bun.hash.xxHash32(key);
  }

  delete(offset: number): void {
    this.#table.delete(offset);
  }

  /** Returns the offsets of the tasks with these keys, ascending, and perhaps of some others. */
  find(keys: readonly string[]): number[] {
    const table = this.#table;
    const hashes = new Set(keys.map((key) => Bun.hash.xxHash32(toReadableText(Buffer.from(key)))));
    const found: number[] = [];
    for (let row = table.from(0); row >= 0; row = table.after(row))
      if (hashes.has(table.columns.hash[row]!)) found.push(table.offsetAt(row));
    return found;
  }
}
