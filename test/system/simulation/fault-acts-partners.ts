/** The faults that leave a leader and one of its members to themselves, so that they keep each other running (R12). */
import type { Acts } from "./fault-acts.ts";
import type { FaultContext } from "./faults.ts";

/** Shorter than the way of a response from the coordinator. */
const POLL_MS = 0.5;

/** The two nodes lose the coordinator and all other nodes. */
function cutPair({ simulation, name, second, ms, recordFault, undoAfter }: FaultContext): void {
  if (second === "") return;
  const { network, names } = simulation;
  const others = names.filter((each) => each !== name && each !== second);
  for (const each of [name, second]) {
    recordFault("cut-coordinator", each, `${ms} ms`);
    simulation.setReach(each, "coordinator", false);
    undoAfter("cut-coordinator", each, ms, () => simulation.setReach(each, "coordinator", true));
    recordFault("cut-peers", each, others.join(","));
    for (const other of others) network.cut(each, other);
    undoAfter("cut-peers", each, ms, () => others.forEach((other) => network.heal(each, other)));
  }
}

/** The same, just when the coordinator has stored the member's eviction, which the leader never learns. */
function cutPairInEviction(field: FaultContext): void {
  const { simulation, name, second, recordFault, undoAfter, later } = field;
  const { network, nodes, settings } = simulation;
  const isInSync = (): boolean => simulation.inSync.includes(nodes.get(second)?.incarnation ?? "");
  if (!isInSync()) return;
  const apartMs = 1.5 * settings.timing.inSyncEvictionMs;
  const end = simulation.now + apartMs;
  recordFault("cut-peers", second, name);
  network.cut(name, second);
  undoAfter("cut-peers", second, apartMs, () => network.heal(name, second));
  const poll = (): void => {
    if (!isInSync()) cutPair(field);
    else if (simulation.now < end) later(POLL_MS, poll);
  };
  poll();
}

export const OF_PAIRS: Acts<"cut-pair" | "cut-pair-in-eviction"> = {
  "cut-pair": cutPair,
  "cut-pair-in-eviction": cutPairInEviction,
};
