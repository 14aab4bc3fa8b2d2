/** The last runs of a schedule as a row of badges, the oldest first. */
import type { VNode } from "preact";
import type { ScheduleRun } from "../../api/schedules.ts";
import { useCell } from "../cell.ts";
import { linkTo } from "../route.ts";
import { labelRuns } from "../run-labels.ts";
import type { Tone } from "./layout.tsx";
import { toneOf } from "./status.tsx";

/** Where a run differs from any other task. */
const TONES: Readonly<Partial<Record<ScheduleRun["state"], Tone>>> = { retrying: "warning", missed: "error" };

export function RunBadges({ of, topic }: { readonly of: readonly ScheduleRun[]; readonly topic: string }): VNode {
  const labels = labelRuns(of, useCell().nowMs);
  return (
    <ol class="row runs" aria-label="Last runs">
      {of.map(({ id, state }, index) => {
        const badge = { class: `badge ${TONES[state] ?? toneOf(state)}`, title: `${id}: ${state}` };
        const text = `${labels[index]} ${state === "executed" ? "✓" : state === "unknown" ? "?" : state}`;
        const wasSent = state !== "missed" && state !== "skipped";
        return (
          <li key={id}>
            {wasSent ? (
              <a {...badge} href={linkTo("task", { id, topic })} aria-label={`${labels[index]} ${state}`}>
                {text}
              </a>
            ) : (
              <span {...badge}>{text}</span>
            )}
          </li>
        );
      })}
    </ol>
  );
}
