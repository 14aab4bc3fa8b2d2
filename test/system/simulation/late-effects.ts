/**
 * Gives some runs an `effectSettleMs` far beyond the early check, and a sink that needs nearly all of that time (R31).
 * Its effects land after their handlers have thrown, timed out, been aborted or been killed. checkers/late-effects.ts
 * judges these runs, and I2 finds each repeat.
 */
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import type { Random } from "./random.ts";

const LATE_SHARE = 0.4;
/** Each clock may be wrong by 1 %. */
export const LATEST_SHARE = 0.97;

export function withLateEffects(random: Random, settings: SimulationSettings): SimulationSettings {
  if (!random.chance(LATE_SHARE)) return settings;
  // A troubled task waits after each of its attempts, and the cell must still come to rest.
  const effectSettleMs = random.pick(settings.trouble === null ? [5_000, 12_000, 30_000] : [5_000, 8_000]);
  return { ...settings, effectSettleMs, lateEffects: random.pick([0.03, 0.1, 0.3]) };
}

/** Returns null for a run whose effect is not late. */
export function drawLateRun(
  random: Random,
  { lateEffects = 0, effectSettleMs }: SimulationSettings,
): Pick<RunPlan, "outcome" | "landMs" | "throwsExplicitError"> | null {
  if (!random.chance(lateEffects)) return null;
  return {
    outcome: random.pick(["lost", "lost", "late"] as const),
    landMs: LATEST_SHARE * effectSettleMs * (random.chance(0.3) ? 1 : random.next()),
    throwsExplicitError: random.chance(0.3),
  };
}
