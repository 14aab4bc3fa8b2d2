/** Turns what an operator has typed into a test for Kafka keys. A key is bytes, and not every key can be typed. */
import { integerOfKey } from "../../../admin/text/key-text.ts";

/**
 * Matches a key that is:
 * - the text itself, or what `keyText` shows as this text: `"a\u001b"`, `""` or `/wE= (base64)`;
 * - the text as a JSON string, with its quotes, as JSON serializers and Kafka Connect write it;
 * - the number that the text names, as Java's LongSerializer and IntegerSerializer write it: `1001`, or
 *   `1001 (64-bit integer)`.
 *
 * The result takes null for a record without a key, which never matches.
 */
export function keyMatcher(typed: string): (key: Uint8Array | null) => boolean {
  const base64 = /^([A-Za-z\d+/]+={0,2}) \(base64\)$/.exec(typed)?.[1];
  const wanted = [
    Buffer.from(typed),
    base64 === undefined ? Buffer.from(unquoted(typed)) : Buffer.from(base64, "base64"),
    Buffer.from(JSON.stringify(typed)),
    ...asIntegers(typed.replace(/ \((32|64)-bit integer\)$/, "")),
  ];
  return (key) => key !== null && wanted.some((each) => each.length === key.length && each.equals(key));
}

function asIntegers(typed: string): Buffer[] {
  if (!/^-?\d{1,19}$/.test(typed)) return [];
  const long = Buffer.alloc(8);
  long.writeBigInt64BE(BigInt.asIntN(64, BigInt(typed)));
  // This leaves out a width that the number does not fit, and a text such as "007".
  return [long, long.subarray(4)].filter((bytes) => String(integerOfKey(bytes)) === typed);
}

function unquoted(typed: string): string {
  try {
    return typed.startsWith('"') ? (JSON.parse(typed) as string) : typed;
  } catch {
    return typed;
  }
}
