import type { Attempt } from "../../src/node/handlers/attempt.ts";
import type { TaskContext } from "../../src/tasks/definition/define.ts";

/** The right check for a handler whose failed runs have no effect. Only a sample asks about a success (R33). */
export function findsOnlySuccesses(_task: unknown, context: TaskContext): "executed" | "not-executed" {
  return (context as Attempt).isSample ? "executed" : "not-executed";
}
