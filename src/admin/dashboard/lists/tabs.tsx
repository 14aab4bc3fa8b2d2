/** The tabs of the view "Tasks", with the counts of the overview. */
import type { VNode } from "preact";
import { tasksDelayed, type TopicOverview } from "../../api/overview.ts";
import { LIST_NAMES } from "../../api/task-list.ts";
import { useCell } from "../cell.ts";
import { count } from "../format.ts";
import { linkTo } from "../route.ts";

export const TABS = [...LIST_NAMES, "dead", "parked"] as const;
export type Tab = (typeof TABS)[number];

export const TAB_NAMES: Readonly<Record<Tab, string>> = {
  running: "Running",
  waiting: "Waiting",
  retrying: "Retrying",
  delayed: "Delayed",
  "in-doubt": "In doubt",
  finished: "Finished",
  dead: "Dead",
  parked: "Parked",
};

/** Each gives NaN if the count is unknown. "Waiting" and "Delayed" leave out the retrying tasks, as their lists do. */
const COUNTS: Readonly<Partial<Record<Tab, (topic: TopicOverview) => number>>> = {
  running: ({ running }) => running,
  waiting: ({ left, running, retrying = 0, retryingDelayed = 0 }) => left - running - (retrying - retryingDelayed),
  retrying: ({ retrying = NaN }) => retrying,
  delayed: (topic) => tasksDelayed(topic) ?? NaN,
  dead: ({ open }) => open?.dead.count ?? NaN,
  parked: ({ open }) => open?.parked.count ?? NaN,
};

/** `current` is "" for the tab "All". */
export function Tabs({ topic, prefix, current }: Readonly<Record<"topic" | "prefix" | "current", string>>): VNode {
  const topics = useCell().overview.topics.filter((each) => topic === "" || each.topic === topic);
  const tab = (state: Tab | ""): VNode => {
    // A search by prefix has its own totals, and finds dead and parked tasks among the finished ones.
    const countOf = state === "" || prefix !== "" ? undefined : COUNTS[state];
    const total = countOf && topics.reduce((sum, each) => sum + Math.max(0, countOf(each)), 0);
    return (
      <a
        key={state}
        href={linkTo("list", { topic, state, prefix })}
        aria-current={state === current ? "page" : undefined}
      >
        {state === "" ? "All" : TAB_NAMES[state]}{" "}
        {total !== undefined && <b class={total > 0 ? state : "zero"}>{Number.isNaN(total) ? "?" : count(total)}</b>}
      </a>
    );
  };
  return (
    <nav class="tabs" aria-label="States">
      {tab("")}
      {(prefix === "" ? TABS : LIST_NAMES).map(tab)}
    </nav>
  );
}
