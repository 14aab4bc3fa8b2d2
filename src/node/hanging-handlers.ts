/** Decides when a node must be restarted because its handlers or checks do not end. */
import { checksMax } from "../core/member/scheduler/slots.ts";
import type { CoreSettings } from "../core/protocol/settings.ts";
import type { Hanging } from "../execution/attempts.ts";
import type { Runner } from "../execution/runner.ts";
import { ageText } from "../inspect/words.ts";

type Hangs = Pick<Runner, "hanging" | "hangingChecks">;
type Limits = Pick<CoreSettings, "concurrency" | "checkConcurrency" | "hangMaxMs">;

/**
 * If handlers that hang take this share of the slots, or all slots of one topic, the node must be restarted, to make the
 * slots free again.
 */
const SHARE_MAX = 0.25;
/**
 * A slow service can hold all checks for a while, and one slow batch all slots. A restart would not help with that, so
 * the node waits this long.
 */
const BLOCKED_MAX_MS = 60_000;
/** The rest of a node's slots may be kept for idle topics, so the others are blocked from this share on. */
const BLOCKED_SHARE = 0.9;
/**
 * R27: what hangs on several nodes adds up in a limit for the cell, so one node may keep `SHARE_MAX` of it only for this
 * long. Of a small limit that is a single call, which may only be slow.
 */
const CELL_SHARE_MAX_MS = 300_000;

export function hangTexts(runner: Hangs): string[] {
  return [
    ...runner.hanging().map((each) => hangText("handler", each)),
    ...runner.hangingChecks().map((each) => hangText("check", each)),
  ];
}

function hangText(what: "handler" | "check", { task, slots, ageMs }: Hanging): string {
  const others = slots > 1 ? ` and ${slots - 1} more in its batch` : "";
  return `the ${what} of ${task}${others} hangs: it has run for ${ageText(ageMs)}`;
}

/** Returns why the process must be restarted, or "". */
export function whyRestart(runner: Hangs, limits: Limits): string {
  return becauseOfHandlers(runner.hanging(), limits) || becauseOfChecks(runner.hangingChecks(), limits);
}

function isTooLong({ hangsForMs, cellPart }: Hanging, { hangMaxMs }: Limits): boolean {
  return hangsForMs >= hangMaxMs || (cellPart >= SHARE_MAX && hangsForMs >= CELL_SHARE_MAX_MS);
}

function becauseOfChecks(hanging: readonly Hanging[], limits: Limits): string {
  const [oldest] = hanging.toSorted((a, b) => b.ageMs - a.ageMs);
  if (oldest === undefined) return "";
  const most = checksMax(limits);
  const blocking = hanging.length >= most ? hanging : hanging.filter(({ topicSlots }) => topicSlots <= 0);
  const isBlocked = blocking.length > 0 && blocking.every(({ hangsForMs }) => hangsForMs >= BLOCKED_MAX_MS);
  if (!isBlocked && !hanging.some((each) => isTooLong(each, limits))) return "";
  const count = `${hanging.length} of ${most} slots for checks are taken by checks that hang`;
  return `${count} (${hangText("check", oldest)}): this process must be restarted`;
}

function becauseOfHandlers(hanging: readonly Hanging[], limits: Limits): string {
  const { concurrency } = limits;
  const [oldest] = hanging.toSorted((a, b) => b.ageMs - a.ageMs);
  if (oldest === undefined) return "";
  const isLong = hanging.some((each) => isTooLong(each, limits));
  // A batch is one hang, however many slots it has. Its slots count only when it has kept them for a while.
  const counted = hanging.filter(({ slots, hangsForMs }) => slots === 1 || hangsForMs >= BLOCKED_MAX_MS);
  const isTopicFull = counted.some(({ topicSlots }) => topicSlots <= 0);
  const isNodeFull = slotsIn(counted) >= concurrency * BLOCKED_SHARE;
  if (!isLong && !isTopicFull && !isNodeFull && hanging.length < concurrency * SHARE_MAX) return "";
  const count = `${slotsIn(hanging)} of ${concurrency} handler slots are taken by handlers that hang`;
  return `${count} (${hangText("handler", oldest)}): this process must be restarted, and the tasks of these handlers are in doubt`;
}

function slotsIn(hanging: readonly Hanging[]): number {
  return hanging.reduce((sum, { slots }) => sum + slots, 0);
}
