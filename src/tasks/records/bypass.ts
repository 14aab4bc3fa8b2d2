/**
 * The two records of an urgent task that bypasses a backlog (R32a). `src/node/delay/bypass.ts` writes them.
 *
 * 1. The **placeholder** is the task's ordinary record, say `mails:0:50000`, with the header `vouch-bypassed`. That
 *    names the one consumer group which skips it. Every other reader takes it for the task. It also keeps the payload
 *    for the task's story, the search by key and a replay, because `<topic>.later` is compacted.
 * 2. The record that runs lies in a due partition of `<topic>.later`, in the format of a requeued record.
 *
 * The origin of the second is made up: `mails:0:700000000050000`. With the true one, it would wait until the cell has
 * passed that offset (J13), and so would each retry, cancel and rerun. The cell knows the send by the made-up position
 * alone. `storedOffset` tells whoever needs the record itself where it is.
 */
import { type OutgoingRecord, type TaskRecord, toHeaderList } from "../../backends/task-log/task-log.ts";
import { buildDeadLetter, DeadLetterHeader, listHeaders } from "./dead-letter.ts";
import { BYPASSED_HEADER, findHeader, isPlainRecord, readHeaderText } from "./headers.ts";
import { DueRecord, toWaitingRecord } from "./later.ts";
import type { CellScope } from "./redrive.ts";

/** The made-up offsets of replays begin where these end. */
export const BYPASS_OFFSETS_FROM = 7e14;
const OFFSET_COUNT = 1e14;

export interface BypassingTask extends CellScope {
  readonly topic: string;
  /** Where the placeholder is. */
  readonly partition: number;
  readonly offset: number;
  readonly duePartition: number;
  readonly taskId: string;
  /** See `DueRecord.renewal`. */
  readonly renewal: number | undefined;
}

/** The header names the topic too, because a program may copy the record into another one. */
export function toPlaceholder(record: OutgoingRecord, topic: string, group: string): OutgoingRecord {
  return { ...record, headers: [...toHeaderList(record.headers), [BYPASSED_HEADER, `${topic} ${group}`]] };
}

export function isPlaceholder(record: TaskRecord, topic: string, group: string): boolean {
  return !isPlainRecord(record) && readHeaderText(record.headers, BYPASSED_HEADER) === `${topic} ${group}`;
}

/** Returns the task that a placeholder stands for, and any other record as it is. */
export function asSent(record: TaskRecord): TaskRecord {
  if (isPlainRecord(record) || findHeader(record.headers, BYPASSED_HEADER) === undefined) return record;
  const list = listHeaders(record).filter(([name]) => name !== BYPASSED_HEADER);
  const { [BYPASSED_HEADER]: _, ...headers } = record.headers;
  const { offset, timestampMs, key, value } = record;
  return { offset, timestampMs, key, value, headers, headerList: () => list };
}

/**
 * The result has no `vouch-checked`: no leader has seen the task yet, so it is compared with the dedup window, like any
 * new record.
 */
export function toBypassRecord(sent: TaskRecord, task: BypassingTask, nowMs: number): OutgoingRecord {
  const { timestampMs, key, value, headers } = sent;
  const record = { offset: bypassOffset(task.offset), timestampMs, key, value, headers };
  // A requeued record is built from a dead letter, with which it shares most headers. Nothing has failed here.
  const unused = { reason: "later", attempts: 0, error: null, conflict: null, parked: null, keepsTime: false };
  const deadLetter = buildDeadLetter({ ...task, ...unused, record });
  const waiting = toWaitingRecord(record, deadLetter, { dueAtMs: Math.floor(nowMs), renewal: task.renewal });
  return { ...waiting, partition: task.duePartition };
}

/** True for what `toBypassRecord` has made. The task's further records have waited, or are an operator's decisions. */
export function isBypassRecord(record: TaskRecord | null): record is DueRecord {
  if (!(record instanceof DueRecord) || storedOffset(record.origin.offset) === record.origin.offset) return false;
  return record.decision === null && findHeader(record.laterHeaders, DeadLetterHeader.ends) === undefined;
}

export function bypassOffset(placeholderOffset: number): number {
  return BYPASS_OFFSETS_FROM + placeholderOffset;
}

/** Returns the offset at which the topic has the record of this origin. */
export function storedOffset(originOffset: number): number {
  const offset = originOffset - BYPASS_OFFSETS_FROM;
  return offset >= 0 && offset < OFFSET_COUNT ? offset : originOffset;
}
