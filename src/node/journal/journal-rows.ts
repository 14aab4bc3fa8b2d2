/**
 * Translates between the rows in the journal, which have their topic's name, and the rows of the core, which have its
 * number. `Journal` and its helpers use it for all rows that they write or read.
 *
 * A row records how one task ended. Rows are stored in columns, with two numbers per task in `hashes`. A note has
 * further details of a row for operators, such as the follow-up tasks that its handler sent.
 */
import { toIncarnation, type PartitionId, partitionOf, topicIndexOf } from "../../core/protocol/identity.ts";
import type { JournalEntry, JournalRows } from "../../core/protocol/rows.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { hashedTaskId } from "../../tasks/records/task-id.ts";
import { LazyRows, type NamedRows } from "./format/journal-columns.ts";
import type { DecodedRecord } from "./format/journal-record.ts";
import type { BatchHasher } from "../hashing/batch-hasher.ts";
import { HASHED_SUFFIX } from "./journal-topic.ts";
import type { PartitionNames } from "../topics/partition-names.ts";
import { followUpId } from "../../tasks/records/follow-up.ts";
import { noteAt, packNotes, truncateNotes } from "./format/journal-notes.ts";
import type { NotedSend, RowNote } from "../../core/protocol/runs.ts";

export interface RowTranslatorOptions {
  /** `hashing` identifies how this node hashes task ids. Each journal record has its writer's. */
  readonly head: { readonly hashing: string };
  readonly names: PartitionNames;
  readonly hasher: BatchHasher;
  /** Returns the task id for a dead or parked record that has none of its own. Its dead letter has the same id. */
  readonly idAt: (topic: string, partition: number, offset: number) => string;
  readonly takeNotes?: (rows: JournalRows) => ReadonlyMap<number, RowNote> | null;
  /** Returns the present generation of the topic with this number. */
  readonly generationOf?: (topicIndex: number) => number;
}

export class RowTranslator {
  /** The topics that this node did not know when it read rows about them. */
  readonly skipped = new Set<string>();
  readonly #options: RowTranslatorOptions;

  constructor(options: RowTranslatorOptions) {
    this.#options = options;
  }

  /** Returns the topic's number, or null for a topic that this node does not know. */
  topicOf(name: string): number | null {
    const partitionId = this.#options.names.idOf(name, 0);
    if (partitionId === null) this.skipped.add(name);
    return partitionId === null ? null : topicIndexOf(partitionId);
  }

  /** False if the rows' topic was created again after they were written. */
  isOfPresentGeneration({ topic, topicGeneration = 1 }: NamedRows): boolean {
    const { names, generationOf } = this.#options;
    return topicGeneration >= (generationOf?.(names.topics.indexOf(topic)) ?? 1);
  }

  /** Like `toNamedRows`, for tasks that have just ended: adds what only operators need. Notes are handed out once. */
  withDetails(rows: JournalRows): NamedRows {
    const notes = this.#options.takeNotes?.(rows);
    const topicGeneration = this.#options.generationOf?.(topicIndexOf(rows.partitionId)) ?? 1;
    const named = notes ? { ...this.toNamedRows(rows), notes: packNotes(notes) } : this.toNamedRows(rows);
    return topicGeneration > 1 ? { ...named, topicGeneration } : named;
  }

  /** Returns the rows as the journal stores them. A null id becomes the id that is made from the record's position. */
  toNamedRows(rows: JournalRows): NamedRows {
    const { partitionId, ids } = rows;
    const { names, hasher, idAt } = this.#options;
    const topic = names.topicOf(partitionId);
    const partition = partitionOf(partitionId);
    if (!ids.includes(null)) return { ...rows, topic, partition, ids: ids as readonly string[] };
    const hashes = rows.hashes.slice();
    const named = ids.map((id, i) => {
      if (id !== null) return id;
      const idFromPosition = idAt(topic, partition, offsetAt(rows.offsets, i));
      hashes.set(hasher.taskIdPair(topicIndexOf(partitionId), idFromPosition), 2 * i);
      return idFromPosition;
    });
    return { ...rows, topic, partition, hashes, ids: named };
  }

  /** Converts a journal record for the core. Leaves out rows of unknown topics. */
  toEntry(offset: number, record: DecodedRecord): JournalEntry {
    const { atMs, boot, node, formerOffset } = record;
    const writer = boot === undefined ? {} : { writer: toIncarnation(node, boot) };
    const former = formerOffset === undefined ? {} : { formerOffset };
    const rows = record.rows.flatMap((some) => this.#toCoreRows(some, record));
    const plainRows = record.rows.flatMap(({ topic, partition, hashes, offsets, ends, agoMs }) => {
      const partitionId = hashes.length === 0 ? this.#options.names.idOf(topic, partition) : null;
      return partitionId === null ? [] : { partitionId, offsets, ends, agoMs };
    });
    return { offset, atMs, rows, ...(plainRows.length > 0 && { plainRows }), ...writer, ...former };
  }

  #toCoreRows(rows: NamedRows, { hashing }: DecodedRecord): JournalRows[] {
    const { names, hasher, head } = this.#options;
    const partitionId = names.idOf(rows.topic, rows.partition);
    if (partitionId === null) this.skipped.add(rows.topic);
    if (partitionId === null || rows.hashes.length === 0) return [];
    if (hashing === head.hashing) return [new CoreRows(partitionId, rows)];
    // The writer hashed in another way than this node, so hash the ids again.
    const ids = head.hashing.endsWith(HASHED_SUFFIX) ? rows.ids.map(hashedTaskId) : rows.ids;
    const hashes = Uint32Array.from(ids.flatMap((id) => [...hasher.taskIdPair(topicIndexOf(partitionId), id)]));
    return [new CoreRows(partitionId, { ...rows, hashes, ids })];
  }
}

class CoreRows extends LazyRows implements JournalRows {
  readonly partitionId: PartitionId;

  constructor(partitionId: PartitionId, rows: NamedRows) {
    super(rows, () => rows.ids);
    this.partitionId = partitionId;
  }
}

/** Only the mark stays that follow-ups are missing, because a replay relies on it (J17). */
export function withoutNotes(rows: NamedRows): NamedRows {
  if (rows.notes === undefined) return rows;
  const [notes] = truncateNotes([rows.notes], 0);
  return { ...rows, notes: notes!.length > 0 ? notes : undefined };
}

/** Returns the note of row `i`. A follow-up task that the note stores by name gets its task id. */
export function readRowNote({ group, hashing }: DecodedRecord, rows: NamedRows, i: number): RowNote | undefined {
  const withId = ([topic, stored, name]: NotedSend): NotedSend => {
    if (name === undefined) return [topic, stored];
    const id = followUpId({ topic: rows.topic, id: rows.ids[i] ?? "" }, null, group, name);
    return [topic, hashing.endsWith(HASHED_SUFFIX) ? hashedTaskId(id) : id];
  };
  const note = noteAt(rows.notes, i);
  return note?.sent === undefined ? note : { ...note, sent: note.sent.map(withId) };
}
