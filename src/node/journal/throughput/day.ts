/**
 * The cell's last day: the tasks that ended, from the journal's rows, and from the nodes' tallies the failed attempts,
 * the starts and the stops.
 *
 * A node that is killed takes its last failed attempts with it. An idle node writes nothing either, so silence alone
 * cannot mean a gap. The rows tell: each node covers its rows with a tally within a minute. Example: n1 writes a tally
 * at 02:11:00, and rows from 02:11:01 to 02:11:40. Then it is killed. Its next process starts at 02:12:30, and covers
 * only what comes from then on. So 02:11:01 to 02:11:40 becomes a gap. The last row, at 02:11:40, stands for
 * the stop of the killed process.
 *
 * Invariant: no batch of a tally is counted twice.
 */
import { type NodeStop, type NodeTime, STEP_MS, type Throughput } from "../../../admin/api/throughput.ts";
import { ALL_TOPICS, type DaySum, type Tally, type TimeSpan } from "../format/journal-throughput.ts";
import { StepCounts } from "./step-counts.ts";

/** Of each: processes, nodes with uncounted rows, and gaps. */
const ENTRIES_MAX = 500;
/** Rows whose tally has not come after this time are a gap. */
const TALLY_DUE_MS = 75_000;

interface Process {
  readonly node: string;
  readonly startedMs: number;
  lastBatch: number;
  /** Unknown while it runs, and after a kill. */
  stoppedMs?: number | undefined;
  /** When it wrote its last row. `#uncounted` can have a later one. */
  lastRowMs?: number;
}

/** Sorts the spans, and joins those that touch. */
function joinSpans(spans: readonly TimeSpan[]): TimeSpan[] {
  const joined: [number, number][] = [];
  for (const [fromMs, toMs] of spans.toSorted(([a], [b]) => a - b)) {
    const last = joined.at(-1);
    if (last !== undefined && fromMs <= last[1]) last[1] = Math.max(last[1], toMs);
    else joined.push([fromMs, toMs]);
  }
  return joined;
}

export class Day {
  readonly #counts = new StepCounts();
  /** From this time on, all rows and tallies were added. */
  #sinceMs = Infinity;
  /** The process with the newest tally is the last. */
  readonly #processes = new Map<string, Process>();
  /** By node: when it wrote the rows that no tally has covered yet. */
  readonly #uncounted = new Map<string, [fromMs: number, toMs: number]>();
  #gaps: TimeSpan[] = [];

