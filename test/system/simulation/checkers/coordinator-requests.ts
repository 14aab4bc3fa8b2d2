/** R1, R3 and R19: what nodes request from the coordinator, and who may be in the in-sync set. */
import type { Observer, World } from "../observer.ts";
import { inSyncReplicas, observeEffects, violated } from "./checker.ts";

interface InSyncWriteState {
  readonly epoch: number;
  version: number;
  pending: boolean;
}

/** R1: a candidate passes the highest epoch that it knows, so that the next epoch is above it. */
export function candidatesNameTheirEpoch(world: World): Observer {
  return observeEffects("compete", ({ name, core }, { highestKnownEpoch: named }) => {
    if (named < core!.epoch)
      violated("R1", `${name} competes at ${world.now} as if it knew epoch ${named}; it knows ${core!.epoch}`);
  });
}

/**
 * R3: a leader writes the in-sync set only when it knows the outcome of its last write, and with the version that it
 * last saw.
 */
export function inSyncWritesAreSequential(world: World): Observer {
  const leaders = new Map<string, InSyncWriteState>();
  return {
    quietSteps: ["election", "in-sync-written", "in-sync-read"],
    onStep(node, event, effects) {
      if (event.type === "election" && event.outcome === "won")
        leaders.set(node.incarnation, { epoch: event.epoch, version: event.inSync.version, pending: false });
      const asked = leaders.get(node.incarnation);
      if (event.type === "in-sync-written" && asked?.epoch === event.epoch && event.outcome !== "unknown") {
        asked.pending = false;
        if (event.outcome === "written") asked.version = event.version;
      } else if (event.type === "in-sync-read" && asked?.epoch === event.epoch && event.inSync !== null) {
        asked.pending = false;
        asked.version = event.inSync.version;
      }
      for (const effect of effects) {
        if (effect.type !== "write-in-sync" || asked?.epoch !== effect.epoch) continue;
        if (asked.pending)
          violated("R3", `${node.name} writes the set at ${world.now}; of its last write nothing is known`);
        if (effect.version !== asked.version)
          violated(
            "R3",
            `${node.name} writes the set at ${world.now} at version ${effect.version}; it knows ${asked.version}`,
          );
        asked.pending = true;
      }
    },
  };
}

/** R19: all members of the in-sync set have filters of the same seed and rate. Their sizes may differ (J12). */
export function replicasShareParameters(world: World): Observer {
  let version = Number.NaN;
  return {
    worldOnly: true,
    afterEvent() {
      if (version === world.inSyncVersion) return;
      version = world.inSyncVersion;
      let first = "";
      for (const { name, core } of inSyncReplicas(world)) {
        const { seed, falsePositiveRate } = core!.ctx.settings.filter;
        const described = JSON.stringify({ seed, falsePositiveRate });
        if (first === "") first = described;
        if (described !== first)
          violated("R19", `${name} is in the set at ${world.now} with ${described}, not ${first}`);
      }
    },
  };
}
