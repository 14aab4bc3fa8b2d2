/** The lists of `GET /list`: the tasks of one state in pages, or the first ones of several states. */
import type { VNode } from "preact";
import { type ListedTask, type ListName, type ListPage, listPages, type ListRequest } from "../../api/task-list.ts";
import { statusWord } from "../../text/story-events.ts";
import { useCell, useHasCalls } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { Empty, Notices, RequestStatus } from "../parts/layout.tsx";
import { toneOf } from "../parts/status.tsx";
import { Text } from "../parts/text.tsx";
import { linkTo } from "../route.ts";
import { Pager, TASKS_PER_PAGE } from "./pager.tsx";
import type { Row } from "./row.ts";
import { type Headings, TaskTable } from "./task-table.tsx";

const TASKS_PER_STATE = 15;
const SEARCH_MS = 3_000;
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
}

/** What one or more pages of the node have for one state. */
interface Found extends ListPage {
  readonly state: ListName;
  readonly requests: number;
}

export function StateList({ states, topic, prefix, from }: Props): VNode {
  const hasCalls = useHasCalls();
  // While a topic's retries are not counted, the tabs count them as waiting or delayed.
  const countsRetries = useCell().overview.topics.every(
    (each) => each.retrying !== undefined || (topic !== "" && each.topic !== topic),
  );
  const isMixed = states.length > 1;
  const limit = isMixed ? TASKS_PER_STATE : TASKS_PER_PAGE;
  const questionOf = (state: ListName): ListRequest => {
    const hasRetriesApart = isMixed
      ? states.includes("retrying")
      : countsRetries && (state === "waiting" || state === "delayed");
    const without = hasRetriesApart && state !== "retrying" && { without: "retrying" as const };
    return { topic, state, prefix, from: isMixed ? "" : from, limit, ...without };
  };
  const asked = usePolling<readonly Found[]>(
    [...states, countsRetries].join(),
    (lists) => (lists.some(({ requests }) => requests > 2) ? LONG_AGAIN_MS : AGAIN_MS),
    (_, signal) => Promise.all(states.map((state) => search(questionOf(state), signal))),
  );
  const lists = asked.response;
  if (lists === null) return <RequestStatus asked={asked} />;
  const toRow = (task: ListedTask, state: ListName): Row => {
    const word = state === "retrying" ? state : statusWord({ ...task, state });
    // The success of a call of `onFailed` must not look like that of its task.
    const isCall = word === "executed" && hasCalls(task.topic);
    const badge = {
      word: isCall ? "finished" : word.replace("-", " "),
      tone: isCall ? "plain" : toneOf(word),
    } as const;
    const canCancel = state !== "finished" && state !== "running";
    return {
      ...task,
      text: withErrorFirst(task),
      canCancel,
      ...((isMixed || state === "finished") && { state: badge }),
    };
  };
  const rows = lists.flatMap(({ tasks, state }) => tasks.map((task) => toRow(task, state)));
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

/** The end of a line is cut, and the error says more than "waits for a retry". */
function withErrorFirst({ text, isRetrying }: ListedTask): string {
  return isRetrying ? text.replace(/^(waits for [^;]*?), after (.*)$/s, "$2; $1") : text;
}

/** A node's pages can be short. So this fetches pages until they have `limit` tasks, or `SEARCH_MS` has passed. */
async function search(question: ListRequest, signal: AbortSignal): Promise<Found> {
  const endsAt = performance.now() + SEARCH_MS;
  const pages: ListPage[] = [];
  const ask = (query: string): Promise<ListPage> => requestJson(`list?${query}&previews=true`, signal);
  for await (const page of listPages(question, ask)) {
    pages.push(page);
    if (performance.now() >= endsAt) break;
  }
  return {
    ...pages.at(-1)!,
    state: question.state,
    requests: pages.length,
    tasks: pages.flatMap((page) => page.tasks),
    troubles: pages.flatMap((page) => page.troubles),
  };
}
