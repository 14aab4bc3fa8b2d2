/** The request and the response of `POST /tasks/search`, which finds the tasks that have one Kafka key. */
import type { FailedTask, ShownBytes } from "./failures.ts";
import type { ListPage } from "./task-list.ts";
import type { RelatedTask } from "./task-runs.ts";
import type { TaskStatus } from "./task-story.ts";

export const SEARCH_PATH = "/tasks/search";

export interface SearchRequest {
  /** The whole key, in one of the forms that `keyMatcher` takes. */
  readonly key: string;
  /** "" for all topics. */
  readonly topic: string;
  /** `next` of the page before; "" for the first page. */
  readonly from: string;
  readonly limit: number;
  readonly previews?: boolean;
}

/** One send of a task, with what became of it. Another send of the same id is another `FoundTask`. */
export interface FoundTask extends TaskStatus {
  readonly topic: string;
  readonly id: string;
  /** The position of the task's original record, as topic:partition:offset. */
  readonly place: string;
  /** Only if the status is that of another record of the task, as after a retry or a decision: its position. */
  readonly statusFrom?: string;
  /** The original record's timestamp, in ISO 8601; null if it has none. */
  readonly sentAt: string | null;
  /** Only for a delayed task, if it is known. */
  readonly dueAt?: string;
  /** Only for a call of `onFailed`: the task that it is about. */
  readonly failedTask?: RelatedTask;
  /** Only if it was sent as urgent. */
  readonly isUrgent?: true;
  /** As in `ListedTask`. One that is unresolved has it only with `previews`. */
  readonly failure?: FailedTask | null;
  /** The beginning of the payload; null if the record has none. Only with `previews`. */
  readonly preview?: ShownBytes | null;
}

/** The key of a task that did not match; null if it has none. */
export interface SampleKey {
  readonly topic: string;
  readonly key: ShownBytes | null;
}

export interface SearchPage extends Omit<ListPage, "tasks"> {
  readonly tasks: readonly FoundTask[];
  /** How many records this page has looked at. */
  readonly records: number;
  /** Only if nothing has matched: a few keys of each topic that was read. */
  readonly sampleKeys?: readonly SampleKey[];
}

export const END_FORGOTTEN: TaskStatus = {
  state: "unknown",
  text: "unknown: it waits no more, but its id has other records, and the cell has forgotten how this one ended",
};

/**
 * Adds a page to the pages before it, and keeps the newest task first. Two pages can have the same task, if it was
 * found through its copies in side topics.
 */
export function mergePages(before: SearchPage | null, { sampleKeys, ...page }: SearchPage): SearchPage {
  const tasks = new Map([...(before?.tasks ?? []), ...page.tasks].map((task) => [task.place, task]));
  const sentMs = ({ sentAt }: FoundTask): number => (sentAt === null ? 0 : Date.parse(sentAt));
  const earlier = before === null ? [] : before.sampleKeys;
  const isOfNewTopic = ({ topic }: SampleKey): boolean => !earlier?.some((each) => each.topic === topic);
  return {
    ...page,
    ...(earlier && sampleKeys && { sampleKeys: [...earlier, ...sampleKeys.filter(isOfNewTopic)] }),
    tasks: withEachSuccessOnce([...tasks.values()].sort((a, b) => sentMs(b) - sentMs(a))),
    records: (before?.records ?? 0) + page.records,
    troubles: [...new Set([...(before?.troubles ?? []), ...page.troubles])],
  };
}

/**
 * Once a record of `<topic>.later` is gone, the journal knows its send only by the payload. So several sends with equal
 * payloads can claim one success, which would read as two payments. So do all sends of an id on a node of 0.11.0. The
 * record that has run keeps the success, or else the newest. `tasks` begins with the newest.
 */
function withEachSuccessOnce(tasks: readonly FoundTask[]): FoundTask[] {
  const successes = new Set(tasks.map(({ place }) => place));
  return tasks.map((task) => {
    const { outcome, statusFrom, ...rest } = task;
    if (statusFrom === undefined || (outcome !== "executed" && outcome !== "checked")) return task;
    if (successes.has(statusFrom)) return { ...rest, ...END_FORGOTTEN };
    successes.add(statusFrom);
    return task;
  });
}
