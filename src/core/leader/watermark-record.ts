/**
 * Writes the watermarks (per partition, the offset below which all is committed) to the coordinator, so that they
 * survive when all nodes are down (R15b). It writes periodically, at once for a new partition, and a last time when all
 * nodes drain.
 *
 * Once no connected node runs anything, the leader *closes*: it grants nothing more, and each write has the grant ends
 * (R15f). That does not wait for the last write, which needs the whole in-sync set. If three nodes are stopped one after
 * another, the second stays in the set, and the third never makes a last write.
 */
import type { StoredWatermark } from "../protocol/events.ts";
import type { WatermarkRow } from "../protocol/messages.ts";
import type { LeaderState } from "./leader-state.ts";

const WRITE_AGAIN_MS = 250;
/** How long the last write waits for watermarks that lag their commits. The tasks between would be in doubt (R15f). */
const JOURNAL_WAIT_MS = 1_000;

export class WatermarkRecord {
  readonly #leader: LeaderState;
  #writtenAt: number;
  isWriting = false;
  #againAt = -Infinity;
  #closedAt: number | null = null;
  /** The last delta before the newest write since the close; -1 if there is no such write, or it may have failed. */
  #storedSeq = -1;
  /** The state of the final write, which happens when all nodes have drained. */
  last: "no" | "under way" | "done" = "no";

  constructor(leader: LeaderState) {
    this.#leader = leader;
    this.#writtenAt = leader.ctx.now;
  }

  advance(): void {
    if (this.isWriting || this.last !== "no") return;
    const { ctx, persisted } = this.#leader;
    const isDue = ctx.now - this.#writtenAt >= ctx.settings.watermarkPersistMs;
    // `persisted.isDue`: grants wait for this write, usually those of a partition that the coordinator lacks.
    if (isDue || ((persisted.isDue || this.#areEndsDue()) && ctx.now >= this.#againAt)) this.#write();
  }

  /** Whether the table has changed since the grant ends were stored, and no last write can be expected soon. */
  #areEndsDue(): boolean {
    const { ctx, inSync, peers, replication } = this.#leader;
    if (this.#closedAt === null || this.#storedSeq >= replication.seq) return false;
    return ctx.now >= this.#closedAt + ctx.settings.leaseMs || inSync.members.some((each) => !peers.has(each));
  }

  close(): void {
    this.#closedAt ??= this.#leader.ctx.now;
    this.#leader.persisted.close();
  }

  /** Call this after `close`, when all nodes have drained, until `last` changes. */
  writeLast(): void {
    const { ctx, journalBarrier } = this.#leader;
    if (journalBarrier.holdsCommits && ctx.now < (this.#closedAt ?? 0) + JOURNAL_WAIT_MS) return;
    this.last = "under way";
    this.#write();
  }

  #write(): void {
    const { ctx, epoch, persisted, limits, inSync, peers, replication } = this.#leader;
    persisted.beginWrite();
    this.isWriting = true;
    if (this.#closedAt !== null) this.#storedSeq = replication.seq;
    // All peers have drained. A node that is just being added to the set may have lost its link instead.
    // `isIdle` tells the next leader that nothing runs any more, so it need not wait for this leader's nodes.
    const isIdle = this.last !== "no" && limits.areIdle && (inSync.pending ?? []).every((each) => peers.has(each));
    const partitions = this.#leader.watermarkRows().map((row) => this.#withGrantEnd(row));
    ctx.emit({ type: "write-watermarks", epoch, ...(isIdle && { isIdle }), partitions });
  }

  #withGrantEnd(row: WatermarkRow): StoredWatermark & WatermarkRow {
    const { persisted, replica } = this.#leader;
    const table = replica.table.partition(row.partitionId);
    // `from` is -1 if the table was lost and no owner has reported the partition since. Then the table proves nothing.
    const isTableFinal = this.#closedAt !== null && table.from >= 0;
    const grantEnd = persisted.grantEndOf(row.partitionId) ?? (isTableFinal ? table.findGrantEnd() : undefined);
    return grantEnd === undefined ? row : { ...row, grantEnd };
  }

  written(outcome: "written" | "unknown"): void {
    const { ctx, persisted } = this.#leader;
    this.isWriting = false;
    this.#writtenAt = ctx.now;
    if (this.last === "under way") this.last = "done"; // also after a failed write: the old watermarks are still true
    if (outcome === "unknown") {
      this.#againAt = ctx.now + WRITE_AGAIN_MS;
      this.#storedSeq = -1;
    } else for (const held of persisted.written()) this.#leader.queue(held);
  }
}
