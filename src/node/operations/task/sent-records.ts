/**
 * Reads a task's original records from its topic, for the time, payload and parent in the task's story. Vouch keeps no
 * copy for this, so a record that the retention has deleted is left out.
 */
import { isUserDefined, type TaskType } from "../../../tasks/definition/task-type.ts";
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import type { TaskRecordReport } from "../../../admin/api/task-answer.ts";
import { type NamedPosition, positionText } from "../../../admin/api/task-end.ts";
import type { RelatedTask } from "../../../admin/api/task-runs.ts";
import type { SentRecord } from "../../../admin/api/task-story.ts";
import { describeError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { readFailedTask, readFailureSource } from "../../../tasks/records/failure-call.ts";
import { findParent } from "../../../tasks/records/follow-up.ts";
import { isSentAsUrgent, readHeaderText } from "../../../tasks/records/headers.ts";
import { DeadLetterHeader } from "../../../tasks/records/dead-letter.ts";
import { parseRunAt } from "../../../tasks/records/later.ts";
import { parsePosition } from "../../../tasks/records/redrive.ts";
import { isTickOffset } from "../../../tasks/records/tick.ts";
import { isPositionId } from "../../../tasks/records/task-id.ts";
import { asSent, storedOffset } from "../../../tasks/records/bypass.ts";
import { shownCall, shownRecord } from "../failed/shown-tasks.ts";
import { type NamedLog, PartitionReader } from "../../../backends/task-log/partition-reader.ts";

const RECORDS_MAX = 8;
const COPIES_MAX = 16;
const READ_MS = 1_500;
/** Only one record is needed, and Kafka returns the first batch whole, however small the limit is. */
const READ_BYTES = 1_024;

export interface WantedRecord extends Pick<TaskRecordReport, "topic" | "partition" | "offset" | "taskId" | "origin"> {
  /** No node has fetched the record yet. */
  readonly isUnread?: boolean;
}

export interface SentSource {
  readonly logOf: (topic: string) => NamedLog;
  readonly group: string;
  readonly topics: readonly string[];
  readonly tasks: readonly Pick<TaskType, "topic" | "taskId" | "failuresOf">[];
  /** Whether the caller may see the key, value and headers. */
  readonly withRecord: boolean;
}

export interface OriginSource {
  readonly laterOf: (topic: string) => NamedLog;
}

/**
 * Sets `origin` in the records of `<topic>.later` that Kafka still has. The journal knows nothing of one that waits or
 * runs, and cannot tell two sends with equal payloads apart.
 */
export async function withOrigins(
  records: readonly TaskRecordReport[],
  { laterOf }: OriginSource,
): Promise<TaskRecordReport[]> {
  const origins = new Map<TaskRecordReport, string>();
  const read = async (copy: TaskRecordReport): Promise<void> => {
    const record = await readRecord({ ...copy, partition: copy.partition - LATER_FROM }, { logOf: laterOf });
    const origin = record === undefined ? "" : readHeaderText(record.headers, DeadLetterHeader.origin);
    if (origin !== "") origins.set(copy, origin);
  };
  const copies = records.filter(({ partition }) => partition >= LATER_FROM).slice(0, COPIES_MAX);
  await endsWithin(Promise.allSettled(copies.map(read)), READ_MS);
  return records.map((record) => (origins.has(record) ? { ...record, origin: origins.get(record)! } : record));
}

/** The first of `wanted` are read first. A record of `<topic>.later` stands for its origin. */
export async function readSentRecords(
  wanted: readonly WantedRecord[],
  source: SentSource,
): Promise<{ readonly sent: SentRecord[]; readonly troubles: string[] }> {
  const sent: SentRecord[] = [];
  const troubles = new Set<string>();
  const originals = Map.groupBy(wanted.flatMap(toOriginal), positionText);
  const reads = [...originals.values()]
    .map(([first]) => first!)
    .slice(0, RECORDS_MAX)
    .map(async (each) => {
      try {
        const record = await readRecord(each, source);
        if (record === undefined || !isSameTask(record, each, source)) return;
        const own = toSentRecord(record, each, source);
        const index = sent.push(own) - 1;
        const parentFailedTask = own.parent && (await findFailedTask(own.parent, source));
        if (parentFailedTask) sent[index] = { ...own, parentFailedTask };
      } catch (error) {
        troubles.add(`the task's record in ${each.topic} cannot be read: ${describeError(error)}`);
      }
    });
  if (!(await endsWithin(Promise.all(reads), READ_MS)))
    troubles.add("the task's record was not read in time: ask again");
  const order = ({ at, place }: SentRecord): string => `${at} ${place}`;
  return {
    sent: sent.toSorted((a, b) => order(a).localeCompare(order(b), "en", { numeric: true })),
    troubles: [...troubles],
  };
}

/** A scheduled task has a made-up origin. */
function toOriginal(wanted: WantedRecord): WantedRecord | [] {
  if (wanted.partition < LATER_FROM) return wanted;
  const origin = parsePosition(wanted.origin ?? "", wanted.topic);
  return origin === null || isTickOffset(origin[1]) ? [] : { ...wanted, partition: origin[0], offset: origin[1] };
}

async function readRecord(
  { topic, partition, offset }: NamedPosition,
  source: Pick<SentSource, "logOf">,
): Promise<TaskRecord | undefined> {
  const reader = new PartitionReader(source.logOf(topic), partition, { mayEndEarly: true });
  const { records } = await reader.read(storedOffset(offset), READ_BYTES);
  const record = records.find((each) => each.offset === storedOffset(offset));
  return record && asSent(record);
}

/** If the task is a call of `onFailed`, its id has the position of a dead letter, which names the failed task. */
async function findFailedTask({ topic, id }: RelatedTask, source: SentSource): Promise<RelatedTask | null> {
  const isUsers = source.tasks.some((type) => type.topic === topic && isUserDefined(type));
  if (isUsers || !isPositionId(id) || !source.topics.includes(topic)) return null;
  const [partition = 0, offset = 0] = id.split(":").slice(-2).map(Number);
  const letter = await readRecord({ topic, partition, offset }, source);
  if (letter === undefined || readFailureSource(letter).group !== source.group) return null;
  const failed = readFailedTask(letter);
  return failed.topic === topic ? null : failed; // a dead letter that was sent back to its own topic is no call
}

/** In a topic that was created again, another task can have the offset. */
function isSameTask(record: TaskRecord, { topic, taskId }: WantedRecord, { tasks }: SentSource): boolean {
  const type = tasks.find((each) => each.topic === topic);
  return type === undefined || !taskId || isPositionId(taskId) || type.taskId(record) === taskId;
}

function toSentRecord(
  record: TaskRecord,
  wanted: WantedRecord,
  { group, topics, tasks, withRecord }: SentSource,
): SentRecord {
  const runAtMs = parseRunAt(record);
  return {
    topic: wanted.topic,
    place: positionText(wanted),
    ...(record.offset !== wanted.offset && { placeholder: positionText({ ...wanted, offset: record.offset }) }),
    at: record.timestampMs > 0 ? new Date(record.timestampMs).toJSON() : null,
    ...(runAtMs > 0 && { runAt: new Date(runAtMs).toJSON() }),
    ...(isSentAsUrgent(record) && { isUrgent: true }),
    isUnread: wanted.isUnread === true,
    parent: findParent(record, group, topics),
    ...shownCall(record, wanted.topic, tasks),
    record: withRecord ? shownRecord(record) : null,
  };
}
