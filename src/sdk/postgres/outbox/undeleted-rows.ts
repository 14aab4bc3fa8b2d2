/**
 * Backs off from topics whose sent rows stay in the table. Row-level security or a trigger can make a DELETE pass over
 * rows without an error. The relay would then take the same rows many times a second.
 */
import { OUTBOX } from "./schema.ts";

const PAUSE_MIN_MS = 2_000;
const PAUSE_MAX_MS = 60_000;

export class UndeletedRows {
  readonly #pauses = new Map<string, { readonly lengthMs: number; readonly untilMs: number }>();

  pausedTopics(): string[] {
    return [...this.#pauses].flatMap(([topic, { untilMs }]) => (performance.now() < untilMs ? topic : []));
  }

  /** Takes the end of a round that has left out the topics `skipped`. `undeleted` are those whose sent rows stayed. */
  record(skipped: readonly string[], undeleted: readonly string[]): void {
    for (const topic of this.#pauses.keys())
      if (!skipped.includes(topic) && !undeleted.includes(topic)) this.#pauses.delete(topic);
    for (const topic of undeleted) {
      const last = this.#pauses.get(topic);
      const lengthMs = last === undefined ? PAUSE_MIN_MS : Math.min(PAUSE_MAX_MS, 2 * last.lengthMs);
      this.#pauses.set(topic, { lengthMs, untilMs: performance.now() + lengthMs });
    }
  }

  problems(): [subject: string, message: string][] {
    if (this.#pauses.size === 0) return [];
    const message =
      `rows of ${OUTBOX} for ${[...this.#pauses.keys()].join(", ")} were sent, but not deleted, so they hold up ` +
      "their topic, and other relays send them again. With row-level security, give the relay's user a policy for " +
      "DELETE; otherwise look for a trigger or a rule";
    return [["undeleted rows", message]];
  }
}
