/** The chart of the last day, for one topic or for all, with the replay of a selected period. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { STEP_MS, type Throughput } from "../../api/throughput.ts";
import { useCell } from "../cell.ts";
import { numberText } from "../../text/words.ts";
import { sleep } from "../hooks.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { RequestStatus } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { withQuery } from "../route.ts";
import { minuteText, secondText } from "./drawing.tsx";
import { busiestIn, countsIn, type Period, wholeBars } from "./periods.ts";
import { Plot } from "./plot.tsx";
import { ReplayOffer } from "./replay-offer.tsx";
import { BoundsPicker } from "./bounds-picker.tsx";

const POLL_MS = 2_000;
const HOUR_MS = 3_600_000;
const HOURS = [1, 6, 24];
/** The last rows of a period are in the journal after this time. */
const SETTLED_MS = 30_000;
/** While the mouse drags, the node is not asked. */
const DRAG_MS = 200;

/** `topic`: "" for all. */
export function History({ topic }: { readonly topic: string }): VNode {
  const asked = usePolling<Throughput>(withQuery("throughput", { topic }), () => POLL_MS);
  return (
    <section aria-label="History">
      {asked.response === null ? <RequestStatus asked={asked} /> : <Chart day={asked.response} topic={topic} />}
    </section>
  );
}

/** The fewest hours that show all counts. */
function hoursToShow({ ended, failed }: Throughput): number {
  const first = ended.findIndex((each, i) => each + failed[i]! > 0);
  return HOURS.find((hours) => first < 0 || hours * HOUR_MS >= (ended.length - first) * STEP_MS)!;
}

function figure(value: number, isTooLow: boolean, isTooHigh: boolean): string {
  if (!isTooLow) return `${isTooHigh && value > 0 ? "≤ " : ""}${numberText(value)}`;
  return value === 0 || isTooHigh ? "?" : `≥ ${numberText(value)}`;
}

/** Asks how many tasks have ended in a period that cuts through a bar. Returns null while that is unknown. */
function useEndedIn(period: Period | null, topic: string, nowMs: number): number | null {
  const path = period === null ? "" : withQuery("throughput/ended", { topic, ...period });
  const isSettled = period === null || period.untilMs < nowMs - SETTLED_MS;
  const { response } = usePolling<readonly [path: string, count: number | null]>(
    `${path} ${isSettled}`,
    () => (isSettled ? HOUR_MS : POLL_MS),
    async (_, signal) => [
      path,
      path === "" ? null : await sleep(DRAG_MS).then(() => requestJson<number>(path, signal)),
    ],
  );
  return response?.[0] === path ? response[1] : null;
}

function Chart({ day, topic }: { readonly day: Throughput; readonly topic: string }): VNode {
  const { isLive } = useCell();
  const [hours, setHours] = useState(() => hoursToShow(day));
  const [selected, select] = useState<Period | null>(null);
  const [pointedMs, point] = useState<number | null>(null);
  const endMs = day.fromMs + day.ended.length * STEP_MS;
  const view = { sinceMs: endMs - hours * HOUR_MS, untilMs: endMs };

  // The legend is about the bar under the mouse, or else the selection, or else all that are visible.
  const part = pointedMs === null ? selected : { sinceMs: pointedMs, untilMs: pointedMs + 1 };
  const bars = wholeBars(part ?? view);
  const cutsBar = selected !== null && (selected.sinceMs % STEP_MS > 0 || selected.untilMs % STEP_MS > 0);
  const endedInSelection = useEndedIn(cutsBar ? selected : null, topic, day.nowMs);
  // Failed attempts are only stored for whole bars, so for a part of one they are an upper bound.
  const isCut = cutsBar && part === selected;
  const counted = isCut ? endedInSelection : null;
  const { ended: endedInBars, failed } = countsIn(day, bars);
  const ended = counted ?? endedInBars;
  const { sinceMs, untilMs } = isCut ? selected : bars;
  const touches = (spans: Throughput["unknown"]): boolean =>
    spans.some(([fromMs, toMs]) => fromMs < untilMs && toMs >= sinceMs);
  // The sum of the whole view does not lack the time before the history began.
  const isUnknown = touches(day.unknown.filter(([fromMs]) => part !== null || fromMs > day.fromMs));
  const endedText = figure(ended, isUnknown, isCut && counted === null);
  const failedText = figure(failed, isUnknown || touches(day.gaps), isCut);
  const when =
    part === null
      ? `in ${hours} h; failures lag a minute`
      : isCut
        ? `${secondText(selected.sinceMs)} – ${secondText(selected.untilMs)}`
        : `${minuteText(bars.sinceMs)} – ${minuteText(bars.untilMs)}`;
  const pointedAt = (times: Throughput["stops"], verb: string): string[] =>
    times
      .filter(({ atMs }) => pointedMs !== null && atMs >= bars.sinceMs && atMs < bars.untilMs)
      .map(
        ({ node, atMs, wasKilled }) => `${node} ${wasKilled ? "was killed after" : `${verb} at`} ${secondText(atMs)}`,
      );
  const events = [...pointedAt(day.starts, "started"), ...pointedAt(day.stops, "stopped")];
  const selection = selected === null ? "None" : `${secondText(selected.sinceMs)} to ${secondText(selected.untilMs)}`;

  return (
    <div class="card history">
      <div class="row history-head">
        <p class="row legend">
          <span class="ended">
            <b>{endedText}</b> {ended === 1 ? "task" : "tasks"} ended
          </span>
          <span class="failed">
            <b>{failedText}</b> {failed === 1 ? "attempt" : "attempts"} failed
          </span>
          <span class="muted">{when}</span>
          {day.unknown.some(([, toMs]) => toMs > view.sinceMs) && <span class="unknown muted">unknown</span>}
        </p>
        <small class="how">
          <Text of={events.join(", ") || "Select a period to replay"} />
        </small>
        <div role="group" aria-label="Hours shown">
          {HOURS.map((each) => (
            <button key={each} disabled={!isLive} aria-pressed={each === hours} onClick={() => setHours(each)}>
              {each} h
            </button>
          ))}
        </div>
      </div>
      <Plot
        day={day}
        view={view}
        selected={selected}
        description={`${selection}. ${endedText} tasks ended and ${failedText} attempts failed, ${when}`}
        onSelect={select}
        onPoint={point}
      />
      {selected !== null && (
        <BoundsPicker
          nowMs={day.nowMs}
          starts={day.starts.filter(({ atMs }) => atMs >= view.sinceMs)}
          stops={day.stops}
          period={selected}
          onSelect={select}
        />
      )}
      {selected !== null && (
        <ReplayOffer topic={topic} busiest={busiestIn(day, selected)} period={selected} onClear={() => select(null)} />
      )}
    </div>
  );
}
