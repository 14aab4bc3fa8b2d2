/**
 * Reads a task's original records from its topic, for the time, payload and parent in the task's story. Vouch keeps no
 * copy for this, so a record that the retention has deleted is left out.
 */
import type { TaskType } from "../../api/define.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import type { TaskRecordReport } from "../../http-api/task-answer.ts";
import { positionText } from "../../http-api/task-end.ts";
import type { SentRecord } from "../../http-api/task-story.ts";
import { describeError } from "../../util/errors.ts";
import { endsWithin } from "../../util/waiting.ts";
import type { TaskRecord } from "../../task-log/task-log.ts";
import { findParent } from "../../records/follow-up.ts";
import { parseRunAt } from "../../records/later.ts";
import { isPositionId } from "../../records/task-id.ts";
import { shownCall, shownRecord } from "../failed/shown-tasks.ts";
import { type NamedLog, PartitionReader } from "../../task-log/partition-reader.ts";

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
        const reader = new PartitionReader(source.logOf(each.topic), each.partition, { mayEndEarly: true });
        const { records } = await reader.read(each.offset, READ_BYTES);
        const record = records.find(({ offset }) => offset === each.offset);
        if (record !== undefined && isSameTask(record, each, source)) sent.push(toSentRecord(record, each, source));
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
    isUnread: wanted.isUnread === true,
    parent: findParent(record, group, topics),
    ...shownCall(record, wanted.topic, tasks),
    record: withRecord ? shownRecord(record) : null,
  };
}
