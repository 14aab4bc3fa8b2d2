/** Names the records of a task's story for an action. */
import { formatPartition, LATER_FROM } from "../../core/protocol/identity.ts";
import type { SeenRecord } from "./actions.ts";
import type { TaskRecordReport } from "./task-answer.ts";
import type { ListedTask } from "./task-list.ts";
import type { TaskStory } from "./task-story.ts";

/** One record of a task. A dialog shows it, and its request names it, so that the node takes no other of that id. */
export type NamedTask = Pick<ListedTask, "id" | "preview"> & SeenRecord;

/** The records that wait or run. Each one in `<topic>.later` that waits for its time has a card with its own buttons. */
export function listUnfinished(story: TaskStory, topic: string, id: string): NamedTask[] {
  const unread = story.sent?.filter((each) => each.topic === topic && each.isUnread) ?? [];
  const live = story.records
    .filter((each) => each.topic === topic)
    .filter(({ live, state }, index) => live !== null || (index === 0 && state === "later"));
  const tasks = [
    ...live.map((record) => nameRecord(story, record, id)),
    ...unread.map(({ place, record }) => ({ id, origin: place, preview: record?.value ?? null })),
  ];
  return [...new Map(tasks.map((task) => [task.origin, task])).values()];
}

/** An abort is about one run, so it names the present position of the record. */
export function nameRun(story: TaskStory, record: TaskRecordReport, id: string): NamedTask {
  return { ...nameRecord(story, record, id), origin: positionOf(record) };
}

/** A copy in `<topic>.later` does not say which send it is of. Unless there is only one, its own position names it. */
function nameRecord({ sent = [] }: TaskStory, record: TaskRecordReport, id: string): NamedTask {
  const sends = sent.filter(({ topic, isUnread }) => topic === record.topic && !isUnread);
  const isCopyOfOnlySend = record.partition >= LATER_FROM && sends.length === 1;
  const own = isCopyOfOnlySend ? sends[0] : sends.find(({ place }) => place === positionOf(record));
  return { id, origin: own?.place ?? positionOf(record), preview: own?.record?.value ?? null };
}

/** As `positionText`, whose module would bring the journal's tables into the page's script. */
function positionOf({ topic, partition, offset }: TaskRecordReport): string {
  return `${formatPartition(topic, partition)}:${offset}`;
}
