/** Shortens a payload for a list. */
import type { ShownBytes } from "../../api/failures.ts";
import { isCut } from "../../text/key-text.ts";
import { withoutEscapes } from "../../text/payload-text.ts";
import { counted } from "../../text/words.ts";

/** A string, which the end of the text may cut, or a sign of JSON, or white space. */
const TOKENS = /"(?:[^"\\]|\\.?)*"?|[{}[\],:]|\s+/g;
/** Without its quotes, such a string cannot be taken for several fields. */
const PLAIN_STRING = /^"[^"\\·,{}[\]]+"$/;

/**
 * A JSON object loses its outer braces and most quotes: `{"to":"jo","cents":[1,2]}` becomes `to: jo · cents: [1, 2]`.
 * The text is not parsed, because it may be cut, and parsing would round large numbers. Other text is kept.
 */
export function previewText(preview: ShownBytes): string {
  const { encoding, bytes } = preview;
  if (encoding === "base64") return `binary, ${counted(bytes, "byte")}`;
  const text = withoutEscapes(preview.text);
  return (/^\s*\{\s*"/.test(text) ? fieldsText(text) : text) + (isCut(preview) ? "…" : "");
}

function fieldsText(json: string): string {
  let depth = 0;
  return json.replace(TOKENS, (token) => {
    if (token === "{" || token === "[") return depth++ === 0 ? "" : token;
    if (token === "}" || token === "]") return --depth === 0 ? "" : token;
    if (token === ",") return depth === 1 ? " · " : ", ";
    if (token === ":") return ": ";
    return PLAIN_STRING.test(token) ? token.slice(1, -1) : token.trim();
  });
}
