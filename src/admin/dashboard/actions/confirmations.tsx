/** The content of the confirmation dialog for each action: its title, its text, its form fields, and the request. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type Action, LIMIT_MAX } from "../../api/actions.ts";
import type { NamedTask } from "../../api/named-tasks.ts";
import type { OperatorLimit } from "../../api/topic-status.ts";
import { RERUN_AFTER_CALL } from "../../text/call-text.ts";
import { counted, limitText, numberText } from "../../text/words.ts";
import { useCell } from "../cell.ts";
import { readField } from "../forms.ts";
import { Notice } from "../parts/layout.tsx";
import { Ago, Id, Text } from "../parts/text.tsx";
import { type DeadLetterSelection, type Proposal, selectTasks, type WaitingSelection } from "../proposal.ts";
import { CancelFields } from "./cancel.tsx";
import { Choice } from "./choice.tsx";
import { ReplayFields } from "./replay.tsx";
import { Subjects } from "./subjects.tsx";
import { TriggerFields, triggerAction } from "./trigger.tsx";

export interface Confirmation {
  readonly title: string;
  readonly body: VNode;
  readonly button: string;
  /** Where the operator's name is kept, if not in the journal. */
  readonly namedIn?: string;
  /** How many dead or parked tasks the action is to take. */
  readonly count?: number;
  /** Says what is wrong with the fields of `body`, if the browser cannot tell. */
  readonly findMistake?: (form: FormData) => string | undefined;
  /** Makes the action from the fields of `body`. */
  readonly action: (form: FormData) => Action;
}

export function buildConfirmation(proposal: Proposal): Confirmation {
  switch (proposal.action) {
    case "rerun":
      return rerun(proposal);
    case "replay":
      return replay(proposal.topic, proposal.id);
    case "close":
      return close(proposal);
    case "cancel":
      return cancel(proposal);
    case "abort":
      return abort(proposal.tasks[0]);
    case "run-now":
      return runNow(proposal);
    case "trigger":
      return {
        title: "Trigger a schedule",
        body: <TriggerFields of={proposal} />,
        button: "Trigger it",
        action: (form) => triggerAction(proposal, form),
      };
    case "pause":
      return pause();
    case "resume":
      return resume(proposal.topic);
    case "limit":
      return limit(proposal.present);
    case "clear-limit":
      return clearLimit(proposal.present);
  }
}

/** Shows which tasks are meant: their ids, or the error of a group. */
function Subject({ of: { tasks, error } }: { readonly of: DeadLetterSelection }): VNode | null {
  if (tasks !== undefined) return <Subjects of={tasks} />;
  return error === "" ? null : (
    <p class="inset subject">
      <Text of={error} />
    </p>
  );
}

function FailureCallWarning({ topic }: { readonly topic: string }): VNode | null {
  if (!useCell().overview.topics.some(({ failuresOf }) => failuresOf?.includes(topic))) return null;
  return <Notice tone="warning">{RERUN_AFTER_CALL}. A task's page shows what it has sent.</Notice>;
}

