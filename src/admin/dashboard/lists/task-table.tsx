/** The table of every list of tasks: one line for each, with a checkbox if an action can reach it. */
import type { VNode } from "preact";
import { escapeText, idText } from "../../../util/escape.ts";
import { useCell } from "../cell.ts";
import { clockTime } from "../format.ts";
import { ProgressBar } from "../parts/activity.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { Badge } from "../parts/layout.tsx";
import { Ago, Clock, ListedId, Text } from "../parts/text.tsx";
import { None } from "../parts/topic-facts.tsx";
import { Preview } from "../parts/preview.tsx";
import { isSelectable, type Row } from "./row.ts";
import { SelectionBar } from "./selection-bar.tsx";
import { type Listing, type RowSelection, useSelection } from "./selection.ts";

/** In characters. */
const SHORT = { id: 14, key: 14, text: 20, time: 12 };

export interface Headings {
  readonly text: string;
  readonly time: string;
  /** The times read "3 min ago" or "in 20 s". */
  readonly isRelative?: boolean;
}

interface Props extends Listing {
  readonly headings: Headings;
  /** The topic of all rows; "" if they can have any. */
  readonly topic: string;
  /** What stands there if there is no row. It is shown here, because a selection outlasts the rows of a poll. */
  readonly empty: VNode | null;
}

export function TaskTable({ headings, topic, empty, ...live }: Props): VNode | null {
  const { seesPayloads, isReader, overview, nowMs } = useCell();
  const selection = useSelection(live);
  const { rows, selected, isAll, set } = selection;
  if (rows.length === 0) return empty;
  const hasBoxes = !isReader && rows.some(isSelectable);
  const hasTopics = topic === "" && overview.topics.length > 1;
  const hasKeys = rows.some(({ key }) => key);
  // The payload gets the room that other columns do not need.
  const hasShortIds = rows.every(({ id, failedTask }) => id.length <= SHORT.id && failedTask === undefined);
  const hasShortKeys = rows.every(({ key }) => (key?.bytes ?? 0) <= SHORT.key);
  const hasShortTexts = rows.every(
    ({ text, progress, isUrgent }) => text.length <= SHORT.text && !progress && !isUrgent,
  );
  const hasDates =
    !headings.isRelative && rows.some(({ at }) => at !== null && clockTime(at, nowMs).length > SHORT.time);
  const Time = headings.isRelative ? Ago : Clock;
  const keys = uniqueKeys(rows);
  return (
    <div class="task-table" onKeyDown={(event) => onKey(event, selection)}>
      {hasBoxes && <SelectionBar of={selection} />}
      <table class="card tasks">
        <thead>
          <tr>
            {hasBoxes && (
              <td class="box">
                <label>
                  <input
                    type="checkbox"
                    aria-label="Select all on this page"
                    checked={isAll}
                    indeterminate={selected.size > 0 && !isAll}
                    onClick={() => set(!isAll, 0, rows.length - 1)}
                  />
                </label>
              </td>
            )}
            <th class={hasShortIds ? "task short" : "task"}>Task</th>
            {hasTopics && <th class="topic">Topic</th>}
            {hasKeys && <th class={hasShortKeys ? "key short" : "key"}>Key</th>}
            {seesPayloads && <th class="payload">Payload</th>}
            <th class={hasShortTexts ? "text short" : "text"}>{headings.text}</th>
            <th class={hasDates ? "time with-date" : "time"}>{headings.time}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={keys[index]} class={selected.has(row) ? "is-selected" : ""}>
              {hasBoxes && (
                <td class="box">
                  {isSelectable(row) && (
                    <label>
                      <input
                        type="checkbox"
                        aria-label={`Select ${idText(row.id)}`}
                        data-index={index}
                        checked={selected.has(row)}
                        onClick={({ shiftKey }) => set(!selected.has(row), index, shiftKey ? undefined : index)}
                      />
                    </label>
                  )}
                </td>
              )}
              <th scope="row" class="task">
                <ListedId id={row.id} topic={row.topic} failedTask={row.failedTask} />
              </th>
              {hasTopics && (
                <td class="topic" title={escapeText(row.topic)}>
                  <Text of={row.topic} />
                </td>
              )}
              {hasKeys && (
                <td class="key">
                  <KeyLink of={row.key} isListed />
                </td>
              )}
              {seesPayloads && (
                <td class="payload">
                  <Preview of={row.preview} />
                </td>
              )}
              <td class="text" title={escapeText(row.text)}>
                {row.state && <Badge tone={row.state.tone}>{row.state.word}</Badge>}{" "}
                {row.isUrgent && <Badge tone="warning">urgent</Badge>}{" "}
                {row.progress && <ProgressBar of={row.progress} />} <Text of={withoutBadge(row)} />
              </td>
              <td class="time">{row.at === null ? <None /> : <Time at={row.at} />}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** "dead: its handler gave up", "delayed, after a reschedule" and "executed by n1" would repeat their badges. */
function withoutBadge({ text, state }: Row): string {
  if (state === undefined || !text.startsWith(state.word)) return text;
  return /^(?:[:,] | |$)(.*)/s.exec(text.slice(state.word.length))?.[1] ?? text;
}

/** The focus stays with its task when a poll moves the rows. An id can have several rows. */
function uniqueKeys(rows: readonly Row[]): string[] {
  const seen = new Map<string, number>();
  return rows.map(({ topic, id }) => {
    const name = `${topic} ${id}`;
    seen.set(name, (seen.get(name) ?? 0) + 1);
    return `${seen.get(name)} ${name}`;
  });
}

/** The arrows go from checkbox to checkbox, and with Shift they select on their way. Escape clears the selection. */
function onKey(event: KeyboardEvent, { set, clear }: RowSelection): void {
  if (event.key === "Escape") return clear();
  const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
  const boxes = [...(event.currentTarget as Element).querySelectorAll("input")];
  const from = event.target as HTMLInputElement;
  const to = boxes[boxes.indexOf(from) + step];
  if (step === 0 || !boxes.includes(from) || to === undefined) return;
  event.preventDefault();
  to.focus();
  const [first, last] = [from, to].map((box) => box.dataset["index"]);
  if (event.shiftKey && last !== undefined) set(true, Number(last), Number(first ?? last));
}
