/** The alarm `calls-lost`: dead letters were deleted, and the calls of `onFailed` go on behind them (R7). */
import { counted } from "../../admin/text/words.ts";
import type { RuntimeLog } from "../../util/log.ts";

export class LostCalls {
  readonly #log: RuntimeLog;
  /** The last loss of each topic or partition. */
  readonly #losses = new Map<string, { readonly message: string; readonly at: number }>();

  constructor(log: RuntimeLog) {
    this.#log = log;
  }

  messagesOfLast(ms: number): string[] {
    return [...this.#losses.values()].flatMap(({ message, at }) => (performance.now() - at < ms ? message : []));
  }

  recreated(topic: string): void {
    this.#add(topic, "the topic was deleted and created again, so dead letters that had no call of onFailed get none");
  }

  deleted(topic: string, partition: number, count: number): void {
    this.#add(`${topic}/${partition}`, `Kafka has deleted ${counted(count, "dead letter")} before onFailed was called`);
  }

  #add(subject: string, what: string): void {
    const message = `${subject}: ${what}; later failures get their calls`;
    this.#losses.set(subject, { message, at: performance.now() });
    this.#log("warn", message, { alarm: "calls-lost" });
  }
}
