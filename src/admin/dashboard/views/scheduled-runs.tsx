/** The last runs of schedules, with a button for each run that needs an operator. */
import type { VNode } from "preact";
import type { TopicOverview } from "../../api/overview.ts";
import { hasFailed, type ScheduleRun, type ScheduleStatus, timeOfRun } from "../../api/schedules.ts";
import { missedCountText } from "../../text/schedule-text.ts";
import { counted } from "../../text/words.ts";
import { ActionButton } from "../actions/buttons.tsx";
import { useCell } from "../cell.ts";
import type { RunHint } from "../hint.ts";
import { Section } from "../parts/layout.tsx";
import { RunBadges } from "../parts/run-badges.tsx";
import { Clock, TaskLink, Text, TopicLink } from "../parts/text.tsx";
import { linkTo } from "../route.ts";
import { labelRuns } from "../run-labels.ts";

/** How many schedules the overview shows. The view of a topic shows all of its own. */
const SHOWN_MAX = 10;

function hasRun({ runs = [], last }: ScheduleStatus): boolean {
  return runs.length > 0 || last !== null;
}

function needsOperator(run: ScheduleRun): boolean {
  return run.state === "missed" || hasFailed(run);
}

/** The overview's section. The schedules that need an operator come first. */
export function ScheduledRuns({ topics }: { readonly topics: readonly TopicOverview[] }): VNode | null {
  const all = topics.flatMap(({ topic, schedules = [] }) =>
    schedules.filter(hasRun).map((schedule) => ({ topic, schedule })),
  );
  if (all.length === 0) return null;
  const rank = ({ schedule }: (typeof all)[number]): number =>
    schedule.missed || schedule.runs?.some(needsOperator) ? 0 : 1;
  const shown = all.toSorted((a, b) => rank(a) - rank(b)).slice(0, SHOWN_MAX);
  const more = all.length - shown.length;
  const aside = more > 0 && <span class="muted">{counted(more, "more schedule")} in the topics</span>;
  return (
    <Section title="Last scheduled runs" aside={aside}>
      <ul class="card scheduled">
        {shown.map(({ topic, schedule }) => (
          <li key={`${topic}/${schedule.name}`} class="row">
            <span>
              <b>
                <Text of={schedule.name} />
              </b>{" "}
              in <TopicLink topic={topic} />
            </span>
            <LastRuns of={schedule} topic={topic} />
          </li>
        ))}
      </ul>
    </Section>
  );
}

export function LastRuns({ of, topic }: { readonly of: ScheduleStatus; readonly topic: string }): VNode | null {
  const { name, runs = [], last, missed } = of;
  const labels = labelRuns(runs, useCell().nowMs);
  if (!hasRun(of)) return null;
  if (runs.length === 0) {
    return (
      <div class="row last-runs">
        <TaskLink id={last!} topic={topic} /> ?
      </div>
    );
  }
  const buttonFor = (run: ScheduleRun, index: number): VNode | null => {
    const proposal = { action: "trigger", topic, schedule: name, time: timeOfRun(run) } as const;
    if (run.state === "missed") return <ActionButton key={run.id} proposal={proposal} label={`Run ${labels[index]}`} />;
    if (!hasFailed(run)) return null;
    return (
      <a key={run.id} class="button" href={linkTo("task", { id: run.id, topic })}>
        {run.state === "retrying" ? "See" : "Resolve"} {labels[index]}
      </a>
    );
  };
  return (
    <div class="row last-runs">
      <RunBadges of={runs} topic={topic} />
      {runs.map(buttonFor)}
      {missed !== undefined && (missed.count > 1 || !runs.some(({ state }) => state === "missed")) && (
        <>
          <span class="muted">
            Missed: {missedCountText(missed)}, {missed.count === 1 ? "at" : "from"} <Clock at={missed.first} />
            {missed.count > 1 && <> to {<Clock at={missed.last} />}</>}
          </span>
          <ActionButton proposal={{ action: "trigger", topic, schedule: name, time: missed.last }} label="Run missed" />
        </>
      )}
    </div>
  );
}

/** Stands in for the command at the end of the advice about a scheduled run. */
export function RunHintControl({ of }: { readonly of: RunHint }): VNode {
  const { label, topic } = of;
  if ("id" in of) return <a href={linkTo("task", { id: of.id, topic })}>{label}</a>;
  return <ActionButton proposal={{ action: "trigger", topic, schedule: of.schedule, time: of.time }} label={label} />;
}
