/** Reads the whole journal for `vouch recover`, because a topic's first and last rows can be anywhere in it. */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { type NamedLog, PartitionReader } from "../../backends/task-log/partition-reader.ts";
import type { NamedRows } from "../../node/journal/format/journal-columns.ts";
import { type DecodedRecord, readJournalRecord } from "../../node/journal/format/journal-record.ts";
import { unpackRecords } from "../../node/journal/format/journal-snapshot.ts";
import { EndedRecords } from "./ended-records.ts";
import type { JournalSummary, TopicFacts } from "./facts.ts";

export interface SummaryOptions {
  readonly group: string;
  readonly dedupEpoch: number;
  readonly tasks: readonly TaskType[];
  /** Their topics and `.later` topics, as Kafka has them now. */
  readonly topics: ReadonlyMap<string, TopicFacts>;
  /** Is called after each read, with how much of the journal has been read. */
  readonly onRead?: (percent: number) => void;
}

const UUID = /^[0-9a-f]{32}$/;

export function emptySummary(): JournalSummary {
  return { topics: new Set(), generations: new Map(), recreated: new Set(), calls: new Map(), ended: new Map() };
}

/** @throws VouchError if the journal cannot be read, or a later release has written to it */
export async function summarizeJournal(journal: NamedLog, options: SummaryOptions): Promise<JournalSummary> {
  const builder = new SummaryBuilder(options);
  const { logStart, logEnd } = await journal.topic.ends();
  for await (const { records, next } of new PartitionReader(journal).readRange(logStart, logEnd)) {
    for (const { offset, value } of records) {
      const record = readJournalRecord(value);
      if (record?.group === options.group) builder.add(offset, record);
    }
    options.onRead?.(Math.floor((100 * (next - logStart)) / (logEnd - logStart)));
  }
  return builder.summary;
}

class SummaryBuilder {
  readonly summary = emptySummary();
  readonly #options: SummaryOptions;
  readonly #tasks: ReadonlyMap<string, TaskType>;
  #hasMetDedupEpoch = false;
  /** By node and topic: the topic id that the node's rows mean (`identity-stamps.ts`). */
  readonly #meantIds = new Map<string, string>();

  constructor(options: SummaryOptions) {
    this.#options = options;
    this.#tasks = new Map(options.tasks.map((task) => [task.topic, task]));
  }

  add(offset: number, record: DecodedRecord): void {
    const { identity, list, node, snapshot, atMs } = record;
    const [uuid = "", topicId = list?.topicId ?? "", ids = [], location = ""] = identity ?? [];
    if (location !== "") this.summary.location = location;
    if (UUID.test(uuid)) this.summary.uuid = uuid;
    if (topicId !== "") this.summary.topicId = topicId;
    this.summary.dedupEpoch = Math.max(this.summary.dedupEpoch ?? 0, record.dedupEpoch);
    this.summary.end = { end: offset + 1, atMs };
    if (record.dedupEpoch === this.#options.dedupEpoch && !this.#hasMetDedupEpoch) {
      this.#hasMetDedupEpoch = true;
      if (offset > 0) this.summary.sinceMs = atMs;
    }
    for (const [topic, id] of ids) this.#meantIds.set(`${node}/${topic}`, id);
    for (const rows of this.#rowsOf(record)) {
      this.#noteTopic(rows);
      this.#compareIds(rows, node);
      this.#noteEnds(rows, atMs, node);
    }
    // Nothing says which topic id the old rows in a snapshot mean.
    if (snapshot !== undefined && "records" in snapshot)
      for (const [, value] of unpackRecords(snapshot.records) ?? []) {
        const old = readJournalRecord(value);
        for (const rows of this.#rowsOf(old)) {
          this.#noteTopic(rows);
          this.#noteEnds(rows, old!.atMs, null);
        }
      }
  }

  #rowsOf(record: DecodedRecord | null): readonly NamedRows[] {
    return record?.dedupEpoch === this.#options.dedupEpoch ? record.rows : [];
  }

  #noteTopic({ topic, partition, offsets, topicGeneration = 1 }: NamedRows): void {
    this.summary.topics.add(topic);
    const { generations } = this.summary;
    if (topicGeneration > (generations.get(topic) ?? 1)) generations.set(topic, topicGeneration);
    if (isUserDefined(this.#tasks.get(topic) ?? {}) || partition >= LATER_FROM) return;
    const calls = this.summary.calls.getOrInsert(`${topic}#${partition}`, []);
    for (let i = 0; i < offsets.count; i++) calls.push(offsetAt(offsets, i));
  }

  #compareIds({ topic, partition }: NamedRows, node: string): void {
    const [meant, found] = [this.#meantIds.get(`${node}/${topic}`), this.#options.topics.get(topic)?.id];
    if (partition >= LATER_FROM || !meant || found === undefined) return;
    if (meant === found) this.summary.recreated.delete(topic);
    else this.summary.recreated.add(topic);
  }

  /** Rows about an earlier topic of that name would skip tasks. `node` is null if its stamps say nothing about them. */
  #noteEnds(rows: NamedRows, atMs: number, node: string | null): void {
    const { topic, partition } = rows;
    const task = this.#tasks.get(topic);
    const isLater = partition >= LATER_FROM;
    if (task === undefined || !(isLater || isUserDefined(task))) return;
    const name = isLater ? task.laterTopic : topic;
    const found = this.#options.topics.get(name);
    const offset = found?.partitions[isLater ? partition - LATER_FROM : partition];
    const meantId = (node !== null && this.#meantIds.get(`${node}/${name}`)) || null;
    if (offset?.committed !== null || (meantId !== null && meantId !== found!.id)) return;
    const ended = this.summary.ended.getOrInsertComputed(
      `${topic}#${partition}`,
      () => new EndedRecords(offset.logEnd),
    );
    ended.add(rows, atMs, meantId !== null);
  }
}
