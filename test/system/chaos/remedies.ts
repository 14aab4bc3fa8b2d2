/**
 * The tasks that meet a close or a replay, and what their handler does. `remedy-operator.ts` acts on them.
 *
 * The handler pays as soon as the record has the event "closed". So a close that does not hold shows as an effect at the
 * receiver, and the judge needs to know nothing about how closes and replays are stored.
 */
import type { TaskEvent } from "./record.ts";

/** "skips": the handler returns without the effect. "unclear": it gets no answer, and the check cannot tell. */
type Behaviour = "skips" | "refuses" | "unclear" | "pays";
type Has = (type: TaskEvent["type"]) => boolean;

export const REMEDIES = {
  "closed by onFailed": () => "refuses",
  "closed by closeDead": () => "refuses",
  "parked, and marked by closeDead": () => "unclear",
  "paid by hand, and in a period": () => "refuses",
  "replay closed by closeDead": (has) => (has("replay") ? "refuses" : "skips"),
  // These three must be paid. They show that the reruns and replays which spare the others do select tasks.
  "rerun by its error": (has) => (has("rerun") ? "pays" : "refuses"),
  "replayed by its id": (has) => (has("skipped") ? "pays" : "skips"),
  "replayed in a period": (has) => (has("skipped") ? "pays" : "skips"),
} satisfies Record<string, (has: Has) => Behaviour>;

export type Remedy = keyof typeof REMEDIES;
export const REMEDY_NAMES = Object.keys(REMEDIES) as Remedy[];

export function behaviourOf(remedy: Remedy, history: readonly TaskEvent[]): Behaviour {
  const has: Has = (type) => history.some((event) => event.type === type);
  return has("closed") ? "pays" : REMEDIES[remedy](has);
}

/** The end of the task's errors. `--error` selects only this task with it. */
export function errorMarkOf(task: number): string {
  return `(task-${task})`;
}
