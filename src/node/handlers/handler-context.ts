/**
 * Each run of a handler or a check has its own async context. So an uncaught error can be traced to its task, and no
 * run sees what another run puts into an AsyncLocalStorage.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { type Attempt, attemptStorage } from "./attempt.ts";
import type { TaskContext } from "../../tasks/definition/define.ts";
import type { Tracing } from "./tracing/tracing.ts";

type UserCode<Input> = (input: Input, context: TaskContext) => unknown;

/** Calls a handler or a check with its task, or a `decode` with its record. */
export type CallInContext = <Input>(call: UserCode<Input>, input: Input, attempt: Attempt) => unknown;

/**
 * Returns the function through which all handlers and checks are called. Changes that user code makes to the async
 * context end with the call, because each call runs inside a snapshot.
 */
export function handlerContext(tracing: Tracing): CallInContext {
  const outside = AsyncLocalStorage.snapshot();
  // The span becomes active inside the snapshot, because the snapshot replaces the SDK's AsyncLocalStorage too.
  const callTraced: CallInContext = (call, input, attempt) =>
    callWith(() => tracing.callInSpan(attempt, () => call(input, attempt)), input, attempt);
  return (call, input, attempt) => outside(tracing.has(attempt) ? callTraced : callWith, call, input, attempt);
}

function callWith<Input>(call: UserCode<Input>, input: Input, attempt: Attempt): unknown {
  attemptStorage.enterWith(attempt);
  return call(input, attempt);
}

export function currentAttempt(): Attempt | undefined {
  return attemptStorage.getStore();
}
