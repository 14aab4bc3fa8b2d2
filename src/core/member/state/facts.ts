/** What a node must still tell its leader: how tasks ended (R13), and which tasks in doubt the node works on (R23). */

import type { PartitionId } from "../../protocol/identity.ts";
import { Phase, type FactBatch } from "../../protocol/messages.ts";
import type { Room } from "../../protocol/message-size.ts";
import { NumberList, packOffsets } from "../../protocol/offsets.ts";
import { reportBytesMax } from "../../protocol/settings.ts";
import type { Doubt } from "../partition/doubt.ts";
import type { MemberState } from "./state.ts";
import { State } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";

/** The states in which a task's handler runs here, and what the leader is told about them. */
const RUNNING = [State.executing, State.hanging].map((state) => ({ state, phase: Phase.executing }));

type Fact = Pick<FactBatch, "phase" | "delayed">;

const RECORDED: Fact = { phase: Phase.recorded };

/** Must have the order of the final states in `State`: `ended` computes the index from the state. */
export const FINAL_PHASES: readonly (Fact & { readonly state: State })[] = [
  { state: State.executed, phase: Phase.executed },
  { state: State.dropped, phase: Phase.dropped },
  { state: State.dead, phase: Phase.dead },
  { state: State.parked, phase: Phase.parked },
  { state: State.unclear, phase: Phase.unclear },
  { state: State.recorded, phase: Phase.recorded },
  { state: State.delayed, phase: Phase.dead, delayed: true },
];

const FACTS_PER_BATCH_MAX = 4_096;
const FACT_BYTES = 12;
const NO_HASHES = new Uint32Array(0);

export class Facts {
  readonly #state: MemberState;
  /** Tasks that ended since the last report: one list of offsets per phase, in the order of `FINAL_PHASES`. */
  readonly #finished = new Map<PartitionId, NumberList[]>();
  #queue: FactBatch[] = [];
  #complete = false; // this leader has heard all facts above the watermark
  /**
   * News about tasks that may have run before. "executing": the check or the handler begins. "granted": the check ended
   * without a decision.
   */
  readonly #news = new Map<PartitionId, Map<number, Phase>>();
  #newsLeft: FactBatch[] = [];

  constructor(state: MemberState) {
    this.#state = state;
  }

  get complete(): boolean {
    return this.#complete;
  }

  get hasNews(): boolean {
    return this.#news.size > 0;
  }

  get hasNewsLeft(): boolean {
    return this.#newsLeft.length > 0;
  }

  get isBehind(): boolean {
    return this.#queue.length > 0 || !this.#complete;
  }

