/** Follows the limits that operators set (R27a), for the checkers of limits and of waits. */
import type { Limit } from "../../../../src/core/protocol/settings.ts";
import type { HistoryEvent, HistoryEventOf } from "../history.ts";
import type { Observer } from "../observer.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { shared, Tracker } from "./checker.ts";

/** Nodes read the limits every second. */
const READ_MS = 1_100;

export interface ConfirmedLimit extends Limit {
  readonly at: number;
}

class OperatorLimits extends Tracker implements Observer {
  /** By topic: the limit for which an operator got "done", until another one is stored. */
  readonly confirmed = new Map<number, ConfirmedLimit>();
  /** How many limits were confirmed. */
  count = 0;
  readonly #stored: HistoryEventOf<"limit">[][] = [[], []];

  onHistory(event: HistoryEvent): void {
    if (event.type !== "limit" && (event.type !== "action" || event.action !== "limit")) return;
    const topic = event.topic === FIRST_TOPIC ? 0 : 1;
    if (event.type === "limit") {
      this.#stored[topic]!.push(event);
      this.confirmed.delete(topic);
    } else if (event.state === "done") this.#confirm(topic, event);
  }

  /** The smallest values of the definition, and of the limits that nodes may have obeyed from `since` on. */
  strictest(topic: number, since: number = this.world.now): Limit {
    const held = this.#stored[topic]!.filter((_, i, all) => since < (all[i + 1]?.at ?? Infinity) + READ_MS);
    const limits = [this.world.settings.cellLimits[topic] ?? {}, ...held];
    const least = (name: "concurrency" | "perSecond"): number | undefined =>
      limits.flatMap((limit) => limit[name] ?? []).toSorted((a, b) => a - b)[0];
    return { concurrency: least("concurrency"), perSecond: least("perSecond") };
  }

  /** An action promises nothing about a limit that somebody else has stored meanwhile. */
  #confirm(topic: number, { by, at }: HistoryEventOf<"action">): void {
    const last = this.#stored[topic]!.at(-1);
    if (last === undefined || this.confirmed.has(topic) || (last.concurrency ?? last.perSecond) === undefined) return;
    if (last.by !== by && last.at >= this.world.past.beganAt.get(by)!) return;
    this.confirmed.set(topic, { ...last, at });
    this.count++;
  }
}

export const operatorLimitsOf = shared((world) => new OperatorLimits(world));
