/** Escapes users' text for a terminal or a log, where it must not move the cursor, begin a line, or reorder text. */

/** Control characters, line separators, marks of writing direction, and halves of surrogate pairs. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Cs}]/gu;
const SHORT: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Writes control characters as JSON does: `\n`, `\u001b`. */
export function escapeText(text: string): string {
  return text.replace(CONTROLS, (found) => SHORT[found] ?? escapeCodeUnits(found));
}

function escapeCodeUnits(text: string): string {
  return text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * `JSON.stringify` leaves some control characters as they are. With them escaped, the text parses to the same value.
 */
export function escapedJson(value: unknown): string {
  return escapeText(JSON.stringify(value));
}

/** Quotes a text that was searched for in vain. It also escapes what a paste can add unseen, such as a no-break space. */
export function quotedSearch(text: string): string {
  return escapedJson(text).replace(/(?! )[\p{Cf}\p{Zs}]/gu, escapeCodeUnits);
}

/** Returns a task id as it is, or as a JSON text if a reader could take it for another id. */
export function idText(id: string): string {
  return escapeText(id) === id && !/^["\s]|\s\s|\s$/.test(id) ? id : escapedJson(id);
}
