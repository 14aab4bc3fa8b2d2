/**
 * Reports the sends that defeat `coalesce` (R30). A chosen id, a missing key or a header that differs only costs runs,
 * and gets a warning. But a sender that uses the key as the id, as other queues teach, gets one run for ever. That
 * raises the alarm `coalesce`.
 */
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { RecentMap } from "../../core/collections/recent-map.ts";
import { idText } from "../../util/escape.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { toReadableText } from "../../util/utf8.ts";
import { type ContentParts, isKnownAs, type TaskKind } from "./task-kind.ts";

const WARN_EVERY_MS = 600_000;
const ALARM_LASTS_MS = 600_000;
/** The parts of the last runs take about this much memory. */
const PARTS_BYTES_MAX = 2_000_000;
const PART_BYTES = 200;
const HEADERS_NAMED_MAX = 5;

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
  /** By topic and cause. */
  readonly #warnedAt = new Map<string, number>();
  /** By topic: when a task whose id equals its key was last dropped. */
  readonly #droppedAt = new Map<string, number>();
  /** By the hash of a key: what its last run consisted of. */
  readonly #lastParts = new RecentMap<number, ContentParts>(PARTS_BYTES_MAX);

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
    if (WARNINGS[kind] !== undefined) this.#warn(topic, kind, WARNINGS[kind]);
  }

  /** `wasInTime`: the last run of the key would have covered this task, had they been equal. */
  recordParts(topic: string, key: number, parts: ContentParts, wasInTime: boolean): void {
    const last = this.#lastParts.get(key);
    const bytes = parts.headers.keys().reduce((sum, name) => sum + PART_BYTES + name.length, PART_BYTES);
    this.#lastParts.set(key, parts, bytes);
    if (!wasInTime || last?.payload !== parts.payload) return;
    const names = [...new Set([...last.headers.keys(), ...parts.headers.keys()])]
      .filter((name) => last.headers.get(name) !== parts.headers.get(name))
      .slice(0, HEADERS_NAMED_MAX);
    if (names.length === 0) return;
    const headers = `${names.length === 1 ? "header" : "headers"} ${names.map(idText).join(", ")}`;
    const advice = "leave out a header that changes with each send";
    this.#warn(topic, "headers", `two tasks of a key differ only in the ${headers}, so both run; ${advice}`);
  }

  recordDuplicate(topic: string, record: TaskRecord): void {
    if (record.key !== null && isKnownAs(record, toReadableText(record.key)))
      this.#droppedAt.set(topic, this.#options.now());
  }

  #warn(topic: string, cause: TaskKind | "headers", text: string): void {
    const now = this.#options.now();
    if (now - (this.#warnedAt.get(`${topic} ${cause}`) ?? -Infinity) < WARN_EVERY_MS) return;
    this.#warnedAt.set(`${topic} ${cause}`, now);
    this.#options.log("warn", `topic ${topic} has coalesce, but ${text}`, { topic });
  }
}
