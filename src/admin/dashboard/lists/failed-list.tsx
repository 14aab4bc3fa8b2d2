/** A list of unresolved tasks in pages, the oldest of each topic first: those of an error group, or all dead or parked. */
import type { VNode } from "preact";
import type { FailedPage, FailedTask } from "../../api/failures.ts";
import { useCell } from "../cell.ts";
import { usePolling } from "../node/polling.ts";
import { requestJson } from "../node/request.ts";
import { Empty, RequestStatus } from "../parts/layout.tsx";
import type { DeadLetterSelection } from "../proposal.ts";
import { withQuery } from "../route.ts";
import { SEARCH_MS } from "./list-search.ts";
import { Pager, TASKS_PER_PAGE } from "./pager.tsx";
import { failureRow, type Row } from "./row.ts";
import { type OnCounted, useRowCount } from "./tabs.tsx";
import { TaskTable } from "./task-table.tsx";

const AGAIN_MS = 5_000;

interface Props {
  /** "" for all topics. */
  readonly topic: string;
  readonly kind: FailedTask["kind"];
  readonly group?: DeadLetterSelection;
  /** What the task ids begin with. */
  readonly prefix?: string;
  readonly onCounted?: OnCounted;
  /** Where the page begins: an offset, and in a list of all topics ":" and a topic. "" for the first page. */
  readonly from: string;
  readonly linkFrom: (from: string) => string;
}

interface Page {
  readonly rows: readonly Row[];
  readonly next: string | null;
}

export function FailedList({ topic, kind, group, prefix = "", from, linkFrom, onCounted }: Props): VNode {
  const [offset = "", firstTopic = topic] = from.split(":");
  const withFailures = useCell().overview.topics.filter(({ open }) => open?.[kind].count !== 0);
  const names = withFailures.map((each) => each.topic).filter((name) => name >= firstTopic);
  const topics = topic === "" ? names.toSorted() : [topic];
  const fetchPage = async (_: string, signal: AbortSignal): Promise<Page> => {
    const rows: Row[] = [];
    const endsAt = performance.now() + SEARCH_MS;
    for (const name of topics)
      for (let at: number | null = name === firstTopic ? Number(offset) : 0; at !== null;) {
        const limit = TASKS_PER_PAGE - rows.length;
        if (limit === 0 || (prefix !== "" && performance.now() > endsAt))
          return { rows, next: topic === "" ? `${at}:${name}` : `${at}` };
        const query = { topic: name, kind, group: group?.selection.group, prefix, from: at, limit, previews: "true" };
        const page: FailedPage = await requestJson(withQuery("failed/tasks", query), signal);
        rows.push(...page.tasks.map(failureRow));
        at = page.next;
      }
    return { rows, next: null };
  };
  const asked = usePolling<Page>(topics.join(), () => AGAIN_MS, fetchPage);
  useRowCount(from === "" && asked.response?.next === null ? asked.response.rows.length : undefined, onCounted);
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
        empty={
          <Empty>{prefix !== "" ? "None found." : from === "" ? "None." : "No task of this page is unresolved."}</Empty>
        }
      />
      <Pager
        first={from !== "" && linkFrom("")}
        next={next !== null && linkFrom(next)}
        nextLabel={rows.length === TASKS_PER_PAGE ? "Next page" : "Search further"}
      />
    </>
  );
}
