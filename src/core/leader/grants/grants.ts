/**
 * The leader's write access to the grant table. Each change goes both into the leader's own table and into the next
 * delta, which replicates it. Each changed entry gets the next grant number; with the epoch, that is the task's fencing
 * token. An entry is "free" if no node holds it, and "dirty" if an earlier run may have had an effect.
 * The holder of a free entry is "". `unknownRuns` counts the runs that died with their process or were aborted.
 */
import type { Incarnation, PartitionId } from "../../protocol/identity.ts";
import {
  DELAYED_FLAG,
  DIRTY_FLAG,
  FREE_FLAG,
  FRESH_FLAG,
  HAS_ID_FLAG,
  WAS_DIRTY_FLAG,
  GrantPhase,
} from "../../protocol/messages.ts";
import { PositionMap } from "../../collections/position-map.ts";
import {
  type Entry,
  type EntryRange,
  isFinalPhase,
  type PartitionTable,
  SAME_HASHES,
} from "../../replica/partition-table.ts";
import { HashIndex } from "./hash-index.ts";
import type { SharedState } from "../shared-state.ts";

type Needs = Pick<SharedState, "ctx" | "epoch" | "replica" | "replication" | "waiting">;

export class Grants {
  /** Finds the entries that have the same hash of a task id. */
  readonly index: HashIndex;
  grantNumber = 0; // the last one that was used in this epoch
  readonly #leader: Needs;
  /** Per entry: when a run ended with an unknown outcome. Effects of that run may still happen. */
  readonly #unknownSince = new PositionMap<number>();
  /**
   * The entries whose records had not run when this leader called them conflicts (a known task id with another
   * payload), and were not granted since (J9).
   */
  readonly #conflicts = new PositionMap<true>();

  constructor(leader: Needs) {
    this.#leader = leader;
    this.index = new HashIndex(leader.replica.table);
  }

  /** Writes entries that are new, or have other hashes than before. */
  add(partitionId: PartitionId, table: PartitionTable, range: EntryRange): void {
    this.#write(partitionId, table, range);
    if ((range.phaseByte & HAS_ID_FLAG) !== 0) this.index.add(partitionId, range);
  }

  #write(partitionId: PartitionId, table: PartitionTable, range: EntryRange): void {
    table.write(range, this.#leader.epoch, this.grantNumber + 1);
    this.#leader.replication.builder.change(partitionId, range, this.grantNumber + 1);
    this.grantNumber += range.count;
  }

