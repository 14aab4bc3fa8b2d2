/**
 * Sends the leader's queued answers once they are safe (R3). If a node got a grant that only the leader knew, and the
 * leader died, the next leader would grant the same task again. So each verdict, watermark and answer to a partition
 * report waits until the whole in-sync set has acknowledged the deltas (changes of the grant table) made before it.
 *
 * Example: offset 7 is granted to n2 in delta 41. n2 has acknowledged 41 and n3 only 40, so the verdict waits. When n3
 * acknowledges 41, it is sent. But n3's report may also state that its Bloom filter knew the task's id. Then the leader
 * has freed the entry again, and n2 gets `doubtful` instead of `granted`.
 *
 * Invariant: a grant is sent only if it is replicated, is still in the table with the same holder and grant number, and
 * the leader is within its deadline. An answer for a connection that has closed is dropped: the node asks again.
 *
 * `leader.ts` calls `release` at the end of each pass. `LeaderState.queue` has put the answers into `Replication`.
 */
import { assert } from "../../assert.ts";
import type { Incarnation } from "../../protocol/identity.ts";
import { givesTask, ClaimVerdict, type PartitionInfo, type VerdictBatch } from "../../protocol/messages.ts";
import { offsetAt } from "../../protocol/offsets.ts";
import type { LeaderState } from "../leader-state.ts";
import type { Pending, PendingVerdicts } from "../shared-state.ts";

interface PeerBatch {
  readonly verdicts: VerdictBatch[];
  readonly partitions: PartitionInfo[];
}

export function release(leader: LeaderState): void {
  if (!leader.mayAct()) return;
  const through = leader.acknowledgedByAll();
  // -1 means that the in-sync set is too small.
  if (through < 0) return;
  const released = leader.replication.release(through);
  leader.forgetReleased();
  if (released.length > 0) sendAll(leader, released);
  leader.sendWatermarks();
}

function sendAll(leader: LeaderState, released: readonly Pending[]): void {
  const batches = new Map<Incarnation, PeerBatch>();
  for (const what of released) {
    if (what.kind === "watermark") leader.releasedWatermarks.set(what.row.partitionId, what.row);
    else if (leader.peers.get(what.peer)?.connection === what.connection) {
      const batch = batches.getOrInsertComputed(what.peer, () => ({ verdicts: [], partitions: [] }));
      if (what.kind === "partition") batch.partitions.push(what.info);
      else batch.verdicts.push(withdrawStaleGrants(leader, what));
    }
  }
  const { epoch } = leader;
  for (const [peer, { verdicts, partitions }] of batches) {
    if (partitions.length > 0) leader.sendTo(peer, { kind: "partitions", epoch, partitions });
    if (verdicts.length > 0) leader.sendTo(peer, { kind: "verdicts", epoch, batches: verdicts });
  }
}

/**
 * The table may have changed since the decision (R6). A grant that is no longer in the table becomes "doubtful", so the
 * node asks again. `results` has a verdict per task; `grantNumbers` and `attempts` have a value only per granted task.
 */
function withdrawStaleGrants(leader: LeaderState, what: PendingVerdicts): VerdictBatch {
  const { kind: _kind, peer, connection: _connection, offsets, ...plain } = what;
  const { partitionId, results, grantNumbers, attempts } = plain;
  if (grantNumbers.length === 0) return plain;
  const table = leader.replica.table.partition(partitionId);
  const withdrawn = new Set<number>();
  let given = 0;
  for (let i = 0; i < results.length; i++) {
    if (!givesTask(results[i]!)) continue;
    const grantNumber = grantNumbers[given++]!;
    const offset = offsetAt(offsets, i);
    if (table.grantNumberOf(offset) === grantNumber && table.holderOf(offset) === peer) continue;
    results[i] = ClaimVerdict.doubtful;
    withdrawn.add(given - 1);
  }
  assert(given === grantNumbers.length, "each verdict that gives a task has one grant number");
  if (withdrawn.size === 0) return plain;
  const isValid = (_: number, at: number): boolean => !withdrawn.has(at);
  return { ...plain, grantNumbers: grantNumbers.filter(isValid), attempts: attempts.filter(isValid) };
}
