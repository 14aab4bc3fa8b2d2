/**
 * Splits the state into parts. Deltas are sent between the parts, and a node can apply a delta only if it knows the
 * watermarks. So the watermarks come first.
 */
import { Room } from "../protocol/message-size.ts";
import type { StateChunkMessage, TableRows } from "../protocol/messages.ts";
import type { Replica } from "./replica.ts";
import type { Limits } from "../protocol/settings.ts";

export type SnapshotChunk = Pick<StateChunkMessage, "first" | "last" | "watermarks" | "rows">;

const NOTHING: SnapshotChunk = { first: false, last: false, watermarks: [], rows: [] };
const CHUNKS_IN_FLIGHT = 4;
const FRAME_BYTES = 512;

/** All these parts must be sent before the next delta. */
export function headOf(replica: Replica, { frameBytesMax }: Limits): SnapshotChunk[] {
  const parts: SnapshotChunk[] = [];
  const rows = replica.watermarkRows();
  do {
    const first = parts.length === 0;
    const room = new Room(frameBytesMax - FRAME_BYTES);
    parts.push({ ...NOTHING, first, watermarks: room.take(rows) });
  } while (rows.length > 0);
  return parts;
}

/** The last part is empty and marks the end. */
export function* bodyOf(replica: Replica, limits: Limits): Generator<SnapshotChunk, void, undefined> {
  const bytesMax = Math.min(limits.frameBytesMax, limits.inflightBytesMax / CHUNKS_IN_FLIGHT) - FRAME_BYTES;
  for (const partitionId of replica.table.partitions.keys()) {
    for (const rows of rowsOf(replica, partitionId, bytesMax)) yield { ...NOTHING, rows: [rows] };
  }
  yield { ...NOTHING, last: true };
}

function* rowsOf(replica: Replica, partitionId: number, bytesMax: number): Generator<TableRows, void, undefined> {
  for (let from = 0; ;) {
    const rows = replica.table.rows(partitionId, from, bytesMax);
    if (rows === null) return;
    from = rows.offsets.at(-1)! + 1;
    yield rows;
  }
}
