/**
 * The dashboard's action buttons. A click only opens the confirmation dialog (`dialog.tsx`), which sends the action.
 */
import type { VNode } from "preact";
import type { TopicOverview } from "../../api/overview.ts";
import { useCell } from "../cell.ts";
import { numberText } from "../../text/words.ts";
import type { DeadLetterSelection, Proposal } from "../proposal.ts";
import { DEAD_LETTER_GONE } from "../../../util/stored-texts.ts";

interface Props {
  readonly proposal: Proposal;
  readonly label: string;
  readonly isMain?: boolean;
}

export function ActionButton({ proposal, label, isMain = false }: Props): VNode | null {
  const { mayAct, isReader, isLive, propose } = useCell();
  if (isReader) return null;
  const isOff = !mayAct || !isLive || ("isPartial" in proposal && proposal.isPartial === true);
  return (
    <button type="button" class={isMain ? "main" : ""} disabled={isOff} onClick={() => propose(proposal)}>
      {label}
    </button>
  );
}

export function PauseButton({ of: { topic, pause } }: { readonly of: TopicOverview }): VNode {
  if (pause === null) return <ActionButton proposal={{ action: "pause", topic }} label="Pause" />;
  return <ActionButton proposal={{ action: "resume", topic }} label="Resume" isMain />;
}

/** If the tasks may have run, each button names the answer that it stands for. */
export function needsAnswer({ rerunNeeds }: DeadLetterSelection): boolean {
  return rerunNeeds === "did-not-happen";
}

export function failureLabel(action: "rerun" | "close", selection: DeadLetterSelection): string {
  const tasks = selection.count;
  const number = numberText(tasks);
  if (!needsAnswer(selection)) return action === "rerun" ? `Run ${number} again` : `Close ${number}`;
  const they = tasks === 1 ? "It" : "They";
  return action === "rerun" ? `${they} did not: run ${number}` : `${they} happened: close ${number}`;
}

/**
 * "Run again" and "Close", for dead or parked tasks. A rerun needs the dead letter, and an id of its own. It never
 * stands out for tasks that may have run.
 */
export function DeadLetterButtons({
  of,
  isMain = false,
}: {
  readonly of: DeadLetterSelection;
  readonly isMain?: boolean;
}): VNode {
  const isCancelled = of.cancelled === of.count;
  const isHarmless = of.kind === "dead" && of.rerunNeeds === "nothing" && !isCancelled;
  const mayRerun = of.rerunNeeds !== "new-id" && of.error !== DEAD_LETTER_GONE;
  return (
    <>
      {mayRerun && !(isCancelled && of.selection.ids === undefined) && (
        <ActionButton proposal={{ ...of, action: "rerun" }} label="Run again" isMain={isMain && isHarmless} />
      )}
      <ActionButton proposal={{ ...of, action: "close" }} label={of.count === 1 ? "Close task" : "Close tasks"} />
    </>
  );
}
