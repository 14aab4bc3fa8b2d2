/**
 * Chooses the dead letters whose task ids `FailureLookUps` looks up in advance.
 *
 * Before each call of `onFailed`, the node must know whether another record with that task id has succeeded. A search
 * costs the same for one id as for a thousand, and a call that waits for a search occupies a slot. So each search also
 * covers the next dead letters of the partition, and their calls find the answer ready. But an answer expires after a
 * moment, so to look too far ahead only wastes CPU.
 *
 * The rule: a search looks ahead by twice the number of calls since the last search. The next search begins when half of
 * those answers are used.
 *
 * Example: there were 100 calls, the last for offset 499. The search covers the 200 offsets from 500 to 699. The call for
 * offset 600 begins the next search. There were 101 calls since the last one, so it looks 202 offsets ahead, up to 802.
 */
import type { PartitionId, RecordPosition } from "../../../core/protocol/identity.ts";

interface Cursor {
  /** The offset after the newest call. */
  called: number;
  /** The offset after the last one that a search has taken. */
  taken: number;
  /** Whether a call has come since the last search. */
  isActive: boolean;
}

const AHEAD_PER_CALL = 2;
export const AHEAD_MAX = 2_000;

export class CallLookAhead {
  readonly #isFetched: (call: RecordPosition) => boolean;
  readonly #cursors = new Map<PartitionId, Cursor>();
  #calls = 0;
  /** How far the last search has looked ahead in each partition. */
  #ahead = 0;
  #isDue = false;

  constructor(isFetched: (call: RecordPosition) => boolean) {
    this.#isFetched = isFetched;
  }

  /** Call this for a call that has an answer. Returns true for the one that makes the next search due. */
  answered(call: RecordPosition): boolean {
    const { called, taken } = this.#note(call);
    if (this.#isDue || taken - called >= this.#ahead / 2) return false;
    this.#isDue = this.#isFetched({ partitionId: call.partitionId, offset: taken });
    return this.#isDue;
  }

  /** Call this for a call without an answer. Its neighbours may lack theirs too, so they are taken again. */
  missed(call: RecordPosition): void {
    const cursor = this.#note(call);
    cursor.called = cursor.taken = call.offset + 1;
  }

  /** Returns the calls for a search that begins now. */
  take(): RecordPosition[] {
    const active = [...this.#cursors].filter(([, { isActive }]) => isActive);
    if (active.length === 0) return [];
    this.#ahead = Math.ceil(Math.min(AHEAD_MAX, AHEAD_PER_CALL * this.#calls) / active.length);
    this.#calls = 0;
    this.#isDue = false;
    const calls: RecordPosition[] = [];
    for (const [partitionId, cursor] of active) {
      cursor.isActive = false;
      for (; cursor.taken < cursor.called + this.#ahead; cursor.taken++) {
        const call = { partitionId, offset: cursor.taken };
        if (!this.#isFetched(call)) break;
        calls.push(call);
      }
    }
    return calls;
  }

  #note({ partitionId, offset }: RecordPosition): Cursor {
    const cursor = this.#cursors.getOrInsertComputed(partitionId, () => ({ called: 0, taken: 0, isActive: false }));
    cursor.called = Math.max(cursor.called, offset + 1);
    cursor.taken = Math.max(cursor.taken, cursor.called);
    cursor.isActive = true;
    this.#calls++;
    return cursor;
  }
}
