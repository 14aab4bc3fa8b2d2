/**
 * Lets a running `vouch rerun` notice that it was taken back (J16).
 *
 * Example: `rerun --all --rate 1/min` writes its records over an hour. A marker covers them all, but the clean-up can
 * remove it while none of them waits. So the command remembers each marker that it sees, and sends nothing it covers.
 */
import type { CancelMarker } from "../../../../backends/coordinator/pauses-record.ts";
import { CancelMarkers } from "../../../pauses/cancel-markers.ts";
import type { TaskRecord } from "../../../../backends/task-log/task-log.ts";
import { VouchError } from "../../../../util/errors.ts";
import { idText } from "../../../../util/escape.ts";
import type { Tally } from "../progress/tally.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";

/** The cell's time, but beyond the reach of each marker so far. Every node knows a marker once its cancel has answered. */
export function nextStamp({ node, topic }: LocalTopicView): number {
  const { all } = node.parts.pauses.markersOf(topic);
  return Math.max(Math.floor(node.cellClock.nowMs()), ...all.map(({ rerunsUntilMs = 0 }) => rerunsUntilMs + 1));
}

export class RerunOrder implements Disposable {
  readonly atMs: number;
  readonly #takenBack = new AbortController();
  /** Is aborted when all of the order is taken back. */
  readonly signal: AbortSignal = this.#takenBack.signal;
  readonly #ended = Promise.withResolvers<"ended">();
  #markers = new CancelMarkers([]);

  constructor(view: LocalTopicView, tally: Tally) {
    this.atMs = nextStamp(view);
    void this.#watch(view, tally);
  }

  isTakenBack(deadLetter: TaskRecord): boolean {
    return this.#markers.findRerunMarker(deadLetter, this.atMs) !== undefined;
  }

  [Symbol.dispose](): void {
    this.#ended.resolve("ended");
  }

  async #watch({ node: { parts }, topic }: LocalTopicView, tally: Tally): Promise<void> {
    const seen = new Map<string, CancelMarker>();
    while ((await Promise.race([parts.pauses.nextMarkerChange(), this.#ended.promise])) !== "ended") {
      for (const marker of parts.pauses.markersOf(topic).all) {
        if ((marker.rerunsUntilMs ?? 0) < this.atMs) continue;
        seen.set(marker.id, marker);
        tally.mayBeTakenBack = true;
        if (marker.reruns === "all" && marker.key === undefined)
          this.#takenBack.abort(new VouchError("refused", `${idText(marker.by)} has taken this rerun back`));
      }
      this.#markers = new CancelMarkers([...seen.values()]);
    }
  }
}
