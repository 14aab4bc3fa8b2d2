/**
 * Makes the retries that wait in `<topic>.later` due when `vouch dev` starts a node. Whoever has just fixed a handler
 * should not wait for the rest of a delay of five minutes. This is an ordinary reschedule, so a task in doubt still gets
 * its check. Delayed and snoozed tasks keep their times, and so does a task that has failed since the start.
 */
import { LIST_LIMIT_MAX, type ListedTask, type ListRequest } from "../../admin/api/task-list.ts";
import type { AdminServices } from "../../node/operations/admin-services.ts";
import { unfinishedTasks } from "../../node/operations/lists/unfinished-tasks.ts";

const POLL_MS = 200;

/** Returns how many tasks it has rescheduled. */
export async function makeRetriesDue(services: AdminServices, topic: string, signal: AbortSignal): Promise<number> {
  const startedAtMs = Date.now();
  let pages = await listRetrying(services, topic, signal);
  for (; pages === null; pages = await listRetrying(services, topic, signal)) await Bun.sleep(POLL_MS);
  let count = 0;
  for (const tasks of pages) {
    const ids: string[] = [];
    for (const { id, canReschedule } of tasks) {
      if (!canReschedule) continue;
      const { tasks: open } = await services.failed.open({ id, topic, withRecord: false });
      if (!open.some(({ at }) => Date.parse(at) >= startedAtMs)) ids.push(id);
    }
    if (ids.length === 0) continue;
    const request = { action: "reschedule", topic, ids, runAt: "now", by: "vouch dev", why: "a restart" } as const;
    const last = (await Array.fromAsync(services.act(request, signal))).at(-1)!;
    if (last.state === "failed") throw new Error(last.text);
    count += last.outcomes.rescheduled ?? 0;
  }
  return count;
}

/** Returns null until the node has read the tasks of the topic. */
async function listRetrying(
  services: AdminServices,
  topic: string,
  signal: AbortSignal,
): Promise<ListedTask[][] | null> {
  const pages: ListedTask[][] = [];
  for (let from: string | null = ""; from !== null;) {
    signal.throwIfAborted();
    const question: ListRequest = { topic, state: "retrying", prefix: "", from, limit: LIST_LIMIT_MAX };
    const page = await unfinishedTasks(services, question, signal);
    if (page.troubles.length > 0) return null;
    pages.push(page.rows.map(({ task }) => task));
    from = page.next;
  }
  return pages;
}
