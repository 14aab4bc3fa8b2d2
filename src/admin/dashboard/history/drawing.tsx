/** Draws the bars of the chart, its unknown time, the nodes' starts and stops, and the clock times. All widths are percentages. */
import type { VNode } from "preact";
import { STEP_MS, type Throughput } from "../../api/throughput.ts";
import { counted } from "../../text/words.ts";
import { DEPLOY_MS, deploysOf, type Period } from "./periods.ts";

const MINUTE_MS = 60_000;
/** A label of a start needs this share of the width. */
const LABEL_SHARE = 0.2;
/** Beyond this share of the width, a clock time would stick out. */
const TICK_SHARE_MAX = 0.97;
/** In percent of the height. A single failure among a million tasks must show. */
const BAR_MIN = 3;

interface Shown {
  readonly day: Throughput;
  readonly view: Period;
}

export function minuteText(ms: number): string {
  return new Date(ms).toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit" });
}

export function secondText(ms: number): string {
  return new Date(ms).toLocaleTimeString("en-GB");
}

/** "17:23–17:25", or "17:23" within one minute. */
function spanText(firstMs: number, lastMs: number): string {
  return [...new Set([minuteText(firstMs), minuteText(lastMs)])].join("–");
}

function shareOf({ sinceMs, untilMs }: Period, ms: number): number {
  return Math.min(1, Math.max(0, (ms - sinceMs) / (untilMs - sinceMs)));
}

const percentOf = (view: Period, ms: number): string => `${100 * shareOf(view, ms)}%`;

/** A box over a period. The style sheet gives it a least width. */
export function Band({ of, view, kind }: { readonly of: Period; readonly view: Period; readonly kind: string }): VNode {
  const width = `${100 * (shareOf(view, of.untilMs) - shareOf(view, of.sinceMs))}%`;
  return <div class={`band ${kind}`} style={{ left: percentOf(view, of.sinceMs), width }} />;
}

export function Unknown({ day, view }: Shown): VNode[] {
  return day.unknown
    .filter(([, untilMs]) => untilMs > view.sinceMs)
    .map(([sinceMs, untilMs]) => <Band key={sinceMs} kind="unknown" of={{ sinceMs, untilMs }} view={view} />);
}

export function visibleBars({ day, view }: Shown): (readonly [ended: number, failed: number])[] {
  const first = (view.sinceMs - day.fromMs) / STEP_MS;
  return day.ended.slice(first).map((ended, i) => [ended, day.failed[first + i]!]);
}

/** The failed attempts are stacked on the tasks that ended. `top` is the count at the upper edge. */
export function Bars({ top, ...shown }: Shown & { readonly top: number }): VNode {
  const bars = visibleBars(shown);
  const heightOf = (count: number): number => (count === 0 ? 0 : Math.max(BAR_MIN, (100 * count) / top));
  const box = (i: number, base: number, count: number): string =>
    count === 0 ? "" : `M${i + 0.08} ${100 - heightOf(base)}h.84v${-heightOf(count)}h-.84z`;
  return (
    <svg viewBox={`0 0 ${bars.length} 100`} preserveAspectRatio="none" aria-hidden="true">
      <path class="ended" d={bars.map(([ended], i) => box(i, 0, ended)).join("")} />
      <path class="failed" d={bars.map(([ended, failed], i) => box(i, ended, failed)).join("")} />
    </svg>
  );
}

/** A line for each start and stop, and a label for each deploy that has room for one. The newest has it first. */
export function Starts({ day, view }: Shown): VNode[] {
  const starts = day.starts.filter(({ atMs }) => atMs >= view.sinceMs);
  const pauseMs = Math.max(DEPLOY_MS, (view.untilMs - view.sinceMs) / 100);
  const deploys = deploysOf(
    starts.map(({ atMs }) => atMs),
    pauseMs,
  );
  let freeTo = Infinity;
  const labels = deploys.reverse().flatMap((deploy, i) => {
    const atMs = deploy[0]!;
    // A label ends at its line. Near the left edge it has no room for that, and begins at the edge.
    const share = shareOf(view, atMs);
    if (Math.max(share, LABEL_SHARE) > freeTo) return [];
    freeTo = share - LABEL_SHARE;
    return (
      <span
        key={`label ${atMs}`}
        class={i === 0 ? "deploy" : "deploy older"}
        style={{ minWidth: percentOf(view, atMs) }}
      >
        {counted(deploy.length, "node start")} {spanText(atMs, deploy.at(-1)!)}
      </span>
    );
  });
  const lines = (times: Throughput["starts"], kind: string): VNode[] =>
    times.map(({ node, atMs }) => (
      <div key={`${kind} ${atMs} ${node}`} class={kind} style={{ left: percentOf(view, atMs) }} />
    ));
  const stops = day.stops.filter(({ atMs }) => atMs >= view.sinceMs);
  return [...lines(starts, "start"), ...lines(stops, "stop"), ...labels];
}

/** Six round times by the browser's clock, whose zone need not differ from UTC by whole hours. */
export function Times({ view }: Pick<Shown, "view">): VNode {
  const everyMinutes = (view.untilMs - view.sinceMs) / MINUTE_MS / 6;
  const ticks: number[] = [];
  for (let ms = view.sinceMs + STEP_MS; ms < view.untilMs; ms += STEP_MS) {
    const date = new Date(ms);
    if ((60 * date.getHours() + date.getMinutes()) % everyMinutes === 0 && shareOf(view, ms) < TICK_SHARE_MAX)
      ticks.push(ms);
  }
  return (
    <div class="axis-x" aria-hidden="true">
      {ticks.map((ms) => (
        <span key={ms} style={{ left: percentOf(view, ms) }}>
          {minuteText(ms)}
        </span>
      ))}
    </div>
  );
}
