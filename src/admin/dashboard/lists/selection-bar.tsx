/** The line above a list: how many tasks are selected, and the actions on them. */
import type { VNode } from "preact";
import { counted } from "../../text/words.ts";
import { ActionButton, DeadLetterButtons, failureLabel, needsAnswer } from "../actions/buttons.tsx";
import { count } from "../format.ts";
import { Text } from "../parts/text.tsx";
import type { DeadLetterSelection } from "../proposal.ts";
import type { Row } from "./row.ts";
import type { RowSelection } from "./selection.ts";

const IN_DOUBT = "Parked tasks may have run. Look for the effect of each, and select those with the same answer.";

export function SelectionBar({ of }: { readonly of: RowSelection }): VNode {
  const { rows, selected, group, isWholeGroup, isAll } = of;
  if (selected.size === 0) return <NothingSelected {...of} />;
  const byTopic = Map.groupBy(
    rows.filter((row) => selected.has(row)),
    ({ topic }) => topic,
  );
  return (
    <div class="selection-bar is-active">
      <p role="status">
        <b>{count(isWholeGroup ? group!.count : selected.size)} selected.</b>{" "}
        <span class="muted">The list is not updated meanwhile.</span>
      </p>
      <button type="button" class="link" onClick={of.clear}>
        Clear
      </button>
      {isAll && !isWholeGroup && group !== undefined && group.count > selected.size && (
        <button type="button" class="link" onClick={of.selectWholeGroup}>
          Select all {count(group.count)}
        </button>
      )}
      <div class="buttons">
        {isWholeGroup ? (
          <DeadLetterButtons of={group!} />
        ) : (
          // An action is about one topic.
          [...byTopic].map(([topic, some]) => (
            <div key={topic} class="buttons">
              {byTopic.size > 1 && <Text of={`${topic}:`} />}
              <FailureActions topic={topic} rows={some.filter(({ failure }) => failure !== undefined)} />
              <WaitingActions topic={topic} rows={some.filter(({ canCancel }) => canCancel)} />
            </div>
          ))
        )}
      </div>
    </div>
  );
}

/** No button decides for a whole group whose tasks may have run: the answer can differ from task to task. */
function NothingSelected({ rows, group }: RowSelection): VNode {
  const isInDoubt = rows.some(({ failure }) => failure?.rerunNeeds === "did-not-happen");
  return (
    <div class="selection-bar">
      <p role="status" class="muted">
        {isInDoubt ? IN_DOUBT : "Select tasks to act on them. With Shift, a click selects a range."}
      </p>
      {group !== undefined && !isInDoubt && (
        <div class="buttons">
          {group.count > 1 && `All ${counted(group.count, "task")}:`}
          <DeadLetterButtons of={group} isMain />
        </div>
      )}
    </div>
  );
}

interface TopicRows {
  readonly topic: string;
  readonly rows: readonly Row[];
}

function FailureActions({ topic, rows }: TopicRows): VNode | null {
  if (rows.length === 0) return null;
  const possible = rows.filter(({ failure }) => failure!.rerunNeeds !== "new-id" && !failure!.deadLetterGone);
  // A rerun by id overrules a cancel. That must not happen in passing, to one task among many.
  const toRerun = rows.length === 1 ? possible : possible.filter(({ failure }) => failure!.cancelled === undefined);
  const all = selectFailures({ topic, rows });
  const skipped = rows.length - toRerun.length;
  return (
    <Answers
      close={all}
      rerun={toRerun.length === 0 ? null : { ...selectFailures({ topic, rows: toRerun }), skipped }}
    />
  );
}

/** The two buttons look alike, so that neither answer is the default. */
function Answers({
  close,
  rerun,
}: {
  readonly close: DeadLetterSelection;
  readonly rerun: DeadLetterSelection | null;
}): VNode {
  return (
    <>
      <ActionButton
        proposal={{ ...close, action: "close", happened: needsAnswer(close) }}
        label={failureLabel("close", close)}
      />
      {rerun && <ActionButton proposal={{ ...rerun, action: "rerun" }} label={failureLabel("rerun", rerun)} />}
    </>
  );
}

function selectFailures({ topic, rows }: TopicRows): DeadLetterSelection {
  const failures = rows.map(({ failure }) => failure!);
  const { kind, group } = failures[0]!;
  return {
    topic,
    selection: {
      ids: rows.map(({ id }) => id),
      // The group tells a task from a conflict with the same id.
      ...(group !== undefined && failures.every((each) => each.group === group) && { group }),
      asOf: Math.max(...failures.map(({ asOf }) => asOf)),
    },
    tasks: rows,
    count: rows.length,
    cancelled: failures.filter(({ cancelled }) => cancelled !== undefined).length,
    kind: failures.every((each) => each.kind === kind) ? kind : "failed",
    error: "",
    rerunNeeds: failures.some(({ rerunNeeds }) => rerunNeeds === "did-not-happen") ? "did-not-happen" : "nothing",
  };
}

function WaitingActions({ topic, rows }: TopicRows): VNode | null {
  if (rows.length === 0) return null;
  const delayed = rows.filter(({ canReschedule }) => canReschedule);
  return (
    <>
      {delayed.length > 0 && (
        <ActionButton proposal={{ action: "run-now", topic, tasks: delayed }} label={`Run ${delayed.length} now`} />
      )}
      <ActionButton proposal={{ action: "cancel", topic, tasks: rows }} label={`Cancel ${rows.length}`} />
    </>
  );
}
