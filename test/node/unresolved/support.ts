import { checkedHeader } from "../../../src/tasks/records/checked-header.ts";
import { toWaitingRecord } from "../../../src/tasks/records/later.ts";
import { buildDeadLetter } from "../../../src/tasks/records/dead-letter.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";

/**
 * The requeued record that a node writes for `orders:0:offset`. Without `checkedTo`, it is as release b037386 wrote it.
 */
export function buildRequeuedRecord(
  taskId: string,
  offset: number,
  dueAtMs: number,
  checkedTo?: number,
  dedupEpoch = 0,
): OutgoingRecord {
  const headers = { "task-id": Buffer.from(taskId) };
  const record = { offset, key: null, value: Buffer.from(JSON.stringify(taskId)), headers, timestampMs: Date.now() };
  const letter = buildDeadLetter({
    record,
    topic: "orders",
    partition: 0,
    taskId,
    reason: "later",
    attempts: 1,
    error: null,
    conflict: null,
    dedupEpoch,
    group: "vouch",
    parked: null,
    keepsTime: true,
    ...(checkedTo === undefined ? {} : { checked: checkedHeader(dedupEpoch, checkedTo) }),
  });
  return toWaitingRecord(record, letter, { dueAtMs });
}
