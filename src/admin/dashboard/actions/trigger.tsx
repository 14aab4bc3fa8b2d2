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
import { hasFailed, type ScheduleRun, timeOfRun } from "../../api/schedules.ts";
import { useCell } from "../cell.ts";
import { typedTime, zoneName } from "../format.ts";
import { readField, VERBATIM } from "../forms.ts";
import { Notice } from "../parts/layout.tsx";
import { RunBadges } from "../parts/run-badges.tsx";
import { Clock, Id } from "../parts/text.tsx";
import type { Proposal } from "../proposal.ts";
import { linkTo } from "../route.ts";
import { Choice } from "./choice.tsx";

type TriggerProposal = Extract<Proposal, { action: "trigger" }>;

const TICK = { type: "radio", name: "tick" } as const;

export function TriggerFields({ of: { topic, schedule, time } }: { readonly of: TriggerProposal }): VNode {
  const { schedules } = useCell().overview.topics.find((each) => each.topic === topic) ?? {};
  const runs = schedules?.find(({ name }) => name === schedule)?.runs ?? [];
  const unsent = runs.filter(({ state }) => state === "missed" || state === "skipped");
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
        {unsent.map((run) => (
          <Choice key={run.id} {...TICK} value={timeOfRun(run)} defaultChecked={timeOfRun(run) === time}>
            <b>
              The {run.state} run of <Clock at={run.at} />.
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
        </label>
      )}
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
  return readField(form, "tick") === "typed" ? typedTime(readField(form, "at")) : undefined;
}

export function triggerAction({ schedule }: TriggerProposal, form: FormData): Action {
  const chosen = readField(form, "tick");
  return { action: "trigger", schedule, ...(chosen !== "extra" && { at: typedTickTime(form) ?? chosen }) };
}
