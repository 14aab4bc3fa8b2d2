/** The snapshots of the index of `<topic>.later`, as the coordinator points to them. */
import { isSnapshotPointer } from "../../../../src/node/delay/snapshot-format.ts";
import type { Observer, World } from "../observer.ts";
import { violated } from "./checker.ts";

/**
 * J13: the stored progress points to no snapshot with entries that no round has compared. If its owner died then, the
 * next one would give these entries a later journal offset without that comparison.
 */
export function snapshotsAreCompared(world: World): Observer {
  return {
    worldOnly: true,
    everyMs: 100,
    afterEvent() {
      if (world.settings.laterSnapshots === undefined) return;
      const { snapshot, checkedBelow = 0 } = world.laterProgress ?? {};
      if (isSnapshotPointer(snapshot) && checkedBelow < snapshot.from)
        violated("J13", `a snapshot has the entries below ${snapshot.from}; compared are those below ${checkedBelow}`);
    },
  };
}
