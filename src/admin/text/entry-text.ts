/** Describes a delayed, dead or parked task of which the journal has no row. */
import type { OpenTask } from "../api/failures.ts";
import { storedRecordText } from "./task-text.ts";
import { timeText } from "./words.ts";

export function entryText({ kind, origin, dueAt, waitsForKey }: OpenTask): string {
  if (kind !== "delayed") return storedRecordText({ state: kind, position: origin });
  const until = waitsForKey || dueAt === null ? "for its key" : `until ${timeText(dueAt)}`;
  return `later: its record from ${origin} waits ${until}`;
}
