/** The line above a list: how many tasks are selected, and the actions on them. */
import type { VNode } from "preact";
import { counted, numberText } from "../../text/words.ts";
import { ActionButton, DeadLetterButtons, failureLabel, needsAnswer } from "../actions/buttons.tsx";
import { Text } from "../parts/text.tsx";
import { type DeadLetterSelection, selectTasks } from "../proposal.ts";
import { type Row, toNamedTask } from "./row.ts";
import type { RowSelection } from "./selection.ts";

const IN_DOUBT = "Parked tasks may have run. Look for the effect of each, and select those with the same answer.";

export function SelectionBar({ of }: { readonly of: RowSelection }): VNode {
  const { selected, group, isWholeGroup, isAll } = of;
  if (selected.size === 0) return <NothingSelected {...of} />;
  // An action is about one topic, and its dialog asks one question.
  const parts = [...Map.groupBy(selected, (row) => `${row.topic} ${kindOf(row)}`).values()];
  const hasTopics = parts.some(([row]) => row!.topic !== parts[0]![0]!.topic);
  const hasKinds = parts.some(([row]) => kindOf(row!) !== kindOf(parts[0]![0]!));
  const nameOf = (row: Row): string => [hasTopics && row.topic, hasKinds && kindOf(row)].filter(Boolean).join(", ");
  return (
    <div class="row selection-bar is-active">
      <p role="status">
        <b>{numberText(isWholeGroup ? group!.count : selected.size)} selected.</b>{" "}
        {of.standsStill && <span class="muted">The list is not updated meanwhile.</span>}
      </p>
      <button type="button" class="link" onClick={of.clear}>
        Clear
      </button>
      {isAll && !isWholeGroup && group !== undefined && group.count > selected.size && (
        <button type="button" class="link" onClick={of.selectWholeGroup}>
          Select all {numberText(group.count)}
        </button>
      )}
      <div class="buttons">
        {isWholeGroup ? (
          <DeadLetterButtons of={group!} />
        ) : (
          parts.map((rows) => {
            const row = rows[0]!;
            const Actions = row.failure ? FailureActions : WaitingActions;
            return (
              <div key={nameOf(row)} class="buttons" role="group" aria-label={nameOf(row) || "Selected tasks"}>
                {parts.length > 1 && <Text of={`${nameOf(row)}:`} />}
                <Actions topic={row.topic} rows={rows} />
              </div>
            );
          })
        )}
      </div>
    </div>
  );
}

function kindOf({ failure }: Row): string {
  if (!failure) return "unfinished";
  return failure.rerunNeeds === "did-not-happen" ? `${failure.kind} and may have run` : failure.kind;
}

/** No button decides for a whole group whose tasks may have run: the answer can differ from task to task. */
function NothingSelected({ rows, group }: RowSelection): VNode {
  const isInDoubt = rows.some(({ failure }) => failure?.rerunNeeds === "did-not-happen");
  return (
    <div class="row selection-bar">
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

/** The two buttons look alike, so that neither answer is the default. */
function FailureActions({ topic, rows }: TopicRows): VNode {
  const possible = rows.filter(({ failure }) => failure!.rerunNeeds !== "new-id" && !failure!.deadLetterGone);
  // A rerun by id overrules a cancel. That must not happen in passing, to one task among many.
  const toRerun = rows.length === 1 ? possible : possible.filter(({ failure }) => failure!.cancelled === undefined);
  const close = selectFailures({ topic, rows });
  const skipped = rows.length - toRerun.length;
  const rerun = toRerun.length > 0 && { ...selectFailures({ topic, rows: toRerun }), skipped };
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
  const tasks = rows.map(toNamedTask);
  const { kind, group } = failures[0]!;
  return {
    topic,
    selection: {
      ...selectTasks(tasks),
      // The group tells a task from a conflict with the same id.
      ...(failures.every((each) => each.group === group) && { group }),
      asOf: Math.max(...failures.map(({ asOf }) => asOf)),
    },
    tasks,
    count: rows.length,
    cancelled: failures.filter(({ cancelled }) => cancelled !== undefined).length,
    kind,
    error: "",
    rerunNeeds: failures.some(({ rerunNeeds }) => rerunNeeds === "did-not-happen") ? "did-not-happen" : "nothing",
  };
}

function WaitingActions({ topic, rows }: TopicRows): VNode {
  const delayed = rows.filter(({ canReschedule }) => canReschedule).map(toNamedTask);
  return (
    <>
      {delayed.length > 0 && (
        <ActionButton proposal={{ action: "run-now", topic, tasks: delayed }} label={`Run ${delayed.length} now`} />
      )}
      <ActionButton
        proposal={{ action: "cancel", topic, tasks: rows.map(toNamedTask) }}
        label={`Cancel ${rows.length}`}
      />
    </>
  );
}
