/**
 * Parses a node's JSON for display. Its sentences are also written for terminals and logs, so their times are in UTC.
 * They get the browser's time zone here, so that no view can mix the two, and a plain word for "later".
 */
import { plainOutcome } from "../../text/words.ts";
import { inLocalTime } from "../format.ts";

/** The fields that hold a sentence of Vouch, or a list of them. */
const SENTENCES = new Set([
  "text",
  "sentence",
  "advice",
  "detail",
  "waits",
  "waitsFor",
  "searched",
  "notes",
  "troubles",
]);

export function parseAnswer<Answer>(json: string): Answer {
  return JSON.parse(json, function (this: object, name: string, value: unknown): unknown {
    if (!SENTENCES.has(name) || isUsersText(this)) return value;
    return Array.isArray(value) ? value.map(localized) : localized(value);
  }) as Answer;
}

/** The `text` of a key or a payload, of a handler's progress, or of its log line. */
function isUsersText(parent: object): boolean {
  return "encoding" in parent || "fraction" in parent || ("level" in parent && "at" in parent);
}

function localized(value: unknown): unknown {
  return typeof value === "string" ? inLocalTime(plainOutcome(value)) : value;
}
