/** The words of a count of tasks, for `vouch list --count` and the dashboard. */
import { COUNTED_STATES, type CountedState, type TaskCount, type Totals } from "../api/task-count.ts";
import { quotedSearch } from "../../util/escape.ts";
import { counted } from "./words.ts";

/** The totals of one topic's tasks, or of its replays. */
export interface CountLine {
  readonly topic: string;
  /** Such as "5,000 tasks", or "at least 12 replays". */
  readonly total: string;
  /** Only the states that have a task. */
  readonly states: readonly (readonly [state: CountedState, count: number])[];
}

/** Leaves out the topics without a match. */
export function countLines({ topics, complete }: TaskCount): CountLine[] {
  const lineOf = (topic: string, totals: Totals, noun: string): CountLine => ({
    topic,
    total: `${complete ? "" : "at least "}${counted(totals.total, noun)}`,
    states: COUNTED_STATES.filter((state) => totals[state] > 0).map((state) => [state, totals[state]]),
  });
  return topics
    .flatMap(({ topic, tasks, replays }) => [lineOf(topic, tasks, "task"), lineOf(topic, replays, "replay")])
    .filter(({ states }) => states.length > 0);
}

export function noMatchText({ complete }: TaskCount, prefix: string): string {
  const wanted = prefix === "" ? "" : ` the prefix ${quotedSearch(prefix)}`;
  if (complete) return `no task matches${wanted}`;
  return `no task was found${wanted && ` with${wanted}`}, but the count is incomplete`;
}
