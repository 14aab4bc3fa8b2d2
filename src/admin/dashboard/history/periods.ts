/**
 * The periods that can be selected in the chart. A period begins and ends at an edge: that of a bar, a node's start or
 * stop, or the present. So the time between two deploys can be selected exactly, although a bar has five minutes.
 */
import { type NodeTime, STEP_MS, type Throughput } from "../../api/throughput.ts";
import { commandText } from "../../../util/shell.ts";

export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

const SECOND_MS = 1_000;
/** Starts that follow each other within this time belong to one deploy. */
export const DEPLOY_MS = 120_000;

/** Groups the times, which are in order, into runs without a pause of more than `pauseMs`. */
export function deploysOf(starts: readonly number[], pauseMs: number): number[][] {
  const deploys: number[][] = [];
  for (const [i, ms] of starts.entries())
    if (i > 0 && ms - starts[i - 1]! <= pauseMs) deploys.at(-1)!.push(ms);
    else deploys.push([ms]);
  return deploys;
}

export class Edges {
  /** In order. There are at least two. */
  readonly #all: readonly number[];
  readonly #starts: readonly number[];
  readonly #startsAndStops: readonly number[];

  /** `fromMs`: where the first visible bar begins. */
  constructor({ starts, stops, nowMs }: Pick<Throughput, "starts" | "stops" | "nowMs">, fromMs: number) {
    const visible = (times: readonly NodeTime[]): number[] =>
      times.map(({ atMs }) => atMs).filter((ms) => ms >= fromMs);
    this.#starts = visible(starts);
    this.#startsAndStops = visible([...starts, ...stops]).sort((a, b) => a - b);
    const bars = Array.from({ length: Math.floor((nowMs - fromMs) / STEP_MS) + 1 }, (_, i) => fromMs + i * STEP_MS);
    const presentMs = SECOND_MS * (Math.floor(nowMs / SECOND_MS) + 1);
    this.#all = [...new Set([...bars, ...this.#startsAndStops, presentMs])].sort((a, b) => a - b);
  }

  /** Returns the period between two neighbouring edges that has this time, or else the nearest one. */
  around(ms: number): Period {
    const found = this.#all.findLastIndex((edge) => edge <= ms);
    const at = Math.min(Math.max(0, found), this.#all.length - 2);
    return { sinceMs: this.#all[at]!, untilMs: this.#all[at + 1]! };
  }

  /** For a drag between two times. Within `reachMs` of a deploy, it begins at the first start, or ends at the last start or stop. */
  dragged(oneMs: number, otherMs: number, reachMs: number): Period {
    const [fromMs, toMs] = [Math.min(oneMs, otherMs), Math.max(oneMs, otherMs)];
    const plain = spanning(this.around(fromMs), this.around(toMs));
    const near = (times: readonly number[], ms: number): number[] =>
      deploysOf(times, DEPLOY_MS)
        .filter((deploy) => deploy.some((each) => Math.abs(each - ms) <= reachMs))
        .flat();
    const snapped = {
      sinceMs: near(this.#starts, fromMs)[0] ?? plain.sinceMs,
      untilMs: near(this.#startsAndStops, toMs).at(-1) ?? plain.untilMs,
    };
    return snapped.sinceMs < snapped.untilMs ? snapped : plain;
  }

  /** Returns where a key moves the cursor, or null if it does not. A page is the time from one start to the next. */
  moved({ sinceMs, untilMs }: Period, key: string): Period | null {
    if (key === "ArrowLeft") return this.around(sinceMs - 1);
    if (key === "ArrowRight") return this.around(untilMs);
    if (key === "PageUp") return this.around(this.#starts.findLast((ms) => ms < sinceMs) ?? -Infinity);
    if (key === "PageDown") return this.around((this.#starts.find((ms) => ms > untilMs) ?? Infinity) - 1);
    if (key === "Home") return this.around(-Infinity);
    return key === "End" ? this.around(Infinity) : null;
  }
}

export function spanning(one: Period, other: Period): Period {
  return { sinceMs: Math.min(one.sinceMs, other.sinceMs), untilMs: Math.max(one.untilMs, other.untilMs) };
}

/** The counts of the bars that the period touches. */
export function countsIn(day: Throughput, { sinceMs, untilMs }: Period): { ended: number; failed: number } {
  const [first, end] = [Math.floor((sinceMs - day.fromMs) / STEP_MS), Math.ceil((untilMs - day.fromMs) / STEP_MS)];
  const sum = (counts: readonly number[]): number => counts.slice(Math.max(0, first), end).reduce((a, b) => a + b, 0);
  return { ended: sum(day.ended), failed: sum(day.failed) };
}

/** The topic with the most tasks in the period's highest bar; "" if no task has ended. */
export function busiestIn({ fromMs, ended, busiest }: Throughput, period: Period): string {
  const { sinceMs, untilMs } = wholeBars(period);
  const steps = [...ended.keys()].slice(Math.max(0, (sinceMs - fromMs) / STEP_MS), (untilMs - fromMs) / STEP_MS);
  return busiest[steps.sort((a, b) => ended[b]! - ended[a]!)[0] ?? -1] ?? "";
}

/** Widens the period to the bars that it touches. */
export function wholeBars({ sinceMs, untilMs }: Period): Period {
  return { sinceMs: STEP_MS * Math.floor(sinceMs / STEP_MS), untilMs: STEP_MS * Math.ceil(untilMs / STEP_MS) };
}

/** `node`: the URL of the dashboard. `flag`: what a topic without a check needs; "" for none. */
export function replayCommand(
  topic: string,
  period: Period,
  { node, flag, needsToken = false }: { node: string; flag: string; needsToken?: boolean },
): string {
  const token = needsToken ? ["--admin-token-file", "TOKEN_FILE"] : [];
  const time = (ms: number): string => new Date(ms).toISOString().replace(".000Z", "Z");
  const times = ["--since", time(period.sinceMs), "--until", time(period.untilMs)];
  return commandText("replay", [topic], [...times, flag, "--node", node, ...token, "--dry-run"].filter(Boolean));
}
