/**
 * Releases the tasks that wait in partition 0 of `<topic>.later` for their key, not for a time (R28).
 *
 * A key that waits for its limits or its circuit breaker could fill a partition's read-ahead and block all other keys.
 * So the node that owns the partition moves that key's surplus tasks to `<topic>.later`: they are the key's backlog.
 * Only that node knows when the key has room again, and it is often not the node that owns partition 0. So it writes a
 * **pull** into partition 0: a record that says "move the next N tasks of this key to a due partition".
 *
 * Example: the tasks at the offsets 7, 9 and 12 of the user's topic wait for one key. A pull with the count 2 releases
 * 7 and 9, in whatever order their records were written to partition 0.
 *
 * After a rebalance, the new owner of the key does not know of the backlog, and a pull can be lost. So each key that
 * has not pulled lately gets an **offer**: one task is released unasked. Its arrival shows the key's node that there is
 * a backlog. This guarantees that no backlog is stuck for good.
 *
 * `LaterTopic` feeds this class the partition's records, and moves those that `next` returns. `LaterTopics` writes the
 * pulls.
 *
 * A due partition is any partition of `<topic>.later` but 0. Nodes consume these like the user's topic.
 */
import { lowerBound, resized } from "../../util/typed-arrays.ts";
import type { OutgoingRecord, TaskRecord } from "../../backends/task-log/task-log.ts";
import { findHeader, peekHeaderText, readHeaderText } from "../../tasks/records/headers.ts";
import { isInBacklog, WAITING_PARTITION } from "../../tasks/records/later.ts";
import { DeadLetterHeader } from "../../tasks/records/dead-letter.ts";

export type HashKey = (key: Uint8Array | null) => number;

const PULL = "vouch-pull";
/**
 * The time between two offers starts at the minimum after a rebalance, and doubles up to the maximum. With many keys it
 * is at least `OFFER_MS_PER_KEY` for each.
 */
const OFFER_MS_MIN = 2_000;
const OFFER_MS_MAX = 60_000;
const OFFER_MS_PER_KEY = 100;

/**
 * `key` is the hash of the tasks' key. The record has no value, so compaction deletes it.
 */
export function buildPullRecord(group: string, key: number, count: number): OutgoingRecord {
  return {
    partition: WAITING_PARTITION,
    key: `${group} pull`,
    value: null,
    headers: [[PULL, `${key} ${count} ${group}`]],
  };
}

/** The backlog of one key, as two parallel arrays. */
interface Queue {
  /** The offsets of the tasks in the user's topic, ascending. */
  readonly origins: number[];
  /** The offsets of their records in partition 0. One that no longer waits stays here until it reaches the front. */
  readonly offsets: number[];
  /** Whether the key has pulled since the last offers. */
  hasPulled: boolean;
}

export class Backlogs {
  readonly #group: string;
  readonly #hashKey: HashKey;
  /** Whether the record at this offset of partition 0 still waits for a pull. */
  readonly #awaitsPull: (offset: number) => boolean;
  readonly #queues = new Map<number, Queue>();
  /** By the hash of a key: how many of its records should still move, because of a pull or an offer. */
  readonly #wanted = new Map<number, number>();
  /** By `performance.now`. */
  #offerAtMs = 0;
  /** 0 from a rebalance until the first offers. */
  #offerEveryMs = 0;

  constructor(group: string, hashKey: HashKey, waits: (offset: number) => boolean) {
    this.#group = group;
    this.#hashKey = hashKey;
    this.#awaitsPull = waits;
  }

  /** True if a pull is pending or offers are due, so that the caller should not wait for new records. */
  get hasWork(): boolean {
    return this.#wanted.size > 0 || (this.#queues.size > 0 && performance.now() >= this.#offerAtMs);
  }

  /** Makes offers due at once, because the keys' new owners do not know of their backlogs. */
  resetOffers(): void {
    this.#offerAtMs = this.#offerEveryMs = 0;
  }

  clear(): void {
    this.#queues.clear();
    this.#wanted.clear();
    this.resetOffers();
  }

