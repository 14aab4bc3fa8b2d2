/**
 * I10 to I13: the in-sync set has everything that the leader has released, across changes of the set and of the leader.
 */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { partitionOf } from "../partition-numbers.ts";
import { compareGrants } from "../../../../src/core/protocol/identity.ts";
import type { Observer, SimulatedNode, World } from "../observer.ts";
import { nodeOf, observeEffects, placeOf, violated } from "./checker.ts";
import { releasedOf, type Activated } from "./released.ts";

type WriteInSync = Extract<CoreEffect, { type: "write-in-sync" }>;

/**
 * I10: all members of the leader's in-sync set have the released deltas. Members with a higher epoch are not checked.
 */
export function releasedIsHeld(world: World): Observer {
  const released = new WeakMap<object, number>();
  let written = 0;
  return {
    onStep(node, _event, effects) {
      for (const effect of effects) if (effect.type === "write-in-sync") written = Math.max(written, effect.epoch);
      const state = node.core!.leader?.state;
      if (state === undefined || !state.active) return;
      if (released.get(state) === state.replication.released) return;
      released.set(state, state.replication.released);
      const required = [...state.inSync.required()];
      const name = `${node.name} (epoch ${state.epoch}) released ${state.replication.released} at ${world.now}`;
      if (required.length < world.settings.minInSync) violated("I10", `${name} with a set of ${required.length}`);
      for (const incarnation of required) {
        const core = nodeOf(world, incarnation)?.core;
        if (core == null || core.epoch > state.epoch) continue;
        const { appliedEpoch, appliedSeq } = core.replica;
        if (appliedEpoch === state.epoch && appliedSeq >= state.replication.released) continue;
        violated("I10", `${name}, and ${incarnation} has ${appliedEpoch}-${appliedSeq}`);
      }
      if (written > state.epoch) return;
      for (const incarnation of world.inSync)
        if (!required.includes(incarnation))
          violated("I10", `${name} without ${incarnation}, which the written set names`);
    },
  };
}

/**
 * I11 and I13: the stored set changes only by a write of the current epoch's leader. It has at least `minInSync`
 * members, and each new member has all released deltas.
 */
export function setChanges(world: World): Observer {
  const writes: WriteInSync[] = [];
  let version = Number.NaN;
  const asked = (node: SimulatedNode, effect: WriteInSync): void => {
    writes.push(effect);
    if (writes.length > 64) writes.shift();
    const state = node.core!.leader?.state;
    const name = `${node.name} (epoch ${effect.epoch}) writes the set ${effect.incarnations.join(", ")} at ${world.now}`;
    if (effect.incarnations.length < world.settings.minInSync) violated("I11", `${name}: fewer than minInSync`);
    for (const incarnation of effect.incarnations) {
      if (incarnation === node.incarnation || (state?.active === true && state.inSync.members.includes(incarnation)))
        continue;
      const core = nodeOf(world, incarnation)?.core;
      if (core == null || core.epoch > effect.epoch) continue;
      const { appliedEpoch, appliedSeq } = core.replica;
      const needed = state?.active === true ? state.replication.released : 0;
      if (appliedEpoch !== effect.epoch || appliedSeq < needed)
        violated("I11", `${name}: ${incarnation} has ${appliedEpoch}-${appliedSeq}, and ${needed} was released`);
    }
  };
  const changed = (): void => {
    const before = version;
    version = world.inSyncVersion;
    const set = world.inSync;
    if (Number.isNaN(before) || set.length === 0) return;
    const write = writes.findLast((other) => isSameSet(other.incarnations, set) && other.version === before);
    if (write === undefined)
      violated("I11", `the set became ${set.join(", ")} (version ${version}) at ${world.now}: nobody asked for it`);
    if (write.epoch !== world.epoch)
      violated("I13", `a write of epoch ${write.epoch} was made at ${world.now}, in epoch ${world.epoch}`);
  };
  return {
    ...observeEffects("write-in-sync", asked),
    worldOnly: true,
    afterEvent() {
      if (world.inSyncVersion !== version) changed();
    },
  };
}

function isSameSet(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((incarnation) => b.includes(incarnation));
}

/** I12: when a leader becomes active, its table has everything that earlier leaders released. */
export function activationKnows(world: World): Observer {
  const released = releasedOf(world);
  return {
    onStep(node) {
      const { activated } = released;
      if (activated === null || activated.lost || activated.node !== node) return;
      judgeTable(world, activated);
    },
  };
}

function judgeTable(world: World, { node, epoch }: Activated): void {
  const { table } = node.core!.replica;
  for (const [partitionId, partition] of releasedOf(world).partitions) {
    const mine = table.partition(partitionId);
    const where = `${node.name} begins epoch ${epoch} at ${world.now}: partition ${partitionOf(partitionId)}`;
    if (mine.from < partition.from || mine.watermark < partition.watermark)
      violated(
        "I12",
        `${where} stands at [${mine.from}, ${mine.watermark}), released was [${partition.from}, ${partition.watermark})`,
      );
    for (const [offset, entry] of partition.entries) {
      if (offset < mine.watermark) continue;
      const isFinal = mine.phaseOf(offset) >= 2;
      const isNewer =
        compareGrants(mine.epochOf(offset), mine.grantNumberOf(offset), entry.epoch, entry.grantNumber) >= 0;
      if (mine.has(offset) && (isFinal || (isNewer && !entry.isFinal))) continue;
      const key = placeOf(partitionId, offset);
      violated(
        "I12",
        `${where}, entry ${key}: ${JSON.stringify(entry)} was released, it has ${JSON.stringify(mine.read(offset))}`,
      );
    }
  }
}
