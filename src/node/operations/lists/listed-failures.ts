/**
 * A row "dead" or "parked" stays in the journal, whatever becomes of its task. So the list of finished tasks and the
 * search by key look such a task up among the unresolved ones, which also gives what an action on it must know.
 */
import type { FailedTask } from "../../../admin/api/failures.ts";
import type { DisplayOutcome } from "../../../admin/api/task-end.ts";
import type { FailedTasks, PageRequest } from "../failed/failed-tasks.ts";

export interface EndedTask {
  readonly topic: string;
  readonly id: string;
  /** Only such a task is looked up. */
  readonly mayBeUnresolved: boolean;
  /** The position of its original record; null if it has ended in a copy of that. */
  readonly origin: string | null;
  readonly isConflict?: boolean;
  /** The journal offset of its row, if that is known. */
  readonly offset?: number;
}

export function leavesUnresolved(outcome: DisplayOutcome | undefined): boolean {
  return outcome === "dead" || outcome === "parked";
}

/** Returns `failure`, as `ListedTask` has it, for each of the tasks. */
export async function lookUpFailures(
  failed: Pick<FailedTasks, "findFailures">,
  tasks: readonly EndedTask[],
  shows: Pick<PageRequest, "withKeys" | "withPreviews">,
): Promise<(FailedTask | null | undefined)[]> {
  const failures = new Map<EndedTask, FailedTask | null>();
  const lookUp = async ([topic, some]: [string, EndedTask[]]): Promise<void> => {
    const found = await failed.findFailures(
      { topic, ...shows },
      some.map(({ id }) => id),
    );
    if (found === null) return;
    for (const task of some) {
      const ofId = found.byId.get(task.id)!;
      const own = findOwn(task, ofId);
      const isResolved = !ofId.some((each) => isAlike(task, each)) && (task.offset ?? Infinity) < found.listedTo;
      if (own !== undefined || isResolved) failures.set(task, own ?? null);
    }
  };
  const wanted = tasks.filter(({ mayBeUnresolved }) => mayBeUnresolved);
  await Promise.all([...Map.groupBy(wanted, ({ topic }) => topic)].map(lookUp));
  return tasks.map((task) => failures.get(task));
}

/** An id has at most one failure of its own, and a conflict for each other payload. */
function findOwn(task: EndedTask, ofId: readonly FailedTask[]): FailedTask | undefined {
  if (task.origin !== null) return ofId.find(({ origin }) => origin === task.origin);
  return ofId.find((each) => isAlike(task, each) && (!task.isConflict || each.asOf === task.offset));
}

function isAlike({ isConflict = false }: EndedTask, { reason }: FailedTask): boolean {
  return isConflict === (reason === "conflict");
}
