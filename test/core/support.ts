/**
 * The harness of the core's tests: one `NodeCore` with a clock and a journal in memory, and builders for its messages.
 */
import type { CoreEffect } from "../../src/core/protocol/effects.ts";
import type { CoreEvent, InSyncState, WatermarksState } from "../../src/core/protocol/events.ts";
import type {
  ClaimBatch,
  Delta,
  DoubtPage,
  OutcomeBatch,
  PartitionReport,
  PeerMessage,
  ReportMessage,
  WatermarkRow,
} from "../../src/core/protocol/messages.ts";
import { type Offsets, packAnyOrder } from "../../src/core/protocol/offsets.ts";
import { NO_ROWS, type JournalRows } from "../../src/core/protocol/rows.ts";
import { NodeCore } from "../../src/core/node.ts";
import type { CoreSettings, TopicSettings } from "../../src/core/protocol/settings.ts";
import { Cell, hashOf, type CellOptions } from "../support/cell.ts";
import { checkInvariants } from "../support/invariants.ts";
import { isForJournal, MemoryJournal } from "../support/journal.ts";

export interface Overrides {
  readonly settings?: Partial<CoreSettings>;
  readonly topic?: Partial<TopicSettings>;
}

export function settingsOf(name: string, { settings = {}, topic = {} }: Overrides = {}): CoreSettings {
  return { ...new Cell({ nodes: [], settings, topic }).settings(name), bootId: "1" };
}

export function runningCell(options: CellOptions = {}): Cell {
  const cell = new Cell(options);
  cell.until("a leader votes", () => cell.activeLeader() !== null);
  return cell;
}

export type EffectOf<T extends CoreEffect["type"]> = Extract<CoreEffect, { type: T }>;
export type MessageOf<K extends PeerMessage["kind"]> = Extract<PeerMessage, { kind: K }>;

export class OneCore {
  now = 1_000;
  readonly core: NodeCore;
  readonly effects: CoreEffect[] = [];
  readonly journal = new MemoryJournal();
  journalAnswers = true;

  constructor(name: string, overrides?: Overrides) {
    this.core = new NodeCore(settingsOf(name, overrides), () => 0.5, this.now);
  }

  step(event: CoreEvent): readonly CoreEffect[] {
    const effects = this.core.step(event, this.now);
    checkInvariants(this.core);
    this.effects.push(...effects);
    if (this.journalAnswers) for (const effect of effects) this.#answerJournal(effect);
    return effects;
  }

  #answerJournal(effect: CoreEffect): void {
    if (!isForJournal(effect)) return;
    // Kafka's timestamps are whole milliseconds. Commit metadata with any other could not be parsed.
    const answer = this.journal.take(effect, Math.floor(this.now));
    const { readTo } = this.core.replica.ids;
    if (readTo < this.journal.end) this.step(this.journal.readFrom(readTo));
    this.step(answer);
  }

  tick(ms = 0): void {
    this.now += ms;
    this.step({ type: "timer" });
  }

  wins(epoch: number, inSync: InSyncState, watermarks: Partial<WatermarksState> = {}): void {
    const stored = { clean: false, partitions: [], ...watermarks };
    this.step({ type: "election", outcome: "won", epoch, inSync, watermarks: stored });
  }

  all<T extends CoreEffect["type"]>(type: T): EffectOf<T>[] {
    return this.effects.filter((effect): effect is EffectOf<T> => effect.type === type);
  }

  last<T extends CoreEffect["type"]>(type: T): EffectOf<T> {
    const found = this.all(type).at(-1);
    if (found === undefined) throw new Error(`no effect ${type}; there were ${this.effects.map((e) => e.type).join()}`);
    return found;
  }

  sent<K extends PeerMessage["kind"]>(kind: K, connection?: number): MessageOf<K>[] {
    return this.all("send")
      .filter((effect) => connection === undefined || effect.connection === connection)
      .map((effect) => effect.message)
      .filter((message): message is MessageOf<K> => message.kind === kind);
  }
}

export function offsetsOf(...offsets: number[]): Offsets {
  return packAnyOrder(offsets);
}

export function listOf({ base, count, deltas }: Offsets): number[] {
  return Array.from({ length: count }, (_, i) => (deltas.length === 0 ? base + i : base + deltas[i]!));
}