  /** Call this with each waiting record of this cell. Returns true if it belongs to a backlog, and was added. */
  add(record: TaskRecord): boolean {
    if (peekHeaderText(record, DeadLetterHeader.backlog) === "" || !isInBacklog(record.headers)) return false;
    const { origins, offsets } = this.#queueOf(this.#hashRecordKey(record));
    const origin = Number(readHeaderText(record.headers, DeadLetterHeader.origin).split(":").at(-1));
    const at = origin < origins.at(-1)! ? lowerBound(origins, origins.length, origin) : origins.length;
    origins.splice(at, 0, origin);
    offsets.splice(at, 0, record.offset);
    return true;
  }

  /**
   * Ignores records that are no pulls. It also ignores pulls before the first offers, because a former owner may have
   * served these already.
   */
  takePull(record: TaskRecord): void {
    if (this.#offerEveryMs === 0 || record.value !== null) return;
    const [, key, count, group] = /^(\d+) (\d+) (.*)$/s.exec(peekHeaderText(record, PULL)) ?? [];
    const queue = group === this.#group ? this.#queues.get(Number(key)) : undefined;
    if (queue === undefined) return;
    queue.hasPulled = true;
    this.#wanted.set(Number(key), Number(count));
  }

  /** Returns the offsets of up to `most` records that should move now, each key's oldest first. */
  next(most: number): number[] {
    if (performance.now() >= this.#offerAtMs) this.#offer();
    const found: number[] = [];
    for (const [key, count] of this.#wanted) {
      if (found.length >= most) break;
      const { origins, offsets } = this.#queues.get(key)!;
      const first = offsets.findIndex(this.#awaitsPull);
      if (first < 0) this.#queues.delete(key);
      if (first < 0 || count <= 0) {
        this.#wanted.delete(key);
        continue;
      }
      origins.splice(0, first);
      offsets.splice(0, first);
      found.push(
        ...offsets
          .values()
          .filter(this.#awaitsPull)
          .take(Math.min(count, most - found.length)),
      );
    }
    return found;
  }

  /**
   * Counts a moved record against its key's pull. `next` does not count, because a record that it returns can turn out
   * to be deleted.
   */
  recordMove(record: TaskRecord): void {
    if (!isInBacklog(record.headers)) return;
    const key = this.#hashRecordKey(record);
    if (this.#wanted.has(key)) this.#wanted.set(key, this.#wanted.get(key)! - 1);
  }

  /** Returns three columns, with the key, the origin and the offset of each record that still waits. */
  save(): ArrayBuffer[] {
    const length = this.#queues.values().reduce((sum, { offsets }) => sum + offsets.length, 0);
    const [keys, origins, offsets] = [new Float64Array(length), new Float64Array(length), new Float64Array(length)];
    let row = 0;
    for (const [key, queue] of this.#queues)
      queue.offsets.forEach((offset, index) => {
        if (!this.#awaitsPull(offset)) return;
        keys[row] = key;
        origins[row] = queue.origins[index]!;
        offsets[row++] = offset;
      });
    return [keys, origins, offsets].map((column) => resized(column, row).buffer);
  }

  load(saved: Uint8Array<ArrayBuffer>[]): void {
    const [keys, origins, offsets] = saved
      .splice(0, 3)
      .map(({ buffer, length }) => new Float64Array(buffer, 0, length / Float64Array.BYTES_PER_ELEMENT));
    keys!.forEach((key, row) => {
      const queue = this.#queueOf(key);
      queue.origins.push(origins![row]!);
      queue.offsets.push(offsets![row]!);
    });
  }

  #queueOf(key: number): Queue {
    return this.#queues.getOrInsertComputed(key, () => ({ origins: [], offsets: [], hasPulled: false }));
  }

  #offer(): void {
    for (const [key, queue] of this.#queues) {
      if (!queue.hasPulled || this.#offerEveryMs === 0) this.#wanted.set(key, 1);
      queue.hasPulled = false;
    }
    this.#offerEveryMs = Math.min(OFFER_MS_MAX, Math.max(OFFER_MS_MIN, 2 * this.#offerEveryMs));
    this.#offerAtMs = performance.now() + Math.max(this.#offerEveryMs, OFFER_MS_PER_KEY * this.#queues.size);
  }

  #hashRecordKey({ headers }: TaskRecord): number {
    return this.#hashKey(findHeader(headers, DeadLetterHeader.key) ?? null);
  }
}
