/** Makes a payload readable, for the dashboard and the command line. */

/** An escaped character, or a run of `\uXXXX`: a character outside the basic plane takes two. */
const ESCAPES = /(?:\\u[\da-fA-F]{4})+|\\./g;
/** What a reader would not see, or would take for a part of the JSON. */
const STAYS_ESCAPED = /(?! )[\p{C}\p{Z}"\\]/u;

/**
 * Python's and PHP's encoders write "Köln" as `"K\u00f6ln"`. The result is JSON with the same value. The text is not
 * parsed, because it may be cut. Other text than JSON is kept.
 */
export function withoutEscapes(text: string): string {
  if (!/^\s*[{["]/.test(text)) return text;
  return text.replace(ESCAPES, (found) => {
    if (found.length < 6) return found;
    let at = 0;
    return (JSON.parse(`"${found}"`) as string).replace(/[^]/gu, (character) => {
      const escape = found.slice(at, (at += 6 * character.length));
      return STAYS_ESCAPED.test(character) ? escape : character;
    });
  });
}
