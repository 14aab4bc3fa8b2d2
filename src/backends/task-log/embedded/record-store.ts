/**
 * The SQLite file of the embedded task log that holds topics, records, committed positions, and the fences of groups.
 *
 * The fence of a group is the newest group generation in which a member has begun to read. Only commits of that
 * generation are accepted. A member raises the fence in the same transaction that reads the committed positions. So
 * that member sees every older commit that was accepted.
 */

import type { Database } from "bun:sqlite";

import { VouchError } from "../../../util/errors.ts";
import type { AssignedPartition, GroupOffset, PartitionCommit, TaskRecord, TopicDescription } from "../task-log.ts";
import { decodeHeaderList, decodeHeaders } from "./header-codec.ts";
import { limits } from "./limits.ts";
import { all, get, run, SharedDatabase } from "../../sqlite.ts";
import type { PartitionsByTopic } from "../sticky-assignment.ts";

const schemaVersion = 1;
const schema = `
  CREATE TABLE topics (topic_id INTEGER PRIMARY KEY, topic TEXT NOT NULL UNIQUE, partitions INTEGER NOT NULL) STRICT;
  CREATE TABLE partitions (
    partition_id INTEGER PRIMARY KEY,
    topic_id INTEGER NOT NULL REFERENCES topics,
    partition INTEGER NOT NULL,
    log_start INTEGER NOT NULL,
    log_end INTEGER NOT NULL,
    UNIQUE (topic_id, partition)
  ) STRICT;
  CREATE TABLE records (
    partition_id INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    timestamp_ms INTEGER NOT NULL,
    record_key BLOB,
    value BLOB,
    headers BLOB,
    PRIMARY KEY (partition_id, record_offset)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE commits (
    group_id TEXT NOT NULL,
    partition_id INTEGER NOT NULL,
    position INTEGER NOT NULL,
    metadata TEXT NOT NULL,
    PRIMARY KEY (group_id, partition_id)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE fences (group_id TEXT PRIMARY KEY, generation INTEGER NOT NULL) STRICT, WITHOUT ROWID;
`;
/** This table needs no new schema version: older versions of Vouch ignore the table. */
const epochsSchema = `
  CREATE TABLE IF NOT EXISTS epochs (
    partition_id INTEGER NOT NULL,
    first_offset INTEGER NOT NULL,
    epoch INTEGER NOT NULL,
    PRIMARY KEY (partition_id, first_offset)
  ) STRICT, WITHOUT ROWID`;

export interface StoredRecord {
  readonly topic: string;
  readonly partition: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: Uint8Array | null;
  readonly timestampMs: number;
}

/**
 * The records from `first_offset` up to the next entry were written in this log epoch. Records before the first entry
 * have epoch 0.
 */
export interface LogEpoch {
  readonly first_offset: number;
  readonly epoch: number;
}

export interface FetchedRecords {
  readonly logStart: number;
  readonly logEnd: number;
  readonly epochs: readonly LogEpoch[];
  readonly records: readonly TaskRecord[];
  readonly bytes: number;
}

interface PartitionRow {
  readonly partition_id: number;
  readonly log_start: number;
  readonly log_end: number;
}

interface RecordRow {
  readonly record_offset: number;
  readonly timestamp_ms: number;
  readonly record_key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: Uint8Array | null;
}

export class RecordStore {
  readonly #database: SharedDatabase;
  readonly #logEpoch: number;
  /** The ids of the partitions whose current log epoch is known to be stored. */
  readonly #begun = new Set<number>();

  private constructor(database: SharedDatabase, logEpoch: number) {
    this.#database = database;
    this.#logEpoch = logEpoch;
  }

  /**
   * After a possible loss of records, `logEpoch` must be higher than before. Readers then notice that the log has
   * changed.
   */
  static async open(path: string, logEpoch: number): Promise<RecordStore> {
    const database = await SharedDatabase.open(path, { schema, version: schemaVersion });
    await database.write((writer) => writer.run(epochsSchema));
    return new RecordStore(database, logEpoch);
  }

  version(): Promise<number> {
    return this.#database.version();
  }

  close(): void {
    this.#database.close();
  }

