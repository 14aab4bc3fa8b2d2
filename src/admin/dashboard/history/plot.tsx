/** The chart's area, in which a mouse, a finger or the keyboard selects a period. */
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { Throughput } from "../../api/throughput.ts";
import { roundUp } from "../format.ts";
import { Band, Bars, Starts, Times, Unknown, visibleBars } from "./drawing.tsx";
import { Edges, type Period, spanning } from "./periods.ts";

/** How near a drag must come to a start to snap to it. */
const REACH_PX = 12;
const SHORT_NUMBERS = new Intl.NumberFormat("en", { notation: "compact" });

interface PlotProps {
  readonly day: Throughput;
  readonly view: Period;
  readonly selected: Period | null;
  /** What a screen reader says about the selection. */
  readonly description: string;
  readonly onSelect: (period: Period | null) => void;
  /** The time under the mouse; null if it has left. */
  readonly onPoint: (ms: number | null) => void;
}

export function Plot({ day, view, selected, description, onSelect, onPoint }: PlotProps): VNode {
  const drag = useRef<{ readonly fromMs: number; readonly before: Period | null } | null>(null);
  /** As in a text: Shift moves the cursor, and leaves the anchor. */
  const keys = useRef<{ readonly anchor: Period; readonly cursor: Period } | null>(null);
  const edges = new Edges(day, view.sinceMs);
  const top = roundUp(Math.max(2, ...visibleBars({ day, view }).map(([ended, failed]) => ended + failed)));

  const locate = ({ currentTarget, clientX }: PointerEvent): { readonly ms: number; readonly reachMs: number } => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect();
    const msPerPixel = (view.untilMs - view.sinceMs) / width;
    return { ms: view.sinceMs + (clientX - left) * msPerPixel, reachMs: REACH_PX * msPerPixel };
  };
  const move = (event: PointerEvent): void => {
    const { ms, reachMs } = locate(event);
    if (drag.current === null) return onPoint(ms);
    const period = edges.dragged(drag.current.fromMs, ms, reachMs);
    keys.current = { anchor: edges.around(period.sinceMs), cursor: edges.around(period.untilMs - 1) };
    onSelect(period);
  };
  const press = (event: PointerEvent): void => {
    if (event.button !== 0) return;
    (event.currentTarget as Element).setPointerCapture(event.pointerId);
    drag.current = { fromMs: locate(event).ms, before: selected };
    onPoint(null);
    move(event);
  };
  /** The finger has turned out to scroll the page. */
  const cancel = (): void => {
    if (drag.current !== null) onSelect(drag.current.before);
    drag.current = keys.current = null;
  };
  const pressKey = (event: KeyboardEvent): void => {
    if (event.key === "Escape") return onSelect(null);
    const last = selected === null ? null : keys.current;
    const present = edges.around(Infinity);
    const moved = edges.moved(last?.cursor ?? present, event.key);
    if (moved === null || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    const cursor = last === null && !event.shiftKey && event.key.startsWith("Arrow") ? present : moved;
    keys.current = { anchor: event.shiftKey ? (last?.anchor ?? present) : cursor, cursor };
    onPoint(null);
    onSelect(spanning(keys.current.anchor, cursor));
  };

  return (
    <>
      <div class="axis-y" aria-hidden="true">
        <span>{SHORT_NUMBERS.format(top)}</span>
        <span>0</span>
      </div>
      <div
        class="plot"
        tabIndex={0}
        role="slider"
        aria-label="Period. The arrow keys move it, and with Shift they extend it."
        aria-valuemin={view.sinceMs}
        aria-valuemax={view.untilMs}
        aria-valuenow={Math.max(view.sinceMs, selected?.sinceMs ?? day.nowMs)}
        aria-valuetext={description}
        onPointerDown={press}
        onPointerMove={move}
        onPointerUp={() => (drag.current = null)}
        onPointerCancel={cancel}
        onPointerLeave={() => onPoint(null)}
        onKeyDown={pressKey}
      >
        <Unknown day={day} view={view} />
        <Bars day={day} view={view} top={top} />
        <Starts day={day} view={view} />
        {selected !== null && <Band kind="selected" of={selected} view={view} />}
      </div>
      <Times view={view} />
    </>
  );
}
