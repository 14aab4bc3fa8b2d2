/** Gives the topics of some runs the key `retry`, in place of the automatic rules. checkers/retry-policy.ts judges them. */
import type { SimulationSettings } from "./observer.ts";
import type { Random } from "./random.ts";
import { DEFAULTS } from "./swarm.ts";

const RETRY_SHARE = 0.25;
/** Waits of up to 5 s are in place, and longer ones are stored. */
const DELAYS_MS = [[0, 200], [100, 1_000], [2_000], [500, 6_000, 1_000], [6_000, 300]];
/** Over a minute, so that the check is asked early. The tasks of an ordered key would need too long. */
const LONG_DELAYS_MS = [61_000, 500];

/** Call this last. With `hasRetry` or `retryDelaysMs` among the overrides, every run has the key. */
export function withRetry(random: Random, settings: SimulationSettings, mayDraw: boolean): SimulationSettings {
  const isDrawn = random.chance(RETRY_SHARE) && mayDraw;
  if (settings.retryDelaysMs === undefined && !(settings.hasRetry ?? isDrawn)) return settings;
  const drawn = random.chance(0.25) && !settings.isOrdered ? LONG_DELAYS_MS : random.pick(DELAYS_MS);
  const { retryBackoffMs, retryBackoffMaxMs } = DEFAULTS;
  const timing = { ...settings.timing, retryBackoffMs, retryBackoffMaxMs };
  return { retryDelaysMs: drawn, ...settings, outageMaxMs: 0, timing };
}
