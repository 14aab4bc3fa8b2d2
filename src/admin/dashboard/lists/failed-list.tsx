/** A list of unresolved tasks in pages, the oldest of each topic first: those of an error group, or all dead or parked. */
import type { VNode } from "preact";
import type { FailedPage, FailedTask } from "../../api/failures.ts";
import { attemptsText, wasInterrupted } from "../../text/failure-words.ts";
import { useCell } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { reasonText } from "../parts/failure-facts.tsx";
import { Empty, RequestStatus } from "../parts/layout.tsx";
import type { DeadLetterSelection } from "../proposal.ts";
import { withQuery } from "../route.ts";
import { Pager, TASKS_PER_PAGE } from "./pager.tsx";
import type { Row } from "./row.ts";
import { TaskTable } from "./task-table.tsx";

const AGAIN_MS = 5_000;

interface Props {
  /** "" for all topics. */
  readonly topic: string;
  readonly kind: FailedTask["kind"];
  readonly group?: DeadLetterSelection;
  /** Where the page begins: an offset, and in a list of all topics ":" and a topic. "" for the first page. */
  readonly from: string;
  readonly linkFrom: (from: string) => string;
}

interface Page {
  readonly rows: readonly Row[];
  readonly next: string | null;
}

export function FailedList({ topic, kind, group, from, linkFrom }: Props): VNode {
  const [offset = "", firstTopic = topic] = from.split(":");
  const withFailures = useCell().overview.topics.filter(({ open }) => open?.[kind].count !== 0);
  const names = withFailures.map((each) => each.topic).filter((name) => name >= firstTopic);
  const topics = topic === "" ? names.toSorted() : [topic];
  const fetchPage = async (_: string, signal: AbortSignal): Promise<Page> => {
    const rows: Row[] = [];
    for (const name of topics) {
      const cursorAt = (at: number): string => (topic === "" ? `${at}:${name}` : `${at}`);
      const limit = TASKS_PER_PAGE - rows.length;
      if (limit === 0) return { rows, next: cursorAt(0) };
      const query = { topic: name, kind, group: group?.selection.group, from: name === firstTopic ? offset : "" };
      const path = withQuery("failed/tasks", { ...query, limit, previews: "true" });
      const { tasks, next } = await requestJson<FailedPage>(path, signal);
      rows.push(...tasks.map(toRow));
      if (next !== null) return { rows, next: cursorAt(next) };
    }
    return { rows, next: null };
  };
  const asked = usePolling<Page>(topics.join(), () => AGAIN_MS, fetchPage);
  if (asked.response === null) return <RequestStatus asked={asked} />;
  const { rows, next } = asked.response;
  return (
    <>
      <RequestStatus asked={asked} />
      <TaskTable
        rows={rows}
        group={group}
        topic={topic}
        headings={{ text: "What happened", time: kind === "dead" ? "Failed" : "Parked" }}
        empty={<Empty>{from === "" ? "None." : "No task of this page is unresolved."}</Empty>}
      />
      <Pager first={from !== "" && linkFrom("")} next={next !== null && linkFrom(next)} />
    </>
  );
}

function toRow(task: FailedTask): Row {
  const attempts = attemptsText(task);
  const text = task.error || (wasInterrupted(task) ? "It may have run" : reasonText(task));
  const word = task.cancelled === undefined ? attempts[0]!.toUpperCase() + attempts.slice(1) : "Cancelled";
  const tone = task.kind === "parked" && task.cancelled === undefined ? "warning" : "plain";
  return { ...task, text, state: { word, tone }, failure: task };
}
