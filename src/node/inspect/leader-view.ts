/**
 * Reads from the leader's state what it knows about one record: who owns its partition, whether the holder of its grant
 * is alive, and how long the task must still wait. Used for `GET /task` and for the blockers of partitions.
 */
import type { PartitionId } from "../../core/protocol/identity.ts";
import { type LeaderView, publicName } from "../../admin/api/task-view.ts";
import { type Entry } from "../../core/replica/partition-table.ts";
import { quarantineMs } from "../../core/protocol/settings.ts";
import { quarantineEnd } from "../../core/leader/quarantine/quarantine.ts";
import type { Leader } from "../../core/leader/leader.ts";
import type { LeaderState } from "../../core/leader/leader-state.ts";
import { isSuspect } from "../../core/leader/grants/cold-start.ts";

/** Returns null if the leader is not active yet. */
export function leaderView(
  { state: leader }: Leader,
  partitionId: PartitionId,
  offset: number,
  now: number,
): LeaderView | null {
  if (!leader.active) return null;
  // `table.partition(partitionId)` would create a table for any partition that an operator asks about.
  const table = leader.replica.table.partitions.get(partitionId);
  const held = table !== undefined && table.isOpen(offset);
  // "" if no node has a grant for the task.
  const holder = held ? table.holderOf(offset) : "";
  // For this long, a run that was cut short may still have an effect.
  const settleMs = leader.ctx.topic(partitionId).effectSettleMs;
  const silent = holder !== "" && !leader.connected(holder);
  // Infinity unless the holder's process is proven dead. With such a proof, the quarantine need not be waited for:
  // the time after which a silent node has certainly stopped.
  const provenAt = leader.deaths.provenAt(holder);
  const quarantineOver = silent ? quarantineEnd(leader, holder, settleMs) : 0;
  const goneAt = Math.min(quarantineOver, provenAt + settleMs);
  // A suspect may have run before the cell lost its grant table. No node gets it while a former one could still run it.
  const suspect = table !== undefined && isSuspect(table, offset) && !leader.coldStart.mayBeAdopted(partitionId);
  const suspectMs = leader.quarantinesFrom + quarantineMs(leader.ctx.settings) + settleMs - now;
  return {
    owner: leader.owners.of(partitionId).incarnation,
    holderStanding: holder === "" ? "" : !silent ? "connected" : provenAt === Infinity ? "silent" : "dead",
    goneInMs: silent ? Math.max(0, goneAt - now) : suspect ? Math.max(0, suspectMs) : null,
    // The holder's last statement about the task, such as "running".
    attestation: holder === "" ? "" : publicName(leader.holders.lastAttestation(partitionId, offset)),
    settlesInMs: held ? findSettlesInMs(leader, partitionId, table.read(offset)!, now) : null,
    suspect,
    // The members that have not acknowledged the newest change of the grant table. Verdicts wait for them.
    behind: [...leader.inSync.required()].filter(
      (incarnation) => (leader.peers.get(incarnation)?.applied ?? -1) < leader.replication.seq,
    ),
    waiters: leader.waiting.nodesAt(partitionId, offset),
  };
}

/** How long the effect of an earlier run may still arrive; null if no run has ended in doubt lately. */
function findSettlesInMs(leader: LeaderState, partitionId: PartitionId, entry: Entry, now: number): number | null {
  const { offset, dirty, hashHi: hi, hashLo: lo } = entry;
  const endedAt = leader.grants.unknownSince(partitionId, offset);
  if (endedAt !== undefined) return Math.max(0, endedAt + leader.ctx.topic(partitionId).effectSettleMs - now);
  if (!dirty && !leader.openDecisions.isCancelAt({ partitionId, offset })) return null;
  return leader.settling.remainingMs({ partitionId, offset, hash: { hi, lo }, original: null }) || null;
}
