/**
 * Computes a topic's rates, its throughput curve, and the time until its backlog is done, for the overview. The samples
 * of all nodes are added up by their age, and not by a timestamp, so the nodes' clocks need not agree.
 */
import type { TopicOverview } from "../api/overview.ts";
import { type History, KEPT_MS, MINUTE_MS, SAMPLE_MS } from "./samples.ts";

const POINTS_MAX = 60;
const CURVE_STEPS_MS = [10_000, 30_000];
/** The trend of a backlog is taken over two minutes, or over 15 if handlers run and none has ended in those two. */
const TREND_MS = 2 * MINUTE_MS;
const SLOW_TREND_MS = 15 * MINUTE_MS;
/** A backlog that the topic works off within this time is only the normal flow of tasks. */
const NORMAL_FLOW_MS = 10_000;
/** A backlog that has fallen for no longer than this may only be between two waves of tasks. */
const WAVE_MS = 30_000;
/** A backlog has fallen only if it shrank by more than this share of the tasks that ended. Less is noise. */
const FALL_SHARE_MIN = 0.05;

const FIELDS = ["ended", "executed", "dead", "parked", "failed", "fall"] as const;

/**
 * One topic's sums for equal steps of age, the newest first. The fields are those of `TopicSample`. `fall` is by how
 * much the backlog fell, and `failed` counts attempts, not tasks.
 */
type Series = Readonly<Record<(typeof FIELDS)[number], Float64Array>>;

type Backlog = Pick<TopicOverview, "topic" | "left" | "running" | "oldest" | "limit">;

export class Rates {
  /** How far the samples reach back. */
  readonly #historyMs: number;
  readonly #recent: ReadonlyMap<string, Series>;
  readonly #curves: ReadonlyMap<string, Series>;
  readonly #stepMs: number;
  readonly #points: number;
  readonly #nowMs: number;

  /** `nowMs` is the wall clock, and only gives an operator's limit its age. */
  constructor(histories: readonly History[], nowMs: number) {
    this.#nowMs = nowMs;
    const durations = histories.map(({ uptimeMs, samples }) => uptimeMs - (samples[0]?.fromMs ?? uptimeMs));
    this.#historyMs = Math.min(KEPT_MS, Math.max(0, ...durations));
    this.#stepMs = CURVE_STEPS_MS.find((stepMs) => this.#historyMs <= stepMs * POINTS_MAX) ?? KEPT_MS / POINTS_MAX;
    this.#points = Math.floor(this.#historyMs / this.#stepMs);
    this.#recent = sumsByAge(histories, SAMPLE_MS, SLOW_TREND_MS / SAMPLE_MS);
    this.#curves = sumsByAge(histories, this.#stepMs, this.#points);
  }