function rerun(deadLetters: DeadLetterSelection): Confirmation {
  const { selection, kind, rerunNeeds, refused = 0, skipped = 0, cancelled = 0 } = deadLetters;
  const leftOut = selection.ids === undefined ? cancelled : 0;
  const total = deadLetters.count - leftOut;
  const isOne = total === 1;
  const didNotHappen = rerunNeeds === "did-not-happen";
  const body = (
    <>
      <Subject of={deadLetters} />
      <p>
        {didNotHappen
          ? `${isOne ? "This task" : "These tasks"} may have run, and no check can tell. Look for the effect first: if it is there, it would happen twice.`
          : "If the topic has a check, it is asked first, and a task that was done does not run."}{" "}
        Pressing twice, here or elsewhere, runs nothing twice.
      </p>
      <FailureCallWarning topic={deadLetters.topic} />
      {cancelled > leftOut && <Notice tone="warning">This task was cancelled. A rerun overrules that.</Notice>}
      {leftOut > 0 && <p>Not included: {counted(leftOut, "task")} marked as cancelled.</p>}
      {skipped > 0 && <p>Not included: {counted(skipped, "task")} marked as cancelled, or that can only be closed.</p>}
      {refused > 0 && <p>Not included: {counted(refused, "task")} that may have run, or whose id is taken.</p>}
      {didNotHappen && (
        <Choice type="checkbox" name="looked" value="yes">
          I have looked: <b>{isOne ? "it did not happen" : "none of them happened"}</b>.
        </Choice>
      )}
      {!isOne && (
        <label class="field">
          Tasks per second, at most
          <input type="number" name="rate" min="1" step="1" placeholder="no limit" />
        </label>
      )}
    </>
  );
  return {
    title: `Run ${counted(total, `${kind} task`)} again`,
    body,
    count: total + refused,
    button: isOne ? "Run it again" : `Run ${numberText(total)} again`,
    action: (form) => {
      const rate = readField(form, "rate");
      return { action: "rerun", ...selection, didNotHappen, ...(rate !== "" && { rate: Number(rate) }) };
    },
  };
}

function replay(topic: string, id: string): Confirmation {
  const body = (
    <>
      <p class="inset subject">
        <Id of={id} />
      </p>
      <p>The task has succeeded. Pressing twice, here or elsewhere, replays it once.</p>
      <p>This also replays a task that was closed by hand, or cancelled after it had run.</p>
      <ReplayFields topic={topic} id={id} />
    </>
  );
  const action = (form: FormData): Action => {
    const kind = readField(form, "kind");
    return { action: "replay", ids: [id], didNotHappen: kind === "didNotHappen", again: kind === "again" };
  };
  return { title: "Replay a task", body, button: "Replay it", action };
}

function close(deadLetters: DeadLetterSelection): Confirmation {
  const isOne = deadLetters.count === 1;
  const body = (
    <>
      <Subject of={deadLetters} />
      <p>
        A closed task does not run, and leaves the list of failures. This cannot be undone, but a replay mends a wrong
        "It happened".
      </p>
      <fieldset>
        <legend>What shall the journal say?</legend>
        <Choice type="radio" name="happened" value="yes" defaultChecked={deadLetters.happened === true}>
          <b>It happened.</b> The effect is there, and the task counts as executed.
        </Choice>
        <Choice type="radio" name="happened" value="no">
          <b>It did not happen</b>, and is not needed any more.
        </Choice>
      </fieldset>
    </>
  );
  return {
    title: `Close ${counted(deadLetters.count, `${deadLetters.kind} task`)}`,
    body,
    count: deadLetters.count,
    button: isOne ? "Close it" : `Close ${numberText(deadLetters.count)}`,
    action: (form) => ({ action: "close", ...deadLetters.selection, happened: readField(form, "happened") === "yes" }),
  };
}

function cancel(waiting: WaitingSelection): Confirmation {
  const { tasks } = waiting;
  return {
    title: tasks.length === 1 ? "Cancel a task" : `Cancel ${tasks.length} tasks`,
    body: <CancelFields of={waiting} />,
    button: `Cancel ${tasks.length === 1 ? "it" : "them"}`,
    action: (form) => ({ action: "cancel", ...selectTasks(tasks), ...(form.has("force") && { force: true }) }),
  };
}

function abort(task: NamedTask): Confirmation {
  const body = (
    <>
      <Subjects of={[task]} />
      <p>
        The handler is told to stop. What it has done so far is not undone. When it has ended, the task is parked, and
        you can run it again or close it.
      </p>
    </>
  );
  const action = (): Action => ({ action: "abort", id: task.id, only: selectTasks([task]).only });
  return { title: "Abort a running task", body, button: "Abort it", action };
}

function runNow({ tasks }: WaitingSelection): Confirmation {
  const isOne = tasks.length === 1;
  const body = (
    <>
      <Subjects of={tasks} />
      <p>
        {isOne ? "The" : "Each"} task becomes due now, and does not run at its old time. Pauses and limits still hold.
      </p>
    </>
  );
  return {
    title: isOne ? "Run a delayed task now" : `Run ${tasks.length} delayed tasks now`,
    body,
    button: `Run ${isOne ? "it" : "them"} now`,
    action: () => ({ action: "reschedule", ...selectTasks(tasks), runAt: "now" }),
  };
}

