/**
 * Lists the nodes' starts and stops with their exact times. A bad release works from its first start to its last stop,
 * which comes after the start of the good one if that replaces it without a gap.
 */
import type { VNode } from "preact";
import type { NodeStop, NodeTime } from "../../api/throughput.ts";
import { secondText } from "./drawing.tsx";
import type { Period } from "./periods.ts";

const PRESENT = Infinity;

interface Props {
  readonly starts: readonly NodeTime[];
  readonly stops: readonly NodeStop[];
  readonly nowMs: number;
  readonly period: Period;
  readonly onSelect: (period: Period) => void;
}

type Bound = readonly [atMs: number, label: string];

function boundsOf(times: readonly NodeStop[], event: string): Bound[] {
  return times.map(({ node, atMs, wasKilled }) => [
    atMs,
    `${secondText(atMs)}, ${wasKilled ? `last row of ${node}, which was killed` : `${event} of ${node}`}`,
  ]);
}

/** If the beginning is moved past the end, the period reaches to the present. */
export function BoundsPicker({ starts, stops, nowMs, period, onSelect }: Props): VNode | null {
  if (starts.length + stops.length === 0) return null;
  const select = ({ sinceMs, untilMs }: Period): void =>
    onSelect({ sinceMs, untilMs: sinceMs < untilMs && untilMs !== PRESENT ? untilMs : nowMs + 1 });
  const end = (label: string, key: keyof Period, offered: readonly Bound[]): VNode => (
    <label>
      {label}{" "}
      <select value={period[key]} onChange={({ currentTarget }) => select({ ...period, [key]: +currentTarget.value })}>
        {!offered.some(([atMs]) => atMs === period[key]) && (
          <option value={period[key]}>{secondText(period[key])}</option>
        )}
        {offered.map(([atMs, text]) => (
          <option key={`${atMs} ${text}`} value={atMs}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
  const later = stops.filter(({ atMs }) => atMs > period.sinceMs);
  return (
    <p class="row bounds-picker">
      {end("From", "sinceMs", boundsOf(starts, "start"))}
      {end("Until", "untilMs", [...boundsOf(later, "stop"), [PRESENT, "the present"]])}
      <span class="muted">
        Choose the first start and the last stop of the bad release. A killed node stops at its last row.
      </span>
    </p>
  );
}
