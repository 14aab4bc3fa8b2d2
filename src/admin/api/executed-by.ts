/**
 * Which run of which node has executed the tasks of a replay. Without a check, only this tells the tasks of a bad
 * release from those of a good one. `GET /executed-by`, which is internal, and the progress of a replay have a list.
 */

export interface ExecutedBy {
  /** "" if the journal does not say, as for a task that a check has found, or whose node died before its row. */
  readonly node: string;
  /** When the node's process started, in milliseconds since 1970; null if that is not known. */
  readonly startedMs: number | null;
  readonly tasks: number;
  /** When the last of them ended. */
  readonly lastMs: number;
}

/** Returns one entry for each run, in the order of their last tasks. */
export function sumByRun(counts: readonly ExecutedBy[]): ExecutedBy[] {
  const sums = new Map<string, ExecutedBy>();
  for (const count of counts) {
    const key = `${count.startedMs} ${count.node}`;
    const { tasks = 0, lastMs = 0 } = sums.get(key) ?? {};
    sums.set(key, { ...count, tasks: tasks + count.tasks, lastMs: Math.max(lastMs, count.lastMs) });
  }
  return [...sums.values()].sort((a, b) => a.lastMs - b.lastMs);
}
