/** Names the records of a task's story for an action. */
import type { SeenRecord } from "./actions.ts";
import { originOf } from "./sends.ts";
import { positionText } from "./task-end.ts";
import type { TaskRecordReport } from "./task-answer.ts";
import type { ListedTask } from "./task-list.ts";
import type { TaskStory } from "./task-story.ts";

/** One record of a task. A dialog shows it, and its request names it, so that the node takes no other of that id. */
export type NamedTask = Pick<ListedTask, "id" | "preview"> & SeenRecord;

/**
 * The records that a cancel on a task's page takes: the delayed one from `origin`, or else those that wait or run. With
 * them go all that have the same payload, as after a producer's retry, or the task would run all the same. Each delayed
 * record with another payload has a card with its own buttons.
 */
export function listCancellable(story: TaskStory, topic: string, id: string, origin?: string): NamedTask[] {
  const delayed = story.open
    .filter((each) => each.topic === topic && each.kind === "delayed")
    .map((each) => ({ id, origin: each.origin, preview: each.record?.value ?? null }));
  const live = story.records
    .filter((each) => each.topic === topic)
    .filter(({ live, state }, index) => live !== null || (index === 0 && state === "later" && origin === undefined))
    .map((record) => nameRecord(story, record, id));
  const unread = (story.sent ?? [])
    .filter((each) => each.topic === topic && each.isUnread)
    .map(({ place, record }) => ({ id, origin: place, preview: record?.value ?? null }));
  const chosen = origin === undefined ? [...live, ...unread] : delayed.filter((each) => each.origin === origin);
  const isTwin = ({ preview }: NamedTask): boolean =>
    chosen.some((each) => each.preview?.text === preview?.text && each.preview?.bytes === preview?.bytes);
  const tasks = [...chosen, ...[...live, ...unread, ...delayed].filter(isTwin)];
  return [...new Map(tasks.map((task) => [task.origin, task])).values()];
}

/** An abort is about one run, so it names the present position of the record. */
export function nameRun(story: TaskStory, record: TaskRecordReport, id: string): NamedTask {
  return { ...nameRecord(story, record, id), origin: positionText(record) };
}

function nameRecord({ sent = [] }: TaskStory, record: TaskRecordReport, id: string): NamedTask {
  const origin = originOf(record) ?? positionText(record);
  return { id, origin, preview: sent.find(({ place }) => place === origin)?.record?.value ?? null };
}
