/**
 * The calls of a test cell's `wait`. The answers come from the node's route for clients. But the clock must not jump
 * during a request, so none is held open. These waits ask, all together, whenever the node has read new rows of the
 * journal, which is where that route finds the ends. Each request also makes the node hurry the rows of its ids.
 */
import type { CoreEffect } from "../../../core/protocol/effects.ts";
import type { CoreEvent } from "../../../core/protocol/events.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import { RESULTS_REQUEST_LIMITS } from "../../../admin/api/task-results.ts";
import { split } from "../../../backends/task-log/split.ts";
import type { Nodes } from "../../client/nodes.ts";
import { bytesOf, resultsRequest } from "../../client/waits.ts";
import type { SkippingClock } from "./clock.ts";

/** In real time. A wait also needs an answer without a new row, for example at its timeout. */
const POLL_MS = 25;

export interface ResultWait {
  readonly topic: string;
  /** As `idForUrl` writes it. */
  readonly id: string;
  readonly withError: boolean;
  /** When it times out, by the cell's clock. */
  readonly atMs: number;
  /** Set when the wait is over: a result, the error of a request, or null after a timeout. */
  answer?: TaskResult | Error | null;
}

/** The clock must not jump until `ask` has ended. */
type WithNodes = (ask: (nodes: Nodes) => Promise<void>) => Promise<void>;

export class ResultWaits {
  readonly #clock: SkippingClock;
  readonly #withNodes: WithNodes;
  readonly #waits = new Set<ResultWait>();
  #isAsking = false;
  #askAtRealMs = 0;
  #writesInFlight = 0;
  /** Offsets in the journal. */
  #writtenTo = 0;
  #readTo = 0;

  constructor(clock: SkippingClock, withNodes: WithNodes) {
    this.#clock = clock;
    this.#withNodes = withNodes;
  }

  /** While this is true, a task may have ended of which the route does not know yet. */
  get hasUnreadRows(): boolean {
    return this.#writesInFlight > 0 || this.#readTo < this.#writtenTo;
  }

  /** Call this after each step of the core. */
  observe(event: CoreEvent, effects: readonly CoreEffect[]): void {
    for (const { type } of effects) if (type === "write-rows") this.#writesInFlight++;
    if (event.type === "rows-written") {
      this.#writesInFlight--;
      this.#writtenTo = event.rows?.end ?? this.#writtenTo;
    } else if (event.type === "journal-read" && event.next !== this.#readTo) {
      this.#readTo = event.next;
      this.#askAtRealMs = 0;
    }
  }

  add(wait: ResultWait): void {
    this.#waits.add(wait);
    this.#askAtRealMs = 0;
  }

  delete(wait: ResultWait): void {
    this.#waits.delete(wait);
  }

  /** Call this before each jump. */
  askIfDue(): void {
    if (this.#isAsking || this.#waits.size === 0 || this.#clock.realMs() < this.#askAtRealMs) return;
    this.#askAtRealMs = this.#clock.realMs() + POLL_MS;
    void this.#ask([...this.#waits]);
  }

  async #ask(waits: readonly ResultWait[]): Promise<void> {
    const askedAtMs = Date.now();
    this.#isAsking = true;
    try {
      await this.#withNodes(async (nodes) => {
        for (const [topic, all] of Map.groupBy(waits, (wait) => wait.topic))
          for (const some of split(all, bytesOf, RESULTS_REQUEST_LIMITS)) {
            const { results, knownEnds } = await nodes.requestOnce(resultsRequest(topic, some));
            for (const [at, wait] of some.entries())
              if (results[at] || askedAtMs >= wait.atMs) wait.answer ??= results[at] ?? knownEnds?.[at] ?? null;
          }
      });
    } catch (error) {
      for (const wait of waits) wait.answer ??= error as Error;
    } finally {
      this.#isAsking = false;
    }
  }
}
