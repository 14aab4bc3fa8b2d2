/** Reads the whole journal for `vouch recover`, because a topic's last row can be anywhere in it. */
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { type NamedLog, PartitionReader } from "../../task-log/partition-reader.ts";
import { type DecodedRecord, readJournalRecord } from "../../wire/journal-record.ts";
import { unpackRecords } from "../../wire/journal-snapshot.ts";
import type { JournalSummary } from "./facts.ts";

export interface SummaryOptions {
  readonly group: string;
  readonly dedupEpoch: number;
  /** The dead-letter topics whose records are calls of `onFailed`. */
  readonly callTopics: ReadonlySet<string>;
}

export const EMPTY_SUMMARY: JournalSummary = { topics: new Set(), calls: new Map() };

const UUID = /^[0-9a-f]{32}$/;

/** @throws VouchError if the journal cannot be read, or a later release has written to it */
export async function summarizeJournal(journal: NamedLog, options: SummaryOptions): Promise<JournalSummary> {
  const topics = new Set<string>();
  const calls = new Map<string, number[]>();
  const newest: { uuid?: string; topicId?: string; dedupEpoch?: number; newestMs?: number } = {};
  const addRows = (record: DecodedRecord | null): void => {
    if (record?.dedupEpoch !== options.dedupEpoch) return;
    for (const { topic, partition, offsets } of record.rows) {
      topics.add(topic);
      if (!options.callTopics.has(topic) || partition >= LATER_FROM) continue;
      const list = calls.getOrInsert(`${topic}#${partition}`, []);
      for (let i = 0; i < offsets.count; i++) list.push(offsetAt(offsets, i));
    }
  };
  const { logStart, logEnd } = await journal.topic.ends();
  for await (const { records } of new PartitionReader(journal).readRange(logStart, logEnd))
    for (const { value } of records) {
      const record = readJournalRecord(value);
      if (record?.group !== options.group) continue;
      const { identity: [uuid = "", topicId = record.list?.topicId ?? ""] = [], snapshot } = record;
      if (UUID.test(uuid)) newest.uuid = uuid;
      if (topicId !== "") newest.topicId = topicId;
      newest.dedupEpoch = Math.max(newest.dedupEpoch ?? 0, record.dedupEpoch);
      newest.newestMs = record.atMs;
      addRows(record);
      if (snapshot !== undefined && "records" in snapshot)
        for (const [, old] of unpackRecords(snapshot.records) ?? []) addRows(readJournalRecord(old));
    }
  return { ...newest, topics, calls };
}
