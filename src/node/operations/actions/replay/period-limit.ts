/**
 * Limits a node's replays of a period. Each reads the journal from its period on, and they share one queue of reads. With
 * dozens at once, none would finish before its caller gives up and repeats it, and they would fill the node's places
 * for actions, so that nobody could resume a topic.
 */
import { tooMany } from "../../http/route.ts";

const PER_TOPIC_MAX = 4;

export class PeriodReplayLimit {
  /** By topic. */
  readonly #running = new Map<string, number>();

  /** The replay counts until the result is disposed. @throws HttpError 429 */
  enter(topic: string): Disposable {
    const running = this.#running.get(topic) ?? 0;
    if (running >= PER_TOPIC_MAX) throw tooMany(`${PER_TOPIC_MAX} replays of a period at once in ${topic}`);
    this.#running.set(topic, running + 1);
    return { [Symbol.dispose]: () => void this.#running.set(topic, this.#running.get(topic)! - 1) };
  }
}
