/**
 * The dashboard's routing. Each view has a URL such as `#/task?id=order-17`. Task ids and topic names go only into the
 * query, where any text can be encoded.
 */
import { useBrowserValue } from "./hooks.ts";

export type ViewName = "" | "topic" | "list" | "key" | "failed" | "group" | "task" | "send";
export type Query = Readonly<Record<string, string | number | undefined>>;

export interface Route {
  readonly view: string;
  readonly query: URLSearchParams;
  readonly hash: string;
  /** Changes with the URL, and with each search. */
  readonly visit: string;
}

export interface ViewProps {
  readonly query: URLSearchParams;
}

/** Appends the query to the path, without the parameters that are empty or undefined. */
export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  return given.length === 0 ? path : `${path}?${new URLSearchParams(given.map(([name, value]) => [name, `${value}`]))}`;
}

export function linkTo(view: ViewName, query: Query = {}): string {
  return withQuery(`#/${view}`, query);
}

let searches = 0;

/** Shows the results of a search. If the URL stays the same, the view begins afresh, without what it has kept. */
export function showResults(link: string): void {
  if (new URL(link, location.href).href !== location.href) return void (location.hash = link);
  searches++;
  history.replaceState(null, "");
  dispatchEvent(new Event("hashchange"));
}

export function useRoute(): Route {
  const visit = useBrowserValue(window, "hashchange", () => `${searches} ${location.hash}`);
  const hash = visit.slice(visit.indexOf(" ") + 1);
  const [, view = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { view, query: new URLSearchParams(query), hash, visit };
}
