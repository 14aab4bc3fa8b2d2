/**
 * What becomes of each key of a definition that `createHandler` serves. The node has a definition of its own,
 * `httpTasks`, and never sees the service's. So a key that nobody applied would be lost without a word.
 */
import { createHash } from "node:crypto";
import { isObject } from "../../util/values.ts";
import type { TaskDefinition } from "../definition/define.ts";

/**
 * - "applied": the service applies it.
 * - "compared": the node applies it. Each POST carries the node's value, and the service runs no task while it differs.
 * - "refused": it belongs into the node's definition alone.
 */
export const SERVICE_KEYS: Readonly<Record<keyof TaskDefinition, "applied" | "compared" | "refused">> = {
  topic: "applied",
  setup: "applied",
  close: "applied",
  decode: "applied",
  schema: "applied",
  execute: "applied",
  onError: "applied",
  handlerTimeoutMs: "applied",
  checkTimeoutMs: "applied",
  check: "compared",
  onUnknown: "compared",
  filter: "compared",
  taskId: "compared",
  order: "compared",
  limits: "compared",
  coalesce: "compared",
  schedules: "compared",
  onFailed: "refused",
  onConflict: "refused",
  retry: "refused",
  concurrency: "refused",
  abortGraceMs: "refused",
  effectSettleMs: "refused",
  dedupWindowMs: "refused",
  initialPartitions: "refused",
  allowCompaction: "refused",
  allowExpiry: "refused",
  startAt: "refused",
  deadTopic: "refused",
  parkedTopic: "refused",
  laterTopic: "refused",
};

/** The compared keys that a definition states, each with a short text that is equal for equal values. */
export type Fingerprints = Readonly<Record<string, string>>;

export function fingerprintKeys(definition: Partial<Record<keyof TaskDefinition, unknown>>): Fingerprints {
  const fingerprints: Record<string, string> = {};
  for (const [key, use] of Object.entries(SERVICE_KEYS)) {
    const value: unknown = Reflect.get(definition, key);
    if (use === "compared" && value !== undefined) fingerprints[key] = fingerprint(value);
  }
  return fingerprints;
}

/** Two processes cannot compare their functions, so all functions count as equal. */
function fingerprint(value: unknown): string {
  if (typeof value === "function") return "function";
  if (!isObject(value)) return String(value);
  const json = JSON.stringify(value, (_, inner: unknown) => {
    if (typeof inner === "bigint") return String(inner);
    return isObject(inner) ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1))) : inner;
  });
  return createHash("sha256").update(json).digest("hex").slice(0, 16);
}
