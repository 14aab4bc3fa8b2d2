/**
 * Computes the state from the end of the log, for a process that starts. It searches backwards for the newest complete
 * snapshot, so the time does not depend on the size of the topic.
 *
 * A snapshot is the state "as of offset X", and lands later than X. For example, a node has applied all records below
 * 900, and its snapshot gets the offsets 903 and 905. A reader takes that state, and applies all records from 900 on.
 */
import { rangesBackwards } from "../../task-log/partition-reader.ts";
import type { LogEnds, DirectTopic } from "../../task-log/task-log.ts";
import { VouchError } from "../../../util/errors.ts";
import { type CellState, decodeState, emptyState } from "./state.ts";
import { addPiece, decodeStep, type Unfinished } from "./steps.ts";

const FIRST_LOOK_RECORDS = 64;
const READ_BYTES_MAX = 1024 * 1024;

export interface CopiedRecord {
  readonly offset: number;
  readonly value: Buffer;
}

export interface Replay {
  readonly state: CellState;
  /** What is still to be applied to `state`, up to the log's end. */
  readonly records: readonly CopiedRecord[];
}

/** Returns null if the log has lost its beginning, and has no snapshot to replace it. */
export async function findReplay(topic: DirectTopic, ends: LogEnds): Promise<Replay | null> {
  let records: CopiedRecord[] = [];
  for (const { from, to } of rangesBackwards(ends, FIRST_LOOK_RECORDS)) {
    records = (await readRange(topic, from, to)).concat(records);
    const state = findSnapshot(records, from);
    if (state !== null) return { state, records: records.filter(({ offset }) => offset >= state.next) };
  }
  return ends.logStart === 0 ? { state: emptyState(), records } : null;
}

/** `PartitionReader` would skip what the retention has deleted meanwhile, and the state needs every record. */
async function readRange(topic: DirectTopic, from: number, to: number): Promise<CopiedRecord[]> {
  const copies: CopiedRecord[] = [];
  for (let position = from; position < to;) {
    const { records, next } = await topic.read(position, 0, READ_BYTES_MAX);
    if (next <= position)
      throw new VouchError("unavailable", `the coordinator's topic has no record at offset ${position} any more`);
    for (const { offset, value } of records) if (offset < to) copies.push({ offset, value: Buffer.from(value ?? []) });
    position = next;
  }
  return copies;
}

/** The last complete snapshot that needs no record below `from`. */
function findSnapshot(records: readonly CopiedRecord[], from: number): CellState | null {
  const unfinished: Unfinished[] = [];
  let newest: string | null = null;
  for (const { offset, value } of records) {
    const step = value.includes('"snapshot"') ? decodeStep(value.toString(), offset) : null;
    if (step?.type === "snapshot" && step.after[0] >= from && step.after[0] <= offset)
      newest = addPiece(unfinished, step, offset) ?? newest;
  }
  return newest === null ? null : decodeState(newest);
}
