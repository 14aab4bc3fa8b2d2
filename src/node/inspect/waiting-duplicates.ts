/**
 * Recognizes a duplicate that waits for the end of another record with its task id.
 *
 * Example: mail-7 was sent twice. The record in partition 0 is granted, and waits for a rate limit. The one in
 * partition 1 gets the verdict "wait" for just as long. Only the owner of partition 0 knows whether that wait is
 * planned, so `findOverdue` leaves the judgement to it. A record that a node holds never counts as the duplicate, so
 * at least one of the two is checked for being overdue.
 */
import type { PartitionState } from "../../core/member/partition/partition-state.ts";
import { topicIndexOf } from "../../core/protocol/identity.ts";
import { ClaimVerdict } from "../../core/protocol/messages.ts";
import type { GrantTable } from "../../core/replica/grant-table.ts";
import { isFinalPhase, type PartitionTable } from "../../core/replica/partition-table.ts";

/** It reads the grant table at most once, so use it for one search. */
export class WaitingDuplicates {
  readonly #table: GrantTable;
  readonly #hashesByTopic = new Map<number, ReadonlySet<string>>();

  constructor(table: GrantTable) {
    this.#table = table;
  }

  has(partition: PartitionState, offset: number): boolean {
    if (partition.doubts.get(offset)?.lastVerdict !== ClaimVerdict.wait) return false;
    const own = this.#table.partitions.get(partition.partitionId);
    if (own !== undefined && isHeld(own, offset)) return false;
    const topic = topicIndexOf(partition.partitionId);
    const hashes = this.#hashesByTopic.getOrInsertComputed(topic, () => new Set(this.#readHashes(topic)));
    return hashes.has(hashText(partition.taskAt(offset)));
  }

  *#readHashes(topic: number): Generator<string> {
    for (const [partitionId, table] of this.#table.partitions) {
      if (topicIndexOf(partitionId) !== topic) continue;
      for (let offset = table.watermark; offset < table.top; offset++)
        if (isHeld(table, offset)) yield hashText(table.read(offset)!);
    }
  }
}

function isHeld(table: PartitionTable, offset: number): boolean {
  return table.has(offset) && table.holderOf(offset) !== "" && !isFinalPhase(table.phaseOf(offset));
}

function hashText({ hashHi, hashLo }: { readonly hashHi: number; readonly hashLo: number }): string {
  return `${hashHi}:${hashLo}`;
}
