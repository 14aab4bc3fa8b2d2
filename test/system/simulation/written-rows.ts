import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { decodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import type { WrittenRow } from "./observer.ts";
import { shortId } from "./partition-numbers.ts";

/** The journal rows with a task id that Kafka has accepted. Few runs need them, so they are decoded on demand. */
export class WrittenRows {
  readonly #unread: { readonly value: Uint8Array; readonly at: number }[] = [];
  readonly #rows: WrittenRow[] = [];

  add(value: Uint8Array, at: number): void {
    this.#unread.push({ value, at });
  }

  get all(): readonly WrittenRow[] {
    for (const { value, at } of this.#unread.splice(0))
      for (const { topic, ids, ends } of decodeJournal(value)?.rows ?? [])
        for (const [i, id] of ids.entries())
          if (id) this.#rows.push({ at, topic, taskId: shortId(id), end: ends[i] ?? JournalOutcome.executed });
    return this.#rows;
  }
}
