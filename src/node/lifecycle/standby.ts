/**
 * Many platforms stop the old container only when the new one is ready, and let neither reach the other. A new
 * `--single-node` would wait for the old one's leadership, and the platform for the new one, for ever. So such a node is
 * a standby, which counts as ready. Only that flag allows it: in a larger cell, a node with a wrong secret or address
 * must stop a rolling update.
 */
import type { CoreStatus } from "../../admin/api/core-status.ts";
import type { Coordination } from "../membership/coordination.ts";
import type { Peers } from "../membership/peers.ts";

interface Membership {
  readonly coordination: Pick<Coordination, "registered">;
  readonly peers: Pick<Peers, "failureOf" | "hasOtherParameters">;
}

/** Whether the node is registered, and has tried in vain to link to the leader. A node that gets a link joins as usual. */
export function waitsBehindLeader(core: CoreStatus, { coordination, peers }: Membership): boolean {
  if (core.role !== "observer" && core.role !== "isolated") return false;
  // A deploy must not hand the cell to a node with a mistyped group or journal, which could run finished tasks again.
  if (peers.hasOtherParameters(core.leader)) return false;
  return coordination.registered?.includes(core.incarnation) === true && peers.failureOf(core.leader) !== "";
}
