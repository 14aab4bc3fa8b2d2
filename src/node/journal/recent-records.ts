/**
 * The journal records that this node has followed lately, and that a search by task id is likely to want: those for
 * which a client or an action waits, and those with a row of a failure, a move or a decision.
 *
 * Example: before `onFailed` is called, the rows of its task are looked up. They are a few seconds old. In Kafka, each
 * would cost a round trip, in a queue with the searches of all operators, and the call would hold its slot meanwhile.
 *
 * Invariant: `Journal` adds only records that it has followed, and clears all when it finds that some are lost (J10).
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { yieldToEventLoop } from "../../util/waiting.ts";
import type { DecodedRecord } from "./format/journal-record.ts";
import { storedBytesOf } from "./journal-window.ts";
import type { RecordCodec } from "./record-codec.ts";

/** The records stay encoded. Decoded, they would take at least five times as much. */
const KEPT_BYTES = 8 * 1024 * 1024;
/** So that a search for thousands of records does not block the event loop. */
const DECODES_PER_TURN = 128;

export class RecentRecords {
  readonly #codec: RecordCodec;
  /** By offset. */
  readonly #values = new RecentMap<number, Uint8Array>(KEPT_BYTES);
  #decodes = 0;

  constructor(codec: RecordCodec) {
    this.#codec = codec;
  }

  add(stored: TaskRecord): void {
    // A copy, because the value itself would hold its whole fetch response.
    this.#values.set(stored.offset, new Uint8Array(stored.value!), storedBytesOf(stored));
  }

  /** Returns null if the record is not kept. */
  async get(offset: number): Promise<DecodedRecord | null> {
    if (this.#values.get(offset) === undefined) return null;
    if (++this.#decodes % DECODES_PER_TURN === 0) await yieldToEventLoop();
    return this.#codec.decode(this.#values.get(offset) ?? null);
  }

  clear(): void {
    this.#values.clear();
  }
}
