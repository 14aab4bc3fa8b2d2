/**
 * Opens the data folder of a cell whose nodes are all stopped, so that `vouch task` and `vouch history` work without a
 * node. It reads a temporary copy, because SQLite may write to a file on opening it, for example to recover after a
 * kill.
 */
import { chmodSync, constants, copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  listCellFiles,
  readStoredRecords,
  type StoredRecords,
} from "../../backends/coordinator/embedded/stored-records.ts";
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import type { HistoryPage, HistoryQuery } from "../../admin/api/history.ts";
import { codeOf, describeError, VouchError } from "../../util/errors.ts";
import { openEmbeddedTaskLog } from "../../backends/task-log/embedded/embedded-task-log.ts";
import { RECORDS_FILE, storedNames } from "../../backends/task-log/embedded/stored-names.ts";
import type { NamedLog } from "../../backends/task-log/partition-reader.ts";
import { type DirectTopic, type TaskLog, TASKS_POOL } from "../../backends/task-log/task-log.ts";
import { readJournalRecord } from "../../node/journal/format/journal-record.ts";
import { JournalSearch } from "../../node/journal/journal-search.ts";
import { isRunning } from "../../node/membership/process-identity.ts";
import { refuseNewerCommits } from "../../node/start-guards/stored-data.ts";
import { PartitionNames } from "../../node/topics/partition-names.ts";

export interface StoredCell extends StoredRecords, AsyncDisposable {
  readonly folder: string;
  readonly log: TaskLog;
  readonly logOf: (name: string) => NamedLog;
  /** Every topic of the log. */
  readonly logTopics: readonly string[];
  /** The cell's consumer group; "" if no group has a commit of this cell. */
  readonly group: string;
  /** null if the cell has written none: early 0.1.0 had no journal. */
  readonly journal: { readonly topic: DirectTopic; readonly search: JournalSearch } | null;
}

/**
 * Returns null if the folder has no such cell, or a node of it may run.
 * @param cell undefined: the only cell of the folder, or else "default"
 */
export async function openStoredCell(folder: string, cell: string | undefined): Promise<StoredCell | null> {
  const files = listCellFiles(folder);
  const file = cell === undefined && files.size === 1 ? [...files.values()][0] : files.get(cell ?? "default");
  if (file === undefined) return null;
  const copy = mkdtempSync(join(tmpdir(), "vouch-read-"));
  await using opened = new AsyncDisposableStack();
  try {
    copyDatabase(folder, copy, file);
    const records = await readStoredRecords(join(copy, file));
    if (records.members.some(({ process }) => isRunning(process) !== false)) return null;
    copyDatabase(folder, copy, RECORDS_FILE);
    const log = opened.adopt(openEmbeddedTaskLog({ directory: copy }), (each) => each.close());
    const contents = await findGroupAndJournal(log, copy, records);
    const held = opened.move();
    const logOf = (name: string): NamedLog => ({ name, topic: log.journal(name, TASKS_POOL) });
    return { ...records, ...contents, folder, log, logOf, [Symbol.asyncDispose]: () => held.disposeAsync() };
  } catch (error) {
    throw new VouchError("data-dir", `${folder} cannot be read: ${describeError(error).replaceAll(copy, folder)}`);
  } finally {
    // Files that are open stay readable after their deletion. So no copy is left behind, however this process ends.
    rmSync(copy, { recursive: true, force: true });
  }
}

export async function storedHistory({ topics, journal }: StoredCell, question: HistoryQuery): Promise<HistoryPage> {
  return { topics, ...(journal === null ? { tasks: [], next: null } : await journal.search.page(question)) };
}

function copyDatabase(from: string, to: string, name: string): void {
  for (const file of [name, `${name}-wal`]) {
    try {
      copyFileSync(join(from, file), join(to, file), constants.COPYFILE_FICLONE);
      chmodSync(join(to, file), 0o600);
    } catch (error) {
      // The write-ahead log may be missing: it normally exists only while a program has the database open.
      if (file === name || codeOf(error) !== "ENOENT") throw error;
    }
  }
}

/**
 * Finds the cell's consumer group and its journal, since several cells can share a log. The group is the one whose
 * commit metadata has the cell's UUID. The journal is the topic whose first record is a journal record of that group.
 */
async function findGroupAndJournal(
  log: TaskLog,
  copy: string,
  { clusterUuid, listed, deadLetterTopics }: StoredRecords,
): Promise<Pick<StoredCell, "logTopics" | "group" | "journal">> {
  const admin = log.admin();
  await admin.describeTopic("");
  const { topics: logTopics, groups } = storedNames(copy);
  let group = "";
  for (const name of groups) {
    const commits = await admin.groupCommits(name);
    refuseNewerCommits(commits);
    if (commits.some(({ metadata, position }) => parseMetadata(metadata, position)?.clusterUuid === clusterUuid))
      group = name;
  }
  const names = new PartitionNames(listed);
  names.deadLetterTopics = deadLetterTopics;
  const deadLetterTopicAt = (topic: string, kind: string, atMs: number): string => {
    const name = names.deadLetterTopicAt(topic, kind, atMs) ?? (kind === "later" ? "" : `${topic}.${kind}`);
    return logTopics.includes(name) ? name : "";
  };
  for (const name of logTopics) {
    const topic = log.journal(name);
    const [first] = (await topic.read((await topic.ends()).logStart, 0)).records;
    if (first === undefined || readJournalRecord(first.value)?.group !== group) continue;
    return { logTopics, group, journal: { topic, search: new JournalSearch({ topic, group, deadLetterTopicAt }) } };
  }
  return { logTopics, group, journal: null };
}
