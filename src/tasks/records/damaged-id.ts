/**
 * Recognises task ids that were made from a missing, a rounded or a wrongly decoded value. Different tasks would share
 * such an id, and all but the first would be dropped as duplicates. For example, `order-${payload.id}` gives
 * "order-undefined" for every payload without an id. `task-id.ts` calls these tests, and makes such a record invalid.
 */
import { isUtf8 } from "node:buffer";
import { REPLACEMENT } from "../../util/utf8.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

const MISSING = "was made from a missing value";

/**
 * Matches one word followed by a missing value, as in `order-null`. Random ids do not match: they mix digits and cases.
 */
const WORD_AND_NOTHING = /^(?:[A-Z]?[a-z]*|[A-Z]*)[-_:/.#| ](?:undefined|null|NaN)$/;
const OBJECT = /\[object [A-Z]\w*\]/;
/** `null` is not listed, because it is an ordinary value for one column of a composite id. */
const MISSING_WORDS = /(?<![A-Za-z])(?:undefined|NaN|Invalid Date)(?![A-Za-z])/g;
/** Matches ids without a variable part: `shop-order-null`, or `order-` (`join` writes a missing part as nothing). */
const FIXED_TEXT_ONLY = /^(?:[a-z]+[-_:/|])+null$|^[a-z]{0,10}[-:/|]+$/;
/** A quick first test. Most ids contain none of these pieces, and need no closer look. */
const SUSPECT = /undefined|null|[NI[+\ufffd]|[-:/|]$/;
/** A JavaScript number keeps every number of up to 15 digits. */
const EXACT_DIGITS = 15;
const LONG_NUMBERS = /\d[\d.]{15,}(?:e\+\d+)?|\d(?:\.\d+)?e\+\d+/g;

/** Examines an id that a producer wrote into a header or a key. Returns what is wrong with it, or null. */
export function findDamageInGivenId(id: string): string | null {
  return id.includes("[") && OBJECT.test(id) ? MISSING : null;
}

/**
 * True for ids like `order-null`. If a producer wrote the id, this only causes a warning, because the producer may have
 * meant it, as in `dev-null`.
 */
export function mayLackValue(id: string): boolean {
  return (id.endsWith("ned") || id.endsWith("ull") || id.endsWith("NaN")) && WORD_AND_NOTHING.test(id);
}

/**
 * Examines an id that the user's `taskId` function computed from `record`. Returns what is wrong with it, or null. A
 * suspicious word or number is accepted if the record contains the same text: then the function has only copied it.
 */
export function findDamageInComputedId(id: string, record: TaskRecord): string | null {
  if (!SUSPECT.test(id) && !hasLongNumber(id)) return null;
  return (
    findDamageInGivenId(id) ??
    findMissingPart(id, record) ??
    findRoundedNumber(id, record) ??
    findReplacedBytes(id, record)
  );
}

/**
 * This is a loop because a regular expression is several times slower on an id with many short numbers, like a UUID.
 */
function hasLongNumber(id: string): boolean {
  let run = 0;
  for (let at = 0; at < id.length && run <= EXACT_DIGITS; at++) {
    const code = id.charCodeAt(at);
    run = (code >= 0x30 && code <= 0x39) || code === 0x2e ? run + 1 : 0;
  }
  return run > EXACT_DIGITS;
}

function findMissingPart(id: string, record: TaskRecord): string | null {
  const words = FIXED_TEXT_ONLY.test(id) || mayLackValue(id) ? [id] : id.match(MISSING_WORDS);
  if (words === null) return null;
  const parts = recordParts(record).map((part) => part.toString("latin1"));
  const isMadeUp = (word: string): boolean => !parts.some((part) => occursIn(part, word));
  return words.some((word) => isMadeUp(word) && !(word === "NaN" && mayBeBase64(id))) ? MISSING : null;
}

/**
 * Whether `word` occurs in `part`, which is the record's key, its value or a header. A piece of a longer word does not
 * count: "order-created" in the record does not explain the id "order-", and a date does not explain the id "-".
 */
function occursIn(part: string, word: string): boolean {
  const text = RegExp.escape(word);
  if (!/[a-z]/i.test(word)) return new RegExp(`^${text}$|[:,[]\\s*"${text}"`).test(part);
  const end = /[a-z]$/i.test(word) ? "(?![A-Za-z])" : "(?![A-Za-z\\d])";
  // The function may have put the record's text in lower case.
  return new RegExp(`(?<![A-Za-z])${text}${end}`, word === word.toLowerCase() ? "i" : "").test(part);
}

/** About one in a few million Base64 hashes contains `NaN` between two non-letters by chance. Such an id is fine. */
function mayBeBase64(id: string): boolean {
  const rest = id.replaceAll("NaN", "");
  return id.length >= 16 && /[a-z]/.test(rest) && /[A-Z]/.test(rest.slice(1));
}

/** Finds a number in the id that JavaScript has rounded: the record has other digits that parse to the same number. */
function findRoundedNumber(id: string, record: TaskRecord): string | null {
  for (const printed of id.match(LONG_NUMBERS) ?? []) {
    const value = Number(printed);
    if (!isLossyPrint(printed, value)) continue;
    const alike = recordParts(record)
      .flatMap((part) => part.toString("latin1").match(LONG_NUMBERS) ?? [])
      .filter((source) => Number(source) === value);
    if (alike.length > 0 && alike.every((source) => significantDigits(source) !== significantDigits(printed)))
      return `was made from ${alike[0]}, which a number cannot hold exactly; read these digits as a text`;
  }
  return null;
}

/** True if JavaScript prints `value` as `printed`, and other numbers may round to `value`. */
function isLossyPrint(printed: string, value: number): boolean {
  if (!Number.isFinite(value) || Number.isSafeInteger(value)) return false;
  return printed === String(value) || (Number.isInteger(value) && printed === String(BigInt(value)));
}

function significantDigits(number: string): string {
  return number.replaceAll(/e.*|\./g, "").replaceAll(/^0+|0+$/g, "");
}

/** Finds U+FFFD in the id that the record does not contain. A decoder has put it in place of invalid bytes. */
function findReplacedBytes(id: string, record: TaskRecord): string | null {
  if (!id.includes(REPLACEMENT)) return null;
  const hasIt = (part: Buffer): boolean => isUtf8(part) && /\ufffd|\\ufffd/i.test(part.toString());
  if (recordParts(record).some(hasIt)) return null;
  return "was made from bytes that are not UTF-8; return the bytes, or decode them with their own encoding";
}

function recordParts({ key, value, headers }: TaskRecord): Buffer[] {
  return [key, value, ...Object.values(headers)].flatMap((bytes) => (bytes === null ? [] : [Buffer.from(bytes)]));
}
