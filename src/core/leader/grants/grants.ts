/** Every decision of the leader is written to the grant table here. */
import type { Context } from "../../context.ts";
import type { Incarnation, PartitionId } from "../../protocol/identity.ts";
import { DELAYED_FLAG, DIRTY_FLAG, FREE_FLAG, FRESH_FLAG, NAMED_FLAG, Phase } from "../../protocol/messages.ts";
import { PlaceMap } from "../../collections/place-map.ts";
import type { DeltaBuilder } from "../replication/delta-builder.ts";
import type { GrantTable } from "../../replica/grant-table.ts";
import { type Entry, isFinalPhase, type PartitionTable } from "../../replica/partition-table.ts";
import type { LeaderState } from "../leader-state.ts";
import { HashIndex } from "../dedup/hash-index.ts";
import type { Waiting } from "./waiting.ts";

type LeaderParts = Pick<LeaderState, "ctx" | "epoch" | "replica" | "replication" | "waiting">;

class GrantsState {
  readonly index: HashIndex;
  stamp = 0;
  readonly #ctx: Context;
  readonly #epoch: number;
  readonly #table: GrantTable;
  readonly #delta: DeltaBuilder;
  readonly #waiting: Waiting;
  /** Per entry: when a run ended with an unknown outcome. Effects of that run may still happen. */
  readonly #unknownSince = new PlaceMap<number>();

  constructor({ ctx, epoch, replica, replication, waiting }: LeaderParts) {
    this.#ctx = ctx;
    this.#epoch = epoch;
    this.#table = replica.table;
    this.#delta = replication.builder;
    this.#waiting = waiting;
    this.index = new HashIndex(replica.table);
  }

  /** Takes numbers, because an object for each granted task would be slow. Returns the entry's stamp. */
  change(
    pid: PartitionId,
    table: PartitionTable,
    offset: number,
    holder: Incarnation,
    phase: Phase,
    flags: number,
    unknownRuns: number,
    attempts: number,
    hi: number,
    lo: number,
  ): number {
    const slot = table.slot(offset);
    const known = table.has(offset) && table.hashes[2 * slot] === hi && table.hashes[2 * slot + 1] === lo;
    const stamp = ++this.stamp;
    const named = known && table.isNamed(offset) ? NAMED_FLAG : 0;
    const delayed = phase === Phase.dead && table.isDelayed(offset) ? DELAYED_FLAG : 0;
    const phaseByte = phase | flags | named | delayed;
    const withHashes = !known || (flags & FRESH_FLAG) !== 0;
    const holderIndex = this.#table.holderIndex(holder);
    table.write(offset, holderIndex, this.#epoch, stamp, phaseByte, unknownRuns, attempts, hi, lo);
    if (!known && (flags & NAMED_FLAG) !== 0) this.index.add(pid, offset, hi, lo);
    this.#delta.change(pid, holder, offset, stamp, phaseByte, unknownRuns, attempts, hi, lo, withHashes);
    // Forget when the last run ended unknown: a later run with an unknown outcome needs its own `effectSettleMs`.
    if (this.#unknownSince.size > 0 && (holder === "" || isFinalPhase(phase))) this.#unknownSince.delete(pid, offset);
    if (this.#waiting.size > 0 && (isFinalPhase(phase) || (flags & FREE_FLAG) !== 0)) this.#waiting.wake(pid, offset);
    return stamp;
  }

  /** Takes numbers, not an object, to save an allocation for each granted task. */
  give(
    holder: Incarnation,
    pid: PartitionId,
    table: PartitionTable,
    offset: number,
    hi: number,
    lo: number,
    flags: number,
  ): void {
    const dirty = table.isDirty(offset) ? DIRTY_FLAG : 0;
    const unknownRuns = table.unknownRunsOf(offset);
    const attempts = table.attemptsOf(offset);
    this.change(pid, table, offset, holder, Phase.granted, flags | dirty, unknownRuns, attempts, hi, lo);
  }

  rewrite(
    pid: PartitionId,
    entry: Entry,
    change: { readonly holder?: Incarnation; readonly phase?: Phase; readonly flags: number },
  ): void {
    const { offset, unknownRuns, attempts, hashHi, hashLo } = entry;
    const { holder = entry.holder, phase = entry.phase, flags } = change;
    const table = this.#table.partition(pid);
    this.change(pid, table, offset, holder, phase, flags, unknownRuns, attempts, hashHi, hashLo);
  }

  /** R6: a dirty entry stays dirty, and the counts of attempts and unknown runs never fall. */
  free(
    pid: PartitionId,
    table: PartitionTable,
    offset: number,
    change: { readonly dirty: boolean; readonly unknownRun: boolean; readonly attempts?: number },
  ): void {
    const entry = table.read(offset);
    if (entry === null || isFinalPhase(entry.phase)) return;
    const dirty = entry.dirty || change.dirty;
    const flags = FREE_FLAG | (dirty ? DIRTY_FLAG : 0);
    const unknownRuns = Math.min(255, entry.unknownRuns + (change.unknownRun ? 1 : 0));
    const attempts = Math.max(entry.attempts, change.attempts ?? 0);
    this.change(pid, table, offset, "", 0, flags, unknownRuns, attempts, entry.hashHi, entry.hashLo);
  }

  /** R21: half of the table is shared equally, so a partition that fills the other half stops only itself. */
  roomFor({ entries }: PartitionTable): number {
    const { tableSlotsMax } = this.#ctx.settings;
    const { partitions } = this.#table;
    const kept = Math.floor(tableSlotsMax / 2 / partitions.size);
    return Math.max(tableSlotsMax - (partitions.size - 1) * kept - this.#table.entries, kept - entries);
  }

  /** The first call starts the wait of `effectSettleMs`. */
  hasSettled(pid: PartitionId, offset: number): boolean {
    const { now } = this.#ctx;
    const since = this.unknownSince(pid, offset) ?? now;
    this.#unknownSince.set(pid, offset, since);
    return now >= since + this.#ctx.topic(pid).effectSettleMs;
  }

  /** Forgets the times of committed tasks. `change` misses a task that is committed before the leader hears its end. */
  committed(pid: PartitionId, watermark: number): void {
    this.#unknownSince.deleteBelow(pid, watermark);
  }

  unknownSince(pid: PartitionId, offset: number): number | undefined {
    return this.#unknownSince.get(pid, offset);
  }

  get unknownEnds(): number {
    return this.#unknownSince.size;
  }
}

export type Grants = Readonly<GrantsState>;

export function newGrants(leader: LeaderParts): Grants {
  return new GrantsState(leader);
}
