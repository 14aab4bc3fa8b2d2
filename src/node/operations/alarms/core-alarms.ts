/**
 * Keeps the alarms that the core raises. The core reports only their beginning, so this file decides when each is over.
 */
import type { AlarmCode, EffectOf } from "../../../core/protocol/effects.ts";
import type { PartitionId } from "../../../core/protocol/identity.ts";
import type { CoreStatus } from "../../../admin/api/core-status.ts";
import { ageText } from "../../../admin/text/words.ts";
import type { Condition } from "./alarms.ts";

/** An alarm about something that happened once stays raised this long, so that every scrape of the metrics sees it. */
export const EVENT_SHOWN_MS = 600_000;
/** These are always about a single event. The others last while their partition is stopped, or rows are missing. */
const EVENTS = new Set(["foreign-commit", "offsets-lost"]);

interface CoreAlarm extends Condition {
  readonly partitionId: PartitionId;
  readonly at: number;
  readonly isEvent: boolean;
}

export class CoreAlarms {
  readonly #raised = new Map<string, CoreAlarm>();

  get conditions(): Iterable<Condition> {
    return this.#raised.values();
  }

  /** `partition` is the partition's name, or "" if the alarm is not about a partition. */
  note(effect: EffectOf<"alarm">, partition: string, at: number): void {
    const { code: alarm, partitionId, message } = effect;
    const fields = partition === "" ? {} : { partition };
    const isEvent = effect.isEvent ?? EVENTS.has(alarm);
    const logged = { over: () => overText(alarm, partition, isEvent), fields, occurrence: effect };
    const raised = { alarm, subject: partition, message, partitionId, at, isEvent, ...logged };
    this.#raised.set(`${alarm} ${partitionId}`, raised);
  }

  /** Call this regularly. */
  poll(status: () => CoreStatus, now: number): void {
    if (this.#raised.size === 0) return;
    const { partitions, leaderStatus, lacksRows } = status();
    const waitsForRows = lacksRows === true || leaderStatus?.lacksRows === true;
    const stopped = new Set(partitions.filter((each) => each.stopped !== "").map(({ pid }) => pid));
    for (const [key, { alarm, partitionId, at, isEvent }] of this.#raised) {
      const lasts = alarm === "journal" ? waitsForRows : stopped.has(partitionId);
      if (isEvent ? now - at >= EVENT_SHOWN_MS : !lasts) this.#raised.delete(key);
    }
  }
}

function overText(alarm: AlarmCode, partition: string, isEvent: boolean): string {
  if (isEvent) return `${partition}: no new ${alarm} for ${ageText(EVENT_SHOWN_MS)}`;
  if (alarm === "journal") return `${partition}: this node waits for no lost rows any more`;
  return `${partition} goes on, or has left this node`;
}
