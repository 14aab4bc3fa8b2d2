/**
 * Keeps a plain model of every table entry and watermark that the leader has released, which means that the whole
 * in-sync set has acknowledged it. A new leader must know all of them (I12).
 */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import type { PartitionId } from "../../../../src/core/protocol/identity.ts";
import { PHASE_MASK, type Delta, type WatermarkRow } from "../../../../src/core/protocol/messages.ts";
import { offsetAt } from "../../../../src/core/protocol/offsets.ts";
import { isFinalPhase } from "../../../../src/core/replica/partition-table.ts";
import type { Observer, SimulatedNode } from "../observer.ts";
import { losesState, shared } from "./checker.ts";

interface ReleasedEntry {
  readonly holder: string;
  readonly epoch: number;
  readonly grantNumber: number;
  readonly isFinal: boolean;
  readonly hi: number;
  readonly lo: number;
}

interface ReleasedPartition {
  from: number;
  watermark: number;
  readonly entries: Map<number, ReleasedEntry>;
}

export interface Activated {
  readonly node: SimulatedNode;
  readonly epoch: number;
  /** No member of the last in-sync set was left, so the new leader began without the cell's state. */
  readonly lost: boolean;
  readonly begun: readonly WatermarkRow[];
}

class Released implements Observer {
  readonly partitions = new Map<PartitionId, ReleasedPartition>();
  /**
   * Set only in the step in which a leader becomes active. The other fields still have the state from before that step.
   */
  activated: Activated | null = null;
  epoch = 0;
  readonly #lost = new Set<string>();
  /**
   * In-sync sets that were written by leaders without the cell's state. A leader that begins from such a set has no old
   * state either.
   */
  readonly #setsWithoutState = new Set<string>();
  #leader = "";
  #through = 0;
  #pending: Delta[] = [];

  onStep(node: SimulatedNode, _event: CoreEvent, effects: readonly CoreEffect[]): void {
    if (this.activated !== null) this.#begin(this.activated);
    this.activated = null;
    const { leader } = node.core!;
    const inherits =
      leader !== null && !leader.state.active && this.#setsWithoutState.has(leader.state.inSync.last.toSorted().join());
    for (const effect of effects)
      if (effect.type === "write-in-sync" && (inherits || this.#lost.has(`${node.incarnation}|${effect.epoch}`)))
        this.#setsWithoutState.add(effect.incarnations.toSorted().join());
    if (leader === null) return;
    const { state } = leader;
    for (const effect of effects) if (losesState(effect)) this.#lost.add(`${node.incarnation}|${state.epoch}`);
    if (state.active && state.epoch > this.epoch) {
      const lost =
        this.#lost.has(`${node.incarnation}|${state.epoch}`) ||
        this.#setsWithoutState.has(state.inSync.last.toSorted().join());
      const begun = lost ? node.core!.replica.watermarkRows() : [];
      this.activated = { node, epoch: state.epoch, lost, begun };
      this.epoch = state.epoch;
      this.#leader = node.incarnation;
      this.#through = state.replication.released;
      this.#pending = [];
    }
    if (state.epoch !== this.epoch || node.incarnation !== this.#leader) return;
    for (const effect of effects) {
      if (effect.type !== "send" || effect.message.kind !== "delta") continue;
      const { delta } = effect.message;
      if (delta.seq > (this.#pending.at(-1)?.seq ?? this.#through)) this.#pending.push(delta);
    }
    if (this.activated === null) this.#release(state.replication.released);
  }

  #release(through: number): void {
    let count = 0;
    for (; count < this.#pending.length && this.#pending[count]!.seq <= through; count++)
      this.#apply(this.#pending[count]!);
    if (count > 0) this.#pending.splice(0, count);
    if (through > this.#through) this.#through = through;
  }

  partition(partitionId: PartitionId): ReleasedPartition {
    return this.partitions.getOrInsertComputed(partitionId, () => ({ from: -1, watermark: 0, entries: new Map() }));
  }

  #apply(delta: Delta): void {
    for (const row of delta.watermarks) {
      const partition = this.partition(row.partitionId);
      partition.from = row.from;
      partition.watermark = Math.max(partition.watermark, row.watermark);
      for (const offset of partition.entries.keys()) if (offset < partition.watermark) partition.entries.delete(offset);
    }
    for (const batch of delta.entries) {
      const { entries, watermark } = this.partition(batch.partitionId);
      for (let i = 0; i < batch.offsets.count; i++) {
        const offset = offsetAt(batch.offsets, i);
        const given = batch.hashes.length > 0;
        const known = entries.get(offset);
        const hi = given ? batch.hashes[2 * i]! : (known?.hi ?? 0);
        const lo = given ? batch.hashes[2 * i + 1]! : (known?.lo ?? 0);
        if (offset < watermark) continue;
        const isFinal = isFinalPhase(batch.phases[i]! & PHASE_MASK);
        const grantNumber = batch.firstGrantNumber + i;
        entries.set(offset, { holder: batch.holder, epoch: delta.epoch, grantNumber, isFinal, hi, lo });
      }
    }
  }

  #begin({ lost, begun }: Activated): void {
    if (!lost) return;
    this.partitions.clear();
    const sent = new Set(this.#pending.flatMap((delta) => delta.watermarks.map((row) => row.partitionId)));
    for (const row of begun) {
      if (sent.has(row.partitionId)) continue;
      const partition = this.partition(row.partitionId);
      partition.from = row.from;
      partition.watermark = row.watermark;
    }
  }
}

export const releasedOf = shared(() => new Released());
