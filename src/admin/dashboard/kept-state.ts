/**
 * State that is there again when the browser's Back or Forward returns to its view. A link to the same URL makes a new
 * entry in the browser's history, and so begins afresh.
 */
import { useState } from "preact/hooks";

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
