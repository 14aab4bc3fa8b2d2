/**
 * Decides when a node must be restarted because its handlers or checks do not end. JavaScript cannot stop a function,
 * so only a restart frees their slots. `RunningNode` asks once a second.
 *
 * A call hangs if it outlasts its timeout and grace. `ageMs` counts from its start, and `hangsForMs` from when it began
 * to hang. `topicSlots` is how many slots of its topic are still usable despite the hangs. `cellPart` is the fraction
 * of the topic's cell-wide concurrency limit that this node's hangs occupy, or 0 without such a limit.
 */
import { checksMax } from "../../core/member/slots/slots.ts";
import { type CoreSettings, quarantineMs } from "../../core/protocol/settings.ts";
import type { HangingCall } from "../handlers/attempts.ts";
import type { Runner } from "../handlers/runner.ts";
import { ageText } from "../../admin/text/words.ts";

type Hangs = Pick<Runner, "attempts" | "checks">;
type Limits = Pick<CoreSettings, "concurrency" | "checkConcurrency" | "hangMaxMs">;

/**
 * If handlers that hang take this share of the slots, or all slots of one topic, the node must be restarted, to make
 * the slots free again.
 */
const SHARE_MAX = 0.25;
/**
 * A slow service can hold all checks for a while, and one slow batch all slots. A restart would not help with that, so
 * the node waits this long.
 */
const BLOCKED_MAX_MS = 60_000;
/**
 * Hanging handlers block the node when they have this share of its slots, because the rest may be kept for idle topics.
 */
const BLOCKED_SHARE = 0.9;
/**
 * A topic's concurrency limit can be for the whole cell (R27), and the hangs of all nodes count against it. So one
 * node's hangs may keep `SHARE_MAX` of that limit only for this long. The time is generous: with a small limit, that
 * share is a single call, which may only be slow.
 */
const CELL_SHARE_MAX_MS = 300_000;

export function hangTexts(runner: Hangs): string[] {
  return [
    ...runner.attempts.hanging().map((each) => hangText("handler", each)),
    ...runner.checks.hanging().map((each) => hangText("check", each)),
  ];
}

/** For the log only. `hangTexts` has no ids, because `/readyz` shows it to callers without a token. */
export function hangingTaskIds(runner: Hangs): string[] {
  return [...runner.attempts.hanging(), ...runner.checks.hanging()].flatMap(({ taskId }) => taskId ?? []);
}

function hangText(what: "handler" | "check", { task, slots, ageMs }: HangingCall): string {
  const others = slots > 1 ? ` and ${slots - 1} more in its batch` : "";
  return `the ${what} of ${task}${others} hangs: it has run for ${ageText(ageMs)}`;
}

/** For a node that has stopped while a handler still runs. Its watchdog and its kill timer stay armed (R12). */
export function killWarning(runner: Hangs, settings: CoreSettings): string {
  const [what = "a handler still runs"] = hangTexts(runner);
  return (
    `the node has stopped, but ${what}. Unless its handlers end first, this process will be killed within ` +
    `${ageText(quarantineMs(settings))} (exit code 137), because another node may then run the same task; to do: ` +
    "pass the handler's signal to whatever it waits for"
  );
}

export function blockingHangReason(task: string): string {
  return `the handler of ${task} hangs, and another node waits for its task: this process must be restarted`;
}

/** Returns why the process must be restarted, or "". */
export function findRestartReason(runner: Hangs, limits: Limits): string {
  return (
    restartReasonFromHandlers(runner.attempts.hanging(), limits) ||
    restartReasonFromChecks(runner.checks.hanging(), limits)
  );
}

function isTooLong({ hangsForMs, cellPart }: HangingCall, { hangMaxMs }: Limits): boolean {
  return hangsForMs >= hangMaxMs || (cellPart >= SHARE_MAX && hangsForMs >= CELL_SHARE_MAX_MS);
}

function restartReasonFromChecks(hanging: readonly HangingCall[], limits: Limits): string {
  const [oldest] = hanging.toSorted((a, b) => b.ageMs - a.ageMs);
  if (oldest === undefined) return "";
  const most = checksMax(limits);
  const blocking = hanging.length >= most ? hanging : hanging.filter(({ topicSlots }) => topicSlots <= 0);
  const isBlocked = blocking.length > 0 && blocking.every(({ hangsForMs }) => hangsForMs >= BLOCKED_MAX_MS);
  if (!isBlocked && !hanging.some((each) => isTooLong(each, limits))) return "";
  const count = `${hanging.length} of ${most} slots for checks are taken by checks that hang`;
  return `${count} (${hangText("check", oldest)}): this process must be restarted`;
}

function restartReasonFromHandlers(hanging: readonly HangingCall[], limits: Limits): string {
  const { concurrency } = limits;
  const [oldest] = hanging.toSorted((a, b) => b.ageMs - a.ageMs);
  if (oldest === undefined) return "";
  const isLong = hanging.some((each) => isTooLong(each, limits));
  // A batch is one hang, however many slots it has. Its slots count only when it has kept them for a while.
  const counted = hanging.filter(({ slots, hangsForMs }) => slots === 1 || hangsForMs >= BLOCKED_MAX_MS);
  const isTopicFull = counted.some(({ topicSlots }) => topicSlots <= 0);
  const isNodeFull = countSlots(counted) >= concurrency * BLOCKED_SHARE;
  if (!isLong && !isTopicFull && !isNodeFull && hanging.length < concurrency * SHARE_MAX) return "";
  const count = `${countSlots(hanging)} of ${concurrency} handler slots are taken by handlers that hang`;
  return `${count} (${hangText("handler", oldest)}): this process must be restarted, and the tasks of these handlers are in doubt`;
}

function countSlots(hanging: readonly HangingCall[]): number {
  return hanging.reduce((sum, { slots }) => sum + slots, 0);
}
