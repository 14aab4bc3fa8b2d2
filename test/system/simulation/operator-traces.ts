/** Turns what an operator's actions have stored in the coordinator and in the journal into history events. */
import type { PausesRecord } from "../../../src/backends/coordinator/pauses-record.ts";
import { findDecidedRecord, isDecisionRow } from "../../../src/core/protocol/decisions.ts";
import { endName, JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import { isLater, toPartitionId } from "../../../src/core/protocol/identity.ts";
import { offsetAt } from "../../../src/core/protocol/offsets.ts";
import { decodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { keyOf, type RecordPosition } from "./checkers/checker.ts";
import type { HistoryEvent } from "./history.ts";
import { FIRST_TOPIC, partitionOf, shortId } from "./partition-numbers.ts";

/** If the coordinator has lost the record of a topic's pause, that counts as a resume with an empty `by`. */
export function pauseChanges(before: PausesRecord, now: PausesRecord, at: number): HistoryEvent[] {
  const lost = before.topics.filter(({ topic }) => !now.topics.some((change) => change.topic === topic));
  const added = now.topics.filter(({ number }) => !before.topics.some((change) => change.number === number));
  return [
    ...lost.map(({ topic }) => ({ type: "pause", at, topic, action: "resume", by: "" }) as const),
    ...added.map(({ topic, action, by }) => ({ type: "pause", at, topic, action, by }) as const),
    ...limitChanges(before, now, at),
  ];
}

function limitChanges(
  { limits: before = [] }: PausesRecord,
  { limits = [] }: PausesRecord,
  at: number,
): HistoryEvent[] {
  const lost = before.filter(({ topic }) => !limits.some((change) => change.topic === topic));
  const added = limits.filter(({ number }) => !before.some((change) => change.number === number));
  return [
    ...lost.map(({ topic }) => ({ type: "limit", at, topic, by: "" }) as const),
    ...added.map((change) => ({ type: "limit", at, ...change }) as const),
  ];
}

/**
 * Returns the events for one journal record. The rows of executed tasks are left out, except in `<topic>.later`.
 * Observers identify a task by its original record, so `origins` maps each reschedule to that record's position.
 */
export function journalEntries(value: Uint8Array, at: number, origins: Map<string, RecordPosition>): HistoryEvent[] {
  const record = decodeJournal(value);
  if (record === null) return [];
  const events: HistoryEvent[] = record.pause === undefined ? [] : [{ type: "pause-entry", at, by: record.pause.by }];
  for (const { topic, partition: number, offsets, ends, ids, decision } of record.rows) {
    const idOf = (partition: number): number => toPartitionId(topic === FIRST_TOPIC ? 0 : 1, partition);
    for (let i = 0; i < offsets.count; i++) {
      const end = ends[i] ?? JournalOutcome.executed;
      if (end === JournalOutcome.executed && !isLater(idOf(number))) continue;
      const position = { partition: partitionOf(idOf(number)), offset: offsetAt(offsets, i) };
      const row = { type: "row", at, ...position, taskId: shortId(ids[i] ?? ""), end: endName(end) } as const;
      if (decision === undefined || !isDecisionRow(end)) events.push(row);
      else {
        const [partition, offset] = findDecidedRecord(decision, idOf(number), position.offset);
        const answered = { partition: partitionOf(idOf(partition)), offset };
        const answers = origins.get(keyOf(answered.partition, offset)) ?? answered;
        if (decision.action === "reschedule") origins.set(keyOf(position.partition, position.offset), answers);
        events.push({ ...row, decision: { action: decision.action, by: decision.by, ...answers } });
      }
    }
  }
  return events;
}
