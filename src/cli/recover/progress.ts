/**
 * Finds how far a partition without a commit has come, by comparing its records with the journal's rows. The rows alone
 * do not say that, because an offset without a row can be an unfinished task or no task at all: a transaction's marker,
 * an aborted or compacted record, or another cell's record in `<topic>.later`.
 *
 * Example: the offsets are [0, 7), 2 is a marker, and the journal has rows for 0, 1, 3 and 5. The position is 4, 5 is
 * final, and 4 and 6 are in doubt.
 *
 * Invariant: no record with a final row is in doubt, if that row is known to be about this record.
 */
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { BITMAP_OFFSETS_MAX, setBit } from "../../core/member/partition/metadata.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import { hashedTaskId, idFromPosition } from "../../tasks/records/task-id.ts";
import { type NamedLog, PartitionReader } from "../../backends/task-log/partition-reader.ts";
import type { GroupOffset, TaskRecord } from "../../backends/task-log/task-log.ts";
import { EndedOffsets, type EndedRecords } from "./ended-records.ts";
import type { Progress } from "./facts.ts";

export interface UncommittedPartition {
  /** The task topic, or its `.later`. */
  readonly log: NamedLog;
  readonly topicId: string | undefined;
  readonly offset: GroupOffset;
  readonly task: TaskType;
  readonly group: string;
  /** Undefined if the journal has no row of the partition. */
  readonly rows: EndedRecords | undefined;
  /** See `JournalSummary.sinceMs`. */
  readonly journalSinceMs: number | undefined;
}

export async function findProgress(partition: UncommittedPartition): Promise<Progress> {
  const { log, offset, rows, journalSinceMs = -Infinity } = partition;
  const reader = new PartitionReader(log, offset.partition, { mayEndEarly: true });
  const ended = await findEnded(partition, reader);
  let readTo = Math.max(offset.logStart, ended.floor);
  while (readTo < offset.logEnd && ended.has(readTo)) readTo++;
  let position = Infinity;
  let inDoubt = 0;
  let beforeJournal = 0;
  for await (const { records, next } of reader.readRange(readTo, offset.logEnd)) {
    for (const record of records) {
      if (ended.has(record.offset) || toTask(partition, record) === null) continue;
      position = Math.min(position, record.offset);
      inDoubt++;
      if (record.timestampMs < journalSinceMs) beforeJournal++;
    }
    readTo = next;
    // No row lies beyond this. The rest of a long backlog is counted by its offsets.
    if (readTo >= position + BITMAP_OFFSETS_MAX) break;
  }
  position = Math.min(position, readTo);
  const finals: number[] = [];
  for (let at = position; at <= ended.highest; at++) if (ended.has(at)) setBit(finals, at - position);
  return {
    position,
    finals: Uint8Array.from(finals),
    inDoubt: inDoubt + offset.logEnd - readTo,
    beforeJournal,
    isSameTopic: (rows?.proven ?? null) !== null,
  };
}

/**
 * Nothing says which topic the rows in a snapshot are about, or those of a release before 0.9.0. And if a row lies
 * beyond the log's end, the log has lost records, and others can have their offsets. Such a row counts only if the record
 * at its offset has its task id, and is not younger than the row. Executed tasks need no such test: no check runs them.
 */
async function findEnded(partition: UncommittedPartition, reader: PartitionReader): Promise<EndedOffsets> {
  const { offset, rows } = partition;
  const proven = rows?.proven ?? null;
  const ended = proven !== null && proven.highest < offset.logEnd ? proven : new EndedOffsets();
  const unproven = (rows?.unexecuted ?? []).filter((row) => row.offset >= offset.logStart && !ended.has(row.offset));
  const byOffset = new Map(unproven.map((row) => [row.offset, row]));
  for await (const part of reader.readOffsets([...byOffset.keys()]))
    for (const [at, record] of part) {
      const { taskId, atMs } = byOffset.get(at)!;
      if (record !== null && record.timestampMs <= atMs && hasTaskId(partition, record, taskId)) ended.add(at);
    }
  return ended;
}

function hasTaskId(partition: UncommittedPartition, record: TaskRecord, wanted: string): boolean {
  const { task, topicId = "", offset } = partition;
  const restored = toTask(partition, record);
  if (restored === null) return false;
  const own = task.taskId(restored);
  const id = typeof own === "string" ? own : idFromPosition(task.topic, topicId, offset.partition, record.offset);
  return hashedTaskId(id) === hashedTaskId(wanted);
}

/** Returns null for a record of `<topic>.later` that the cell's nodes pass by. */
function toTask({ log, task, group, offset }: UncommittedPartition, record: TaskRecord): TaskRecord | null {
  return log.name === task.topic ? record : DueRecord.of(record, task.topic, group, LATER_FROM + offset.partition);
}