  describeTopic(topic: string): Promise<TopicDescription | null> {
    return this.#database.read((database) =>
      get<TopicDescription>(database, "SELECT topic, partitions FROM topics WHERE topic = ?", topic),
    );
  }

  createTopic(topic: string, partitions: number): Promise<void> {
    return this.#database.write((database) => {
      const insert = "INSERT INTO topics (topic, partitions) VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING topic_id";
      const created = get<{ topic_id: number }>(database, insert, topic, partitions);
      if (created === null) return;
      for (let partition = 0; partition < partitions; partition++) {
        const sql = "INSERT INTO partitions (topic_id, partition, log_start, log_end) VALUES (?, ?, 0, 0)";
        run(database, sql, created.topic_id, partition);
      }
    });
  }

  groupFacts(groupId: string): Promise<{ partitionCounts: Map<string, number>; fence: number }> {
    return this.#database.read((database) => ({
      partitionCounts: new Map(
        all<TopicDescription>(database, "SELECT topic, partitions FROM topics").map((row) => [
          row.topic,
          row.partitions,
        ]),
      ),
      fence: selectFence(database, groupId),
    }));
  }

  /**
   * Returns the offset after the last record, and fills `offsets` with that of each. A "durable" append also survives a
   * power cut.
   */
  append(records: readonly StoredRecord[], durable = false, offsets?: number[]): Promise<number> {
    const write = (database: Database): number => {
      let next = -1;
      const insert =
        "INSERT INTO records (partition_id, record_offset, timestamp_ms, record_key, value, headers) VALUES (?, ?, ?, ?, ?, ?)";
      const ends = new Map<string, { partitionId: number; end: number }>();
      for (const [index, record] of records.entries()) {
        const name = `${record.topic}#${record.partition}`;
        let end = ends.get(name);
        if (end === undefined) {
          const row = selectPartition(database, record.topic, record.partition);
          if (row === null) throw missingPartition(record.topic, record.partition);
          end = { partitionId: row.partition_id, end: row.log_end };
          ends.set(name, end);
          this.#beginEpoch(database, row);
        }
        const { timestampMs, key, value, headers } = record;
        run(database, insert, end.partitionId, end.end, timestampMs, key, value, headers);
        if (offsets !== undefined) offsets[index] = end.end;
        next = ++end.end;
      }
      for (const { partitionId, end } of ends.values())
        run(database, "UPDATE partitions SET log_end = ? WHERE partition_id = ?", end, partitionId);
      return next;
    };
    return this.#database.write(write, { durable });
  }

  /**
   * Records where the current log epoch begins in the partition, if it is new there. The transaction may still be
   * rolled back, so only a later append, which finds the row, adds the partition to `#begun`.
   */
  #beginEpoch(database: Database, { partition_id, log_end }: PartitionRow): void {
    if (this.#begun.has(partition_id)) return;
    const last = selectEpochs(database, partition_id).at(-1)?.epoch ?? 0;
    if (last < this.#logEpoch)
      run(database, "INSERT OR REPLACE INTO epochs VALUES (?, ?, ?)", partition_id, log_end, this.#logEpoch);
    else this.#begun.add(partition_id);
  }

  /** Returns records of one log epoch. A record larger than `bytesMax` is returned alone. */
  fetch(topic: string, partition: number, position: number, bytesMax: number): Promise<FetchedRecords | null> {
    return this.#database.read((database) => {
      const row = selectPartition(database, topic, partition);
      if (row === null) return null;
      const epochs = selectEpochs(database, row.partition_id);
      const found = { logStart: row.log_start, logEnd: row.log_end, epochs, records: [] as TaskRecord[], bytes: 0 };
      // Records below the log end never change, so the two reads need no common transaction.
      if (position < row.log_start || position >= row.log_end) return found;
      const epochEnd = epochs.find(({ first_offset }) => first_offset > position)?.first_offset ?? row.log_end;
      const rows = database
        .query<RecordRow, [number, number, number]>(
          "SELECT record_offset, timestamp_ms, record_key, value, headers FROM records" +
            " WHERE partition_id = ? AND record_offset >= ? AND record_offset < ? ORDER BY record_offset",
        )
        .iterate(row.partition_id, position, Math.min(epochEnd, position + limits.recordsPerBatchMax));
      for (const stored of rows) {
        const bytes = (stored.record_key?.length ?? 0) + (stored.value?.length ?? 0) + (stored.headers?.length ?? 0);
        if (found.bytes + bytes > bytesMax && found.records.length > 0) break;
        found.bytes += bytes;
        found.records.push(toTaskRecord(stored));
      }
      return found;
    });
  }

  ends(topic: string, partition: number): Promise<Pick<FetchedRecords, "logStart" | "logEnd"> | null> {
    return this.#database.read((database) => {
      const row = selectPartition(database, topic, partition);
      return row === null ? null : { logStart: row.log_start, logEnd: row.log_end };
    });
  }

  /** After this call, commits of older generations are refused. */
  beginGeneration(groupId: string, generation: number, assigned: PartitionsByTopic): Promise<AssignedPartition[]> {
    return this.#database.write((database) => {
      const raise = `INSERT INTO fences (group_id, generation) VALUES (?, ?)
        ON CONFLICT DO UPDATE SET generation = excluded.generation WHERE generation < excluded.generation`;
      run(database, raise, groupId, generation);
      return [...assigned].flatMap(([topic, numbers]) =>
        selectCommitted(database, groupId, topic).flatMap((row) =>
          numbers.includes(row.partition) ? { topic, ...row } : [],
        ),
      );
    });
  }

  /** Returns false, and commits nothing, unless `generation` is the group's fence. */
  commit(groupId: string, generation: number, commits: readonly PartitionCommit[]): Promise<boolean> {
    return this.#database.write(
      (database) => {
        if (selectFence(database, groupId) !== generation) return false;
        const put = `INSERT INTO commits (group_id, partition_id, position, metadata) VALUES (?, ?, ?, ?)
          ON CONFLICT DO UPDATE SET position = excluded.position, metadata = excluded.metadata`;
        for (const commit of commits) {
          const row = selectPartition(database, commit.topic, commit.partition);
          if (row === null) throw missingPartition(commit.topic, commit.partition);
          run(database, put, groupId, row.partition_id, commit.position, commit.metadata);
        }
        return true;
      },
      { giveUpAfterMs: limits.commitGiveUpMs },
    );
  }

  groupOffsets(groupId: string, topic: string): Promise<GroupOffset[]> {
    return this.#database.read((database) => selectCommitted(database, groupId, topic));
  }

  groupCommits(groupId: string): Promise<PartitionCommit[]> {
    const sql = `SELECT topic, partition, position, metadata
      FROM commits JOIN partitions USING (partition_id) JOIN topics USING (topic_id) WHERE group_id = ?`;
    return this.#database.read((database) => all(database, sql, groupId));
  }
}

