/** Shows the progress and the result of an action in its dialog: a bar, a badge per outcome, and the notable tasks. */
import type { VNode } from "preact";
import type { ActionOutcome, ActionProgress } from "../../api/actions.ts";
import { parseZonedTime } from "../../../util/iso-time.ts";
import { counted, numberText, timeText } from "../../text/words.ts";
import { inLocalTime } from "../format.ts";
import { Badge, Notice, type Tone } from "../parts/layout.tsx";
import { Ago, Clock, Id, TaskLink, Text } from "../parts/text.tsx";

const OUTCOMES: Readonly<Record<ActionOutcome, readonly [words: string, tone: Tone]>> = {
  executed: ["ran", "good"],
  checked: ["done before", "good"],
  closed: ["closed", "good"],
  cancelled: ["cancelled", "good"],
  rescheduled: ["due now", "good"], // the dashboard reschedules only with "Run now"
  triggered: ["triggered", "good"],
  aborted: ["aborted", "good"],
  unconfirmed: ["not confirmed", "warning"],
  delayed: ["waiting for a retry", "busy"],
  pending: ["still to take effect", "busy"],
  stale: ["left alone", "warning"],
  "not-open": ["not open", "warning"],
  failed: ["failed again", "error"],
  "too-late": ["too late", "warning"],
  refused: ["refused", "warning"],
};

function isAmiss(outcome: ActionOutcome): boolean {
  return OUTCOMES[outcome][1] === "error" || OUTCOMES[outcome][1] === "warning";
}

/** A refusal suggests times as `vouch trigger --at` takes them. The one in a tick's id follows a colon, and stays. */
const TICK_TIME = /(?<= )\d{4}-\d\d-\d\dT[\d:.]+Z/g;

/** The result of a trigger's dry run. */
export function TickPreview({ at, result }: { readonly at: string; readonly result: ActionProgress }): VNode {
  const [tick] = result.tasks;
  if (tick === undefined)
    return (
      <Notice tone="error">
        <Text of={inLocalTime(result.text.replace(TICK_TIME, timeText))} />
      </Notice>
    );
  const time = new Date(parseZonedTime(at)).toISOString();
  return (
    <Notice tone="warning">
      <Id of={tick.id} /> is the tick of <Clock at={time} />,{" "}
      <b>
        <Ago at={time} />
      </b>
      .
      <p>
        Dry run: <Text of={tick.outcome === "pending" ? result.text : tick.text} />.
      </p>
    </Notice>
  );
}

/** How far an action had come when it was stopped, or broke off. The node may have gone on for a moment. */
export function LastCount({ of: { action, total, sent, outcomes } }: { readonly of: ActionProgress }): VNode | null {
  if (total === 0 || isAboutNodes(action)) return null;
  const counts = countOutcomes(outcomes).map(([outcome, tasks]) => `${numberText(tasks)} ${OUTCOMES[outcome][0]}`);
  return <p role="status">{[`At least ${numberText(sent)} of ${numberText(total)} sent`, ...counts].join(", ")}</p>;
}

function countOutcomes(outcomes: ActionProgress["outcomes"]): [ActionOutcome, number][] {
  return (Object.entries(outcomes) as [ActionOutcome, number][]).filter(([, tasks]) => tasks > 0);
}

function isAboutNodes(action: ActionProgress["action"]): boolean {
  return action === "pause" || action === "resume" || action === "limit";
}

interface ProgressProps {
  readonly of: ActionProgress;
  /** How many dead or parked tasks the dialog has shown. The node leaves out those of a group that have changed. */
  readonly shown?: number | undefined;
}

export function Progress({ of, shown = 0 }: ProgressProps): VNode {
  const missing = of.state === "done" ? shown - of.total : 0;
  const outcomes = countOutcomes(of.outcomes);
  const ended = outcomes.reduce((sum, [, tasks]) => sum + tasks, 0);
  const listed = of.tasks.filter(
    ({ outcome }) => isAmiss(outcome) || of.action === "replay" || outcome === "triggered" || outcome === "aborted",
  );
  const endTone = outcomes.some(([outcome]) => isAmiss(outcome)) ? "warning" : "good";
  const summary = of.text.replace(/^([^;]*?\d) rescheduled/, `$1 ${OUTCOMES.rescheduled[0]}`);
  const { notSelected = 0 } = of;
  const badges = [
    ...outcomes.map(
      ([outcome, tasks]) => [tasks - (outcome === "refused" ? notSelected : 0), ...OUTCOMES[outcome]] as const,
    ),
    [notSelected, "not selected", "warning"] as const,
  ].flatMap(([tasks, words, tone]) => (tasks === 0 ? [] : { text: `${numberText(tasks)} ${words}`, tone }));
  return (
    <>
      <Notice tone={of.state === "running" ? "busy" : of.state === "failed" ? "error" : endTone}>
        <Text of={summary} />
      </Notice>
      {missing > 0 && (
        <Notice tone="warning">
          Left alone: {counted(missing, "task")} that somebody else has decided about. One that has failed again is
          still open.
        </Notice>
      )}
      {of.state === "running" && (
        <progress aria-label="Progress" max={Math.max(1, of.total)} value={isAboutNodes(of.action) ? of.sent : ended} />
      )}
      {outcomes.length > 0 && badges.map(({ text }) => text).join(", ") !== summary && (
        <p class="badges">
          {badges.map(({ text, tone }) => (
            <Badge key={text} tone={tone}>
              {text}
            </Badge>
          ))}
        </p>
      )}
      {listed.length > 0 && (
        <ul class="results">
          {listed.map(({ id, text }, index) => (
            <li key={index}>
              <TaskLink id={id} topic={of.topic} /> <Text of={text} />
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
