/** Fetches the lists of `GET /list`. The tabs and the rows ask the same question, so that they agree. */
import { type ListName, type ListPage, listPages, type ListRequest } from "../../api/task-list.ts";
import { useCell } from "../cell.ts";
import { requestJson } from "../node/request.ts";

/** A node's pages can be short. So a list fetches further ones, until it is full or this time has passed. */
export const SEARCH_MS = 3_000;

/** What one or more pages of the node have for one state. */
export interface Found extends ListPage {
  readonly state: ListName;
  readonly requests: number;
}

/** While a topic's retries are not counted, the tabs "Waiting" and "Delayed" have them. */
export function useCountsRetries(topic: string): boolean {
  return useCell().overview.topics.every(
    (each) => each.retrying !== undefined || (topic !== "" && each.topic !== topic),
  );
}

export function tabFilter(state: ListName, countsRetries: boolean): Pick<ListRequest, "without"> {
  return countsRetries && (state === "waiting" || state === "delayed") ? { without: "retrying" } : {};
}

export async function searchList(
  question: ListRequest,
  content: "previews=true" | "keys=false",
  signal: AbortSignal,
): Promise<Found> {
  const endsAt = performance.now() + SEARCH_MS;
  const pages: ListPage[] = [];
  for await (const page of listPages(question, (query) => requestJson(`list?${query}&${content}`, signal))) {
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