  static of(sum: DaySum, nowMs: number): Day {
    const day = new Day();
    day.#counts.moveTo(nowMs);
    day.#counts.unpack(sum);
    day.#sinceMs = sum.sinceMs;
    for (const [node, startedMs, lastBatch, stoppedMs] of sum.processes)
      Object.assign(day.#processOf(node, startedMs), { lastBatch, stoppedMs });
    for (const [node, atMs] of sum.lastRows ?? []) day.#noteRow(node, atMs);
    for (const [node, fromMs, toMs] of sum.uncounted) day.addRows(node, fromMs, toMs);
    day.#addGaps(sum.gaps);
    return day;
  }

  addEnds(topic: string, step: number, count: number, nowMs: number): void {
    this.#counts.moveTo(nowMs);
    for (const name of [topic, ALL_TOPICS]) this.#counts.add(step, [name, count, 0]);
  }

  addRows(node: string, fromMs: number, toMs: number = fromMs): void {
    const span = this.#uncounted.get(node);
    if (span !== undefined) {
      span[0] = Math.min(span[0], fromMs);
      span[1] = Math.max(span[1], toMs);
      return;
    }
    this.#uncounted.set(node, [fromMs, toMs]);
    if (this.#uncounted.size <= ENTRIES_MAX) return;
    const [oldest, itsSpan] = this.#uncounted.entries().next().value!;
    this.#uncounted.delete(oldest);
    this.#addGaps([itsSpan]);
  }

  hasUncountedRows(node: string): boolean {
    return this.#uncounted.has(node);
  }

  addTally(node: string, { startedMs, toMs, batches }: Tally, nowMs: number): void {
    this.#counts.moveTo(nowMs);
    this.#sinceMs = Math.min(this.#sinceMs, batches.length === 0 || batches[0]![0] > 1 ? toMs : startedMs);
    const process = this.#processOf(node, startedMs);
    for (const [number, step, counts] of batches) {
      if (number <= process.lastBatch) continue;
      process.lastBatch = number;
      for (const [topic, , failed] of counts) this.#counts.add(step, [topic, 0, failed]);
    }
    const rows = this.#uncounted.get(node);
    if (rows === undefined) return;
    this.#noteRow(node, rows[1]);
    if (rows[0] < startedMs) {
      const gapToMs = Math.min(rows[1], startedMs);
      this.#addGaps([[rows[0], gapToMs]]);
      this.#noteRow(node, gapToMs);
    }
    if (rows[1] <= toMs) this.#uncounted.delete(node);
    else rows[0] = Math.max(rows[0], toMs);
  }

  /** For the tally of a shutdown marker. The process has ended no task after it. */
  addStop(node: string, { startedMs, toMs }: Tally): void {
    this.#processOf(node, startedMs).stoppedMs = toMs;
  }

  /** Call this if records were passed over. Their tallies are missing, and may have covered the rows read so far. */
  markSkipped(): void {
    this.#sinceMs = Infinity;
    this.#uncounted.clear();
  }

  /** Takes over what only `other` knows. Both must have got the same newest rows and tallies. */
  merge(other: Day, nowMs: number): void {
    for (const day of [this, other]) day.#counts.moveTo(nowMs);
    this.#counts.raiseTo(other.#counts);
    this.#sinceMs = Math.min(this.#sinceMs, other.#sinceMs);
    for (const { node, startedMs, lastBatch, stoppedMs, lastRowMs } of other.#processes.values()) {
      const process = this.#processOf(node, startedMs);
      process.lastBatch = Math.max(process.lastBatch, lastBatch);
      process.stoppedMs ??= stoppedMs;
      if (lastRowMs !== undefined) process.lastRowMs = Math.max(process.lastRowMs ?? 0, lastRowMs);
    }
    for (const [node, [fromMs, toMs]] of other.#uncounted) this.addRows(node, fromMs, toMs);
    this.#addGaps(other.#gaps);
  }

  /** Returns when the process started that the node had at this time, or null if none is known. */
  startBefore(node: string, atMs: number): number | null {
    return this.#processAt(node, atMs)?.startedMs ?? null;
  }

  #processAt(node: string, atMs: number): Process | undefined {
    let found: Process | undefined;
    for (const each of this.#processes.values())
      if (each.node === node && each.startedMs < atMs && each.startedMs > (found?.startedMs ?? -1)) found = each;
    return found;
  }

  #noteRow(node: string, atMs: number): void {
    const process = this.#processAt(node, atMs);
    if (process !== undefined) process.lastRowMs = Math.max(process.lastRowMs ?? 0, atMs);
  }

  /** A process without a stop was killed if its node has started again, or has left the cell. */
  #stops(isMember: (node: string) => boolean): NodeStop[] {
    for (const [node, [, toMs]] of this.#uncounted) this.#noteRow(node, toMs);
    return [...this.#processes.values()].flatMap((process): NodeStop | [] => {
      const { node, stoppedMs, lastRowMs } = process;
      if (stoppedMs !== undefined) return { node, atMs: stoppedMs };
      if (lastRowMs === undefined || (isMember(node) && this.#processAt(node, Infinity) === process)) return [];
      return { node, atMs: lastRowMs, wasKilled: true };
    });
  }

  #processOf(node: string, startedMs: number): Process {
    const key = `${startedMs} ${node}`;
    const process = this.#processes.get(key) ?? { node, startedMs, lastBatch: 0 };
    this.#processes.delete(key);
    this.#processes.set(key, process);
    if (this.#processes.size > ENTRIES_MAX) this.#processes.delete(this.#processes.keys().next().value!);
    return process;
  }

  #addGaps(spans: readonly TimeSpan[]): void {
    const dayMs = this.#counts.firstStep * STEP_MS;
    const gaps = joinSpans([...this.#gaps, ...spans]).filter(([, toMs]) => toMs >= dayMs);
    // Too many gaps: the oldest become one.
    const oldest = gaps.splice(0, Math.max(0, gaps.length - ENTRIES_MAX + 1));
    this.#gaps = oldest.length === 0 ? gaps : [[oldest[0]![0], oldest.at(-1)![1]], ...gaps];
  }

  sum(nowMs: number): DaySum {
    this.#counts.moveTo(nowMs);
    const { firstStep } = this.#counts;
    const uncounted = [...this.#uncounted].filter(([, [, toMs]]) => toMs >= firstStep * STEP_MS);
    return {
      sinceMs: Math.min(this.#sinceMs, nowMs),
      firstStep,
      topics: this.#counts.pack(),
      processes: [...this.#processes.values()].map(({ node, startedMs, lastBatch, stoppedMs }) =>
        stoppedMs === undefined ? [node, startedMs, lastBatch] : [node, startedMs, lastBatch, stoppedMs],
      ),
      lastRows: [...this.#processes.values()].flatMap(({ node, stoppedMs, lastRowMs }) =>
        stoppedMs === undefined && lastRowMs !== undefined ? [[node, lastRowMs] as const] : [],
      ),
      uncounted: uncounted.map(([node, span]) => [node, ...span]),
      gaps: this.#gaps,
    };
  }

  report(topic: string, nowMs: number, isMember: (node: string) => boolean = () => true): Throughput {
    this.#counts.moveTo(nowMs);
    const fromMs = this.#counts.firstStep * STEP_MS;
    const inDay = (spans: readonly TimeSpan[]): TimeSpan[] =>
      joinSpans(spans)
        .filter(([from, to]) => to > fromMs && from <= nowMs)
        .map(([from, to]) => [Math.max(from, fromMs), Math.min(to, nowMs)]);
    const leftOut = this.#counts.stepsLeftOut(topic).map((step): TimeSpan => [step * STEP_MS, (step + 1) * STEP_MS]);
    const overdue = this.#uncounted.values().filter(([firstMs]) => firstMs < nowMs - TALLY_DUE_MS);
    const timesInDay = <Time extends NodeTime>(times: readonly Time[]): Time[] =>
      times
        .filter(({ atMs }) => atMs >= fromMs)
        .map((time) => ({ ...time, atMs: Math.min(time.atMs, nowMs) }))
        .sort((a, b) => a.atMs - b.atMs);
    return {
      fromMs,
      nowMs,
      ...this.#counts.of(topic),
      busiest: topic === ALL_TOPICS ? this.#counts.busiest() : [],
      unknown: inDay([[0, this.#sinceMs], ...leftOut]),
      gaps: inDay([...this.#gaps, ...overdue]),
      starts: timesInDay([...this.#processes.values()].map(({ node, startedMs }) => ({ node, atMs: startedMs }))),
      stops: timesInDay(this.#stops(isMember)),
    };
  }
}
