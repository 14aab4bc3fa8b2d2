/**
 * A decision is the key of its record in `<topic>.later`. No release lets a producer choose a key there, but older ones
 * copy every header that they do not know. So nobody can make a decision by writing to the task's topic.
 */
import { type Decision, decisionIn } from "../core/protocol/decisions.ts";
import { readableTextOf } from "../support/utf8.ts";
import { objectIn } from "../support/values.ts";

const END = "}".charCodeAt(0);

export function decisionKey(decision: Decision, group: string): string {
  return `${group} decision ${JSON.stringify(decision)}`;
}

/** Returns null unless the key is that of a decision of this group. */
export function decisionInKey(key: Uint8Array | null, group: string): Decision | null {
  if (key?.at(-1) !== END) return null;
  const [text, start] = [readableTextOf(key), `${group} decision `];
  return text.startsWith(start) ? decisionIn(objectIn(text.slice(start.length))) : null;
}
