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

export function useRoute(): Route {
  const hash = useBrowserValue(window, "hashchange", () => location.hash);
  const [, view = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { view, query: new URLSearchParams(query), hash };
}
