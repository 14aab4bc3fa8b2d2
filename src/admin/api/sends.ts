/**
 * Tells the sends of one task id apart. Each send has a payload and an outcome of its own, and goes on in other records
 * after a delay, a retry or a decision. They all have the same *origin*: the position of the record that was sent.
 *
 * Example: pay-7 is sent as pay:0:1 with 100 cents, and dies. It is sent again as pay:0:2 with 200 cents, fails once,
 * and succeeds as pay.later:1:9, whose origin is pay:0:2. So "executed" stands beside 200 cents, and "dead" beside 100.
 *
 * Invariant: whoever shows an outcome beside a payload, or names a record for an action, takes both from one origin.
 */
import { LATER_FROM } from "../../core/protocol/identity.ts";
import type { OpenTask } from "./failures.ts";
import type { TaskRecordReport, TaskReport, TaskState } from "./task-answer.ts";
import { positionText } from "./task-end.ts";
import type { SentRecord, TaskStory } from "./task-story.ts";

/** If no node tells the story, there is only the report. */
export type ToldTask = TaskReport & Partial<TaskStory>;

/** The send that gives a task its state in one topic. Each part is undefined if it is gone, or not known. */
export interface MainSend {
  readonly state: TaskState;
  /** Its newest record that a node or the journal knows. */
  readonly record: TaskRecordReport | undefined;
  /** Its entry, if it is dead, parked or delayed. Never that of a conflict, which is another task with the same id. */
  readonly open: OpenTask | undefined;
  readonly sent: SentRecord | undefined;
  /** Its key, payload and headers. */
  readonly content: OpenTask["record"];
}

/** Undefined for a record of `<topic>.later` that is gone, if the journal does not tell either. */
export function originOf(record: TaskRecordReport): string | undefined {
  return record.partition < LATER_FROM ? positionText(record) : record.origin;
}

export function findMainSend(story: ToldTask, topic: string): MainSend {
  const entries = story.open?.filter((each) => each.topic === topic && each.reason !== "conflict") ?? [];
  const sends = story.sent?.filter((each) => each.topic === topic) ?? [];
  const records = story.records.filter((each) => each.topic === topic);
  const asked = records.find((each) => each.asked);
  // Who asks for the position of a record that has moved wants to know what became of that send.
  const first = asked?.state === "later" ? records.find((each) => originOf(each) === originOf(asked)) : asked;
  // The story's state can be that of a record which only Kafka has.
  const state = first === undefined || first === story.records[0] ? story.state : first.state;
  const record = first?.state === state ? first : undefined;
  const at = (origin: string | undefined, its = record): MainSend => {
    const open = entries.findLast((each) => each.origin === origin);
    const sent = sends.find(({ place }) => place === origin);
    return { state, record: its, open, sent, content: open?.record ?? sent?.record ?? null };
  };
  const own = record && originOf(record);
  const isAskedByPosition = records.some((each) => !each.asked);
  if (record !== undefined && (record.live !== null || isAskedByPosition)) return at(own);
  const inKafka = sends.filter(({ place }) => !records.some((each) => originOf(each) === place));
  const unread = record === undefined ? inKafka.find(({ isUnread }) => isUnread) : undefined;
  const entry = pickEntry(entries.filter(({ kind }) => kind === (state === "later" ? "delayed" : state)));
  if (entry !== undefined) return at(entry.origin, first);
  return at(record === undefined ? ((unread ?? inKafka[0])?.place ?? pickEntry(entries)?.origin) : own);
}

/** The original record of the main send in each topic, as far as Kafka has it. */
export function listMainRecords(story: ToldTask): SentRecord[] {
  const topics = new Set(story.sent?.map(({ topic }) => topic));
  return [...topics].flatMap((topic) => findMainSend(story, topic).sent ?? []);
}

/** The newest entry. But of several delayed ones, the first that is due runs, and takes the id. */
function pickEntry(open: readonly OpenTask[]): OpenTask | undefined {
  const newest = open.at(-1);
  if (newest?.kind !== "delayed") return newest;
  return open.reduce(
    (main, each) => (Date.parse(each.dueAt ?? "") < Date.parse(main.dueAt ?? "") ? each : main),
    newest,
  );
}
