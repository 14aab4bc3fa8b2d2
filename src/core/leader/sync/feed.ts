/**
 * Sends the grant table from the leader to the other nodes, as fast as each takes it: deltas (numbered changes) to all,
 * and a snapshot in chunks to a node that is new or too far behind. The table goes on changing during a snapshot. So a
 * chunk is read only after all earlier deltas were sent: it contains their changes, and later changes follow as deltas.
 */
import { SELF, type Peer } from "../replication/peer.ts";
import { estimateBytesMax } from "../../protocol/message-size.ts";
import type { StateChunkMessage } from "../../protocol/messages.ts";
import { entryChunks, watermarkChunks, type SnapshotChunk } from "../../replica/snapshot-chunks.ts";
import { type LeaderState } from "../leader-state.ts";

/**
 * Starts a snapshot for the node. Call this only when all changes so far are in deltas. With `replace`, the node first
 * drops its own state.
 */
export function beginSync(leader: LeaderState, peer: Peer, replace: boolean): void {
  const { limits } = leader.ctx.settings;
  peer.beginSync(leader.replication.seq, replace, entryChunks(leader.replica, limits));
  for (const part of watermarkChunks(leader.replica, limits)) sendChunk(leader, peer, part, part.first && replace);
}

export function feedPeers(leader: LeaderState): void {
  for (const peer of leader.peers.values()) {
    // An "attached" node lacks this leader's table, and its snapshot has not begun.
    if (peer.connection !== SELF && peer.standing !== "attached") feed(leader, peer);
  }
}

function feed(leader: LeaderState, peer: Peer): void {
  while (peer.inflights.hasRoom) {
    if (peer.sent < leader.replication.seq) {
      sendDelta(leader, peer);
      continue;
    }
    const part = peer.parts?.next().value;
    if (part === undefined) return;
    sendChunk(leader, peer, part, false);
    if (part.last) peer.sentLastPart(leader.replication.seq);
  }
}

function sendDelta(leader: LeaderState, peer: Peer): void {
  const next = leader.replication.log.at(peer.sent + 1);
  if (next === undefined) {
    // The log has dropped that delta, so the node needs a snapshot.
    // A node with a complete state must keep that state, because the next leader may need it (R4).
    beginSync(leader, peer, peer.standing === "syncing" && peer.replaces);
    return;
  }
  peer.sentDelta(next.bytes, leader.ctx.now);
  leader.send(peer.connection, peer.incarnation, { kind: "delta", epoch: leader.epoch, delta: next.delta });
}

function sendChunk(leader: LeaderState, peer: Peer, part: SnapshotChunk, replace: boolean): void {
  const { epoch } = leader;
  const { seq } = leader.replication;
  const chunk: StateChunkMessage = { kind: "state-chunk", epoch, purpose: "sync", seq, replace, ...part };
  peer.inflights.sent(estimateBytesMax(chunk));
  leader.send(peer.connection, peer.incarnation, chunk);
}
