/** Encodes and decodes the frames with which two nodes compare their wall clocks. */
import { BodyReader } from "./msgpack/body-reader.ts";
import { BodyWriter } from "./msgpack/body-writer.ts";
import { integer, list, record, text } from "./fields.ts";
import { NODE_ID_LENGTH_MAX } from "./limits.ts";
import { protocolError } from "./protocol-error.ts";

const ASK = 4;
const RESPONSE = 5;
const BYTES_MAX = 65_536;
export const READINGS_MAX = 128;

/** The wall clock of a node shows a time between these two, in milliseconds since 1970. */
export interface ClockReading {
  readonly node: string;
  readonly lowMs: number;
  readonly highMs: number;
}

export type ClockFrame =
  { readonly type: "ask" } | { readonly type: "answer"; readonly readings: readonly ClockReading[] };

const time = integer(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
const readings = list(
  record<ClockReading>(
    { node: text(NODE_ID_LENGTH_MAX, /^[^/\s]+$/), lowMs: time, highMs: time },
    ({ lowMs, highMs }) => (lowMs <= highMs ? null : `a time from ${lowMs} to ${highMs}`),
  ),
  READINGS_MAX,
);
const writer = new BodyWriter();

/** Returns 0 for the kinds of other frames. */
export function clockBytesMax(kind: number): number {
  return kind === ASK || kind === RESPONSE ? BYTES_MAX : 0;
}

export function encodeClock(frame: ClockFrame): Uint8Array {
  writer
    .clear()
    .arrayLength(2)
    .number(frame.type === "ask" ? ASK : RESPONSE);
  readings.pack(writer, frame.type === "ask" ? [] : frame.readings);
  return writer.body.slice();
}

export function decodeClock(body: Uint8Array): ClockFrame {
  const reader = new BodyReader(body);
  const length = reader.begin();
  if (length !== 2) throw protocolError(`a frame about clocks: ${length} elements, expected 2`);
  const kind = reader.number("kind");
  const clocks = readings.unpack(reader, "clocks");
  reader.end();
  return kind === ASK ? { type: "ask" } : { type: "answer", readings: clocks };
}
