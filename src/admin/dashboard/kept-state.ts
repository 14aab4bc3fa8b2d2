/**
 * State that is there again when the browser's Back or Forward returns to its view. A link to the same URL makes a new
 * entry in the browser's history, and so begins afresh.
 */
import { useLayoutEffect, useState } from "preact/hooks";

const VISITS_MAX = 20;

/** By the id that `history.state` has for each entry of the history, the oldest first. */
const visits = new Map<unknown, Map<string, unknown>>();

function presentVisit(): Map<string, unknown> {
  if (!visits.has(history.state)) {
    history.replaceState(Math.random(), "");
    visits.set(history.state, new Map());
    if (visits.size > VISITS_MAX) visits.delete(visits.keys().next().value);
  }
  return visits.get(history.state)!;
}

/** Like `useState`. `name` must be unique within a view. */
export function useKeptState<Value>(name: string, initial: Value): [Value, (value: Value) => void] {
  const [visit] = useState(presentVisit);
  const [value, setValue] = useState(visit.has(name) ? (visit.get(name) as Value) : initial);
  const keep = (next: Value): void => {
    visit.set(name, next);
    setValue(next);
  };
  return [value, keep];
}

/**
 * A new view begins at its top, and one that Back returns to where it was left. The browser cannot do that: it scrolls
 * before the view has fetched its rows. So this scrolls whenever the page grows, until it is there or the user takes over.
 */
export function useKeptScroll(viewKey: unknown): void {
  useLayoutEffect(() => {
    history.scrollRestoration = "manual";
    const visit = presentVisit();
    const id: unknown = history.state;
    const wanted = (visit.get("scroll") as number | undefined) ?? 0;
    let isThere = false;
    const approach = (): void => {
      if (isThere) return;
      scrollTo(0, wanted);
      isThere = scrollY >= wanted - 1;
    };
    const growth = new ResizeObserver(approach);
    const left = new AbortController();
    const on = (event: string, listener: () => void): void =>
      addEventListener(event, listener, { signal: left.signal, passive: true });
    for (const event of ["wheel", "pointerdown", "keydown"]) on(event, () => (isThere = true));
    on("scroll", () => isThere && history.state === id && visit.set("scroll", scrollY));
    approach();
    growth.observe(document.querySelector("main")!);
    return () => (left.abort(), growth.disconnect());
  }, [viewKey]);
}
