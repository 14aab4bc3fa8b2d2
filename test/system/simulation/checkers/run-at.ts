/** I29: delayed tasks do not start early. */
import type { HistoryEvent } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { DRIFT, violated } from "./checker.ts";

/** A task whose time lies further ahead cannot have run, whatever the clocks of the nodes say. */
const CLOCKS_DIFFER_MS = 60_000;

/** I29: no task starts or is checked before its time, and a task whose time is far ahead is never given up. */
export function nothingBeforeItsTime(world: World): Observer {
  const times = new Map<string, { readonly runAt: number; readonly earliestAt: number }>();
  const judge = (taskId: string, what: string, marginMs: number): void => {
    const time = times.get(taskId);
    if (time === undefined || world.now + world.past.setForwardMs + marginMs >= time.earliestAt) return;
    violated("I29", `${taskId} ${what} at ${world.now}; its time is ${time.runAt}`);
  };
  return {
    onHistory(event: HistoryEvent) {
      if (event.type === "produced") {
        const { taskId, runAt, at } = event;
        const earliestAt = runAt - 1 - (world.settings.drifts ? DRIFT * (runAt - at) : 0);
        if (runAt > at) times.set(taskId, { runAt, earliestAt });
      } else if (event.type === "action" && event.action === "reschedule" && event.state === "began") {
        // Either time is allowed here. I38 takes over once the request has its response.
        const runAt = event.runAt!;
        for (const id of event.ids!)
          if (runAt < (times.get(id)?.runAt ?? 0)) times.set(id, { runAt, earliestAt: runAt - 1 - DRIFT * runAt });
      } else if (event.type === "handler-start") judge(event.taskId, `starts on ${event.node}`, 0);
      else if (event.type === "check-start" && !event.isForCancel)
        judge(event.taskId, `is checked on ${event.node}`, 0);
      else if (event.type === "set-aside" && event.kind !== "later")
        judge(event.taskId, `is ${event.kind} (${event.reason})`, CLOCKS_DIFFER_MS);
      else if (event.type === "dropped" && event.reason === "unknown")
        judge(event.taskId, "is dropped", CLOCKS_DIFFER_MS);
    },
  };
}
