/** V8: a task that can never succeed ends as a dead letter (R23i). */
import type { HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { cancelCovers, type Request } from "./action-responses.ts";
import { violated } from "./checker.ts";
import { clocksOf } from "./clocks.ts";

/** Each clock may be wrong by 1 %. */
const DRIFT = 0.98;

/**
 * V8: without faults, a task that always fails without an effect ends as a dead letter. But a cancel allows no
 * further attempt, so if it finds the task in doubt and there is no check, the task is parked (J16). So is a task that
 * an operator has aborted (R23h).
 */
export function hopelessTasksDie(world: World): Observer {
  const open = new Set<string>();
  /** An operator has closed these tasks as "happened", so their other records are duplicates (J14). */
  const happened = new Set<string>();
  /** By task id: the times to which an operator has rescheduled it, and the due time of its last requeued record. */
  const askedFor = new Map<string, number[]>();
  const dueAt = new Map<string, number>();
  const awaitsAskedTime = (id: string): boolean =>
    (askedFor.get(id) ?? []).some((at) => at > world.now && Math.abs(at - dueAt.get(id)!) <= (1 - DRIFT) * at);
  const sent = new Map<string, HistoryEventOf<"produced">[]>();
  const aborted = new Set<string>();
  const cancels = new Map<string, Request>();
  clocksOf(world); // `cancelCovers` needs this observer, and it must see all events
  const mayBeParkedByCancel = (id: string): boolean => {
    if (world.settings.hasCheck || world.settings.trouble?.kind !== "timeout") return false;
    const how = { side: 1, wasRescheduled: askedFor.has(id) } as const;
    return cancels.values().some((cancel) => sent.get(id)?.some((record) => cancelCovers(world, cancel, record, how)));
  };
  let isDisturbed = false;
  const isNonRetriable = (): boolean => {
    const { trouble, hasCheck, checkIsTruthful, onUnknown } = world.settings;
    if (isDisturbed || trouble === null || trouble.kind === "slow" || (hasCheck && !checkIsTruthful)) return false;
    return trouble.kind !== "timeout" || hasCheck || onUnknown === "execute";
  };
  return {
    onHistory(event) {
      if (event.type === "fault") isDisturbed = true;
      else if (event.type === "produced" && event.isTroubled) {
        open.add(event.taskId);
        sent.getOrInsert(event.taskId, []).push(event);
      } else if (event.type === "set-aside" && event.kind === "dead") open.delete(event.taskId);
      else if (event.type === "set-aside" && event.reason === "unknown" && event.kind === "parked") {
        if (mayBeParkedByCancel(event.taskId)) open.delete(event.taskId);
      } else if (event.type === "action" && event.action === "abort") for (const id of event.ids!) aborted.add(id);
      else if (event.type === "set-aside" && event.reason === "poison" && aborted.has(event.taskId))
        open.delete(event.taskId);
      else if (event.type === "set-aside") dueAt.set(event.taskId, event.dueAt);
      else if (event.type === "action" && event.action.startsWith("cancel")) {
        if (event.state === "began") cancels.set(event.by, { ...event, endedAt: Infinity });
        else if (event.state === "done") cancels.get(event.by)!.endedAt = event.at;
      } else if (event.type === "action" && event.runAt !== undefined)
        for (const id of event.ids!) askedFor.getOrInsert(id, []).push(event.runAt);
      else if (event.type === "decision") {
        if (event.action === "happened") happened.add(event.taskId);
      } else if (event.type === "dropped" && happened.has(event.taskId)) open.delete(event.taskId);
      else if (event.type === "row" && event.end === "cancelled") open.delete(event.taskId);
    },
    atRest() {
      const alive = [...open].filter((id) => !awaitsAskedTime(id));
      if (alive.length > 0 && isNonRetriable())
        violated("V8", `at rest, ${alive.length} tasks that always fail are not dead: ${alive.slice(0, 5).join(", ")}`);
    },
  };
}
