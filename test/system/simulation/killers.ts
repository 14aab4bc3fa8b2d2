/**
 * Adds "killers" to the settings of some runs: tasks that kill their process in every run, also after the last fault.
 * checkers/poison.ts judges what becomes of them.
 */
import type { SimulationSettings } from "./observer.ts";
import { OUTAGES } from "./outages.ts";
import type { Random } from "./random.ts";
import { setOf } from "./worlds.ts";

export const KILLER_PAYLOAD = 137;
/** The detail of the fault "kill" is this text and the task's id. */
export const KILLED_BY = "by the task ";

/** The share of runs with killers, among those without a trouble or an outage. */
const KILLERS_SHARE = 0.25;

/**
 * Half of the runs with killers have no other faults, because after some faults the checkers must allow further deaths.
 */
export function withKillers(random: Random, settings: SimulationSettings): SimulationSettings {
  const { trouble, faults, timing } = settings;
  if (!random.chance(KILLERS_SHARE) || trouble !== null || faults.some((name) => OUTAGES.has(name))) return settings;
  if (setOf({ ...settings, faults: [...faults, "kill"] }) !== "promise") return settings;
  const killers = {
    tasks: random.pick([1, 2, 3, 3]),
    afterMs: random.pick([0, 20, 1_000, 0.9 * timing.handlerTimeoutMs]),
    checksKill: random.chance(0.2),
    failsFirst: random.chance(0.2),
  };
  return {
    ...settings,
    killers,
    faults: random.chance(0.5) ? ["slow-handlers"] : faults,
    ...(random.chance(0.25) && { nodes: 1, minInSync: 1 }),
  };
}