  get finishedCount(): number {
    let count = 0;
    for (const lists of this.#finished.values()) for (const list of lists) count += list.length;
    return count;
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0 && this.finishedCount === 0;
  }

  leaderLost(): void {
    this.#complete = false;
    this.#news.clear();
  }

  forgetNews(): void {
    this.#news.clear();
  }

  take(room: Room): FactBatch[] {
    this.#newsLeft.push(...this.#takeNews());
    const told = [...room.take(this.#newsLeft), ...room.take(this.#queue)];
    if (this.#queue.length > 0) return told;
    this.#complete = true;
    this.#queue = this.#takeFinished();
    return [...told, ...room.take(this.#queue)];
  }

  ended(pid: PartitionId, offset: number, state: State): void {
    let lists = this.#finished.get(pid);
    if (lists === undefined) {
      lists = FINAL_PHASES.map(() => new NumberList());
      this.#finished.set(pid, lists);
    }
    lists[state - State.executed]!.push(offset);
  }

  /** A batch takes at most a quarter of a report, so that it always fits into one report. */
  get #factsPerBatch(): number {
    return Math.min(FACTS_PER_BATCH_MAX, Math.floor(reportBytesMax(this.#state.ctx.settings) / 4 / FACT_BYTES));
  }

  #takeFinished(): FactBatch[] {
    const batches: FactBatch[] = [];
    const most = this.#factsPerBatch;
    for (const [pid, lists] of this.#finished) {
      for (let kind = 0; kind < lists.length; kind++) {
        const list = lists[kind]!;
        if (list.length === 0) continue;
        const { phase, delayed } = FINAL_PHASES[kind]!;
        const sorted = list.values.subarray(0, list.length).sort();
        for (let begin = 0; begin < list.length; begin += most) {
          const end = Math.min(list.length, begin + most);
          const batch = { pid, phase, offsets: packOffsets(sorted, begin, end), hashes: NO_HASHES };
          batches.push(delayed === undefined ? batch : { ...batch, delayed });
        }
        list.clear();
      }
    }
    return batches;
  }

  beginsWork(pid: PartitionId, doubt: Doubt): boolean {
    if (doubt.atWork) return false;
    doubt.works(true);
    this.#tellWork(pid, doubt.offset, Phase.executing);
    return true;
  }

  endsWork(pid: PartitionId, doubt: Doubt): void {
    doubt.works(false);
    this.#tellWork(pid, doubt.offset, Phase.granted);
  }

  #tellWork(pid: PartitionId, offset: number, phase: Phase): void {
    let news = this.#news.get(pid);
    if (news === undefined) this.#news.set(pid, (news = new Map()));
    news.set(offset, phase);
  }

  #takeNews(): FactBatch[] {
    const batches: FactBatch[] = [];
    const most = this.#factsPerBatch;
    for (const [pid, news] of this.#news) {
      for (const phase of [Phase.executing, Phase.granted]) {
        const offsets = [...news.keys()].filter((offset) => news.get(offset) === phase).sort((a, b) => a - b);
        for (let begin = 0; begin < offsets.length; begin += most) {
          const packed = packOffsets(offsets, begin, Math.min(offsets.length, begin + most));
          batches.push({ pid, phase, offsets: packed, hashes: NO_HASHES });
        }
      }
    }
    this.#news.clear();
    return batches;
  }

  /** Queues all facts again, with hashes, for a leader that has not heard them (R5). */
  queueAll(): void {
    this.#queue = [];
    this.#complete = false;
    for (const lists of this.#finished.values()) for (const list of lists) list.clear();
    for (const window of this.#state.windows.values()) {
      this.nameGaps(window);
      for (const { state, ...fact } of [...FINAL_PHASES, ...RUNNING]) {
        this.#queueWindowFacts(window, state, fact);
      }
    }
    for (const [pid, tasks] of this.#state.retained.partitions) {
      for (const { state, ...fact } of [...FINAL_PHASES, ...RUNNING]) {
        const offsets = [...tasks.keys()].filter((offset) => tasks.get(offset)!.state === state).sort((a, b) => a - b);
        this.#queueFacts(pid, fact, offsets, (offset) => [tasks.get(offset)!.hashHi, tasks.get(offset)!.hashLo]);
      }
    }
  }

  /**
   * Tells the leader the hashes of tasks that a former owner's commit marks as final. After a crash of all nodes, no
   * other node knows these hashes.
   */
  nameFinals(window: PartitionWindow, offsets: readonly number[]): void {
    this.#queueNamed(window, RECORDED, offsets);
  }

  /**
   * The leader waits for a hash of each offset that a commit names. For an offset without a record, this node reports a
   * hash that no task has.
   */
  nameGaps({ pid, namedGaps }: Pick<PartitionWindow, "pid" | "namedGaps">): void {
    this.#queueFacts(pid, RECORDED, namedGaps, (offset) => [0, offset % 2 ** 32 || 1]);
  }

  #queueNamed(window: PartitionWindow, fact: Fact, offsets: readonly number[]): void {
    this.#queueFacts(window.pid, fact, offsets, (offset) => {
      const slot = window.slot(offset);
      return [window.hashes[2 * slot]!, window.hashes[2 * slot + 1]!];
    });
  }

  #queueWindowFacts(window: PartitionWindow, state: State, fact: Fact): void {
    const offsets: number[] = [];
    for (let at = window.base; at < window.fetchPosition; at++) {
      if (window.states[window.slot(at)] === state) offsets.push(at);
    }
    this.#queueNamed(window, fact, offsets);
  }

  #queueFacts(
    pid: PartitionId,
    fact: Fact,
    offsets: readonly number[],
    hashOf: (offset: number) => readonly [number, number],
  ): void {
    const most = this.#factsPerBatch;
    for (let begin = 0; begin < offsets.length; begin += most) {
      const end = Math.min(offsets.length, begin + most);
      const hashes = new Uint32Array(2 * (end - begin));
      for (let i = begin; i < end; i++) hashes.set(hashOf(offsets[i]!), 2 * (i - begin));
      this.#queue.push({ pid, ...fact, offsets: packOffsets(offsets, begin, end), hashes });
    }
  }
}
