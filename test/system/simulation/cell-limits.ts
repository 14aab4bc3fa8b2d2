/** Draws the rate and concurrency limits that a topic has in the whole cell (R27). swarm.ts uses this. */
import type { Limit } from "../../../src/core/protocol/settings.ts";
import type { SimulationSettings } from "./observer.ts";
import type { Random } from "./random.ts";

const SHARE = 0.15;

/**
 * Returns the limits by topic index. Often only one of two topics has limits, and they must not delay the other topic.
 */
export function drawCellLimits(random: Random, settings: SimulationSettings): SimulationSettings["cellLimits"] {
  if (!random.chance(SHARE)) return [];
  const limits = [drawLimit(random, settings), drawLimit(random, settings)].map((each) =>
    withBurst(random.split("burst"), each),
  );
  return settings.newPartitions > 0 && random.chance(0.5) ? limits.with(random.below(2), {}) : limits;
}

export function withBurst(random: Random, limit: Limit): Limit {
  return limit.perSecond !== undefined && random.chance(0.4) ? { ...limit, burst: random.pick([3, 10]) } : limit;
}

/**
 * A world with a trouble has as many troubled tasks as the slots of one node can finish in time. So its limits must not
 * be much lower than that.
 */
export function drawLimit(random: Random, { trouble, concurrency, topicConcurrency }: SimulationSettings): Limit {
  const atOnce = trouble === null ? random.pick([1, 2, 3, 5, 12]) : Math.min(concurrency, topicConcurrency);
  const perSecond = random.pick(trouble === null ? [4, 10, 30, 200] : [30, 200]);
  return random.pick([
    { concurrency: atOnce },
    { concurrency: atOnce },
    { perSecond },
    { concurrency: atOnce, perSecond },
  ]);
}
