/**
 * Judges order, limits and schedules by when the handlers started and ended. It knows the promises of docs/tasks/ordering.md
 * and docs/tasks/schedules.md, and nothing of the source.
 */
import type { TaskEvent } from "./record.ts";

/** Less than the quarantine, which can begin a few seconds before the process freezes. */
export const FROZEN_COUNTS_MS = 12_000;
/** A tick that could not be sent for this long is missed. */
const MISSED_AFTER_MS = 60_000;
/** On a busy machine, a tick that was due this long before a fault may not have begun. */
const TICK_LATE_MS = 3_000;

interface Period {
  readonly from: number;
  readonly to: number;
}

/** A process has ended at `from`, or was frozen until `to`. */
export interface Halt {
  readonly node: string;
  readonly from: number;
  readonly to?: number;
}

interface Limit {
  readonly concurrency: number;
  readonly perSecond: number;
}

export interface Policies {
  readonly orderedTopic: string;
  readonly limitedTopic: string;
  readonly limits: Limit & { readonly perKey: Limit };
  /** The most nodes that run at the same time. */
  readonly nodes: number;
  readonly tickEveryMs: number;
  /** The task number of the tick at this time. */
  readonly tickAt: (ms: number) => number;
}

export interface PolicyCircumstances {
  readonly policies: Policies;
  readonly halts: readonly Halt[];
  readonly load: Period;
  readonly faults: readonly Period[];
  /** The faults that can cut a node off. */
  readonly doubts: readonly Period[];
  /** The faults in which a process that had just started may have become the leader. */
  readonly newLeaders: readonly Period[];
}

/** One call of a handler. */
interface Run extends Period {
  readonly task: number;
  readonly key: string;
  readonly node: string;
  readonly offset: number;
  readonly isRerun: boolean;
}

export type PolicyViolation = keyof ReturnType<PolicyJudge["violations"]>;

/** Shows that the load has put each promise to the test. */
export interface PolicyFigures {
  readonly orderedRuns: number;
  readonly limitedRuns: number;
  readonly mostAtOnce: number;
  readonly mostAtOnceOfOneKey: number;
  readonly ticks: number;
  readonly ticksLeftOut: number;
}

export class PolicyJudge {
  readonly #run: PolicyCircumstances;
  readonly #ordered: Run[] = [];
  readonly #limited: Run[] = [];
  /** The ticks that have an effect or a dead letter. */
  readonly #ticks = new Set<number>();

  constructor(run: PolicyCircumstances) {
    this.#run = run;
  }

  /** Takes the history of one task. */
  add(events: readonly TaskEvent[]): void {
    const { task, topic, feature, key } = events.find((event) => event.type === "sent")!;
    const { policies, halts } = this.#run;
    if (feature === "tick" && events.some(({ type }) => type === "effect" || type === "parked")) this.#ticks.add(task);
    if (key === undefined) return;
    for (const [index, event] of events.entries()) {
      if (event.type !== "start") continue;
      const { node, at: from, place } = event;
      const end = events.slice(index).find((each) => each.type === "ended" && each.node === node);
      const to = Math.min(end?.at ?? Infinity, countsUntil(node, from, halts));
      const isRerun = events.slice(0, index).some(({ type }) => type === "rerun");
      const run = { task, key, node, from, to, isRerun, offset: Number(place.split(":")[1]) };
      if (topic === policies.orderedTopic) this.#ordered.push(run);
      if (topic === policies.limitedTopic) this.#limited.push(run);
    }
  }

