/** What the lists of `GET /list` share: their cursors, and the budget of a page. */
import { VouchError } from "../../../util/errors.ts";
import { escapedJson } from "../../../util/escape.ts";

/** A page stops reading after this many bytes, or after `PAGE_MS`. */
export const PAGE_BYTES = 2 * 1024 * 1024;
export const PAGE_MS = 1_000;

/**
 * A point in the order of a list. It stays valid while tasks come and go, and means the same on every node. The empty
 * cursor lies before the first task.
 */
export type Cursor = readonly number[];

/** Compares element by element. A cursor comes before any longer one that begins with it. */
export function compare(a: Cursor, b: Cursor): number {
  for (let i = 0; i < a.length && i < b.length; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

export function cursorText(cursor: Cursor): string {
  return cursor.join(".");
}

export function parseCursor(text: string): Cursor {
  if (/^(\d{1,16}(\.\d{1,16}){1,2})?$/.test(text)) return text === "" ? [] : text.split(".").map(Number);
  throw new VouchError("usage", `from: expected \`next\` of an earlier page, got ${escapedJson(text)}`);
}