function pause(): Confirmation {
  const body = (
    <>
      <p>
        No node starts a task of this topic until somebody resumes it, also after restarts. Running tasks go on to their
        end.
      </p>
      <label class="field">
        Why? Others will read this.
        <input type="text" name="why" required pattern=".*\S.*" maxLength={1_000} autocomplete="off" />
      </label>
    </>
  );
  const action = (form: FormData): Action => ({ action: "pause", why: readField(form, "why") });
  return { title: "Pause the topic", body, button: "Pause it", action };
}

function resume(topic: string): Confirmation {
  const action = (form: FormData): Action => ({ action: "resume", pausedAt: readField(form, "pausedAt") });
  return { title: "Resume the topic", body: <ResumeFields topic={topic} />, button: "Resume it", action };
}

/** Keeps the pause that was in force when the dialog opened. One that somebody makes afterwards stays. */
function ResumeFields({ topic }: { readonly topic: string }): VNode {
  const { topics, at } = useCell().overview;
  const [pause] = useState(topics.find((each) => each.topic === topic)?.pause);
  const [pausedAt] = useState(pause?.at ?? at);
  return (
    <>
      <input type="hidden" name="pausedAt" value={pausedAt} />
      {pause && (
        <p class="inset subject">
          <span>
            Paused by <Text of={pause.by} /> <Ago at={pause.at} />: <Text of={pause.why} />
          </span>
        </p>
      )}
      <p>All nodes start the tasks of this topic again, also those that came during the pause.</p>
    </>
  );
}

const LIMIT_FIELDS = [
  { name: "perSecond", label: "Starts per second", min: 0, step: "any" },
  { name: "concurrency", label: "Tasks at a time", min: 1, step: 1 },
] as const;

/** A value that is set cannot be emptied here, because a request without it would leave it as it is. */
function limit(present: OperatorLimit | undefined): Confirmation {
  const body = (
    <>
      <p>
        Give one value or both. They hold for all nodes together until somebody clears them, also after restarts.
        Running tasks go on, and smaller limits of the definition still hold.
      </p>
      {LIMIT_FIELDS.map(({ name, label, min, step }) => (
        <label key={name} class="field">
          {label}
          <input
            type="number"
            name={name}
            min={min}
            max={LIMIT_MAX}
            step={step}
            required={present?.[name] !== undefined}
            defaultValue={String(present?.[name] ?? "")}
          />
        </label>
      ))}
    </>
  );
  const action = (form: FormData): Action => {
    const given = LIMIT_FIELDS.filter(({ name }) => readField(form, name) !== "");
    const values = Object.fromEntries(given.map(({ name }) => [name, Number(readField(form, name))]));
    return { action: "limit", ...values, limitedAt: present?.at ?? null };
  };
  const findMistake = (form: FormData): string | undefined => {
    if (LIMIT_FIELDS.every(({ name }) => readField(form, name) === ""))
      return 'Fill in "Starts per second", "Tasks at a time", or both.';
    const stopsAll = Number(readField(form, "perSecond") || NaN) === 0;
    return stopsAll ? '"Starts per second" must be more than 0. To start none, pause the topic.' : undefined;
  };
  return { title: "Limit the topic", body, button: "Limit it", namedIn: "log", findMistake, action };
}

/** A limit that somebody sets after the dialog has opened stays. */
function clearLimit(present: OperatorLimit | undefined): Confirmation {
  const body = (
    <>
      {present && (
        <p class="inset subject">
          <Text of={`Limited to ${limitText(present)} by ${present.by}`} />
        </p>
      )}
      <p>The topic runs as fast as its definition allows, and so does its backlog.</p>
    </>
  );
  const action = (): Action => ({ action: "limit", clear: true, limitedAt: present?.at ?? null });
  return { title: "Clear the limit", body, button: "Clear it", namedIn: "log", action };
}
