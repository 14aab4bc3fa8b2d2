/**
 * The leader's part in graceful shutdowns (R22). It revokes the grants that a draining node still holds. Then that node
 * leaves the in-sync set and stops. The other functions help a leader that drains itself to decide when it may go.
 *
 * A grant is the right to run one task. `runsNothing` is the node's own report that no handler runs or will start.
 * `holdsNothing` means that it has no grant left, and that the whole in-sync set knows that.
 */
import type { Incarnation } from "../protocol/identity.ts";
import { Demand } from "./grants/holders.ts";
import type { LeaderState } from "./leader-state.ts";
import { SELF, type Peer } from "./replication/peer.ts";

const QUESTIONS_MAX = 1_024;

/** Revokes the grants of draining nodes. Returns the nodes that hold nothing any more and have left the in-sync set. */
export function drainedPeers(leader: LeaderState): Incarnation[] {
  const drained: Incarnation[] = [];
  for (const peer of leader.peers.values()) {
    if (!peer.draining || !peer.runsNothing) continue;
    peer.trackHandBack(revokeHeldTasks(leader, peer), leader.replication.lastChange, leader.replication.released);
    if (peer.holdsNothing && !leader.inSync.members.includes(peer.incarnation)) drained.push(peer.incarnation);
  }
  return drained;
}

/** Asks the node to give back its unfinished tasks. Returns whether it has any. */
function revokeHeldTasks(leader: LeaderState, peer: Peer): boolean {
  let asked = 0;
  for (const [partitionId, table] of leader.replica.table.partitions) {
    for (let offset = table.watermark; offset < table.top && asked < QUESTIONS_MAX; offset++) {
      if (!table.isOpen(offset) || table.holderOf(offset) !== peer.incarnation) continue;
      // `true` makes the question a revoke.
      leader.holders.ask(partitionId, offset, Demand.revoke);
      asked++;
    }
  }
  return asked > 0;
}

/** Whether no connected node will start a task any more. If another node comes, this leader resigns for it. */
export function isWorkOver({ peers }: LeaderState): boolean {
  for (const peer of peers.values()) if (!peer.draining || !peer.runsNothing) return false;
  return true;
}

/**
 * Frees the grants that nodes have left behind and cannot have started (rule C5). The next claim would do that, but
 * none comes any more, and they would count for the grant end (R15f).
 */
export function freeAbandonedGrants(leader: LeaderState): void {
  for (const [partitionId, table] of leader.replica.table.partitions) {
    // A finished task is not reserved either, and its holder may have left without reporting it.
    const begin = Math.max(table.watermark, leader.owners.of(partitionId).finishedEnd);
    for (let offset = begin; offset < table.top; offset++) {
      const holder = table.holderOf(offset);
      if (holder === "" || leader.connected(holder) || !leader.holders.neverStarted(partitionId, offset, holder))
        continue;
      leader.grants.free(partitionId, table, offset, { dirty: false, unknownRun: false });
    }
  }
}

/** Whether every node of the cell has drained, and no message waits for replication. */
export function hasDrained({ peers, inSync, replication }: LeaderState): boolean {
  for (const peer of peers.values()) if (!peer.draining || !peer.runsNothing || !peer.holdsNothing) return false;
  return inSync.members.every((incarnation) => peers.has(incarnation)) && !replication.isWaiting;
}

/** Whether another node still drains, and needs this leader to commit what it runs. */
export function isNeededByDrainingPeer({ peers }: LeaderState): boolean {
  for (const peer of peers.values()) if (peer.connection !== SELF && peer.draining && !peer.runsNothing) return true;
  return false;
}

/** Whether a node may wait for a new owner of its partitions, although all nodes drain. Only the leader knows that. */
export function mustCommitForPeers(leader: LeaderState): boolean {
  return leader.active && isNeededByDrainingPeer(leader) && leader.peers.values().every(({ draining }) => draining);
}

export function hasSuccessor({ peers }: LeaderState): boolean {
  return peers.values().some(isSuccessor);
}

/** Whether this is another node that has the whole state and does not drain, so that it could lead. */
export function isSuccessor({ connection, draining, standing }: Peer): boolean {
  return connection !== SELF && !draining && standing === "synced";
}