  perMinute(topic: string, how: "dead" | "parked"): number {
    return Math.round(this.#sum(topic, how, MINUTE_MS));
  }

  /** The attempts that ended in the last minute. */
  attempts(topic: string): { readonly all: number; readonly failingShare: number } {
    const failed = this.#sum(topic, "failed", MINUTE_MS);
    const all = failed + this.#sum(topic, "executed", MINUTE_MS);
    return { all: Math.round(all), failingShare: all === 0 ? 0 : failed / all };
  }

  /** The attempts that have failed since the topic's last success on any node, within the last 15 minutes. */
  failuresInARow(topic: string): { readonly count: number; readonly withinMs: number } {
    const { executed } = this.#recent.get(topic) ?? emptySeries(0);
    const success = executed.findIndex((count) => count > 0);
    const withinMs = success < 0 ? SLOW_TREND_MS : success * SAMPLE_MS;
    return { count: Math.round(this.#sum(topic, "failed", withinMs)), withinMs };
  }

  curve(topic: string): TopicOverview["curve"] {
    const series = this.#curves.get(topic) ?? emptySeries(this.#points);
    const perMinute = (sums: Float64Array): number[] =>
      Array.from(sums, (sum) => Math.round((10 * sum * MINUTE_MS) / this.#stepMs) / 10).reverse();
    const ended = series.executed.map((executed, step) => executed + series.dead[step]! + series.parked[step]!);
    return { stepMs: this.#stepMs, ended: perMinute(ended), failed: perMinute(series.failed) };
  }

  /**
   * Estimates when the backlog will be done, and whether it is stuck: old, larger than what runs, and not falling.
   * `left` is the number of tasks in it. `doneInMs` is null if there is no estimate. A backlog that `isPlanned`
   * waits for limits or snoozes, and is stuck only if tasks come faster than a limit lets them end.
   */
  forecast(
    { topic, left, running, oldest, limit }: Backlog,
    isPlanned: boolean = false,
  ): Pick<TopicOverview, "doneInMs" | "stuck"> {
    if (left === 0) return { doneInMs: 0, stuck: false };
    const trendMs = running > 0 && this.#sum(topic, "ended", TREND_MS) === 0 ? SLOW_TREND_MS : TREND_MS;
    const waitedMs = Math.min(this.#historyMs, oldest?.ageMs ?? Infinity);
    const workOffMs = (left * Math.min(this.#historyMs, MINUTE_MS)) / this.#sum(topic, "ended", MINUTE_MS);
    const isNormalFlow = workOffMs <= NORMAL_FLOW_MS;
    const { fallPerMs, peakMs } = this.#fallSincePeak(topic, trendMs);
    const hasFallen = this.#hasFallen(topic, trendMs) || (fallPerMs > 0 && peakMs > WAVE_MS);
    const isOutrun = this.#sum(topic, "ended", MINUTE_MS) > 0 && Math.round(this.#sum(topic, "fall", MINUTE_MS)) < 0;
    if (waitedMs >= trendMs && left > running && !hasFallen && !isNormalFlow)
      return { doneInMs: null, stuck: !isPlanned || isOutrun };
    const isAtRest = running === 0 && this.#sum(topic, "ended", NORMAL_FLOW_MS) === 0;
    if (isAtRest) return { doneInMs: null, stuck: false };
    const keepsUp = isNormalFlow && waitedMs <= NORMAL_FLOW_MS;
    const trend = this.#fallSincePeak(topic, Math.min(trendMs, this.#sampledUnderMs(limit)));
    const shortestMs = (1_000 * (left - running)) / (limit?.perSecond ?? Infinity);
    const doneInMs = Math.max(shortestMs, keepsUp ? workOffMs : left / trend.fallPerMs);
    return { doneInMs: Number.isFinite(doneInMs) ? Math.round(doneInMs) : null, stuck: false };
  }

  /** How far back the samples are wholly under the limit. The speed before it says nothing about the time to come. */
  #sampledUnderMs(limit: Backlog["limit"]): number {
    return limit === undefined ? Infinity : Math.max(0, this.#nowMs - Date.parse(limit.at) - SAMPLE_MS);
  }

  #hasFallen(topic: string, lastMs: number): boolean {
    return this.#sum(topic, "fall", lastMs) > FALL_SHARE_MIN * this.#sum(topic, "ended", lastMs);
  }

  /**
   * Measures the fall from the backlog's highest point, so that the burst which made the backlog does not hide it.
   * `peakMs` is the age of that point. Adding up the falls from now backwards gives the height above the backlog now.
   */
  #fallSincePeak(topic: string, trendMs: number): { readonly fallPerMs: number; readonly peakMs: number } {
    const series = this.#recent.get(topic) ?? emptySeries(0);
    let height = 0;
    let peak = 0;
    let peakMs = 0;
    for (const [step, fall] of series.fall.subarray(0, trendMs / SAMPLE_MS).entries()) {
      height += fall;
      if (height > peak) {
        peak = height;
        peakMs = (step + 1) * SAMPLE_MS;
      }
    }
    return { fallPerMs: peakMs > SAMPLE_MS && this.#hasFallen(topic, peakMs) ? peak / peakMs : 0, peakMs };
  }

  #sum(topic: string, field: keyof Series, lastMs: number): number {
    const sums = this.#recent.get(topic)?.[field].subarray(0, lastMs / SAMPLE_MS);
    return sums?.reduce((all, sum) => all + sum, 0) ?? 0;
  }
}

/** Adds up the samples by topic and step. A sample that overlaps several steps is divided among them by time. */
function sumsByAge(histories: readonly History[], stepMs: number, steps: number): ReadonlyMap<string, Series> {
  const byTopic = new Map<string, Series>();
  for (const { uptimeMs, samples } of histories) {
    for (const { fromMs, toMs, topics } of samples) {
      const newestMs = Math.max(0, uptimeMs - toMs);
      const oldestMs = newestMs + Math.max(1, toMs - fromMs);
      for (let step = Math.floor(newestMs / stepMs); step < steps && step * stepMs < oldestMs; step++) {
        const overlapMs = Math.min(oldestMs, (step + 1) * stepMs) - Math.max(newestMs, step * stepMs);
        const share = overlapMs / (oldestMs - newestMs);
        for (const sample of topics) {
          const series = byTopic.getOrInsertComputed(sample.topic, () => emptySeries(steps));
          for (const field of FIELDS) series[field][step]! += share * sample[field];
        }
      }
    }
  }
  return byTopic;
}

function emptySeries(steps: number): Series {
  return Object.fromEntries(FIELDS.map((field) => [field, new Float64Array(steps)])) as Series;
}
