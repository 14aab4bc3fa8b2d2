/**
 * Each run of a handler or a check has its own async context. So an uncaught error can be traced to its task, and no
 * run sees what another run puts into an AsyncLocalStorage.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { type Attempt, attemptStorage } from "./attempt.ts";
import type { Task, TaskContext } from "../../tasks/definition/define.ts";
import type { Tracing } from "./tracing/tracing.ts";

type UserCode = (task: Task<unknown>, context: TaskContext) => unknown;

/**
 * Returns the function through which all handlers and checks are called. Changes that user code makes to the async
 * context end with the call, because each call runs inside a snapshot.
 */
export function handlerContext(tracing: Tracing): (call: UserCode, task: Task<unknown>, attempt: Attempt) => unknown {
  const outside = AsyncLocalStorage.snapshot();
  // The span becomes active inside the snapshot, because the snapshot replaces the SDK's AsyncLocalStorage too.
  const callTraced = (call: UserCode, task: Task<unknown>, attempt: Attempt): unknown =>
    callWith(() => tracing.callInSpan(attempt, () => call(task, attempt)), task, attempt);
  return (call, task, attempt) => outside(tracing.has(attempt) ? callTraced : callWith, call, task, attempt);
}

function callWith(call: UserCode, task: Task<unknown>, attempt: Attempt): unknown {
  attemptStorage.enterWith(attempt);
  return call(task, attempt);
}

export function currentAttempt(): Attempt | undefined {
  return attemptStorage.getStore();
}