  /** The tasks whose start broke each promise, and the ticks that are missing. */
  violations() {
    const { policies, doubts } = this.#run;
    const { concurrency, perSecond, perKey } = policies.limits;
    const accounts = groups(this.#ordered, ({ key }) => key);
    const limited = byStart(this.#limited);
    // A node that is cut off still starts what it has reserved, beside the new owner of the key.
    const undisturbed = limited.filter(({ from }) => !doubts.some((doubt) => from >= doubt.from && from <= doubt.to));
    const keyRates = [...groups(undisturbed, ({ key }) => key), ...groups(limited, (run) => `${run.node} ${run.key}`)];
    // A process can stand still between taking its tokens and calling the handlers, so two bursts can meet.
    const keyBurst = 2 * (1 + perKey.perSecond / 10);
    return {
      outOfOrder: tasksOf(accounts.flatMap(overtaken)),
      besideItsKey: tasksOf(accounts.flatMap((runs) => tooMany(runs, 1))),
      overConcurrency: tasksOf(tooMany(limited, concurrency)),
      // The burst is the worst case of docs/reference/limits.md, "How exact the rate is".
      overRate: tasksOf(tooFast(limited, perSecond, (policies.nodes + 1) * (1 + perSecond / 5))),
      overKeyConcurrency: tasksOf(
        groups(limited, ({ key }) => key).flatMap((runs) => tooMany(runs, perKey.concurrency)),
      ),
      overKeyRate: tasksOf(keyRates.flatMap((runs) => tooFast(runs, perKey.perSecond, keyBurst))),
      missingTick: this.#timesWithoutTick()
        .filter((at) => !this.#mayBeLeftOut(at))
        .map(policies.tickAt),
    };
  }

  figures(): PolicyFigures {
    const most = (runs: readonly Run[]): number => atOnce(runs).reduce((a, b) => Math.max(a, b), 0);
    return {
      orderedRuns: this.#ordered.length,
      limitedRuns: this.#limited.length,
      mostAtOnce: most(byStart(this.#limited)),
      mostAtOnceOfOneKey: Math.max(0, ...groups(this.#limited, ({ key }) => key).map(most)),
      ticks: this.#ticks.size,
      ticksLeftOut: this.#timesWithoutTick().length,
    };
  }

  #timesWithoutTick(): number[] {
    const { load, policies } = this.#run;
    const { tickEveryMs, tickAt } = policies;
    const times: number[] = [];
    for (let at = Math.ceil(load.from / tickEveryMs) * tickEveryMs; at < load.to; at += tickEveryMs)
      if (!this.#ticks.has(tickAt(at))) times.push(at);
    return times;
  }

  /** R29: the fault went on for another minute, or a process that started during it may have led. */
  #mayBeLeftOut(at: number): boolean {
    const { faults, newLeaders } = this.#run;
    const isIn = ({ from, to }: Period): boolean => at > from - TICK_LATE_MS && at < to;
    return newLeaders.some(isIn) || faults.some(({ from, to }) => isIn({ from, to: to - MISSED_AFTER_MS }));
  }
}

/** A run ends with its process. The cell stops counting it if the process is frozen for longer than the quarantine. */
function countsUntil(node: string, startedAt: number, halts: readonly Halt[]): number {
  const ends = halts.map(({ node: halted, from, to }) => {
    if (halted !== node || from < startedAt) return Infinity;
    if (to === undefined) return from;
    return to - from > FROZEN_COUNTS_MS ? from + FROZEN_COUNTS_MS : Infinity;
  });
  return Math.min(...ends);
}

/** Times are whole milliseconds, so a key's runs can have the same. */
function byStart(runs: readonly Run[]): Run[] {
  return runs.toSorted((a, b) => a.from - b.from || a.to - b.to || a.offset - b.offset);
}

function groups(runs: readonly Run[], nameOf: (run: Run) => string): Run[][] {
  return [...Map.groupBy(byStart(runs), nameOf).values()];
}

function tasksOf(runs: readonly Run[]): number[] {
  return [...new Set(runs.map(({ task }) => task))].sort((a, b) => a - b);
}

/** The runs that start after a later record of their key has started. Reruns are exempt from the order. */
function overtaken(runs: readonly Run[]): Run[] {
  let highest = -1;
  return runs.filter(({ offset, isRerun }) => !isRerun && offset < (highest = Math.max(highest, offset)));
}

/** For each run, how many are running at its start, including itself. */
function atOnce(runs: readonly Run[]): number[] {
  let running: Run[] = [];
  return runs.map((run) => (running = [...running.filter(({ to }) => to > run.from), run]).length);
}

function tooMany(runs: readonly Run[], limit: number): Run[] {
  const counts = atOnce(runs);
  return runs.filter((_, index) => counts[index]! > limit);
}

/** The runs that make more than `perSecond * t + burst` starts in `t` seconds, for any `t`. */
function tooFast(runs: readonly Run[], perSecond: number, burst: number): Run[] {
  let tokens = burst;
  let last = -Infinity;
  return runs.filter(({ from }) => {
    [tokens, last] = [Math.min(burst, tokens + ((from - last) * perSecond) / 1_000), from];
    if (tokens < 1) return true;
    tokens--;
    return false;
  });
}
