/**
 * The fields of the dialog that triggers a schedule, and the request that they make.
 *
 * The operator must say which run is meant. An extra run has an id of its own, so if it stands in for a regular run that
 * is still retrying, the period is paid twice. The dialog offers a regular time only if the schedule's record says that
 * it was due and not sent. A run that was sent is rerun from its own page, which shows whether somebody has cancelled it.
 */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Action } from "../../api/actions.ts";
import { hasFailed, type MissedRuns, type ScheduleRun, timeOfRun } from "../../api/schedules.ts";
import { missedCountText } from "../../text/schedule-text.ts";
import { useCell } from "../cell.ts";
import { typedTime, zoneName } from "../format.ts";
import { readField, VERBATIM } from "../forms.ts";
import { usePolling } from "../node/polling.ts";
import { Notice, RequestStatus } from "../parts/layout.tsx";
import { RunBadges } from "../parts/run-badges.tsx";
import { Clock, Id } from "../parts/text.tsx";
import type { Proposal } from "../proposal.ts";
import { linkTo, withQuery } from "../route.ts";
import { Choice } from "./choice.tsx";

type TriggerProposal = Extract<Proposal, { action: "trigger" }>;

const TICK = { type: "radio", name: "tick" } as const;
/** The list stands still while the operator chooses. */
const POLL_MS = 3_600_000;

export function TriggerFields({ of: { topic, schedule, time } }: { readonly of: TriggerProposal }): VNode {
  const { topics, at: now } = useCell().overview;
  const status = topics.find((each) => each.topic === topic)?.schedules?.find(({ name }) => name === schedule);
  const runs = status?.runs ?? [];
  const [missed] = useState(status?.missed);
  const skipped = runs.filter(({ state }) => state === "skipped");
  const listed = usePolling<readonly string[]>(withQuery("missed-runs", { topic, schedule }), () => POLL_MS);
  const open = runs.findLast((run) => hasFailed(run) || ["waiting", "delayed", "running"].includes(run.state));
  const [isTyped, setTyped] = useState(false);
  return (
    <>
      <p class="inset subject">
        <Id of={schedule} />
      </p>
      {runs.length > 0 && <RunBadges of={runs} topic={topic} />}
      {open !== undefined && <OpenRunWarning of={open} topic={topic} />}
      <fieldset onInput={({ target }) => setTyped((target as HTMLInputElement).value === "typed")}>
        <legend>Which run do you mean?</legend>
        <RequestStatus asked={listed} />
        <MissedChoices times={listed.response ?? []} counted={missed} chosen={time} />
        {skipped.map((run) => (
          <Choice key={run.id} {...TICK} value={`at ${timeOfRun(run)}`}>
            <b>
              The skipped run of <Clock at={run.at} />.
            </b>
          </Choice>
        ))}
        <Choice key="typed" {...TICK} value="typed">
          <b>The regular run of another past time.</b>
        </Choice>
        <Choice key="extra" {...TICK} value="extra">
          <b>An extra run, for the present time.</b> It replaces no regular run, so it can do the same work twice.
        </Choice>
      </fieldset>
      {isTyped && (
        <label class="field">
          Its time, in {zoneName()} unless it ends in Z or an offset
          <input type="text" name="at" required placeholder="2027-01-31 03:00" maxLength={100} {...VERBATIM} />
          <input type="hidden" name="now" value={now} />
        </label>
      )}
    </>
  );
}

interface MissedProps {
  /** The oldest first. */
  readonly times: readonly string[];
  readonly counted: MissedRuns | undefined;
  readonly chosen: string | undefined;
}

function MissedChoices({ times, counted, chosen }: MissedProps): VNode | null {
  const [first, last] = [times[0], times.at(-1)];
  if (first === undefined || last === undefined) return null;
  const count = missedCountText(counted?.hasMore ? counted : { count: times.length, first, last });
  return (
    <>
      {times.length > 1 && (
        <Choice {...TICK} value={`until ${last}`}>
          <b>All missed runs.</b> That is {count}, from <Clock at={first} /> to <Clock at={last} />. They can run at the
          same time.
        </Choice>
      )}
      <div class="missed-runs">
        {times.toReversed().map((time) => (
          <Choice key={time} {...TICK} value={`missed ${time}`} defaultChecked={time === chosen}>
            <b>
              The missed run of <Clock at={time} />.
            </b>
          </Choice>
        ))}
      </div>
    </>
  );
}

function OpenRunWarning({ of: { id, at, state }, topic }: { readonly of: ScheduleRun; readonly topic: string }): VNode {
  const hasEnded = state === "dead" || state === "parked";
  return (
    <Notice tone="warning">
      The run of <Clock at={at} /> is {state}
      {hasEnded ? ". Run it again or close it on " : ", and goes on by itself. It needs no trigger: see "}
      <a href={linkTo("task", { id, topic })}>its page</a>.
    </Notice>
  );
}

/** Returns the time of a trigger if the operator has typed it, and not chosen it from the list. */
export function typedTickTime(form: FormData): string | undefined {
  if (readField(form, "tick") !== "typed") return undefined;
  return typedTime(readField(form, "at"), Date.parse(readField(form, "now")));
}

/** The value of a choice is a word, and perhaps a time. */
export function triggerAction({ schedule }: TriggerProposal, form: FormData): Action {
  const [kind, time = typedTickTime(form) ?? ""] = readField(form, "tick").split(" ");
  const extra = { action: "trigger", schedule } as const;
  if (kind === "until") return { ...extra, missed: true, until: time };
  return kind === "extra" ? extra : { ...extra, at: time, ...(kind === "missed" && { missed: true }) };
}
