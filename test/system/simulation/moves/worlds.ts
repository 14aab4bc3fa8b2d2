/** Turns some worlds into one in which tasks move to idle nodes all the time (R35): one slot, and one partition. */
import { DIES_BEFORE_REQUEUE_ROW } from "../aimed-faults.ts";
import type { SimulationSettings } from "../observer.ts";
import type { Random } from "../random.ts";

export const ONE_SLOT = { concurrency: 1, partitions: 1, isOrdered: false, perKey: null } as const;

const ONE_SLOT_SHARE = 0.15;

/** Troubles and deploys have their own numbers of slots and partitions. */
export function withOneSlot(random: Random, settings: SimulationSettings): SimulationSettings {
  const { nodes, trouble, newPartitions, faults } = settings;
  if (!random.chance(ONE_SLOT_SHARE) || nodes === 1 || trouble !== null || newPartitions > 0) return settings;
  // The loss of a node stops the moves for a while, so half of these worlds have few other faults.
  const kept = random.chance(0.5) ? faults : faults.filter(() => random.chance(0.15));
  return { ...settings, ...ONE_SLOT, faults: [...new Set([...kept, "slow-handlers", DIES_BEFORE_REQUEUE_ROW])] };
}
