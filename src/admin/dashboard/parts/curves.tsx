/** The small chart of a topic's last hour: tasks that ended, and attempts that failed. */
import type { VNode } from "preact";
import type { TopicOverview } from "../../api/overview.ts";

type Curve = TopicOverview["curve"];

/** Scales the values to points in a box of 100 by 100, with `top` at its upper edge. One value gives a level line. */
function scalePoints(values: readonly number[], top: number): string[] {
  const all = values.length > 1 ? values : [values[0] ?? 0, values[0] ?? 0];
  return all.map(
    (value, index) => `${((100 * index) / (all.length - 1)).toFixed(2)},${(100 - (100 * value) / top).toFixed(1)}`,
  );
}

/** The path of the failed attempts. It has gaps where nothing failed, so that a red line always means failures. */
function failedPath(failed: readonly number[], top: number): string {
  const fails = (index: number): boolean => (failed[index] ?? 0) > 0;
  return scalePoints(failed, top)
    .map((point, index) => `${index > 0 && (fails(index) || fails(index - 1)) ? "L" : "M"}${point}`)
    .join("");
}

export function Sparkline({ curve }: { readonly curve: Curve }): VNode {
  const top = Math.max(1, ...curve.ended, ...curve.failed);
  const ended = scalePoints(curve.ended, top).join(" ");
  return (
    <svg class="sparkline" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <polygon class="area" points={`0,100 ${ended} 100,100`} />
      <polyline class="ended" points={ended} />
      <path class="failed" d={failedPath(curve.failed, top)} />
    </svg>
  );
}
