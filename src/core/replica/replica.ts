/**
 * One node's replica of the state that the leader replicates: the grant table and the watermarks. The leader changes
 * its own replica directly. Another node first gets a snapshot in chunks (a "sync"), and then applies the leader's
 * deltas (numbered batches of changes) in order; `leader-link.ts` passes both in. This class also has the node's memory
 * of task ids, which each node builds for itself.
 *
 * The grant table says which node may run which task. A partition's watermark is the offset below which all is
 * committed, and its `from` is where the cell began to read it (-1 if it has not).
 */
import { IdMemory } from "../journal/id-memory.ts";
import { MovesInDoubt } from "../journal/moves-in-doubt.ts";
import type { RecordPosition } from "../protocol/identity.ts";
import {
  FRESH_FLAG,
  HAS_ID_FLAG,
  type Delta,
  type EntryBatch,
  type FilterHit,
  type StateChunkMessage,
  type WatermarkRow,
} from "../protocol/messages.ts";
import { LIMITS, type FilterSettings, type Limits } from "../protocol/settings.ts";
import { GrantTable } from "./grant-table.ts";
import { isFinalPhase } from "./partition-table.ts";

/** A state transfer that is under way. Until its last chunk has arrived, this node acknowledges no delta. */
interface Sync {
  readonly epoch: number;
  seq: number;
  /**
   * If the node had a complete state, the changes wait here until the last chunk, because a next leader may need that
   * state if the transfer breaks off (R4). Null if there is no such state.
   */
  readonly held: (() => void)[] | null;
}

export class Replica {
  readonly table: GrantTable;
  readonly ids: IdMemory;
  readonly movesInDoubt = new MovesInDoubt();
  /** With `appliedSeq`: the last delta that the state contains. 0 while the state is not complete. */
  appliedEpoch = 0;
  appliedSeq = 0;
  #sync: Sync | null = null;
  #seen = new Uint8Array(64);

  constructor(settings: FilterSettings, limits: Limits = LIMITS) {
    this.table = new GrantTable(limits.slotsMax);
    this.ids = new IdMemory(settings);
  }

  clear(): void {
    this.table.clear();
    this.appliedEpoch = 0;
    this.appliedSeq = 0;
    this.#sync = null;
  }

  /** The last delta that was received, also during a state transfer. The next one must follow it. */
  get position(): { readonly epoch: number; readonly seq: number } {
    return this.#sync ?? { epoch: this.appliedEpoch, seq: this.appliedSeq };
  }

  /** Marks the state as complete up to this delta. */
  markComplete(epoch: number, seq: number): void {
    this.appliedEpoch = epoch;
    this.appliedSeq = seq;
  }

  /** Marks the state as incomplete: the state must not be used before the next complete sync. */
  markPartial(): void {
    this.appliedEpoch = 0;
  }

  /** Whether the record at this position is committed, or final in the grant table. */
  isFinished({ partitionId, offset }: RecordPosition): boolean {
    const table = this.table.partition(partitionId);
    const entry = table.read(offset);
    return offset < table.watermark || (entry !== null && isFinalPhase(entry.phase));
  }

  watermarkRows(): WatermarkRow[] {
    const rows: WatermarkRow[] = [];
    for (const [partitionId, partition] of this.table.partitions) {
      if (partition.from >= 0) rows.push(partition.toWatermarkRow(partitionId));
    }
    return rows;
  }

  /** Returns the tasks that this node's Bloom filter knew although the leader's filter did not. */
  apply(delta: Delta): FilterHit[] {
    const exceptions: FilterHit[] = [];
    for (let i = 0; i < delta.entries.length; i++) this.#addToFilter(delta.entries[i]!, delta.seq, i, exceptions);
    const sync = this.#sync;
    if (sync?.held) sync.held.push(() => this.#write(delta));
    else this.#write(delta);
    if (sync === null) this.markComplete(delta.epoch, delta.seq);
    else sync.seq = delta.seq;
    return exceptions;
  }

  #write({ watermarks, entries, epoch }: Delta): void {
    for (const row of watermarks) this.setWatermark(row);
    for (const batch of entries) this.table.apply(batch, epoch);
  }

  setWatermark(row: WatermarkRow): void {
    const partition = this.table.partition(row.partitionId);
    if (partition.from !== row.from) partition.restartAt(row.from);
    this.#mergeWatermark(row);
  }

  /**
   * Adds the batch's task ids to this node's Bloom filter, and lists those that it knew but the leader took for new.
   * The leader marks those with `FRESH_FLAG`.
   */
  #addToFilter({ hashes, phases, offsets }: EntryBatch, seq: number, batch: number, exceptions: FilterHit[]): void {
    if (hashes.length === 0 || !phases.some((phase) => (phase & HAS_ID_FLAG) !== 0)) return;
    if (this.#seen.length < offsets.count) this.#seen = new Uint8Array(2 * offsets.count);
    if (this.ids.testAndAddReplicated(hashes, this.#seen) === offsets.count) return;
    for (let index = 0; index < offsets.count; index++) {
      if (this.#seen[index] !== 0 && (phases[index]! & FRESH_FLAG) !== 0) exceptions.push({ seq, batch, index });
    }
  }

  /** Takes a part of the leader's state. Returns "", or the reason why the chunk was refused. */
  addChunk(chunk: StateChunkMessage): string {
    const { epoch, seq } = chunk;
    if (chunk.first) this.#sync = { epoch, seq, held: this.appliedEpoch > 0 ? [] : null };
    else if (this.#sync?.epoch !== epoch || this.#sync.seq !== seq) return "it does not continue what came before it";
    const { held } = this.#sync;
    if (held === null) this.merge(chunk);
    else held.push(() => this.merge(chunk));
    if (!chunk.last) return "";
    for (const change of held ?? []) change();
    this.markComplete(epoch, seq);
    this.#sync = null;
    return "";
  }

  merge(chunk: StateChunkMessage): void {
    for (const row of chunk.watermarks) this.#mergeWatermark(row);
    for (const rows of chunk.rows) {
      this.table.merge(rows);
      if (rows.phases.some((phase) => (phase & HAS_ID_FLAG) !== 0)) this.ids.addGrants(rows.hashes);
    }
  }

  abortSync(): void {
    this.#sync = null;
  }

  /** The row with the higher `from` is newer: `from` rises when the cell begins the partition again (R7). */
  #mergeWatermark(row: WatermarkRow): void {
    const partition = this.table.partition(row.partitionId);
    if (row.from > partition.from) partition.restartAt(row.from);
    if (row.from === partition.from) partition.advanceWatermark(row.watermark);
    partition.recordReadTo(row.readTo, row.logEpoch);
    partition.markLostBelow(row.lostEnd);
  }
}
