/**
 * Where a group consumer reads each assigned partition next, and what it knows about the partition's leader epochs. The
 * Kafka consumer and the embedded one both use it. Each assignment and each seek makes a new `ReadPosition` object. A
 * fetch keeps the object that it started with, so `stillWants` can tell that its records must be dropped.
 */

import { type Assignment, type KnownLog, NOTHING_READ, type PartitionPosition, type RecordBatch } from "./task-log.ts";

export interface ReadPosition {
  readonly topic: string;
  readonly partition: number;
  position: number;
  paused: boolean;
  /**
   * The highest leader epoch read since the last seek; -1 if none. If a lower epoch follows, the log was truncated and
   * written again.
   */
  epochRead: number;
  /** The leader epoch of the last batch below `position`; -1 if unknown. */
  epochBelow: number;
  /** How far the caller had read before the last assignment or seek. This can lie beyond `position`. */
  known: KnownLog;
  /** Leaders up to this epoch are known to have all records that were read. -1: no leader was checked. */
  checkedLeaderEpoch: number;
  /** The epoch of a new leader that must be asked whether records were lost. -1: no leader must be asked. */
  leaderEpochToCheck: number;
  /** After the broker has returned an error for the partition, it is not fetched before this time. 0: no error. */
  backoffUntilMs: number;
  /** The log end that was last reported to `onBatch`; -1 if none. */
  reportedLogEnd: number;
  /** Since when an open transaction blocks the partition; 0 if none does. */
  blockedSinceMs: number;
}

export interface PartitionLeader {
  readonly nodeId: string;
  readonly epoch: number;
}

export class PartitionPositions {
  /** The group generation of the assignment. */
  generation = -1;
  /** Rises whenever the set of objects that `all` returns changes, so that callers can cache lists of them. */
  version = 0;
  readonly #byKey = new Map<string, ReadPosition>();
  /** An entry can be old, but never wrong: an epoch has only one leader. */
  readonly #leaders = new Map<string, PartitionLeader>();
  /** The pauses and seeks since `expectAssignment`, which `replace` applies again. null at all other times. */
  #changesDuringAssign: (() => void)[] | null = null;

  /** Call this before `onAssign`, so that pauses and seeks during `onAssign` also apply to the new assignment. */
  expectAssignment(): void {
    this.#changesDuringAssign = [];
  }

