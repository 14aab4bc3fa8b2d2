/** Shows a Kafka key on one line, in a form that the search by key accepts (`src/node/operations/search/typed-key.ts`). */
import type { ShownBytes } from "../api/failures.ts";
import type { SampleKey } from "../api/task-search.ts";
import { escapeText, idText } from "../../util/escape.ts";

/** A key that is cut ends with "…", and cannot be searched for in that form. */
export function keyText(key: ShownBytes): string {
  const cut = isCut(key) ? "…" : "";
  if (key.encoding === "base64") return `${key.text}${cut} (base64)`;
  return key.text === "" ? '""' : idText(key.text) + cut;
}

/** The key in a line of a list, with the gap after it; "" if there is none to show. */
export function keyColumn(key: ShownBytes | null | undefined): string {
  return key ? `key ${keyText(key)}  ` : "";
}

export function isCut(key: ShownBytes): boolean {
  return bytesOf(key).length < key.bytes;
}

/** Reads a key as a signed big-endian integer. Returns null unless it has 4 or 8 bytes. */
export function integerOfKey(key: Uint8Array): bigint | null {
  const view = new DataView(key.buffer, key.byteOffset, key.length);
  return key.length === 8 ? view.getBigInt64(0) : key.length === 4 ? BigInt(view.getInt32(0)) : null;
}

/** One sentence for each topic, for a search that has found nothing. */
export function sampleKeyLines(samples: readonly SampleKey[]): string[] {
  return [...new Set(samples.map(({ topic }) => topic))].map((topic) => {
    const keys = samples.flatMap((each) => (each.topic === topic && each.key !== null ? sampleText(each.key) : []));
    return keys.length === 0
      ? `Recent tasks of ${topic} have no key.`
      : `Keys of ${topic} look like: ${keys.join(", ")}`;
  });
}

/** As `keyText`, but it shows a JSON string and a binary integer as their producer thinks of them. */
function sampleText(key: ShownBytes): string {
  const isText = key.encoding === "utf8" && escapeText(key.text) === key.text;
  if (isText) return /^".*"$/.test(key.text) && !isCut(key) ? key.text : keyText(key);
  const integer = integerOfKey(bytesOf(key));
  return integer === null ? keyText(key) : `${integer} (${8 * key.bytes}-bit integer)`;
}

function bytesOf({ text, encoding }: ShownBytes): Uint8Array {
  return encoding === "base64"
    ? Uint8Array.from(atob(text), (char) => char.charCodeAt(0))
    : new TextEncoder().encode(text);
}
