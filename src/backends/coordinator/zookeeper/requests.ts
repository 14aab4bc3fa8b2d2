/**
 * The types of ZooKeeper's requests and replies, and their translation from the library's errors. A `Reply` always
 * shows whether the request was applied, was not applied, or may have been.
 */
import type { ErrorOnly, Stat } from "node-zookeeper-client";
import { VouchError } from "../../../util/errors.ts";

const REFUSALS = new Map<number, Refusal>([
  [-101, "no-node"],
  [-102, "no-auth"],
  [-103, "bad-version"],
  [-110, "node-exists"],
  [-111, "not-empty"],
]);
/**
 * Error numbers below this one mean that ZooKeeper refused the request. After any other error, the request may have
 * been applied.
 */
const REFUSAL_CODE_MAX = -100;
export const SESSION_EXPIRED = -112;

export type Refusal = "no-node" | "no-auth" | "bad-version" | "node-exists" | "not-empty" | "other";

/**
 * "unknown": the request was sent and may have been applied. "unsent": it was certainly not applied. In a refusal,
 * `operation` is the index of the failed operation of a `multi`, and otherwise -1.
 */
export type Reply<T> =
  | { readonly kind: "ok"; readonly value: T }
  | { readonly kind: "refused"; readonly refusal: Refusal; readonly text: string; readonly operation: number }
  | { readonly kind: "unknown" }
  | { readonly kind: "unsent" };

export interface NodeData {
  readonly text: string;
  readonly version: number;
  /** The id of the session that owns an ephemeral node; null for a persistent node. */
  readonly owner: string | null;
}

/** A version is at least 1, because the library sends 0 as "any version". */
export type Operation =
  | { readonly type: "create-ephemeral"; readonly path: string; readonly text: string }
  | { readonly type: "check"; readonly path: string; readonly version: number | "any" }
  | { readonly type: "set"; readonly path: string; readonly text: string; readonly version: number | "any" }
  | { readonly type: "remove"; readonly path: string; readonly version: number | "any" };

const ANY_VERSION = -1;
const NO_OWNER = "0000000000000000";

export function toReply<T>(error: ErrorOnly, value: T, operation: number): Reply<T> {
  if (error === null || error === undefined) return { kind: "ok", value };
  const code = error.getCode();
  if (code >= REFUSAL_CODE_MAX || code === SESSION_EXPIRED) return { kind: "unknown" };
  return { kind: "refused", refusal: REFUSALS.get(code) ?? "other", text: error.name, operation };
}

/**
 * True if the reply to a `multi` proves that the server has a quorum. The ensemble logs a `multi` as a transaction even
 * if it only checks, or if one of its operations is refused. Other refusals concern the session, or come from one
 * server alone.
 */
export function hasPassedQuorum(reply: Reply<unknown>): boolean {
  return reply.kind === "ok" || (reply.kind === "refused" && reply.refusal !== "other");
}

/**
 * Returns the value of a successful reply.
 * @param what completes the message "ZooKeeper refuses to …"
 * @throws VouchError "refused", or "unavailable" if there was no response
 */
export function unwrapReply<T>(reply: Reply<T>, what: string): T {
  if (reply.kind === "ok") return reply.value;
  if (reply.kind === "refused") throw new VouchError("refused", `ZooKeeper refuses to ${what}: ${reply.text}`);
  throw new VouchError("unavailable", `ZooKeeper did not answer the request to ${what}`);
}

/** Like `unwrapReply`, but returns null for one of the expected refusals. */
export function unwrapReplyOrNull<T>(reply: Reply<T>, what: string, ...expected: readonly Refusal[]): T | null {
  if (reply.kind === "refused" && expected.includes(reply.refusal)) return null;
  return unwrapReply(reply, what);
}

export function parseOwner(stat: Stat | undefined): string | null {
  const owner = stat?.ephemeralOwner.toString("hex") ?? NO_OWNER;
  return owner === NO_OWNER ? null : owner;
}

export function versionNumber(version: number | "any"): number {
  return version === "any" ? ANY_VERSION : version;
}

/** Throws unless the operation's version is "any" or can guard a write. Version 0 cannot: see `Operation`. */
export function assertUsableVersion(operation: Operation): void {
  if (operation.type === "create-ephemeral" || operation.version === "any") return;
  if (Number.isInteger(operation.version) && operation.version >= 1) return;
  throw new RangeError(`version of ${operation.path} in a multi: expected >= 1, got ${operation.version}`);
}
