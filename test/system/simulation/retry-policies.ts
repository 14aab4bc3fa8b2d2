/** Gives the topics of some runs other delays between their attempts. checkers/retry-policy.ts judges them. */
import type { SimulationSettings } from "./observer.ts";
import type { Random } from "./random.ts";

const OTHER_DELAYS_SHARE = 0.5;
/** Waits of up to 5 s are in place, and longer ones are stored. */
const DELAYS_MS = [[0, 200], [100, 1_000], [2_000], [500, 6_000, 1_000], [6_000, 300]];
/** Longer than any takeover. The tasks of an ordered key would need too long. */
const LONG_DELAYS_MS = [61_000, 500];

export function withOtherDelays(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(OTHER_DELAYS_SHARE)) return settings;
  const retryDelaysMs = random.chance(0.15) && !settings.isOrdered ? LONG_DELAYS_MS : random.pick(DELAYS_MS);
  return { ...settings, retryDelaysMs };
}
