/** Reads a snapshot of the index (`snapshot-format.ts`) from partition 0 of `<topic>.later`, and checks it. */
import { type NamedLog, PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { WAITING_PARTITION } from "../../tasks/records/later.ts";
import type { LogEnds, LogPart } from "../../backends/task-log/task-log.ts";
import { describeError } from "../../util/errors.ts";
import { garbage } from "../../util/garbage.ts";
import { allocateColumn } from "../offsets/offset-table.ts";
import { yieldToEventLoop } from "../../util/waiting.ts";
import { computeDigest, nameInSnapshot, type SnapshotPointer, unpackPart } from "./snapshot-format.ts";

export const SNAPSHOT_READ_BYTES_MAX = 4 * 1024 * 1024;
/** Beyond so many, the responses are fetched twice. */
const RESPONSES_KEPT_MAX = 8;

export interface LoadedSnapshot {
  readonly columns: Uint8Array<ArrayBuffer>[];
  /** The first responses, by position. The reader of the partition begins at `from` too, and can use them again. */
  readonly responses: Map<number, LogPart>;
}

/** False if the snapshot has expired, or the log has lost it. */
export async function isSnapshotStored(log: NamedLog, { id, beginAt }: SnapshotPointer): Promise<boolean> {
  const [record] = (await waitingReader(log).read(beginAt, 1)).records;
  return record?.offset === beginAt && nameInSnapshot(record, id) === "begin";
}

/**
 * Returns the snapshot, or why it cannot be used.
 * @throws VouchError if the partition cannot be read at the moment
 */
export async function readSnapshot(
  log: NamedLog,
  pointer: SnapshotPointer,
  { logStart, logEnd }: LogEnds,
): Promise<LoadedSnapshot | string> {
  const { id, first, from, endAt, lengths, digest } = pointer;
  if (first < logStart || endAt >= logEnd) return "the partition has lost records since";
  // No column takes more than 8 bytes for an offset.
  if (lengths.some((length) => length > 8 * from)) return "it is damaged";
  const readAhead = (position: number): Promise<LogPart> => {
    const part = waitingReader(log).read(position, SNAPSHOT_READ_BYTES_MAX);
    part.catch(() => undefined); // nobody awaits it if the snapshot turns out to be useless
    return part;
  };
  const isStored = isSnapshotStored(log, pointer);
  let ahead = readAhead(from);
  if (!(await isStored)) return "it has expired";
  const columns = lengths.map(allocateColumn);
  const responses = new Map<number, LogPart>();
  for (let position = from; position < endAt;) {
    const part = await ahead;
    const { records, next } = part;
    if (next === position) break;
    if (responses.size < RESPONSES_KEPT_MAX) responses.set(position, part);
    if (next < endAt) ahead = readAhead(next);
    // Lets that request leave before the parts take the CPU. Besides, the embedded log reads synchronously.
    await yieldToEventLoop();
    try {
      for (const record of records) unpackPart(record, id, columns);
    } catch (error) {
      return `it is damaged: ${describeError(error)}`;
    }
    position = next;
    garbage.fetched(records.length, SNAPSHOT_READ_BYTES_MAX);
  }
  return computeDigest(columns, from) === digest ? { columns, responses } : "it is damaged or incomplete";
}

export function waitingReader(log: NamedLog): PartitionReader {
  return new PartitionReader(log, WAITING_PARTITION, { mayEndEarly: true });
}
