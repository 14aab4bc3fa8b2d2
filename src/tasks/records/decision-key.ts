/**
 * Writes and reads the Kafka key of a decision record. A decision is an operator's rerun, close, cancel or reschedule
 * of a task, and is stored as a record in `<topic>.later`, with the key `<group> decision <JSON>`.
 *
 * The decision is in the key, and not in a header, for security. Older releases copy unknown headers from a task's
 * record to `<topic>.later`, so a producer could forge a header there. No release lets a producer choose the key.
 */
import { type Decision, parseDecision } from "../../core/protocol/decisions.ts";
import { toReadableText } from "../../util/utf8.ts";
import { parseObjectOrEmpty } from "../../util/values.ts";

const CLOSING_BRACE = "}".charCodeAt(0);

export function formatDecisionKey(decision: Decision, group: string): string {
  return `${group} decision ${JSON.stringify(decision)}`;
}

/** Returns null unless the key is that of a decision of this group. */
export function parseDecisionKey(key: Uint8Array | null, group: string): Decision | null {
  if (key?.at(-1) !== CLOSING_BRACE) return null;
  const text = toReadableText(key);
  const start = `${group} decision `;
  return text.startsWith(start) ? parseDecision(parseObjectOrEmpty(text.slice(start.length))) : null;
}
