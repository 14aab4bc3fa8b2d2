/**
 * Reads the codes in a node's JSON. A node of 0.10.0 sends only sentences, so its codes are derived from those, here and
 * nowhere else. With the next release, each function becomes a plain read of its field.
 */
import {
  ANSWERED,
  AT_CONCURRENCY,
  BACKLOG_OF,
  NO_ANSWER,
  NOTHING_CHANGED_TEXT,
  SAFE_TO_REPEAT,
  STARTING,
  TURN_WAIT,
  DUPLICATE_WAIT,
} from "../../util/released-texts.ts";
import type { ActionProgress } from "./actions.ts";
import type { CoreStatus } from "./core-status.ts";
import type { Problem } from "./overview.ts";
import type { WaitCode } from "./task-view.ts";

/** Why a request to a node has failed. With "refused" and "starting", the node has answered. */
export type RequestFailure = "timeout" | "closed" | "no-connection" | "refused" | "starting";

export function waitCodeOf({ waitCode, waitsFor }: { waitCode?: WaitCode; waitsFor: string }): WaitCode {
  if (waitCode !== undefined) return waitCode;
  if (waitsFor.endsWith(AT_CONCURRENCY)) return waitsFor.startsWith(TURN_WAIT) ? "turn-at-concurrency" : "concurrency";
  if (waitsFor === DUPLICATE_WAIT) return "duplicate";
  return waitsFor === TURN_WAIT ? "turn" : "other";
}

export function isDuplicateStatus({ isDuplicate, text }: { isDuplicate?: boolean; text: string }): boolean {
  return isDuplicate ?? text.includes(`waits for ${DUPLICATE_WAIT}`);
}

export function nodeWaitCodeOf({ waitCode, waitingFor }: CoreStatus): NonNullable<CoreStatus["waitCode"]> {
  if (waitCode !== undefined) return waitCode;
  if (waitingFor === "waiting for the coordinator") return "coordinator";
  return /^waiting for (a link to the leader |.*, which is suspected)/.test(waitingFor) ? "leader-link" : "other";
}

export function problemCodeOf({ code, level, text, advice }: Problem): Problem["code"] {
  if (code !== undefined || level !== "notice") return code;
  if (text.startsWith(BACKLOG_OF)) return "backlog";
  return advice.includes("vouch failed") ? "parked" : undefined;
}

export function retryingTopicOf({ retryingIn, text }: Problem): string | undefined {
  return retryingIn ?? / in (\S+) is retrying$/.exec(text)?.[1];
}

/** For a request with an `error`. */
export function failureOf({ failure, error }: { failure?: RequestFailure; error: string }): RequestFailure {
  if (failure !== undefined) return failure;
  if (error.startsWith(`${ANSWERED}503: ${STARTING}`)) return "starting";
  if (error.startsWith(ANSWERED)) return "refused";
  return error.startsWith(NO_ANSWER) ? "timeout" : "no-connection";
}

/** For a failed action. `warnings`: its own texts about a repeat. */
export function hasRepeatAdvice({ hasAdvice, text }: ActionProgress, warnings: readonly string[]): boolean {
  return hasAdvice ?? [NOTHING_CHANGED_TEXT, SAFE_TO_REPEAT, ...warnings].some((advice) => text.includes(advice));
}

/** What a node that has refused an action does not know, if that is the reason. */
export function findUnknownPart({ message }: Error): "action" | "option" | null {
  if (message.includes("expected the fields of")) return "option";
  return message.startsWith("action: expected one of") ? "action" : null;
}
