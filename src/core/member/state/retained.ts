/** Tasks that run or ran on this node, from partitions that the node does not own now (R8, R13). */
import type { PartitionId } from "../../protocol/identity.ts";
import { OpenRun } from "../../protocol/messages.ts";
import { isFinal, isUnstarted, State, type Retained } from "../partition/task-life.ts";
import type { PartitionWindow } from "../partition/window.ts";

class RetainedState {
  readonly #partitions = new Map<PartitionId, Map<number, Retained>>();

  get partitions(): ReadonlyMap<PartitionId, ReadonlyMap<number, Retained>> {
    return this.#partitions;
  }

  get(pid: PartitionId, offset: number): Retained | undefined {
    return this.#partitions.get(pid)?.get(offset);
  }

  get writesAny(): boolean {
    for (const tasks of this.#partitions.values())
      for (const task of tasks.values()) if (task.state === State.writing) return true;
    return false;
  }

  keep(window: PartitionWindow, epoch: number): void {
    const kept = this.#partitions.get(window.pid) ?? new Map<number, Retained>();
    for (let at = window.base; at < window.fetchPosition; at++) {
      const task = retainedOf(window, at, epoch);
      if (task !== null) kept.set(at, task);
    }
    if (kept.size > 0) this.#partitions.set(window.pid, kept);
  }

  change(
    pid: PartitionId,
    offset: number,
    change: Partial<Pick<Retained, "state" | "attempts" | "openRun" | "startsAt">>,
  ): void {
    const tasks = this.#partitions.get(pid);
    const task = tasks?.get(offset);
    if (task !== undefined) tasks?.set(offset, { ...task, ...change });
  }

  forget(pid: PartitionId, offset: number): void {
    const tasks = this.#partitions.get(pid);
    tasks?.delete(offset);
    if (tasks?.size === 0) this.#partitions.delete(pid);
  }

  forgetBelow(pid: PartitionId, watermark: number): void {
    for (const [offset, task] of this.#partitions.get(pid) ?? [])
      if (offset < watermark && (isFinal(task.state) || isUnstarted(task.state))) this.forget(pid, offset);
  }
}

function retainedOf(window: PartitionWindow, offset: number, epoch: number): Retained | null {
  const slot = window.slot(offset);
  const aside = window.writes.get(offset) ?? null;
  // A failed write to the dead-letter or parked topic is not repeated after the partition has moved away. Then the task
  // counts as not started.
  const refused = window.states[slot] === State.writing && aside?.retryAt !== Infinity;
  const runs = window.states[slot] === State.hanging || (refused && aside?.reason === "hangs");
  const state = runs ? State.executing : refused ? State.held : window.states[slot]!;
  const attempts = window.attempts[slot]!;
  const mayHaveRun = aside?.reason === "later-unclear";
  const openRun = window.doubts.get(offset)?.openRun ?? (mayHaveRun ? OpenRun.threw : OpenRun.none);
  const excuses = window.excuses.get(offset);
  const hasFailed = attempts > 0 || excuses !== undefined;
  if (state === State.absent || (isUnstarted(state) && !hasFailed && openRun === OpenRun.none)) return null;
  // Do not keep this task: only a higher watermark would remove it again, and the watermark may never rise.
  if (offset < window.watermark && (isFinal(state) || isUnstarted(state))) return null;
  const { hashHi, hashLo, id } = window.nameOf(offset);
  const [payloadHi, payloadLo] = window.payloadOf(offset);
  return {
    state: isUnstarted(state) ? State.held : state,
    stamp: window.stamps[slot]!,
    epoch,
    attempts,
    hashHi,
    hashLo,
    id,
    payloadHi,
    payloadLo,
    openRun,
    aside,
    startsAt: hasFailed ? (window.startsAt.get(offset) ?? 0) : 0,
    excuses,
  };
}

export type RetainedTasks = Readonly<RetainedState>;

export function newRetainedTasks(): RetainedTasks {
  return new RetainedState();
}
