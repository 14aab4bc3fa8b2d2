/**
 * The tabs of the view "Tasks". Each counts the rows of its list. The overview only stands in for a long list, because
 * it cannot tell a task that waits from one in doubt, and lags behind an action.
 */
import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { tasksDelayed, type TopicOverview } from "../../api/overview.ts";
import { LIST_LIMIT_MAX, LIST_NAMES, type ListName } from "../../api/task-list.ts";
import { useCell } from "../cell.ts";
import { numberText } from "../../text/words.ts";
import { usePolling } from "../node/polling.ts";
import { linkTo } from "../route.ts";
import { type Found, searchList, tabFilter, useCountsRetries } from "./list-search.ts";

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

/** A list of up to this many rows is counted. Those in doubt are in the nodes' memory, so more of them are. */
const COUNTED_MAX = 200;
const AGAIN_MS = 3_000;

/** Each gives NaN if the count is unknown. "Waiting" and "Delayed" leave out the retrying tasks, as their lists do. */
const ESTIMATES: Readonly<Partial<Record<Tab, (topic: TopicOverview) => number>>> = {
  "in-doubt": ({ left }) => (left === 0 ? 0 : NaN),
  running: ({ running }) => running,
  waiting: ({ left, running, retrying = 0, retryingDelayed = 0 }) => left - running - (retrying - retryingDelayed),
  retrying: ({ retrying = NaN }) => retrying,
  delayed: (topic) => tasksDelayed(topic) ?? NaN,
  dead: ({ open }) => open?.dead.count ?? NaN,
  parked: ({ open }) => open?.parked.count ?? NaN,
};

/** Gets the number of rows of the open tab, or undefined if its page does not have them all. */
export type OnCounted = (rows: number | undefined) => void;

export function useRowCount(rows: number | undefined, onCounted: OnCounted | undefined): void {
  useLayoutEffect(() => onCounted?.(rows), [rows]);
}

interface Props {
  readonly topic: string;
  readonly prefix: string;
  /** "" for the tab "All". */
  readonly current: string;
  readonly rowCount: number | undefined;
}

export function Tabs({ topic, prefix, current, rowCount }: Props): VNode {
  const topics = useCell().overview.topics.filter((each) => topic === "" || each.topic === topic);
  const estimate = (state: Tab): number => topics.reduce((sum, each) => sum + Math.max(0, ESTIMATES[state]!(each)), 0);
  const hasBacklog = topics.some(({ left }) => left > 0);
  const isCounted = (state: ListName): boolean => {
    if (prefix !== "" || state === "finished" || state === "running") return false;
    if (state === "waiting" || state === "in-doubt") return hasBacklog;
    return (hasBacklog || estimate(state) > 0) && estimate(state) <= COUNTED_MAX;
  };
  const lists = useLists(topic, LIST_NAMES.filter(isCounted));
  const countText = (state: Tab): string => {
    if (state === current && rowCount !== undefined) return numberText(rowCount);
    const list = lists.get(state);
    if (list === undefined) {
      const isAwaited = state === "waiting" && hasBacklog;
      return isAwaited || Number.isNaN(estimate(state)) ? "?" : numberText(estimate(state));
    }
    const { tasks, next, troubles } = list;
    if (next === null || state === "in-doubt")
      return numberText(tasks.length) + (next !== null || troubles.length > 0 ? "+" : "");
    const inDoubt = state === "waiting" ? lists.get("in-doubt")?.tasks.filter(({ isRetrying }) => !isRetrying) : [];
    return numberText(Math.max(tasks.length, estimate(state) - (inDoubt?.length ?? 0)));
  };
  const tab = (state: Tab | ""): VNode => {
    // A search by prefix has its own totals.
    const total = state === "" || state === "finished" || prefix !== "" ? undefined : countText(state);
    return (
      <a
        key={state}
        href={linkTo("list", { topic, state, prefix })}
        aria-current={state === current ? "page" : undefined}
      >
        {state === "" ? "All" : TAB_NAMES[state]}{" "}
        {total !== undefined && <b class={/^[0?]/.test(total) ? "zero" : state}>{total}</b>}
      </a>
    );
  };
  return (
    <nav class="wrap tabs" aria-label="States">
      {tab("")}
      {TABS.map(tab)}
    </nav>
  );
}

function useLists(topic: string, states: readonly ListName[]): ReadonlyMap<Tab, Found> {
  const countsRetries = useCountsRetries(topic);
  const ask = (state: ListName, signal: AbortSignal): Promise<Found> => {
    const limit = state === "in-doubt" ? LIST_LIMIT_MAX : COUNTED_MAX;
    const question = { topic, state, prefix: "", from: "", limit, ...tabFilter(state, countsRetries) };
    return searchList(question, "keys=false", signal);
  };
  const { response } = usePolling<Found[]>(
    [...states, countsRetries].join(),
    () => AGAIN_MS,
    (_, signal) => Promise.all(states.map((state) => ask(state, signal))),
  );
  return new Map(response?.filter(({ state }) => states.includes(state)).map((list) => [list.state, list]));
}
