/** V8: a task that can never succeed ends as a dead letter (R23i). */
import type { Observer, World } from "../observer.ts";
import { cancelCovers } from "./action-responses.ts";
import { violated } from "./checker.ts";

/** Each clock may be wrong by 1 %. */
const DRIFT = 0.98;

/**
 * V8: without faults, a task that always fails without an effect ends as a dead letter. But a cancel allows no
 * further attempt, so if it finds the task in doubt and there is no check, the task is parked (J16). So is a task that
 * an operator has aborted (R23h).
 */
export function hopelessTasksDie(world: World): Observer {
  const open = new Set<string>();
  const { past } = world;
  /** An operator has closed the task as "happened", so its other records are duplicates (J14). */
  const hasHappened = (id: string): boolean => past.decisionsOf(id).includes("happened");
  /** By task id: the times to which an operator has rescheduled it, and the due time of its last requeued record. */
  const askedFor = new Map<string, number[]>();
  const dueAt = new Map<string, number>();
  const awaitsAskedTime = (id: string): boolean =>
    (askedFor.get(id) ?? []).some((at) => at > world.now && Math.abs(at - dueAt.get(id)!) <= (1 - DRIFT) * at);
  const mayBeParkedByCancel = (id: string): boolean => {
    if (world.settings.hasCheck || world.settings.trouble?.kind !== "timeout") return false;
    const how = { side: 1, wasRescheduled: askedFor.has(id) } as const;
    const sent = past.sendsOf(id).filter(({ isTroubled }) => isTroubled);
    return past.cancels.values().some((cancel) => sent.some((record) => cancelCovers(world, cancel, record, how)));
  };
  const isNonRetriable = (): boolean => {
    const { trouble, hasCheck, checkIsTruthful, onUnknown } = world.settings;
    if (past.hadAnyFault || trouble === null || trouble.kind === "slow" || (hasCheck && !checkIsTruthful)) return false;
    return trouble.kind !== "timeout" || hasCheck || onUnknown === "execute";
  };
  return {
    onHistory(event) {
      if (event.type === "produced" && event.isTroubled) open.add(event.taskId);
      else if (event.type === "set-aside" && event.kind === "dead") open.delete(event.taskId);
      else if (event.type === "set-aside" && event.reason === "unknown" && event.kind === "parked") {
        if (mayBeParkedByCancel(event.taskId)) open.delete(event.taskId);
      } else if (event.type === "set-aside" && event.reason === "poison" && past.wasAsked("abort", event.taskId))
        open.delete(event.taskId);
      else if (event.type === "set-aside") dueAt.set(event.taskId, event.dueAt);
      else if (event.type === "action" && event.runAt !== undefined)
        for (const id of event.ids!) askedFor.getOrInsert(id, []).push(event.runAt);
      else if (event.type === "dropped" && hasHappened(event.taskId)) open.delete(event.taskId);
      else if (event.type === "row" && event.end === "cancelled") open.delete(event.taskId);
    },
    atRest() {
      const alive = [...open].filter((id) => !awaitsAskedTime(id));
      if (alive.length > 0 && isNonRetriable())
        violated("V8", `at rest, ${alive.length} tasks that always fail are not dead: ${alive.slice(0, 5).join(", ")}`);
    },
  };
}
