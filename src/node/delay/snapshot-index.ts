/**
 * Indexes the entries of partition 0 of `<topic>.later` while its owner does not answer. It does what the next
 * owner will do: it loads the snapshot (`snapshot-format.ts`), and reads on from there. That fetches about 18 bytes for
 * each entry, where a read of the partition fetches every payload.
 */
import type { CellScope } from "../../tasks/records/redrive.ts";
import { computeFingerprint } from "../../backends/task-log/partition-follower.ts";
import { backgroundReader, type NamedLog, partBefore } from "../../backends/task-log/partition-reader.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { parseEntry } from "../unresolved/entry-records.ts";
import { EntryTable, hashEntryKey } from "../unresolved/entry-table.ts";
import {
  describeHashing,
  type EntryLocations,
  type UnresolvedTaskIndexOptions,
} from "../unresolved/unresolved-task-index.ts";
import type { HashKey } from "./backlogs.ts";
import { DelayedTasks } from "./delayed-tasks.ts";
import { isSnapshotPointer } from "./snapshot-format.ts";
import { readSnapshot } from "./snapshot-loader.ts";
import { labelOf } from "./waiting-index.ts";

export interface SnapshotSource extends CellScope, Pick<UnresolvedTaskIndexOptions, "storedId" | "hashOf"> {
  readonly later: NamedLog;
  readonly hashKey: HashKey;
  /** From the owner's stored progress. */
  readonly pointer: unknown;
}

/** The entries of the partition, up to the record `lastRead`. */
export interface SnapshotIndex extends Pick<EntryLocations, "lastRead"> {
  readonly table: EntryTable;
}

/** Returns null if the snapshot cannot be used. @throws VouchError if the partition cannot be read at the moment */
export async function loadSnapshotIndex(source: SnapshotSource): Promise<SnapshotIndex | null> {
  const { later, group, pointer, storedId, hashOf } = source;
  const ends = await later.topic.ends();
  // Only a topic without `order` has hashes of keys. They are in a table that is not needed here.
  const labels = [source.hashKey, undefined].map((hashKey) => labelOf(group, ends, describeHashing(source), hashKey));
  if (!isSnapshotPointer(pointer) || !labels.includes(pointer.label)) return null;
  const loaded = await readSnapshot(later, pointer, ends);
  if (typeof loaded === "string") return null;
  const table = new EntryTable();
  // Each table takes its columns from the front.
  for (const each of [new DelayedTasks(), table]) each.load(loaded.columns);

  const take = (record: TaskRecord): void => {
    const entry = parseEntry(record, source);
    if (entry === null) return table.remove(table.deletedBy(record));
    const [hi, lo] = hashOf(storedId(entry.taskId));
    table.add({ offset: record.offset, kind: entry.kind, flags: 0, hi, lo, keyHash: hashEntryKey(record) });
  };
  let last: TaskRecord | undefined;
  for (let position = pointer.from; position < ends.logEnd;) {
    const part = loaded.responses.get(position) ?? (await backgroundReader(later, WAITING_PARTITION).read(position));
    for (last of partBefore(ends.logEnd, part).records) take(last);
    position = part.next;
  }
  if (last === undefined) return null;
  return {
    table,
    lastRead: { offset: last.offset, fingerprint: computeFingerprint(last) },
  };
}
