import type { TaskError } from "../execution/letter.ts";
import type { Alarms } from "../ops/alarms.ts";

/** Tells people when all tasks of a topic fail, and when they succeed again. */
export class FailingTopics {
  readonly #alarms: Alarms;

  constructor(alarms: Alarms) {
    this.#alarms = alarms;
  }

  begins(topic: string, error: TaskError | null): void {
    const last = error === null ? "" : `, the last one with "${error.message}"`;
    const message =
      `all tasks of ${topic} fail${last}. So this node tries one task at a time until one succeeds, and uses up no ` +
      `attempts`;
    this.#alarms.raise({ alarm: "topic-fails", subject: topic, message });
  }

  isOver(topic: string): void {
    this.#alarms.end("topic-fails", topic, `a task of ${topic} has succeeded again`);
  }
}
