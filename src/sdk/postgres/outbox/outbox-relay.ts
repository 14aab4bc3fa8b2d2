/** `outboxRelay`: the entry of a task module that makes its nodes relay the outbox. */
import type { TaskDefinition } from "../../../tasks/definition/define.ts";
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { START_RELAY, type StartRelay } from "../../../tasks/definition/relay.ts";
import { unknownKeyViolations } from "../../../tasks/definition/violations.ts";
import { APP_VIOLATION } from "../../../tasks/loading/resolve.ts";
import { TaskModuleError } from "../../../util/errors.ts";
import { isObject, shownField } from "../../../util/values.ts";
import { describePool, isPool, poolCheck, poolViolations, resolvePool } from "../pool.ts";
import type { PostgresPool } from "../transaction.ts";
import { Relay } from "./relay.ts";

export interface OutboxRelayOptions<App = unknown> {
  /** As in a task definition. Definitions with the same function share one call. */
  setup?(): App | PromiseLike<App>;
  close?(app: App): unknown;
  /** A `Pool` of pg, or a function that finds it in the result of `setup`. The relay takes one connection at a time. */
  readonly pool: PostgresPool | ((app: App) => PostgresPool);
}

/** It has the type of a definition without a topic, so that it fits into each list of definitions. It has no handler. */
export type OutboxRelay = TaskDefinition<unknown, never>;

/**
 * Put it into a module's list of definitions. The nodes then move the rows of `enqueue` to Kafka.
 * @throws VouchError "task-module" if the options are not usable
 */
export function outboxRelay<App = unknown>(options: OutboxRelayOptions<App>): OutboxRelay {
  const violations = findViolations(options);
  if (violations.length > 0) throw new TaskModuleError(violations.map((violation) => `outboxRelay: ${violation}`));
  const { pool, ...rest } = options as OutboxRelayOptions;
  const start: StartRelay<TaskType> = (node, app) => new Relay(node, () => resolvePool(pool, app, "outboxRelay"));
  const relay = {
    ...rest,
    [START_RELAY]: start,
    [APP_VIOLATION]: poolCheck(pool),
  };
  return relay as OutboxRelay;
}

function findViolations(options: unknown): string[] {
  if (!isObject(options)) return [`expected { pool }, got ${shownField(options)}`];
  if (isPool(options)) return [`expected { pool }, got ${describePool(options)}`];
  const wrong = ["setup", "close"].filter((key) => options[key] !== undefined && typeof options[key] !== "function");
  return [
    ...unknownKeyViolations("", options, ["pool", "setup", "close"]),
    ...wrong.map((key) => `${key}: expected a function, got ${shownField(options[key])}`),
    ...poolViolations(options["pool"]),
  ];
}
