/**
 * Decodes a text file chunk by chunk, for `vouch produce` and for files with settings. Invalid bytes are an error with
 * a line number. They are never replaced or guessed, because two different task ids could become one.
 */
import { closeSync, openSync, readSync } from "node:fs";

export const NOT_UTF8 = "expected UTF-8, got other bytes (Windows-1252 or Latin-1?)";

/** What is wrong at a line of a text. */
export class LineError extends Error {
  readonly line: number;
  readonly why: string;

  constructor(line: number, why: string) {
    super(`line ${line}: ${why}`);
    this.line = line;
    this.why = why;
  }
}

const HEAD_BYTES = 4;
const SETTINGS_BYTES_MAX = 1_048_576;
const NO_TEXT: readonly (readonly [hex: RegExp, what: string])[] = [
  [/^(fffe0000|0000feff)/, "UTF-32; save it as UTF-8"],
  [/^(504b0304|d0cf11e0)/, "a workbook or a ZIP archive; save the sheet as CSV UTF-8, or unpack the archive"],
  [/^1f8b/, "gzip; unpack it first"],
];

export class TextFileDecoder {
  readonly #named: string;
  /** The bytes that have come while they are too few to show the encoding. */
  #head: Buffer = Buffer.alloc(0);
  /** A decoder does not say where a fault is. So one tries each chunk first, and the other can still look for it. */
  #decoders: readonly TextDecoder[] | null = null;
  /** Both kinds of line end are counted, and the larger count is taken. That is right for LF, CR and CRLF. */
  #lineFeeds = 0;
  #carriageReturns = 0;

  /** `encoding` is for a file that does not show its own. Byte order marks stay in the text. */
  constructor(encoding: string = "utf-8") {
    this.#named = encoding;
  }

  /** `null` ends the file. Yields the text up to a fault, and then throws LineError. */
  *decode(chunk: Buffer | null): Generator<string> {
    const stream = chunk !== null;
    let bytes = chunk ?? Buffer.alloc(0);
    if (this.#decoders === null) {
      bytes = this.#head = Buffer.concat([this.#head, bytes]);
      if (stream && bytes.length < HEAD_BYTES) return;
      const encoding = (detectEncoding(bytes) ?? this.#named) as "utf-8";
      this.#decoders = Array.from({ length: 2 }, () => new TextDecoder(encoding, { fatal: true, ignoreBOM: true }));
    }
    const [ahead, decoder] = this.#decoders as [TextDecoder, TextDecoder];
    try {
      ahead.decode(bytes, { stream });
    } catch {
      yield this.#countLineEnds(textBeforeFault(decoder, bytes));
      const why = decoder.encoding === "utf-8" ? NOT_UTF8 : `expected ${decoder.encoding}, got other bytes`;
      throw new LineError(Math.max(this.#lineFeeds, this.#carriageReturns) + 1, why);
    }
    yield this.#countLineEnds(decoder.decode(bytes, { stream }));
  }

  #countLineEnds(text: string): string {
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) this.#lineFeeds++;
    for (let at = text.indexOf("\r"); at >= 0; at = text.indexOf("\r", at + 1)) this.#carriageReturns++;
    return text;
  }
}

function textBeforeFault(decoder: TextDecoder, bytes: Buffer): string {
  let text = "";
  try {
    for (const at of bytes.keys()) text += decoder.decode(bytes.subarray(at, at + 1), { stream: true });
  } catch {
    // This is the fault.
  }
  return text;
}

/**
 * Returns the encoding that the first bytes show, or null. UTF-16 without a byte order mark is recognised by the zero
 * bytes in its first two characters.
 */
function detectEncoding(bytes: Buffer): string | null {
  const head = bytes.toString("hex", 0, HEAD_BYTES);
  const other = NO_TEXT.find(([start]) => start.test(head));
  if (other !== undefined) throw new LineError(1, `expected text, got ${other[1]}`);
  if (/^(fffe|((?!00)..00){2})/.test(head)) return "utf-16le";
  if (/^(feff|(00(?!00)..){2})/.test(head)) return "utf-16be";
  return head.startsWith("efbbbf") ? "utf-8" : null;
}

/** Reads a small file, in UTF-8 or UTF-16, without its byte order mark. No error shows what is in it. */
export function readSettingsFile(path: string): string {
  const bytes = Buffer.allocUnsafe(SETTINGS_BYTES_MAX + 1);
  const file = openSync(path, "r");
  let length = 0;
  try {
    for (let read = 1; read > 0 && length < bytes.length; length += read)
      read = readSync(file, bytes, length, bytes.length - length, null);
  } finally {
    closeSync(file);
  }
  if (length > SETTINGS_BYTES_MAX) throw new RangeError(`expected at most ${SETTINGS_BYTES_MAX} bytes, got more`);
  const decoder = new TextFileDecoder();
  return [...decoder.decode(bytes.subarray(0, length)), ...decoder.decode(null)].join("").replace(/^\ufeff+/, "");
}
