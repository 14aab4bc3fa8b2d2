/** Counts the tasks that `vouch cancel --waiting` leaves alone, and says what would cancel them. */
import type { CancelMarker } from "../../../../backends/coordinator/pauses-record.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { DueRecord } from "../../../../tasks/records/later.ts";
import { isTickOffset } from "../../../../tasks/records/tick.ts";
import { CancelMarkers } from "../../../pauses/cancel-markers.ts";
import type { TaskRecord } from "../../../../backends/task-log/task-log.ts";
import { counted, numberText } from "../../../../admin/text/words.ts";
import { idText } from "../../../../util/escape.ts";
import { PositionSet } from "./position-set.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";

const NAMED_MAX = 20;
const KINDS = {
  delayed: ["delayed task", ", because run-at lies ahead", "Add --delayed to cancel such tasks"],
  rerun: ["rerun", "", "Add --reruns to take reruns back"],
  tick: ["scheduled run", "", "Cancel such runs by id"],
} as const;
type Kind = keyof typeof KINDS;

export class SparedTasks {
  readonly #earlier: CancelMarkers;
  /** The action's marker without its exceptions. */
  readonly #widened: CancelMarkers;
  readonly #seen = new PositionSet();
  readonly #found = new Map<Kind, { readonly ids: string[]; count: number }>();

  constructor({ node, topic }: LocalTopicView, marker: CancelMarker) {
    this.#earlier = node.parts.pauses.markersOf(topic);
    const below = marker.below!.map(() => Infinity);
    this.#widened = new CancelMarkers([
      { ...marker, delayed: true },
      { ...marker, reruns: "all", rerunsUntilMs: Infinity },
      { ...marker, delayed: true, below },
    ]);
  }

  /** Call this for each unfinished record that the action's marker does not cover. */
  add(record: TaskRecord, first: PositionInTopic, id: () => string): void {
    const kind = this.#kindOf(record, first[0]);
    if (kind === null || this.#earlier.findMarker(record, first[0]) !== undefined || !this.#seen.add(first)) return;
    const found = this.#found.getOrInsert(kind, { ids: [], count: 0 });
    if (found.count++ < NAMED_MAX) found.ids.push(id());
  }

  describe({ withReruns }: { readonly withReruns: boolean }): string {
    const shown = [...this.#found].filter(([kind]) => withReruns || kind !== "rerun");
    const texts = shown.map(([kind, { ids, count }]) => {
      const [noun, why, remedy] = KINDS[kind];
      const names = ids.toSorted().map((id) => idText(id));
      const more = count > ids.length ? `, and ${numberText(count - ids.length)} more` : "";
      return `${counted(count, noun)} ${count === 1 ? "is" : "are"} left${why}: ${names.join(", ")}${more}. ${remedy}`;
    });
    return texts.join("; ");
  }

  /** Returns null for a task with another key, and for one that was sent after the cancel. */
  #kindOf(record: TaskRecord, partition: number): Kind | null {
    const marker = this.#widened.findMarker(record, partition);
    if (marker === undefined) return null;
    if (marker.reruns !== undefined) return "rerun";
    if (record instanceof DueRecord && isTickOffset(record.origin.offset)) return "tick";
    return marker === this.#widened.all[0] ? "delayed" : null;
  }
}
