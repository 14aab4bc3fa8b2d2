/** Decodes UTF-8 without loss. The usual decoders turn all invalid bytes into one character, so ids could collide. */
import { isUtf8 } from "node:buffer";

/** What the usual decoders put in the place of such bytes. */
export const REPLACEMENT = "\ufffd";

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const SEQUENCE_BYTES_MAX = 4;

/** Returns null if the bytes are not UTF-8. A byte order mark stays in the text. */
export function decodeUtf8Strictly(bytes: Uint8Array): string | null {
  const text = decoder.decode(bytes);
  return text.includes(REPLACEMENT) && !isUtf8(bytes) ? null : text;
}

export function withoutByteOrderMark(text: string): string {
  return text.startsWith("\ufeff") ? text.slice(1) : text;
}

/** Looks only at the byte order mark. */
function isUtf16(bytes: Uint8Array): boolean {
  return (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] === 0xfe && bytes[1] === 0xff);
}

/** For a message about bytes that `decodeUtf8Strictly` refused: "expected UTF-8, got …". */
export function notUtf8(bytes: Uint8Array): string {
  if (isUtf16(bytes)) return "expected UTF-8, got UTF-16";
  const at = utf8Length(bytes);
  const byte = bytes[at]?.toString(16).toUpperCase();
  return `expected UTF-8, got 0x${byte} as byte ${at + 1} (Windows-1252, Latin-1 or binary data?)`;
}

/** Returns how many of the first bytes are UTF-8. */
function utf8Length(bytes: Uint8Array): number {
  let at = 0;
  while (at < bytes.length && sequenceLength(bytes, at) > 0) at += sequenceLength(bytes, at);
  return at;
}

/** Returns the text, with `\xFC` for each byte that is not UTF-8. Only to show or to compare with a known text. */
export function toReadableText(bytes: Uint8Array): string {
  const whole = decodeUtf8Strictly(bytes);
  if (whole !== null) return whole;
  let text = "";
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLength(bytes, at);
    text +=
      length > 0 ? decoder.decode(bytes.subarray(at, at + length)) : `\\x${bytes[at]!.toString(16).toUpperCase()}`;
    at += length || 1;
  }
  return text;
}

/** Returns 0 if no character begins at `at`. */
function sequenceLength(bytes: Uint8Array, at: number): number {
  if (bytes[at]! < 0x80) return 1;
  for (let length = 2; length <= SEQUENCE_BYTES_MAX; length++)
    if (isUtf8(bytes.subarray(at, at + length))) return length;
  return 0;
}
