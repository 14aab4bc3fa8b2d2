/** The request and the response of `GET /history`, which searches the journal. A long result has several pages. */
import { parseIsoTime } from "../../util/iso-time.ts";
import { type DisplayOutcome, DISPLAY_OUTCOMES, type TaskEnd } from "./task-end.ts";
import type { Pause } from "./topic-status.ts";

export interface HistoryQuery {
  readonly topic: string; // "" for all topics
  readonly outcomes: readonly DisplayOutcome[]; // empty for all outcomes
  readonly sinceMs: number; // milliseconds since 1970
  readonly untilMs: number;
  readonly page: HistoryCursor;
  /** If above 0, the pages go backwards from the end of the journal, and a page may end once it has this many tasks. */
  readonly newest?: number;
}

/** Where a page begins. */
export interface HistoryCursor {
  readonly from: number; // offset of a journal record; going backwards, the page has the records before it
  readonly skip: number; // how many of that record's tasks earlier pages already have
}

export const FIRST_PAGE: HistoryCursor = { from: 0, skip: 0 };

/** An operator has paused or resumed a topic. */
export interface PauseEntry extends Pause {
  readonly topic: string;
  readonly action: "pause" | "resume";
  /** The sequence number of this change among all pauses and resumes of the cell. */
  readonly number: number;
}

export interface HistoryPage {
  readonly topics: readonly string[]; // the topics of the cell
  readonly tasks: readonly TaskEnd[];
  /** Missing if there are none, or if the request filters by outcome. */
  readonly pauses?: readonly PauseEntry[];
  readonly next: HistoryCursor | null;
}

export function byTime(a: Pick<TaskEnd, "at">, b: Pick<TaskEnd, "at">): number {
  return a.at < b.at ? -1 : Number(a.at > b.at);
}

export function historyPath({ topic, outcomes, sinceMs, untilMs, page, newest = 0 }: HistoryQuery): string {
  const query = new URLSearchParams({
    topic,
    outcome: outcomes.join(","),
    since: new Date(sinceMs).toISOString(),
    until: new Date(untilMs).toISOString(),
    from: String(page.from),
    skip: String(page.skip),
    ...(newest === 0 ? {} : { newest: String(newest) }),
  });
  return `/history?${query.toString()}`;
}

/** The inverse of `historyPath`. If the query is not valid, returns a text that says what is wrong. */
export function parseHistoryPath(asked: URLSearchParams, nowMs: number): HistoryQuery | string {
  const outcomes = (asked.get("outcome") ?? "").split(",").filter((word) => word !== "");
  const wrong = outcomes.find((word) => !DISPLAY_OUTCOMES.includes(word as DisplayOutcome));
  if (wrong !== undefined)
    return `outcome: expected some of ${DISPLAY_OUTCOMES.join(",")}, got ${JSON.stringify(wrong)}`;
  const since = asked.get("since");
  const until = asked.get("until");
  const sinceMs = since === null ? nowMs - HOUR_MS : parseTime(since);
  const untilMs = until === null ? nowMs : parseTime(until);
  if (Number.isNaN(sinceMs) || Number.isNaN(untilMs))
    return "since, until: expected a time such as 2026-12-23T21:40:00Z";
  const from = Number(asked.get("from") ?? 0);
  const skip = Number(asked.get("skip") ?? 0);
  if (![from, skip].every((number) => Number.isSafeInteger(number) && number >= 0))
    return "from, skip: expected the numbers in `next` of an earlier answer";
  const newest = asked.get("newest");
  if (newest !== null && !/^[1-9]\d{0,8}$/.test(newest))
    return `newest: expected a whole number above 0, got ${JSON.stringify(newest)}`;
  const question = { topic: asked.get("topic") ?? "", outcomes: outcomes as DisplayOutcome[], sinceMs, untilMs };
  return { ...question, page: { from, skip }, ...(newest === null ? {} : { newest: Number(newest) }) };
}

/** Reads ISO 8601, or a date as HTTP writes it. Returns NaN for other texts. */
function parseTime(text: string): number {
  const date = new Date(text);
  return date.toUTCString() === text ? date.getTime() : parseIsoTime(text);
}

const HOUR_MS = 3_600_000;