  replace(assignment: Assignment, positions: readonly PartitionPosition[]): void {
    const wanted = new Map(positions.map((each) => [partitionKey(each.topic, each.partition), each]));
    if (wanted.size !== assignment.partitions.length) {
      throw new Error(`onAssign returned ${wanted.size} positions for ${assignment.partitions.length} partitions`);
    }
    this.generation = assignment.generation;
    this.#byKey.clear();
    this.version++;
    for (const { topic, partition } of assignment.partitions) {
      const key = partitionKey(topic, partition);
      const given = wanted.get(key);
      if (given === undefined) throw new Error(`onAssign returned no position for ${key}`);
      assertPosition(key, given.position);
      const { position, paused, known = NOTHING_READ } = given;
      this.#byKey.set(key, {
        topic,
        partition,
        position,
        paused,
        epochRead: -1,
        epochBelow: -1,
        known,
        checkedLeaderEpoch: -1,
        leaderEpochToCheck: -1,
        backoffUntilMs: 0,
        reportedLogEnd: -1,
        blockedSinceMs: 0,
      });
    }
    const late = this.#changesDuringAssign ?? [];
    this.#changesDuringAssign = null;
    for (const change of late) change();
  }

  clear(): void {
    this.#byKey.clear();
    this.version++;
    this.#changesDuringAssign = null;
  }

  get(topic: string, partition: number): ReadPosition | undefined {
    return this.#byKey.get(partitionKey(topic, partition));
  }

  setPaused(topic: string, partition: number, paused: boolean): void {
    this.#changesDuringAssign?.push(() => this.setPaused(topic, partition, paused));
    const current = this.get(topic, partition);
    if (current !== undefined) current.paused = paused;
  }

  all(): Iterable<ReadPosition> {
    return this.#byKey.values();
  }

  /**
   * True if the result of a request for `asked` at `position` may be used: no rebalance, seek or pause came between.
   */
  stillWants(asked: ReadPosition, position: number): boolean {
    return (
      this.#byKey.get(partitionKey(asked.topic, asked.partition)) === asked &&
      !asked.paused &&
      asked.position === position
    );
  }

  /** True if that broker is known to have led the partition in `epoch`. */
  wasLeader({ topic, partition }: ReadPosition, nodeId: string, epoch: number): boolean {
    const leader = this.#leaders.get(partitionKey(topic, partition));
    return leader?.nodeId === nodeId && leader.epoch === epoch;
  }

  /** Records a leader from metadata. If it may lack records that were read, the next fetch checks that first. */
  recordLeader(topic: string, partition: number, leader: PartitionLeader): void {
    const { epoch } = leader;
    this.#leaders.set(partitionKey(topic, partition), leader);
    const current = this.get(topic, partition);
    if (current !== undefined && mayHaveLost(current, epoch))
      current.leaderEpochToCheck = Math.max(current.leaderEpochToCheck, epoch);
  }

  seek(topic: string, partition: number, position: number, known?: KnownLog): void {
    assertPosition(partitionKey(topic, partition), position);
    this.#changesDuringAssign?.push(() => this.seek(topic, partition, position, known));
    const current = this.get(topic, partition);
    if (current === undefined) return;
    // A seek ahead skips records that were not read. So the log epoch below the new position is unknown.
    const epochBelow = position > current.position ? -1 : current.epochBelow;
    // A new object, so that the result of a running fetch is dropped even if the position is the same.
    const moved: ReadPosition = { ...current, position, epochRead: -1, epochBelow };
    if (known !== undefined && reachesFurther(known, current.known)) {
      moved.known = known;
      moved.checkedLeaderEpoch = -1;
    }
    // If nothing below the new position was read, a new leader cannot have lost it.
    if (requiredLog(moved).logEpoch < 0) moved.leaderEpochToCheck = -1;
    this.#byKey.set(partitionKey(topic, partition), moved);
    this.version++;
  }
}

export function moveTo(read: ReadPosition, run: { readonly nextPosition: number; readonly leaderEpoch: number }): void {
  read.position = run.nextPosition;
  read.epochBelow = run.leaderEpoch;
}

/** Returns an empty batch that reports the new end of the log, or null if the end is not new. */
export function takeLogEndUpdate(read: ReadPosition, logEnd: number, generation: number): RecordBatch | null {
  const { topic, partition, position } = read;
  if (logEnd <= read.reportedLogEnd || logEnd < position) return null;
  read.reportedLogEnd = logEnd;
  const nothing = { fetchedFrom: position, nextPosition: position, leaderEpoch: -1, records: [], bytes: 0 };
  return { topic, partition, generation, logEnd, ...nothing };
}

/**
 * The part of the log that must still exist: everything below the position, and more if the caller has read further.
 */
export function requiredLog({ position, epochBelow, known }: ReadPosition): KnownLog {
  return position > known.readTo ? { readTo: position, logEpoch: epochBelow } : known;
}

/** True if this leader was elected after the last read record was written. The leader's log may lack that record. */
export function mayHaveLost(read: ReadPosition, leaderEpoch: number): boolean {
  const { logEpoch } = requiredLog(read);
  return logEpoch >= 0 && leaderEpoch > logEpoch && leaderEpoch > read.checkedLeaderEpoch;
}

function reachesFurther(one: KnownLog, other: KnownLog): boolean {
  return one.readTo > other.readTo || (one.readTo === other.readTo && one.logEpoch > other.logEpoch);
}

export function partitionKey(topic: string, partition: number): string {
  return `${topic}#${partition}`;
}

function assertPosition(key: string, position: number): void {
  if (!Number.isSafeInteger(position) || position < 0) throw new Error(`${position} is not a valid offset in ${key}`);
}
