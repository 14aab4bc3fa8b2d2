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
import { isSentAsUrgent } from "../../../tasks/records/headers.ts";
import { parseRunAt } from "../../../tasks/records/later.ts";
import { isPositionId } from "../../../tasks/records/task-id.ts";
import { shownCall, shownRecord } from "../failed/shown-tasks.ts";
import { type NamedLog, PartitionReader } from "../../../backends/task-log/partition-reader.ts";

const RECORDS_MAX = 8;
const READ_MS = 1_500;
/** Only one record is needed, and Kafka returns the first batch whole, however small the limit is. */
const READ_BYTES = 1_024;

export interface WantedRecord extends Pick<TaskRecordReport, "topic" | "partition" | "offset" | "taskId"> {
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

export async function readSentRecords(
  wanted: readonly WantedRecord[],
  source: SentSource,
): Promise<{ readonly sent: SentRecord[]; readonly troubles: string[] }> {
  const sent: SentRecord[] = [];
  const troubles = new Set<string>();
  const reads = wanted
    // Higher numbers stand for partitions of `<topic>.later`, which have no original records.
    .filter(({ partition }) => partition < LATER_FROM)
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

async function readRecord(
  { topic, partition, offset }: NamedPosition,
  source: SentSource,
): Promise<TaskRecord | undefined> {
  const reader = new PartitionReader(source.logOf(topic), partition, { mayEndEarly: true });
  const { records } = await reader.read(offset, READ_BYTES);
  return records.find((record) => record.offset === offset);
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
    at: record.timestampMs > 0 ? new Date(record.timestampMs).toJSON() : null,
    ...(runAtMs > 0 && { runAt: new Date(runAtMs).toJSON() }),
    ...(isSentAsUrgent(record) && { isUrgent: true }),
    isUnread: wanted.isUnread === true,
    parent: findParent(record, group, topics),
    ...shownCall(record, wanted.topic, tasks),
    record: withRecord ? shownRecord(record) : null,
  };
}
