/** Turns some worlds into a "pair": two nodes with `minInSync` 1, of which either may go on alone (R3, R4). */
import type { SimulationSettings } from "./observer.ts";
import type { Random } from "./random.ts";

export const PAIR = { nodes: 2, minInSync: 1 } as const;

const PAIRS_SHARE = 0.2;

/** A world in which all tasks fail on one node needs its three nodes. */
export function withPair(random: Random, settings: SimulationSettings): SimulationSettings {
  return random.chance(PAIRS_SHARE) && settings.trouble?.scope !== "node" ? { ...settings, ...PAIR } : settings;
}

export function isPair({ nodes, minInSync }: SimulationSettings): boolean {
  return nodes === PAIR.nodes && minInSync === PAIR.minInSync;
}
