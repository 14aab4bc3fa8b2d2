/**
 * The records in partition 0 of `<topic>.later` that wait because their service is down or busy, for the overview.
 * Delays, snoozes, reschedules and the definition's own delays are not kept, so the table is empty in a healthy topic.
 */
import { isOwnDelay, type RetryDelays } from "../../core/protocol/back-off.ts";
import { LONG_WAIT_MS, type LongWait } from "../../admin/api/long-waits.ts";
import { DeadLetterHeader } from "../../tasks/records/dead-letter.ts";
import { peekHeaderText } from "../../tasks/records/headers.ts";
import { parseRunAt, parseTime } from "../../tasks/records/later.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { OffsetTable } from "../offsets/offset-table.ts";

const COLUMNS = { sinceMs: Float64Array, dueAtMs: Float64Array, cause: Uint8Array };
const CAUSES = ["service-down", "outage"] as const;

export class FailedWaits extends OffsetTable<keyof typeof COLUMNS> {
  readonly #delays: RetryDelays;

  constructor(delays: RetryDelays) {
    super(COLUMNS);
    this.#delays = delays;
  }

  /** Call this for each waiting record, in the order of their offsets. */
  take(record: TaskRecord, dueAtMs: number, nowMs: number): void {
    const countText = peekHeaderText(record, DeadLetterHeader.uncountedRetries);
    if (countText === "" && peekHeaderText(record, DeadLetterHeader.error) === "") return;
    const uncounted = countText === "" ? null : Number(countText);
    // Only uncounted retries store the time of a failure. Any other record was written just after its failure.
    const sinceMs =
      parseTime(peekHeaderText(record, DeadLetterHeader.uncountedSince)) || Math.min(nowMs, record.timestampMs);
    const attempts = Number(peekHeaderText(record, DeadLetterHeader.attempts)) || 0;
    const isRescheduled = dueAtMs === parseRunAt(record);
    if (isRescheduled || (uncounted === null && isOwnDelay(this.#delays, attempts, dueAtMs - sinceMs))) return;
    const row = this.add(record.offset);
    const { columns } = this;
    columns.sinceMs[row] = sinceMs;
    columns.dueAtMs[row] = dueAtMs;
    columns.cause[row] = CAUSES.indexOf(uncounted === 0 ? "outage" : "service-down");
  }

  /** Each status calls this, and an outage can leave a million rows. So the loop only compares local numbers. */
  longWaits(topic: string, nowMs: number): LongWait[] {
    const { length } = this;
    const { sinceMs, dueAtMs, cause: causes } = this.columns;
    return CAUSES.flatMap((cause, index): LongWait[] => {
      let count = 0;
      let oldestMs = Infinity;
      let nextDueMs = Infinity;
      for (let row = 0; row < length; row++) {
        if (causes[row] !== index || nowMs - sinceMs[row]! < LONG_WAIT_MS || !this.has(row)) continue;
        count++;
        if (sinceMs[row]! < oldestMs) oldestMs = sinceMs[row]!;
        if (dueAtMs[row]! < nextDueMs) nextDueMs = dueAtMs[row]!;
      }
      if (count === 0) return [];
      const withinMs = Math.max(0, Math.round(nextDueMs - nowMs));
      return [{ topic, list: "delayed", cause, count, forMs: Math.round(nowMs - oldestMs), withinMs }];
    });
  }
}
