/**
 * Reports the sends that defeat `coalesce` (R30). A chosen id or a missing key only costs runs, and gets a warning. But
 * a sender that uses the key as the id, as other queues teach, gets one run for ever. That raises the alarm `coalesce`.
 */
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { toReadableText } from "../../util/utf8.ts";
import { isKnownAs, type TaskKind } from "./task-kind.ts";

const WARN_EVERY_MS = 600_000;
const ALARM_LASTS_MS = 600_000;

const WARNINGS: Partial<Record<TaskKind, string>> = {
  "chosen-id": "a task has an id of its own, so it is not coalesced, and that id runs only once; send no id",
  "no-key": "a task has no key, so it is not coalesced; give send the option key",
};

interface MonitorOptions {
  readonly now: () => number;
  readonly log: RuntimeLog;
}

export class MisuseMonitor {
  readonly #options: MonitorOptions;
  /** By the text of the warning. */
  readonly #warnedAt = new Map<string, number>();
  /** By topic: when a task whose id equals its key was last dropped. */
  readonly #droppedAt = new Map<string, number>();

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** The messages of the alarm, by topic. */
  get problems(): readonly (readonly [topic: string, message: string])[] {
    const now = this.#options.now();
    return [...this.#droppedAt]
      .filter(([, at]) => now - at < ALARM_LASTS_MS)
      .map(([topic]) => [topic, `topic ${topic} has dropped a task whose id equals its key, because that id has run`]);
  }

  recordRun(topic: string, kind: TaskKind): void {
    if (WARNINGS[kind] === undefined) return;
    const message = `topic ${topic} has coalesce, but ${WARNINGS[kind]}`;
    const now = this.#options.now();
    if (now - (this.#warnedAt.get(message) ?? -Infinity) < WARN_EVERY_MS) return;
    this.#warnedAt.set(message, now);
    this.#options.log("warn", message, { topic });
  }

  recordDuplicate(topic: string, record: TaskRecord): void {
    if (record.key !== null && isKnownAs(record, toReadableText(record.key)))
      this.#droppedAt.set(topic, this.#options.now());
  }
}