/** Returns two hash words per task. A task without an id is hashed by its delivery key. */
export function hashesOf(offsets: readonly number[], ids: readonly (string | null)[] = []): Uint32Array {
  return Uint32Array.from(offsets.flatMap((offset, i) => hashOf(ids[i] == null ? `k:${offset}` : `t:${ids[i]}`)));
}

export function claimOf(
  number: number,
  offsets: readonly number[],
  { ids = [], ...more }: { ids?: readonly (string | null)[] } & Partial<ClaimBatch> = {},
): ClaimBatch {
  return {
    number,
    partitionId: 0,
    ownership: 1,
    generation: 1,
    offsets: offsetsOf(...offsets),
    logEpoch: 0,
    hashes: hashesOf(offsets, ids),
    idIsKey: Uint8Array.from(offsets, (_, i) => (ids[i] == null ? 1 : 0)),
    ...more,
  };
}

export function doubtsOf(
  number: number,
  offsets: readonly number[],
  { ids = [], ...more }: { ids?: readonly (string | null)[] } & Omit<Partial<DoubtPage>, "ids"> = {},
): DoubtPage {
  return {
    ...claimOf(number, offsets, { ids }),
    ids: offsets.map((_, i) => ids[i] ?? ""),
    payloads: new Uint32Array(0),
    openRuns: new Uint8Array(offsets.length),
    originals: new Float64Array(0),
    earlier: new Uint8Array(0),
    decided: new Float64Array(0),
    ...more,
  };
}

export function outcomeBatchOf(
  phase: OutcomeBatch["phase"],
  offsets: readonly number[],
  more: Partial<OutcomeBatch> = {},
): OutcomeBatch {
  return { partitionId: 0, phase, offsets: offsetsOf(...offsets), hashes: new Uint32Array(0), ...more };
}

export function watermarkOf(watermark: number, more: Partial<WatermarkRow> = {}): WatermarkRow {
  return { partitionId: 0, from: 0, watermark, readTo: watermark, logEpoch: 0, lostEnd: 0, ...more };
}

export function deltaOf(phases: Readonly<Record<number, number>>, watermarks: readonly WatermarkRow[] = []): Delta {
  const offsets = Object.keys(phases).map(Number);
  const none = new Uint8Array(0);
  const entries = {
    partitionId: 0,
    offsets: offsetsOf(...offsets),
    holder: "z/1",
    firstGrantNumber: 1,
    phases: Uint8Array.from(Object.values(phases)),
    unknownRuns: none,
    attempts: none,
    hashes: hashesOf(offsets),
  };
  return { epoch: 1, seq: 1, watermarks, entries: offsets.length === 0 ? [] : [entries] };
}

export function commitOf(position: number, logEpoch = 0): Pick<ReportMessage, "commits"> {
  return { commits: [{ partitionId: 0, ownership: 1, generation: 1, position, logEpoch, journal: NO_ROWS }] };
}

export function partitionReportOf(more: Partial<PartitionReport> = {}): PartitionReport {
  return {
    partitionId: 0,
    ownership: 1,
    generation: 1,
    position: 0,
    ours: false,
    hadCommit: false,
    from: -1,
    mayRun: new Float64Array(0),
    finals: new Uint8Array(0),
    logStart: 0,
    logEnd: 1_000,
    logEpoch: 0,
    journal: NO_ROWS,
    ...more,
  };
}

export function reportOf(epoch: number, number: number, more: Partial<ReportMessage> = {}): ReportMessage {
  return {
    kind: "report",
    epoch,
    number,
    appliedEpoch: 0,
    appliedSeq: 0,
    generation: 1,
    taken: 0,
    seen: [],
    claims: [],
    doubts: [],
    finished: [],
    commits: [],
    partitions: [],
    progress: [],
    rewritten: [],
    outcomesComplete: true,
    draining: false,
    runsNothing: false,
    ...more,
  };
}

/** The journal row of one executed task without an id. */
export const ONE_ROW: JournalRows = {
  partitionId: 0,
  offsets: { base: 0, count: 1, deltas: new Uint32Array(0) },
  ends: new Uint8Array(0),
  attempts: new Uint8Array(0),
  runMs: new Uint32Array(0),
  agoMs: new Uint32Array(0),
  hashes: new Uint32Array(0),
  payloads: new Uint32Array(0),
  ids: [],
  firsts: new Float64Array(0),
};