  /**
   * Sets one entry, and wakes the nodes that wait for it. It takes numbers, because it runs for every task and
   * must not need an object. `hi` and `lo` are the task's hash. With `count`, the following entries change alike. They
   * must form an `EntryRange`, and keep their hashes.
   */
  change(
    partitionId: PartitionId,
    table: PartitionTable,
    offset: number,
    holder: Incarnation,
    phase: GrantPhase,
    flags: number,
    unknownRuns: number,
    attempts: number,
    hi: number,
    lo: number,
    count: number = 1,
  ): void {
    const slot = table.slot(offset);
    const known = table.has(offset) && table.hashes[2 * slot] === hi && table.hashes[2 * slot + 1] === lo;
    const idFlag = known && table.hasId(offset) ? HAS_ID_FLAG : 0;
    // A task that waits in `<topic>.later` has the phase dead with this flag.
    const delayed = phase === GrantPhase.dead && table.isDelayed(offset) ? DELAYED_FLAG : 0;
    // The node may die before it writes the task's row. Then only this flag says that the task may have run twice (R20).
    const wasDirty = phase === GrantPhase.executed && (table.isDirty(offset) || table.wasExecutedInDoubt(offset));
    const phaseByte = phase | flags | idFlag | delayed | (wasDirty ? WAS_DIRTY_FLAG : 0);
    // With `FRESH_FLAG`, each node tests the id in its own Bloom filter, so the delta must carry the hash.
    const hashes = !known || (flags & FRESH_FLAG) !== 0 ? Uint32Array.of(hi, lo) : SAME_HASHES;
    const range = { offset, count, holder, phaseByte, unknownRuns, attempts, hashes, firstHash: 0 };
    if (known) this.#write(partitionId, table, range);
    else this.add(partitionId, table, range);
    // Forget when the last run ended unknown: a later run with an unknown outcome needs its own `effectSettleMs`.
    if (this.#unknownSince.size > 0 && (holder === "" || isFinalPhase(phase)))
      for (let i = 0; i < count; i++) this.#unknownSince.delete(partitionId, offset + i);
    if (this.#conflicts.size > 0 && !isFinalPhase(phase))
      for (let i = 0; i < count; i++) this.#conflicts.delete(partitionId, offset + i);
    if (this.#leader.waiting.size > 0 && (isFinalPhase(phase) || (flags & FREE_FLAG) !== 0))
      for (let i = 0; i < count; i++) this.#leader.waiting.wake(partitionId, offset + i);
  }

  /** Grants the task to `holder`. The entry keeps its dirty flag and its counts. Like `change`, it takes numbers. */
  give(
    holder: Incarnation,
    partitionId: PartitionId,
    table: PartitionTable,
    offset: number,
    hi: number,
    lo: number,
    flags: number,
  ): void {
    const dirty = table.isDirty(offset) ? DIRTY_FLAG : 0;
    const unknownRuns = table.unknownRunsOf(offset);
    const attempts = table.attemptsOf(offset);
    this.change(partitionId, table, offset, holder, GrantPhase.granted, flags | dirty, unknownRuns, attempts, hi, lo);
  }

  rewrite(
    partitionId: PartitionId,
    entry: Entry,
    change: { readonly holder?: Incarnation; readonly phase?: GrantPhase; readonly flags: number },
  ): void {
    const { offset, unknownRuns, attempts, hashHi, hashLo } = entry;
    const { holder = entry.holder, phase = entry.phase, flags } = change;
    const table = this.#leader.replica.table.partition(partitionId);
    this.change(partitionId, table, offset, holder, phase, flags, unknownRuns, attempts, hashHi, hashLo);
  }

  /**
   * Raises the count of an aborted task that keeps its holder until its effects have settled. If all nodes drain, the
   * partition's owner may make its last commit before that (R23h).
   */
  markPoison(partitionId: PartitionId, entry: Entry): void {
    const { unknownMax } = this.#leader.ctx.settings;
    if (entry.unknownRuns < unknownMax)
      this.rewrite(partitionId, { ...entry, unknownRuns: unknownMax }, { flags: DIRTY_FLAG });
  }

  /** Takes the task from its holder. A dirty entry stays dirty, and its counts never fall (R6). */
  free(
    partitionId: PartitionId,
    table: PartitionTable,
    offset: number,
    change: {
      readonly dirty: boolean;
      readonly unknownRun: boolean;
      readonly isAborted?: boolean;
      readonly attempts?: number;
    },
  ): void {
    const entry = table.read(offset);
    if (entry === null || isFinalPhase(entry.phase)) return;
    const dirty = entry.dirty || change.dirty;
    const flags = FREE_FLAG | (dirty ? DIRTY_FLAG : 0);
    // An operator's abort makes the task poison in the very change that frees it, so no duplicate gets a turn (R23h).
    const added = change.isAborted === true ? this.#leader.ctx.settings.unknownMax : Number(change.unknownRun);
    const unknownRuns = Math.min(255, entry.unknownRuns + added);
    const attempts = Math.max(entry.attempts, change.attempts ?? 0);
    // The phase 0 is `GrantPhase.granted`.
    this.change(partitionId, table, offset, "", 0, flags, unknownRuns, attempts, entry.hashHi, entry.hashLo);
  }

  /**
   * How many more entries the partition may get. Half of the table is shared equally among the partitions, so one that
   * fills the other half stops only itself (R21).
   */
  roomFor({ entries }: PartitionTable): number {
    const { tableSlotsMax } = this.#leader.ctx.settings;
    const { partitions, entries: total } = this.#leader.replica.table;
    const kept = Math.floor(tableSlotsMax / 2 / partitions.size);
    return Math.max(tableSlotsMax - (partitions.size - 1) * kept - total, kept - entries);
  }

  /**
   * An offset below `table.top`, the end of the entries, always has room, because the entries above it leave only after
   * its commit. Its slot exists already. `room`: what is left of `roomFor` in a batch.
   */
  hasRoomAt(table: PartitionTable, offset: number, room = this.roomFor(table)): boolean {
    return room > 0 || offset < table.top;
  }

  /** Returns when the leader first heard that the holder's run had ended in doubt, which may be now. */
  noteUnknownEnd(partitionId: PartitionId, offset: number): number {
    const since = this.unknownSince(partitionId, offset) ?? this.#leader.ctx.now;
    this.#unknownSince.set(partitionId, offset, since);
    return since;
  }

  /**
   * The phase "parked" does not store why. A conflict that has not run puts no other record in doubt, so note it (J9).
   */
  noteConflict(partitionId: PartitionId, offset: number): void {
    const table = this.#leader.replica.table.partition(partitionId);
    if (!table.isDirty(offset)) this.#conflicts.set(partitionId, offset, true);
  }

  isUnstartedConflict(partitionId: PartitionId, offset: number): boolean {
    return this.#conflicts.get(partitionId, offset) === true;
  }

  /** Forgets committed tasks. `change` misses a task that is committed before the leader learns its outcome. */
  committed(partitionId: PartitionId, watermark: number): void {
    this.#unknownSince.deleteBelow(partitionId, watermark);
    this.#conflicts.deleteBelow(partitionId, watermark);
  }

  unknownSince(partitionId: PartitionId, offset: number): number | undefined {
    return this.#unknownSince.get(partitionId, offset);
  }

  get unknownEnds(): number {
    return this.#unknownSince.size;
  }
}
