/** A cell with the default options, in which the task `ID` gets into trouble. The test can repair its service. */
import type { Attempt } from "../../../../src/node/handlers/attempt.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import type { CheckAnswer } from "../../../../src/core/protocol/events.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

export const ID = "pay-7";
export const DAY_MS = 86_400_000;

export interface Trouble {
  /** Of the task definition. */
  readonly options?: object;
  /** What handlers and checks do until the repair. By default they succeed, and tell the truth. */
  readonly work?: (context: TaskContext, task: Task<unknown>, callsBefore: number) => unknown;
  readonly check?: () => CheckAnswer | Promise<CheckAnswer>;
  readonly refusesPayloads?: true;
  readonly isBatched?: true;
  readonly nodes?: number;
}

export interface Service {
  isRepaired: boolean;
  /** The calls of the handler and the check for `ID`. */
  readonly calls: { readonly kind: "run" | "check"; readonly task: Task<unknown> }[];
}

export function inIncident<T>(trouble: Trouble, hasCheck: boolean, use: (cell: Simulation, service: Service) => T): T {
  const service: Service = { isRepaired: false, calls: [] };
  const done = new Set<string>();
  let handlerCalls = 0;
  const execute = async (task: Task<unknown>, context: TaskContext): Promise<void> => {
    if (task.id === ID) service.calls.push({ kind: "run", task });
    if (!service.isRepaired) await trouble.work?.(context, task, handlerCalls++);
    done.add(task.id);
  };
  const check = (task: Task<unknown>, context: TaskContext): CheckAnswer | Promise<CheckAnswer> => {
    if (task.id === ID && !(context as Attempt).isSample) service.calls.push({ kind: "check", task });
    if (!service.isRepaired && trouble.check) return trouble.check();
    return done.has(task.id) ? "executed" : "not-executed";
  };
  const validate = (value: unknown) =>
    service.isRepaired ? { value } : { issues: [{ message: "expected an order" }] };
  const schema = trouble.refusesPayloads && { schema: { "~standard": { version: 1, vendor: "test", validate } } };
  const definition = {
    ...schema,
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    effectSettleMs: 2_000,
    execute: trouble.isBatched ? batched(([task], { contexts }) => execute(task!, contexts[0]!), { size: 1 }) : execute,
    ...(hasCheck && { check }),
    ...trouble.options,
  };
  // A node asks the others over HTTP.
  const { nodes = 1 } = trouble;
  return inDefaultCell({ definitions: [definition], nodes, hasHttp: nodes > 1 }, (cell) => use(cell, service));
}

export const countRuns = ({ calls }: Service): number => calls.filter(({ kind }) => kind === "run").length;

export const respondBusyForADay = (): Response =>
  new Response(null, { status: 429, headers: { "Retry-After": "86400" } });

export function throttleForADay(): never {
  throw new Error("HTTP 429", { cause: respondBusyForADay() });
}

export function refuseConnection(): never {
  throw Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
}

export function hitBug(): never {
  throw new TypeError("order.total is undefined");
}
