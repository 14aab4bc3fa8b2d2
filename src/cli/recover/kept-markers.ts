/**
 * Takes the cancel markers of a topic that was created again along to its new generation (J16). Their positions mean
 * other tasks in the new topic. But the tasks that they have stopped can still wait in `<topic>.later`, or as reruns.
 *
 * Example: orders:0:7 waits for a retry, and a forced cancel has stored the position [0, 7]. The marker keeps its
 * renewal, and the position moves to `earlier`. So the retry stays stopped, and the new record at offset 7 runs.
 */
import type { CancelMarker, PausesRecord } from "../../backends/coordinator/pauses-record.ts";

export function withKeptMarkers(record: PausesRecord, topic: string, from: number, to: number): PausesRecord {
  const keep = (marker: CancelMarker): CancelMarker => {
    if (marker.topic !== topic || marker.generation !== from) return marker;
    // No node runs, and each that starts reads all markers before it claims a task.
    const { below, places, obeyedBy: _, ...rest } = marker;
    const hasPositions = marker.reruns === undefined && marker.earlier === undefined;
    const earlier = below === undefined ? { places: places ?? [] } : { below };
    return { ...rest, generation: to, below: [], ...(hasPositions && { earlier }) };
  };
  return { ...record, marks: (record.marks ?? []).map(keep) };
}
