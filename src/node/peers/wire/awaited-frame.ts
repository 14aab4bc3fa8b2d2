/** Encodes and decodes the frames about the task ids for which clients wait: see `node/operations/waits`. */
import { BodyReader } from "./msgpack/body-reader.ts";
import { BodyWriter } from "./msgpack/body-writer.ts";
import { words32 } from "./fields.ts";
import { CONTROL_BYTES_MAX } from "./limits.ts";
import { protocolError } from "./protocol-error.ts";

/** Nodes of an earlier `PROTOCOL_REVISION` would close the link. */
export const AWAITED_REVISION = 16;
export const AWAITED_HASHES_MAX = 8_192;
const AWAITED = 6;
const WRITTEN = 7;

export interface AwaitedFrame {
  /** "awaited": a client waits for these ids. "written": the journal has acknowledged a row of each. */
  readonly type: "awaited" | "written";
  /** The low word of each id's hash. */
  readonly hashes: Uint32Array;
}

const hashesField = words32(AWAITED_HASHES_MAX);
const writer = new BodyWriter();

/** Returns 0 for the kinds of other frames. */
export function awaitedBytesMax(kind: number): number {
  return kind === AWAITED || kind === WRITTEN ? CONTROL_BYTES_MAX : 0;
}

export function encodeAwaited({ type, hashes }: AwaitedFrame): Uint8Array {
  writer
    .clear()
    .arrayLength(2)
    .number(type === "awaited" ? AWAITED : WRITTEN);
  hashesField.pack(writer, hashes);
  return writer.body.slice();
}

export function decodeAwaited(body: Uint8Array): AwaitedFrame {
  const reader = new BodyReader(body);
  const length = reader.begin();
  if (length !== 2) throw protocolError(`a frame about awaited ids: ${length} elements, expected 2`);
  const kind = reader.number("kind");
  const hashes = hashesField.unpack(reader, "hashes");
  reader.end();
  return { type: kind === AWAITED ? "awaited" : "written", hashes };
}
