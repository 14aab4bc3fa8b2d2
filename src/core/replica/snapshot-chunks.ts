/**
 * Splits a node's replica (watermarks and grant table) into chunks that fit into a frame, for a transfer to another
 * node. Deltas are sent between the chunks, and a node can apply a delta only if it has the watermarks. So the
 * watermarks come first (the head), and then the entries (the body).
 */
import { estimateBytesMax, FrameBudget } from "../protocol/message-size.ts";
import type { StateChunkMessage } from "../protocol/messages.ts";
import type { Replica } from "./replica.ts";
import type { Limits } from "../protocol/settings.ts";
import { Inflights } from "./inflights.ts";

export type SnapshotChunk = Pick<StateChunkMessage, "first" | "last" | "watermarks" | "rows">;

const NOTHING: SnapshotChunk = { first: false, last: false, watermarks: [], rows: [] };
const CHUNKS_IN_FLIGHT = 4;
/** Room for the fields of the message around a chunk. */
const FRAME_BYTES = 512;

/** Returns the chunks with the watermarks. All of them must be sent before the next delta. */
export function watermarkChunks(replica: Replica, { frameBytesMax }: Limits): SnapshotChunk[] {
  const parts: SnapshotChunk[] = [];
  const rows = replica.watermarkRows();
  do {
    const first = parts.length === 0;
    const room = new FrameBudget(frameBytesMax - FRAME_BYTES);
    parts.push({ ...NOTHING, first, watermarks: room.take(rows) });
  } while (rows.length > 0);
  return parts;
}

/** Yields the chunks with the entries. Each is read from the table only when it is asked for. The last one is empty. */
export function* entryChunks(replica: Replica, limits: Limits): Generator<SnapshotChunk, void, undefined> {
  const bytesMax = Math.min(limits.frameBytesMax, limits.inflightBytesMax / CHUNKS_IN_FLIGHT) - FRAME_BYTES;
  for (const partitionId of replica.table.partitions.keys()) {
    let rows = replica.table.exportRows(partitionId, 0, bytesMax);
    while (rows !== null) {
      yield { ...NOTHING, rows: [rows] };
      rows = replica.table.exportRows(partitionId, rows.offsets.at(-1)! + 1, bytesMax);
    }
  }
  yield { ...NOTHING, last: true };
}

/**
 * Sends this node's grant table and watermarks to a newly elected leader, which merges them with those of the other
 * members (R4). `leader-link.ts` calls it for each "state-request", so the leader sets the pace.
 */
export class SnapshotSender {
  readonly #parts: Iterator<SnapshotChunk, void>;
  readonly #inflights: Inflights;

  constructor(replica: Replica, limits: Limits) {
    this.#parts = wholeState(replica, limits);
    this.#inflights = new Inflights(limits.inflightBytesMax);
  }

  /** Returns the chunks that may be sent now. `taken`: how many the leader has received so far. */
  takeDueChunks(taken: number): SnapshotChunk[] {
    this.#inflights.taken(taken);
    const due: SnapshotChunk[] = [];
    while (this.#inflights.hasRoom) {
      const part = this.#parts.next().value;
      if (part === undefined) break;
      this.#inflights.sent(estimateBytesMax(part));
      due.push(part);
    }
    return due;
  }
}

function* wholeState(replica: Replica, limits: Limits): Generator<SnapshotChunk, void, undefined> {
  yield* watermarkChunks(replica, limits);
  yield* entryChunks(replica, limits);
}
