/**
 * R4: when a leader may be replaced. A replacement means that another node has taken over the leader's record in the
 * coordinator, with no time without a leader in between.
 */
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { isLive, losesState, nodeOf, shared, Tracker, violated } from "./checker.ts";

interface Replacement {
  readonly at: number;
  readonly epoch: number;
}

class Replacements extends Tracker implements Observer {
  readonly worldOnly = true;
  /** By the epoch of the replaced leader. */
  readonly byEpoch = new Map<number, Replacement>();
  /** They hear only of leaders that are alive. */
  readonly listeners: ((leader: SimulatedNode, replacement: Replacement) => void)[] = [];
  #last: World["leader"] = null;

  afterEvent(): void {
    const { leader, now } = this.world;
    const last = this.#last;
    this.#last = leader;
    if (last === null || leader === null || leader.epoch <= last.epoch) return;
    const replacement = { at: now, epoch: last.epoch };
    this.byEpoch.set(last.epoch, replacement);
    const node = nodeOf(this.world, last.incarnation);
    if (node !== null && isLive(node)) for (const listener of this.listeners) listener(node, replacement);
  }
}

export const replacementsOf = shared((world) => new Replacements(world));

/**
 * A living leader is replaced only if a majority suspects it. That is a majority of the nodes that were registered when
 * the candidate counted, including the leader. Of two nodes one is enough, if it may work alone.
 */
export function onlyMajoritiesReplace(world: World): Observer {
  const epochs = new Map<number, { readonly suspecting: Set<string>; fewestRegistered: number }>();
  replacementsOf(world).listeners.push((node, { at, epoch }) => {
    const { suspecting = new Set<string>(), fewestRegistered = 0 } = epochs.get(epoch) ?? {};
    const areEnough = fewestRegistered === 2 || 2 * suspecting.size > fewestRegistered;
    if (suspecting.size >= world.settings.minInSync && areEnough) return;
    const who = [...suspecting].map(nodeIdOf).join(", ") || "nobody";
    violated("R4", `${node.name} was replaced at ${at}; of ${fewestRegistered} nodes, it was suspected by ${who}`);
  });
  return {
    quietSteps: ["suspicions"],
    onStep(node, event, effects) {
      for (const effect of effects) {
        if (effect.type !== "suspect-leader" || effect.epoch === null) continue;
        const known = epochs.getOrInsert(effect.epoch, { suspecting: new Set(), fewestRegistered: Infinity });
        known.suspecting.add(node.incarnation);
      }
      if (event.type !== "suspicions" || event.count === null) return;
      const known = epochs.get(event.epoch)!;
      known.fewestRegistered = Math.min(known.fewestRegistered, event.count.registered);
    },
  };
}

/**
 * A leader may start without state sooner than `syncMaxMs` after its election only if no member of the last in-sync set
 * still works.
 */
export function lastSetIsAwaited(world: World): Observer {
  const electedAt = new Map<string, number>();
  return {
    quietSteps: ["election"],
    onStep(node, event, effects, now) {
      if (event.type === "election") electedAt.set(node.incarnation, now);
      if (!effects.some(losesState) || now - electedAt.get(node.incarnation)! >= world.settings.timing.syncMaxMs)
        return;
      for (const incarnation of world.inSync) {
        const member = nodeOf(world, incarnation);
        if (member !== null && isLive(member) && !member.core!.member.state.draining)
          violated("R4", `${node.name} starts without state at ${world.now}, and has not waited for ${incarnation}`);
      }
    },
  };
}
