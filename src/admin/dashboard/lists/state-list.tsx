/** The lists of `GET /list`: the tasks of one state in pages, or the first ones of several states. */
import type { VNode } from "preact";
import type { ListedTask, ListName, ListRequest } from "../../api/task-list.ts";
import { useHasCalls } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { Empty, Notices, RequestStatus } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { linkTo } from "../route.ts";
import { type Found, searchList, tabFilter, useCountsRetries } from "./list-search.ts";
import { Pager, TASKS_PER_PAGE } from "./pager.tsx";
import { type Row, taskRow } from "./row.ts";
import { type OnCounted, useRowCount } from "./tabs.tsx";
import { type Headings, TaskTable } from "./task-table.tsx";

const TASKS_PER_STATE = 15;
const AGAIN_MS = 5_000;
/** A search that took more than two requests is costly, so it is repeated only after this time. */
const LONG_AGAIN_MS = 300_000;

const HEADINGS: Readonly<Record<ListName, Headings>> = {
  running: { text: "Where", time: "Started", isRelative: true },
  waiting: { text: "Why", time: "Ready", isRelative: true },
  retrying: { text: "Why", time: "When", isRelative: true },
  delayed: { text: "Why", time: "Due" },
  "in-doubt": { text: "Why", time: "Since", isRelative: true },
  finished: { text: "Outcome", time: "Ended" },
};
const MIXED: Headings = { text: "State", time: "When", isRelative: true };

interface Props extends Pick<ListRequest, "topic" | "prefix" | "from"> {
  readonly states: readonly ListName[];
  readonly onCounted: OnCounted;
}

export function StateList({ states, topic, prefix, from, onCounted }: Props): VNode {
  const hasCalls = useHasCalls();
  const countsRetries = useCountsRetries(topic);
  const isMixed = states.length > 1;
  const limit = isMixed ? TASKS_PER_STATE : TASKS_PER_PAGE;
  const questionOf = (state: ListName): ListRequest => {
    if (!isMixed) return { topic, state, prefix, from, limit, ...tabFilter(state, countsRetries) };
    const hasRetriesApart = states.includes("retrying") && state !== "retrying";
    return { topic, state, prefix, from: "", limit, ...(hasRetriesApart && { without: "retrying" }) };
  };
  const asked = usePolling<readonly Found[]>(
    [...states, countsRetries].join(),
    (lists) => (lists.some(({ requests }) => requests > 2) ? LONG_AGAIN_MS : AGAIN_MS),
    (_, signal) => Promise.all(states.map((state) => searchList(questionOf(state), "previews=true", signal))),
  );
  const lists = asked.response;
  const isWhole = !isMixed && from === "" && lists?.[0]!.next === null && lists[0]!.troubles.length === 0;
  useRowCount(isWhole ? lists[0]!.tasks.length : undefined, onCounted);
  if (lists === null) return <RequestStatus asked={asked} />;
  const toRow = (task: ListedTask, state: ListName): Row => {
    const status = state === "retrying" ? ({ state: "waiting", isRetrying: true } as const) : { state };
    const row = taskRow({ ...task, ...status }, hasCalls(task.topic));
    // On the tab of one state, a badge would only repeat its name.
    return isMixed || state === "finished" ? row : { ...row, state: undefined };
  };
  const rows = withoutOutdated(lists).map(({ task, state }) => toRow(task, state));
  const troubles = [...new Set(lists.flatMap((list) => list.troubles))];
  const open = lists.filter(({ next }) => next !== null);
  const isComplete = open.length + troubles.length === 0 && prefix + from === "";
  const link = (state: ListName, from = ""): string => linkTo("list", { topic, state, prefix, from });
  const { state, tasks, next, searched } = lists[0]!;
  const isFull = tasks.length === limit;
  return (
    <>
      <RequestStatus asked={asked} />
      <Notices tone="warning" of={troubles} />
      <TaskTable
        rows={rows}
        topic={topic}
        headings={isMixed ? MIXED : HEADINGS[state]}
        empty={<Empty>{isComplete ? "None." : "None found."}</Empty>}
      />
      {isMixed ? (
        <div class="pager">
          {open.map((list) => (
            <a key={list.state} class="button" href={link(list.state)}>
              {list.tasks.length === limit ? "More" : "Search further:"} {list.state.replace("-", " ")}
            </a>
          ))}
        </div>
      ) : (
        <Pager
          first={from !== "" && link(state)}
          next={next !== null && link(state, next)}
          nextLabel={isFull ? "Next page" : "Search further"}
        >
          {(prefix !== "" || (next !== null && !isFull)) && (
            <small>
              <Text of={`Searched ${searched}.`} />
            </small>
          )}
        </Pager>
      )}
    </>
  );
}

/**
 * Leaves out a task's failure if a row above it says what has become of the task: it runs again, was closed, or has
 * failed once more. "Finished" is the last list, and begins with its newest row.
 */
function withoutOutdated(lists: readonly Found[]): { readonly task: ListedTask; readonly state: ListName }[] {
  const all = lists.flatMap(({ tasks, state }) => tasks.map((task) => ({ task, state })));
  return all.filter(({ task: { topic, id, outcome, failure } }, index) => {
    if (outcome !== "dead" && outcome !== "parked") return true;
    const above = all.slice(0, index).filter(({ task }) => task.topic === topic && task.id === id);
    return failure ? !above.some(({ task }) => task.failure?.origin === failure.origin) : above.length === 0;
  });
}
