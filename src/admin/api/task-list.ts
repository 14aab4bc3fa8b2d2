/** The request and the response of `GET /list`, which pages through the tasks that are in one state. */
import type { FailedTask, ShownBytes } from "./failures.ts";
import type { TaskProgress } from "./task-activity.ts";
import type { DisplayOutcome } from "./task-end.ts";
import type { RelatedTask } from "./task-runs.ts";

export const LIST_STATES = ["running", "waiting", "delayed", "in-doubt", "finished"] as const;
export type ListState = (typeof LIST_STATES)[number];

/**
 * "retrying" is a list, but no state of its own. Each of its tasks is also on the list of its state, with `isRetrying`.
 */
export const LIST_NAMES = ["running", "waiting", "retrying", "delayed", "in-doubt", "finished"] as const;
export type ListName = (typeof LIST_NAMES)[number];

export const LIST_LIMIT = 50;
export const LIST_LIMIT_MAX = 1_000;

export interface ListRequest {
  /** "" for all topics. */
  readonly topic: string;
  readonly state: ListName;
  /** Leaves the retrying tasks out of the list of a state. */
  readonly without?: "retrying";
  /** What the task ids begin with. */
  readonly prefix: string;
  /** `next` of the page before; "" for the first page. */
  readonly from: string;
  readonly limit: number;
}

export interface ListedTask {
  readonly topic: string;
  /** For a task without an id of its own, this is the position of its record. */
  readonly id: string;
  /** Only for an unfinished task: the position of its original record. */
  readonly origin?: string;
  /** Where it runs, what it waits for, or how it ended. */
  readonly text: string;
  /** ISO 8601: when it started, was ready to run, is due, came into doubt, or ended. */
  readonly at: string | null;
  readonly attempts: number;
  /** The task has failed or is in doubt, and goes on by itself. */
  readonly isRetrying?: true;
  /** Only for an unfinished task that was sent as urgent. */
  readonly isUrgent?: true;
  /** Only for a task that waits in `<topic>.later` until it is due. */
  readonly canReschedule?: true;
  /** Only for a finished task. */
  readonly outcome?: DisplayOutcome;
  /**
   * Only with the outcome "dead" or "parked": the failure, as `/failed/tasks` has it, or null if it has been resolved.
   * Missing if that is not known yet.
   */
  readonly failure?: FailedTask | null;
  /** null if the record has no key. Missing if the caller may not see payloads, or the record could not be read. */
  readonly key?: ShownBytes | null;
  /** The beginning of the payload; null if the record has none. Only with `key`, and with `previews=true`. */
  readonly preview?: ShownBytes | null;
  /** Only for a call of `onFailed`, and only with `key`: the task that the call is about. */
  readonly failedTask?: RelatedTask;
  /** Only for a running task that has reported it, and a caller who may see payloads. */
  readonly progress?: TaskProgress;
}

/** A node reads a limited number of bytes for a page. So a page can be short, or empty, and still have a `next`. */
export interface ListPage {
  readonly tasks: readonly ListedTask[];
  readonly next: string | null;
  /** How far this page and those before it have looked, such as "back to 2026-12-23 21:40:00.000 UTC". */
  readonly searched: string;
  /** Why tasks may be missing. The key is public JSON, so it keeps its name. */
  readonly troubles: readonly string[];
}

export function listQuery(question: ListRequest): string {
  return new URLSearchParams({ ...question, limit: String(question.limit) }).toString();
}

/** Asks for pages until they have `limit` tasks together, or the list ends. */
export async function* listPages(
  question: ListRequest,
  ask: (query: string) => Promise<ListPage>,
): AsyncGenerator<ListPage> {
  for (let { from, limit } = question; limit > 0;) {
    const page = await ask(listQuery({ ...question, from, limit: Math.min(limit, LIST_LIMIT_MAX) }));
    yield page;
    if (page.next === null) return;
    from = page.next;
    limit = limit - page.tasks.length;
  }
}
