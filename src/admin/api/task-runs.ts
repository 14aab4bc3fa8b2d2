/**
 * The attempts, checks and follow-up tasks of one task, as JSON. They come from the notes that are attached to its
 * journal rows, and from the notes that nodes hold for a task that has no row yet.
 */
import type { RowNote } from "../../core/protocol/runs.ts";
import type { Trigger } from "../../core/protocol/operator.ts";
import type { TaskEnd } from "./task-end.ts";

export interface TaskRun {
  readonly topic: string;
  readonly kind: "run" | "check";
  /** The value of `context.attempt`, so an uncounted retry repeats the number. 0 for a check. */
  readonly attempt: number;
  readonly node: string;
  /** When it began, in ISO 8601, by the clock of the node. */
  readonly at: string;
  readonly tookMs: number;
  /** For a run: "executed", "failed", "unknown" or "snoozed". For a check: its answer, "none" or "invalid". */
  readonly result: string;
  /** Class and message; "" if there is none. */
  readonly error: string;
}

/** An error that a handler or a check has left uncaught, such as the rejection of a promise that it did not await. */
export type StrayError = Pick<TaskRun, "topic" | "attempt" | "node" | "at" | "error">;

export interface RelatedTask {
  readonly topic: string;
  readonly id: string;
}

export interface TaskDetails {
  /** The oldest first. */
  readonly runs: readonly TaskRun[];
  readonly followUps: readonly RelatedTask[];
  readonly hasMoreFollowUps: boolean;
  /** Only for a scheduled task that operators have triggered. */
  readonly triggers?: readonly (Trigger & { readonly topic: string })[];
  /** At most one for each run. Missing if there are none. */
  readonly strayErrors?: readonly StrayError[];
}

export function noteToDetails(
  { calls = [], sent = [], sentMore, trigger }: RowNote,
  topic: string,
  node: string,
): TaskDetails {
  return {
    runs: calls.map(([atMs, tookMs, attempt, result, error]) => {
      const at = new Date(atMs).toISOString();
      return { topic, kind: attempt === 0 ? "check" : "run", attempt, node, at, tookMs, result, error };
    }),
    followUps: sent.map(([to, id]) => ({ topic: to, id })),
    hasMoreFollowUps: sentMore === true,
    ...(trigger && { triggers: [{ ...trigger, topic }] }),
  };
}

/** Merges the details from several nodes and rows. A successful run has no note, so it is taken from `ends`. */
export function mergeDetails(all: readonly TaskDetails[], ends: readonly TaskEnd[] = []): TaskDetails {
  const successes = ends.flatMap(({ topic, attempts: attempt, node, at: endedAt, tookMs }): TaskRun[] => {
    if (tookMs === null) return [];
    const at = new Date(Date.parse(endedAt) - tookMs).toISOString();
    return [{ topic, kind: "run", attempt, node, at, tookMs, result: "executed", error: "" }];
  });
  const noted = distinct(all.flatMap(({ runs }) => runs)).sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const triggers = distinct(all.flatMap((details) => details.triggers ?? []));
  const strayErrors = distinct(all.flatMap((details) => details.strayErrors ?? []));
  return {
    runs: [...noted, ...successes],
    followUps: distinct(all.flatMap(({ followUps }) => followUps)),
    hasMoreFollowUps: all.some(({ hasMoreFollowUps }) => hasMoreFollowUps),
    ...(triggers.length > 0 && { triggers }),
    ...(strayErrors.length > 0 && { strayErrors }),
  };
}

/** Removes repeats. They are common, because every node reads the same journal. */
function distinct<Item>(items: readonly Item[]): Item[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
