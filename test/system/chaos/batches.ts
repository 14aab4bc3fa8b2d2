/**
 * The function of a chaos run's batched topics. Some tasks spoil the first call that they are in, and with it all other
 * tasks of that call. Each task's history gets what its call has reported about it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type BatchContext, NothingHappened, OutcomeUnknown, Snooze, type Task } from "vouch";
import { BATCH_PAUSE_MS, BATCHED_TOPICS, type ChaosTask } from "./features.ts";
import type { HandlerStep, TaskRecord } from "./record.ts";

type BatchFunction = (
  tasks: readonly Task<ChaosTask>[],
  context: Pick<BatchContext, "signal">,
) => Promise<PromiseSettledResult<Error | void>[] | Error[]>;

export function createBatchFunction(record: TaskRecord, node: string): BatchFunction {
  const count = ({ payload }: Task<ChaosTask>, step: HandlerStep): number =>
    record.historyOf(payload.task).filter(({ type }) => type === step).length;

  return async (tasks, { signal }) => {
    const note = (type: HandlerStep, some: readonly Task<ChaosTask>[]): void => {
      for (const { payload, partition, offset } of some) {
        const at = Date.now(); // taken first, so that a pause of the process does not move the event
        signal.throwIfAborted();
        record.add(payload.task, { type, node, place: `${partition}:${offset}` }, at);
      }
    };
    /** Returns its errors, as some users' functions do. */
    const runOne = async (task: Task<ChaosTask>): Promise<Error | void> => {
      const { failures = 0, snoozes = 0 } = task.payload;
      if (failures > 0 && count(task, "failed") < failures) {
        note("failed", [task]);
        return new NothingHappened("the row is locked");
      }
      if (snoozes > 0 && count(task, "snoozed") < snoozes) {
        note("snoozed", [task]);
        return new Snooze(BATCH_PAUSE_MS);
      }
      note("effect", [task]);
    };

    const spoiler = tasks.find((task) => task.payload.spoilsCall !== undefined && count(task, "start") === 0);
    const kind = spoiler?.payload.spoilsCall ?? "ordinary";
    note("start", tasks);
    record.add(tasks[0]!.payload.task, { type: "call", kind, size: tasks.length });
    await sleep(Math.max(...tasks.map(({ payload }) => payload.workMs)));
    if (kind === "refused") {
      note("throttled", tasks);
      const refusal = new NothingHappened("too many requests", { retryAfterMs: BATCH_PAUSE_MS });
      // In the topic without a check, a throw would leave all tasks in doubt.
      if (tasks[0]!.topic === BATCHED_TOPICS[1]) return tasks.map(() => refusal);
      throw refusal;
    }
    if (kind === "half-done") {
      note("effect", tasks.slice(0, Math.ceil(tasks.length / 2)));
      note("answer-lost", tasks);
      throw new OutcomeUnknown("the connection broke");
    }
    return await Promise.allSettled(tasks.map(runOne));
  };
}
