/**
 * Keeps the reasons of cancels from filling the coordinator's record (J16): a cancel matters more than its reason.
 *
 * A marker has one reason, so each distinct reason needs a marker of its own. That is over 200 bytes, while one more
 * position in a shared marker is about 10.
 *
 * Example: an application cancels 5,000 tasks of a backlog, each with "customer N has left". About 500 such markers fit.
 * From then on, each cancel replaces the oldest reasons by `REASON_DROPPED`, which lets their markers merge into one.
 * All 5,000 tasks stay cancelled, and the rows of 4,500 say that their reason was dropped.
 *
 * The invariant: after each cancel, reasons take at most half of the room that the cancels themselves leave free, apart
 * from those that may not be changed yet. The other half is for the cancels that come until then.
 */
import type { CancelMarker } from "../../../../backends/coordinator/pauses-record.ts";

export const REASON_DROPPED = "no room for the reason";

/** Makes one marker for each reason among the `items`. `select` says what such a marker covers. */
export function splitByReason<Item>(
  marker: CancelMarker,
  items: readonly Item[],
  whyOf: (item: Item) => string | undefined,
  select: (same: readonly Item[]) => Pick<CancelMarker, "places" | "reruns">,
): CancelMarker[] {
  return [...Map.groupBy(items, whyOf)].map(([why, same]) => ({
    ...marker,
    ...select(same),
    id: crypto.randomUUID(),
    ...(why !== undefined && { why }),
  }));
}

/**
 * Returns markers that cover the same records, without the oldest reasons if room is short. `mayChange` is false for a
 * marker that another action may still look up by its id.
 */
export function withReasonsThatFit(
  markers: readonly CancelMarker[],
  bytesMax: number,
  mayChange: (marker: CancelMarker) => boolean,
): readonly CancelMarker[] {
  const reasons = markers
    .filter(({ why }) => why !== undefined && why !== REASON_DROPPED)
    .map((marker) => ({ marker, bytes: bytesOfReason(marker) }));
  if (reasons.length === 0) return markers;
  const reasonBytes = reasons.reduce((sum, { bytes }) => sum + bytes, 0);
  const freeBytes = bytesMax - (jsonBytes(markers) - reasonBytes);
  let excessBytes = reasonBytes - freeBytes / 2;
  const merging = new Set<CancelMarker>();
  for (const { marker, bytes } of reasons.sort((a, b) => a.marker.atMs - b.marker.atMs)) {
    if (excessBytes <= 0) break;
    if (!mayChange(marker)) continue;
    merging.add(marker);
    excessBytes -= bytes;
  }
  if (merging.size === 0) return markers;
  for (const marker of markers) if (marker.why === REASON_DROPPED && mayChange(marker)) merging.add(marker);
  const groups = Map.groupBy(markers, (marker) => (merging.has(marker) ? mergeKeyOf(marker) : marker));
  return [...groups.values()].map((same) => (merging.has(same[0]!) ? merge(same) : same[0]!));
}

export function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}

function isById({ places, reruns }: CancelMarker): boolean {
  return places !== undefined || Array.isArray(reruns);
}

/** Without its reason, a marker by id could be merged. So all of it counts, except for the tasks that it lists. */
function bytesOfReason(marker: CancelMarker): number {
  return jsonBytes(isById(marker) ? { ...marker, places: undefined, reruns: undefined } : marker.why);
}

/** Markers for reruns merge only with those of their own cancel. A later time would take back later reruns too. */
function mergeKeyOf(marker: CancelMarker): string {
  const { topic, by, dedupEpoch, generation, renewal, rerunsUntilMs, closesDead, obeyedBy } = marker;
  return isById(marker)
    ? JSON.stringify([topic, by, dedupEpoch, generation, renewal, rerunsUntilMs, closesDead, obeyedBy])
    : marker.id;
}

function merge(same: readonly CancelMarker[]): CancelMarker {
  const first = { ...same[0]!, why: REASON_DROPPED };
  if (same.length === 1) return first;
  if (first.places !== undefined) return { ...first, places: same.flatMap(({ places }) => places!) };
  // A sweep may have found a confirmed marker unused, and would then remove the merged one by that id.
  const id = first.obeyedBy === undefined ? crypto.randomUUID() : first.id;
  return { ...first, id, reruns: same.flatMap(({ reruns }) => reruns!) };
}