function selectFence(database: Database, groupId: string): number {
  const sql = "SELECT generation FROM fences WHERE group_id = ?";
  return get<{ generation: number }>(database, sql, groupId)?.generation ?? 0;
}

function selectEpochs(database: Database, partitionId: number): LogEpoch[] {
  const sql = "SELECT first_offset, epoch FROM epochs WHERE partition_id = ? ORDER BY first_offset";
  return all(database, sql, partitionId);
}

function selectPartition(database: Database, topic: string, partition: number): PartitionRow | null {
  const sql = `SELECT partition_id, log_start, log_end FROM topics JOIN partitions USING (topic_id)
    WHERE topic = ? AND partition = ?`;
  return get(database, sql, topic, partition);
}

function selectCommitted(database: Database, groupId: string, topic: string): GroupOffset[] {
  const sql = `SELECT partition, position AS committed, IFNULL(metadata, '') AS metadata,
      log_start AS logStart, log_end AS logEnd
    FROM topics JOIN partitions USING (topic_id)
    LEFT JOIN commits ON commits.partition_id = partitions.partition_id AND commits.group_id = ?
    WHERE topic = ? ORDER BY partition`;
  return all(database, sql, groupId, topic);
}

function missingPartition(topic: string, partition: number): VouchError {
  return new VouchError("task-log", `topic ${topic} has no partition ${partition}`);
}

const noHeaders = (): readonly [] => [];

function toTaskRecord({ headers, ...row }: RecordRow): TaskRecord {
  return {
    offset: row.record_offset,
    key: row.record_key,
    value: row.value,
    headers: decodeHeaders(headers),
    headerList: headers === null ? noHeaders : () => decodeHeaderList(headers),
    timestampMs: row.timestamp_ms,
  };
}
