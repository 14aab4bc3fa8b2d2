/**
 * The dialog that asks for a confirmation, sends the action, and shows its progress. Closing it stops the action too.
 *
 * A trigger with a typed time takes two presses, because a wrong year or zone would do old work again. The first is a dry run,
 * which shows the tick. The second sends it, if the time is still the same.
 */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import {
  type ActionProgress,
  type ActionRequest,
  CANCEL_WAIT_MS_MAX,
  repeatWarning,
  WHY_LENGTH_MAX,
} from "../../api/actions.ts";
import { IGNORES_REPEATS, readField, submitTo } from "../forms.ts";
import { parseAnswer } from "../node/parse-answer.ts";
import { Refused, request } from "../node/request.ts";
import { storedName } from "../node/stored.ts";
import { Notices } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { buildConfirmation } from "./confirmations.tsx";
import { LastCount, Progress, TickPreview } from "./progress.tsx";
import { typedTickTime } from "./trigger.tsx";
import type { Proposal } from "../proposal.ts";
import { readLines } from "../../../util/read-lines.ts";

interface Props {
  readonly proposal: Proposal;
  /** `isComplete`: the action has dealt with all its tasks. */
  readonly onEnded: (isComplete: boolean) => void;
  readonly onClosed: () => void;
}

/** These take no optional reason. A pause requires one, and asks for it itself. */
const ABOUT_TOPIC: readonly Proposal["action"][] = ["pause", "resume", "limit", "clear-limit"];

/**
 * Sends the action, and passes each progress line to `show`. Returns "" if the final line came, or else an error text.
 */
async function send(asked: ActionRequest, signal: AbortSignal, show: (line: ActionProgress) => void): Promise<string> {
  const warning = repeatWarning(asked) ?? "it is safe to do this again";
  const effect = asked.dryRun === true ? "Nothing has changed" : `A part may have taken effect; ${warning}`;
  const brokenOff = (): string => `${signal.aborted ? "Stopped" : "The node stopped answering"}. ${effect}.`;
  try {
    const path = asked.action === "cancel" ? `actions?waitMs=${CANCEL_WAIT_MS_MAX}` : "actions";
    for await (const line of readLines(await request(path, signal, asked))) {
      const progress = parseAnswer<ActionProgress>(line);
      show(progress);
      if (progress.state !== "running") return "";
    }
    return brokenOff();
  } catch (error) {
    return error instanceof Refused ? error.message : brokenOff();
  }
}

export function ActionDialog({ proposal, onEnded, onClosed }: Props): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const leave = useRef<HTMLButtonElement>(null);
  const [stop] = useState(() => new AbortController());
  const [isRunning, setRunning] = useState(false);
  const [progress, setProgress] = useState<ActionProgress | null>(null);
  const [errorText, setErrorText] = useState("");
  const [tickTime, setTickTime] = useState<string>();
  const [dryRun, setDryRun] = useState<{ readonly at: string; readonly result: ActionProgress }>();
  const { title, body, button, namedIn = "journal", action, count, findMistake } = buildConfirmation(proposal);
  const isAsking = !isRunning && progress === null && !stop.signal.aborted;
  const preview = dryRun?.at === tickTime ? dryRun : undefined;
  const needsDryRun = (at: string | undefined): at is string =>
    at !== undefined && !(dryRun?.at === at && dryRun.result.outcomes.pending === 1);

  useLayoutEffect(() => {
    dialog.current!.showModal();
    return () => stop.abort();
  }, []);
  useLayoutEffect(() => {
    // While the action runs, keep the focus off "Stop": a second press of Enter would end the action.
    if (!isAsking) (isRunning ? dialog : leave).current!.focus();
  }, [isAsking, isRunning]);

  const confirm = async (form: FormData): Promise<void> => {
    const by = readField(form, "by");
    const why = readField(form, "why");
    const mistake = findMistake?.(form);
    if (mistake !== undefined) return setErrorText(mistake);
    storedName.set(by);
    setRunning(true);
    setErrorText("");
    const asked = { ...action(form), topic: proposal.topic, by, ...(why !== "" && { why }) };
    const at = typedTickTime(form);
    if (needsDryRun(at)) {
      const show = (result: ActionProgress): void => setDryRun(result.state === "running" ? undefined : { at, result });
      setErrorText(await send({ ...asked, dryRun: true }, stop.signal, show));
      return setRunning(false);
    }
    let isComplete = false;
    const show = (line: ActionProgress): void => {
      isComplete = line.state === "done" && (line.outcomes.refused ?? 0) === (line.notSelected ?? 0);
      setProgress(line);
    };
    setErrorText(await send(asked, stop.signal, show));
    setRunning(false);
    onEnded(isComplete);
  };

  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      {...IGNORES_REPEATS}
      onClose={onClosed}
      onCancel={(event) => isRunning && event.preventDefault()}
      onClick={({ target }) => (target as Element).closest("a") && dialog.current!.close()}
    >
      <form
        class="stack"
        onInput={({ currentTarget }) => setTickTime(typedTickTime(new FormData(currentTarget)))}
        onSubmit={submitTo((form) => isAsking && confirm(form))}
      >
        <div>
          <p class="above">
            <Text of={proposal.topic} />
          </p>
          <h2 id="dialog-title">{title}</h2>
        </div>
        <div class="stack" hidden={!isAsking}>
          {body}
          <Name namedIn={namedIn} />
          {!ABOUT_TOPIC.includes(proposal.action) && <Reason />}
          {preview !== undefined && <TickPreview {...preview} />}
        </div>
        {isRunning && progress === null && <progress aria-label="Progress" />}
        {progress !== null && errorText === "" && <Progress of={progress} shown={count} />}
        {isRunning && <p class="muted">Keep this page open. If you stop, what was sent still takes effect.</p>}
        <Notices tone="error" of={[errorText]} />
        {progress !== null && errorText !== "" && <LastCount of={progress} />}
        <div class="buttons">
          <button type="button" ref={leave} onClick={() => (isRunning ? stop.abort() : dialog.current!.close())}>
            {isAsking ? "Back" : isRunning ? "Stop" : "Done"}
          </button>
          {isAsking && (
            <button type="submit" class="main">
              {needsDryRun(tickTime) ? "Show the tick" : button}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

function Reason(): VNode {
  return (
    <label class="field">
      Why? Optional, for the journal
      <input type="text" name="why" maxLength={WHY_LENGTH_MAX} autocomplete="off" />
    </label>
  );
}

/** The operator's name. It is asked for once; later dialogs show the stored name. */
function Name({ namedIn }: { readonly namedIn: string }): VNode {
  const [name] = useState(storedName.get());
  const [isAsked, setAsked] = useState(name === "");
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (isAsked && name !== "") input.current!.focus();
  }, [isAsked]);
  if (isAsked) {
    return (
      <label class="field">
        Your name, for the {namedIn}
        <input ref={input} type="text" name="by" required pattern=".*\S.*" maxLength={128} defaultValue={name} />
      </label>
    );
  }
  return (
    <p class="muted">
      <input type="hidden" name="by" value={name} />
      The {namedIn} will name <Text of={name} />.{" "}
      <button type="button" class="link" onClick={() => setAsked(true)}>
        Not you?
      </button>
    </p>
  );
}
