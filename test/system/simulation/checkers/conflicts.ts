/** J9: records with the same task id and different payloads. */
import type { FaultKind, HistoryEventOf } from "../history.ts";
import type { Observer, World } from "../observer.ts";
import { keyOf, describeRun, violated } from "./checker.ts";

const OF_HANDLERS: readonly FaultKind[] = ["slow-handlers", "failing-handlers", "check-trouble"];

/**
 * J9: no record is dropped because a run of another payload is in doubt. Judges only until a node or a service has a
 * fault, because then a record that never ran can be in doubt itself.
 */
export function conflictsAreNotDropped(world: World): Observer {
  /** The tasks that have a dead letter. Such a task may be sent again with a repaired payload. */
  const died = new Set<string>();
  const payloadOf = ({ partition, offset }: { partition: number; offset: number }): number | undefined =>
    world.log[partition]?.[offset]?.payload;
  const judge = (event: HistoryEventOf<"dropped">): void => {
    const payload = payloadOf(event);
    const runs = world.runsByTask.get(event.taskId) ?? [];
    if (payload === undefined || runs.length === 0 || runs.some((run) => payloadOf(run) === payload)) return;
    const what = `${keyOf(event.partition, event.offset)} (${event.taskId}) was dropped (${event.reason})`;
    violated("J9", `${what} at ${world.now}; only another payload has run: ${describeRun(runs.at(-1)!)}`);
  };
  return {
    onHistory(event) {
      if (event.type === "set-aside" && event.kind === "dead") died.add(event.taskId);
      if (event.type !== "dropped" || died.has(event.taskId)) return;
      if (world.past.hadFaultExcept(...OF_HANDLERS) || world.past.interruptions.size > 0) return;
      if (event.reason === "unknown" || event.reason === "checked") judge(event);
    },
  };
}
