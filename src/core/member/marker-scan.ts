/**
 * Applies the operators' cancel markers to the tasks that this node has fetched (J16). `decisions.ts` then ends them.
 *
 * Most markers cover a few tasks, and are applied within one step. But one can cover the whole read-ahead of all
 * partitions, and to mark 200,000 tasks takes seconds on a node with little CPU. So the scan goes on in later steps.
 *
 * Example: a partition has fetched the offsets 0 to 19,999, and has grants for 0 to 99 and for the retry at 7,000. The
 * first step scans up to 340, and marks 7,000 too. All other tasks are *held*: they cannot start or move without the
 * leader's verdict, and the node asks for none from `scannedTo` on.
 *
 * Invariant: from the step in which the node learns of a marker, each covered task is marked, or cannot be claimed.
 */
import { isUnfinished, LocalTaskState, waitsForStart } from "./partition/task-life.ts";
import type { PartitionState } from "./partition/partition-state.ts";
import type { MemberState } from "./state/state.ts";
import { clearMarkedDoubt } from "./decisions.ts";

/** The partitions share this number, but each may mark `SHARE_MIN` tasks. */
const MARKED_PER_STEP = 4_096;
const SHARE_MIN = 32;

export class MarkerScan {
  readonly #state: MemberState;
  #unfinished: readonly PartitionState[] = [];

  constructor(state: MemberState) {
    this.#state = state;
  }

  /** Call this when the markers have changed. */
  begin(): void {
    this.#unfinished = [...this.#state.partitions.values()];
    for (const { waits, committable } of this.#unfinished) waits.cancelMarkers.setScannedTo(committable);
    this.advance();
    for (const partition of this.#unfinished) this.#markClaimed(partition);
  }

  advance(): void {
    if (this.#unfinished.length === 0) return;
    const owned = this.#unfinished.filter((each) => this.#state.partitions.get(each.partitionId) === each);
    const share = Math.max(SHARE_MIN, Math.floor(MARKED_PER_STEP / owned.length));
    for (const partition of owned) this.#scan(partition, share);
    this.#unfinished = owned.filter(({ waits }) => waits.cancelMarkers.scannedTo < Infinity);
  }

  /** Only covered tasks use up the share, so a partition that no marker concerns never waits. */
  #scan(partition: PartitionState, share: number): void {
    const { waits, committable, fetchPosition } = partition;
    let at = Math.max(committable, waits.cancelMarkers.scannedTo);
    for (let found = 0; at < fetchPosition && found < share;) {
      // Each change of the markers begins a new scan, which must not spend its share on what the last one has done.
      const isDone = isSettled(partition, at);
      const end = isDone ? at + 1 : Math.min(at + share, fetchPosition);
      if (!isDone) found += applyCancelMarkers(this.#state, partition, at, end);
      at = end;
    }
    if (committable < fetchPosition) partition.touch();
    waits.cancelMarkers.setScannedTo(at < fetchPosition ? at : Infinity);
  }

  /** The tasks that have or await a verdict cannot wait for the scan, unless a marker holds them back already. */
  #markClaimed(partition: PartitionState): void {
    const { cancelMarkers } = partition.waits;
    for (let at = cancelMarkers.scannedTo; at < partition.fetchPosition; at++) {
      if (partition.stateOf(at) === LocalTaskState.held || isSettled(partition, at)) continue;
      if (!cancelMarkers.has(at)) applyCancelMarkers(this.#state, partition, at, at + 1);
    }
  }
}

/** Whether no change of the markers can concern this offset. */
function isSettled(partition: PartitionState, offset: number): boolean {
  if (!isUnfinished(partition.stateOf(offset))) return true;
  return partition.waits.cancelMarkers.isConfirmed(offset);
}

/** Applies the markers to the tasks in [from, to). Returns how many of them have a marker, or have lost one. */
export function applyCancelMarkers(state: MemberState, partition: PartitionState, from: number, to: number): number {
  const { waits, partitionId } = partition;
  const { byOffset } = waits.cancelMarkers;
  const marked = state.slots.paused.findCancelMarkers?.(partitionId, from, to) ?? null;
  if (marked === null && byOffset.size === 0) return 0;
  let found = 0;
  for (let offset = Math.max(from, partition.committable); offset < to; offset++) {
    const marker = marked?.get(offset);
    if (marker === undefined && !byOffset.has(offset)) continue;
    found++;
    if (isSettled(partition, offset)) continue;
    const here = partition.stateOf(offset);
    // A coordinator that is restored from a backup can lack a marker. No node would ever confirm it, so its tasks go on.
    if (marker === undefined) waits.cancelMarkers.delete(offset);
    else byOffset.set(offset, marker);
    if (marker?.isConfirmed === true) hurryCheck(state, partition, offset);
    // `lineUp` takes a task with a marker out of the scheduler's queues, and puts one that has lost its marker back.
    if (waitsForStart(here) && (here !== LocalTaskState.adopted || partition.keys?.isQueued(offset) === true))
      waits.lineUp(offset);
  }
  return found;
}

/**
 * A cancelled task in doubt will not run again, so its check need not wait for the time of its next attempt. A rerun
 * without doubt needs no check at all.
 */
function hurryCheck(state: MemberState, partition: PartitionState, offset: number): void {
  const doubt = partition.doubts.get(offset);
  if (doubt === undefined || doubt.checking || !state.ctx.topic(partition.partitionId).hasCheck) return;
  if (partition.stateOf(offset) !== LocalTaskState.adopted) doubt.nudge(state.ctx.now);
  else if (doubt.isRerunWithoutDoubt) clearMarkedDoubt(state, partition, doubt);
  else partition.waits.startAt(offset, 0);
}
