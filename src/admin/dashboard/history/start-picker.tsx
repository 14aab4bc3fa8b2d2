/** Lists the nodes' starts with their exact times, so that a selection can go from a deploy to its rollback. */
import type { VNode } from "preact";
import type { Throughput } from "../../api/throughput.ts";
import { secondText } from "./drawing.tsx";
import type { Period } from "./periods.ts";

interface Props {
  readonly starts: Throughput["starts"];
  readonly nowMs: number;
  readonly period: Period;
  readonly onSelect: (period: Period) => void;
}

/** If the beginning is moved past the end, the period reaches to the present. */
export function StartPicker({ starts, nowMs, period, onSelect }: Props): VNode | null {
  if (starts.length === 0) return null;
  const select = ({ sinceMs, untilMs }: Period): void =>
    onSelect({ sinceMs, untilMs: sinceMs < untilMs ? untilMs : nowMs + 1 });
  const end = (label: string, key: keyof Period, offered: Props["starts"]): VNode => (
    <label>
      {label}{" "}
      <select value={period[key]} onChange={(event) => select({ ...period, [key]: +event.currentTarget.value })}>
        {!offered.some(({ atMs }) => atMs === period[key]) && (
          <option value={period[key]}>{secondText(period[key])}</option>
        )}
        {offered.map(({ node, atMs }) => (
          <option key={`${atMs} ${node}`} value={atMs}>
            {secondText(atMs)}, start of {node}
          </option>
        ))}
      </select>
    </label>
  );
  const later = starts.filter(({ atMs }) => atMs > period.sinceMs);
  return (
    <p class="start-picker">
      {end("From", "sinceMs", starts)}
      {end("Until", "untilMs", later)}
      <span class="muted">Choose the node starts of a deploy and of its rollback.</span>
    </p>
  );
}
