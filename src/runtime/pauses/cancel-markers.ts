/**
 * Finds the records that the cancel markers of one topic cover (J16). A marker is an operator's order not to start
 * certain tasks: those at single positions, or all below given offsets, optionally with one key. It also covers the
 * requeued records of these tasks, but no rerun. `PauseManager` builds this from the coordinator's record.
 */
import type { CancelMarker } from "../../coordinator/coordinator.ts";
import type { CancelMarkerInfo } from "../../core/protocol/events.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import type { TaskRecord } from "../../task-log/task-log.ts";
import { DueRecord, parseRunAt } from "../../records/later.ts";
import { parseRedriveHeaders } from "../../records/redrive.ts";

export type LoadedCancelMarker = CancelMarker & CancelMarkerInfo;

/** About 15 kB of the coordinator's record. */
const COSTLY_POSITIONS = 1_500;

/** Whether these markers are so large that saving a write of their record is worth a wait. */
export function isCostlyToWrite(markers: readonly CancelMarker[]): boolean {
  return markers.reduce((sum, { places }) => sum + (places?.length ?? 0), 0) >= COSTLY_POSITIONS;
}

export class CancelMarkers {
  readonly all: readonly LoadedCancelMarker[];
  /** By partition: no record of the topic from this offset on is covered. */
  readonly ends = new Map<number, number>();
  /** The markers for single positions, by partition and offset. */
  readonly #byPosition = new Map<number, Map<number, LoadedCancelMarker>>();
  readonly #ranges: { readonly marker: LoadedCancelMarker; readonly key: Buffer | null }[] = [];

  /** If several markers cover a record, the oldest counts, because it is confirmed first. */
  constructor(markers: readonly CancelMarker[]) {
    // `obeyedBy` lists the nodes that apply a marker so far. It is removed once all of them do.
    this.all = markers.map((marker) => ({ ...marker, isConfirmed: marker.obeyedBy === undefined }));
    for (const marker of this.all.toReversed()) {
      for (const [partition, end] of marker.below?.entries() ??
        (marker.places ?? []).map(([partition, at]) => [partition, at + 1] as const))
        this.ends.set(partition, Math.max(end, this.ends.get(partition) ?? 0));
      if (marker.below !== undefined)
        this.#ranges.unshift({ marker, key: marker.key === undefined ? null : Buffer.from(marker.key) });
      for (const [partition, offset] of marker.places ?? [])
        this.#byPosition.getOrInsertComputed(partition, () => new Map()).set(offset, marker);
    }
  }

  /** Returns the marker that covers this record, if any. `record` is of the topic's `partition`, or a `DueRecord`. */
  findMarker(record: TaskRecord, partition: number): LoadedCancelMarker | undefined {
    // `origin` is set for a `DueRecord`, which comes from `<topic>.later`. It is the position of the original record.
    const origin = record.origin ?? { partition, offset: record.offset };
    const named = this.#byPosition.get(origin.partition)?.get(origin.offset);
    // In another dedup epoch, the same position can mean another task.
    const isOtherEpoch = record instanceof DueRecord && record.dedupEpoch !== named?.dedupEpoch;
    const marker = (isOtherEpoch ? undefined : named) ?? this.findRangeMarker(record, partition);
    return marker !== undefined && record instanceof DueRecord && isDecided(record, marker.topic) ? undefined : marker;
  }

  /** Returns the marker that must be kept for this record. A reschedule is not covered, but its new record can be. */
  findNeededMarker(record: TaskRecord, partition: number): LoadedCancelMarker | undefined {
    const isReschedule = record instanceof DueRecord && record.decision?.action === "reschedule";
    return isReschedule ? this.findRangeMarker(record, partition) : this.findMarker(record, partition);
  }

  /** Returns the oldest marker with ends that fits the record's original position, key and `run-at`. */
  findRangeMarker(record: TaskRecord, partition: number): LoadedCancelMarker | undefined {
    const origin = record.origin ?? { partition, offset: record.offset };
    return this.#ranges.find(
      ({ marker, key }) =>
        origin.offset < (marker.below![origin.partition] ?? 0) &&
        (key === null || (record.key !== null && key.equals(record.key))) &&
        // A range does not cover a task whose `run-at` lies after the time of the cancel.
        !(parseRunAt(record) > marker.atMs),
    )?.marker;
  }

  /**
   * Returns the markers of the covered records in [from, to), by offset, or null if there is none. In the user's topic
   * it looks at no record that lies beyond all markers.
   */
  findMarkersBetween(
    partition: number,
    [from, to]: readonly [number, number],
    recordAt: (offset: number) => TaskRecord | null,
  ): Map<number, CancelMarkerInfo> | null {
    // The partitions of `<topic>.later` have the numbers from `LATER_FROM` on.
    if (partition < LATER_FROM && from >= (this.ends.get(partition) ?? 0)) return null;
    const ends = this.#ranges.map(({ marker }) => marker.below![partition] ?? 0);
    const end = partition >= LATER_FROM ? to : Math.min(to, Math.max(0, ...ends));
    const named = this.#byPosition.get(partition);
    let found: Map<number, CancelMarkerInfo> | null = null;
    for (let offset = from; offset < (named === undefined ? end : to); offset++) {
      const record = offset < end || named!.has(offset) ? recordAt(offset) : null;
      const marker = record === null ? undefined : this.findMarker(record, partition);
      if (marker !== undefined) (found ??= new Map()).set(offset, marker);
    }
    return found;
  }
}

/**
 * True for an operator's decision, and for the retries of a rerun. These are recognised by their own headers, which
 * still have the origin of the dead letter.
 */
export function isDecided({ decision, headers, origin }: DueRecord, topic: string): boolean {
  const deadLetterOrigin = parseRedriveHeaders(headers, topic)?.origin;
  return decision !== null || (deadLetterOrigin?.[0] === origin.partition && deadLetterOrigin[1] === origin.offset);
}
