/** Builds the records that nodes write to partition 0 of `<topic>.later`, to fill it faster than tasks can be sent. */
import { checkedHeader } from "../../src/tasks/records/checked-header.ts";
import { buildDeadLetter } from "../../src/tasks/records/dead-letter.ts";
import { toWaitingRecord } from "../../src/tasks/records/later.ts";
import type { OutgoingRecord } from "../../src/backends/task-log/task-log.ts";

export interface WaitingTask {
  readonly topic: string;
  readonly group: string;
  /** The task has the id `task-<n>`, and came from this offset of partition 0. */
  readonly n: number;
  readonly dueAtMs: number;
  readonly valueBytes: number;
  readonly key?: string | undefined;
}

export function waitingRecord({ topic, group, n, dueAtMs, valueBytes, key }: WaitingTask): OutgoingRecord {
  const taskId = `task-${n}`;
  const record = {
    offset: n,
    key: key === undefined ? null : Buffer.from(key),
    value: Buffer.from(`{"n":${n}}`.padEnd(valueBytes)),
    headers: { "task-id": Buffer.from(taskId), "run-at": Buffer.from(String(dueAtMs)) },
    timestampMs: Date.now(),
  };
  const copy = buildDeadLetter({
    record,
    topic,
    group,
    taskId,
    partition: 0,
    reason: "later",
    attempts: 0,
    dedupEpoch: 0,
    checked: checkedHeader(0, 0),
    keepsTime: true,
    parked: null,
    error: null,
    conflict: null,
  });
  return toWaitingRecord(record, copy, { dueAtMs });
}
