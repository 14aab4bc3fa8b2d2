/** The exports for task modules. They load no code of a node, so task modules can be tested in any test runner. */
export { ConfigurationError, VouchError, type ErrorCode } from "./util/errors.ts";
export type { CheckAnswer } from "./core/protocol/events.ts";
export type { OnUnknown } from "./core/protocol/settings.ts";
export type { OwnRecord as TaskRecord } from "./tasks/definition/own-record.ts";
export {
  type TaskContext,
  defineTasks,
  type RetryPolicy,
  type Task,
  type TaskDefinition,
  type TaskFailure,
  type TaskIdRule,
  type TaskLogger,
  type Tasks,
} from "./tasks/definition/define.ts";
export { batched, type BatchContext, type BatchOptions, type BatchOutcome } from "./tasks/batches/batched.ts";
export { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "./tasks/errors/outcome-errors.ts";
export { httpTasks, type HttpTaskDefinition } from "./tasks/http/http-tasks.ts";
export type { ScheduleDefinition } from "./tasks/definition/schedules/schedules.ts";
export { parseJson } from "./tasks/definition/json.ts";
export type { StandardSchema } from "./tasks/definition/standard-schema.ts";
export { FencingToken } from "./tasks/definition/fencing-token.ts";
