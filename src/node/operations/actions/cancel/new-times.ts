/** Works out the times that a reschedule gives its tasks. */
import type { DueRecord } from "../../../../tasks/records/later.ts";
import type { CancelMarkers } from "../../../pauses/cancel-markers.ts";
import { parseZonedTime } from "../../../../util/iso-time.ts";
import type { RequestOf } from "../progress/tally.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";

/** A node's idea of the cell's time can be this far behind the clock from which a caller has read "now". */
const CLOCK_SLACK_MS = 3_000;

/** In milliseconds, with 0 for "now". Of an id that is named twice, the last time counts. */
export function newTimesById(request: RequestOf<"cancel" | "reschedule">): ReadonlyMap<string, number> {
  if (request.action === "cancel") return new Map();
  const { ids, runAt } = request;
  const times = typeof runAt === "string" ? ids.map(() => runAt) : runAt;
  return new Map(times.map((time, index) => [ids[index]!, time === "now" ? 0 : parseZonedTime(time)]));
}

/** Only for a task that gets no further attempt: the slack can bring its check forward, but never its handler. */
export function isNow(askedMs: number, { node }: LocalTopicView): boolean {
  return askedMs <= node.cellClock.nowMs() + CLOCK_SLACK_MS;
}

/**
 * For a task under a cancel marker: a `run-at` that has passed, and with which the marker still covers the task (J16).
 * Returns undefined while a node may not know the marker.
 */
export function findCoveredTime(markers: CancelMarkers, task: DueRecord): number | undefined {
  const marker = markers.findRangeMarker(task, 0) ?? markers.findMarker(task, 0);
  return marker?.isConfirmed === true ? marker.atMs : undefined;
}
