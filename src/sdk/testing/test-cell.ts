/**
 * `startTestCell`, with which users test their task modules. A real node runs in a child process (`cell-process.ts`),
 * and calls the definition's functions back in the test's process (`handlers.ts`), where mocks and breakpoints work.
 */
import type { TaskLogger } from "../../tasks/definition/define.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import type { AnyDefinition, AnyTasks, PayloadOf, SendOptions, Sent, TopicOf } from "../../tasks/definition/send.ts";
import type { Client } from "../client/client.ts";
import { type Answers, checkedQuestions } from "../client/questions.ts";
import { outgoingTask, SEND_OPTIONS } from "../../tasks/sending/outgoing-task.ts";
import { asRecord, idByRule } from "../../tasks/sending/rule-id.ts";
import { badInput, checkAll, checkedBoolean, knownFields } from "../../tasks/sending/send-error.ts";
import { parseRunAtOption } from "../../tasks/sending/task-fields.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { REMOVED_KEYS } from "../../util/removed-options.ts";
import { isObject, shown } from "../../util/values.ts";
import { endsWithin } from "../../util/waiting.ts";
import { type CloseApps, hasApp, openApps } from "../../tasks/definition/apps.ts";
import { resolveTasks } from "../../tasks/loading/resolve.ts";
import { type CellNode, openCellNode } from "./cell-process.ts";
import { Handlers } from "./handlers.ts";
import { type End, type NewTaskData, type NodeSettings, toRecordData } from "./messages.ts";
import type { TaskOutcome } from "./outcome.ts";

export interface TestCellOptions extends NodeSettings {
  /**
   * How long a call of the cell waits, in real time, before it fails. Default: 4000, which starts anew whenever a task
   * begins an attempt, reports progress or ends, as long as the tasks get fewer each minute.
   */
  readonly timeoutMs?: number;
  /** false: `run` and `settle` wait for delays, back-offs and `effectSettleMs` in real time. Default: true. */
  readonly skipWaits?: boolean;
  /**
   * The cell's clock skips time, and the test's does not. So the cell adds the skipped time to each `runAt`, and
   * `Date.now() + HOUR` stays an hour away. false: it takes each `runAt` as it is, as a fixed date needs. Default: true.
   */
  readonly shiftRunAt?: boolean;
  /** Gets the lines of `context.log`, and the node's warnings and errors; for example `console`. Default: nobody. */
  readonly logger?: TaskLogger;
}

export interface TestSendOptions extends SendOptions {
  /**
   * Makes one attempt end unknown, so that the check or `onUnknown` decides.
   * - "answer": the handler runs until it returns or calls `context.send`, and the cell does not learn of its success.
   * - "request": the handler is not called.
   */
  readonly lose?: "answer" | "request" | undefined;
}

/**
 * The functions do not use `this`, so they can be destructured. The cell has all functions of a client, so it can stand
 * in for one.
 */
export interface TestCell<Tasks extends AnyTasks = AnyDefinition> extends AsyncDisposable {
  /** Sends a task, and waits for its end. If it fails, this also waits for its `onFailed`. */
  readonly run: <Topic extends TopicOf<Tasks>>(
    topic: Topic,
    payload: PayloadOf<Tasks, Topic>,
    options?: TestSendOptions,
  ) => Promise<TaskOutcome<Topic>>;
  readonly send: <Topic extends TopicOf<Tasks>>(
    topic: Topic,
    payload: PayloadOf<Tasks, Topic>,
    options?: TestSendOptions,
  ) => Promise<Sent>;
  readonly sendMany: <Topic extends TopicOf<Tasks>>(
    topic: Topic,
    tasks: readonly (TestSendOptions & { readonly payload: PayloadOf<Tasks, Topic> })[],
  ) => Promise<Sent[]>;
  /** Cancels a task that has had no effect. Its outcome has the result "cancelled". */
  readonly cancel: Client<Tasks>["cancel"];
  /** Gives a delayed task or a retry another time. */
  readonly reschedule: Client<Tasks>["reschedule"];
  /** The task's state and progress now. It lets no time pass: call `skip` first. */
  readonly status: Client<Tasks>["status"];
  /** What the cell knows of a task now. */
  readonly task: Client<Tasks>["task"];
  /**
   * Waits for the end of an id, and skips time as `run` does. Its `timeoutMs` counts the skipped time too. Without that
   * option, any time may be skipped.
   */
  readonly wait: Client<Tasks>["wait"];
  /**
   * Runs a tick of a schedule as `vouch trigger` does, and waits for its end as `run` does. `at` is a time of the
   * schedule that the cell's clock has passed; a tick that has succeeded before is a "duplicate". Without `at`, it is an
   * extra tick with the present time.
   */
  readonly trigger: <Topic extends TopicOf<Tasks>>(
    topic: Topic,
    schedule: string,
    at?: Date | number | string,
  ) => Promise<TaskOutcome<Topic>>;
  /** Waits until all tasks have ended, follow-ups included. Returns all outcomes so far, in the order of their ends. */
  readonly settle: () => Promise<TaskOutcome<TopicOf<Tasks>>[]>;
  /** Lets this much time pass, and runs what becomes due. Returns all outcomes so far. */
  readonly skip: (ms: number) => Promise<TaskOutcome<TopicOf<Tasks>>[]>;
  /** Aborts the handlers that still run, ends the node, removes its files, and calls `close` of the definitions. */
  readonly close: () => Promise<void>;
}

const OPTIONS = ["timeoutMs", "skipWaits", "shiftRunAt", "logger", "checkAttemptsMax", "checkBackoffMs", "unknownMax"];
const TASK_OPTIONS = [...SEND_OPTIONS, "lose"];
/** Just below the 5 s after which test runners give up, so that the error can say what the task waited for. */
const TIMEOUT_MS = 4_000;
const SILENT: TaskLogger = { info: () => undefined, warn: () => undefined, error: () => undefined };

function refuseRemovedOptions(options: unknown): void {
  const given = [...REMOVED_KEYS].filter(([key]) => isObject(options) && key in options);
  if (given.length > 0) throw new ConfigurationError(given.map(([key, refusal]) => `${key}: ${refusal}`));
}

/**
 * Starts a cell of one node on an embedded log of its own. `tasks` is a task module's default export; its functions
 * run in this process.
 * @example
 * ```ts
 * import { expect, test } from "bun:test";
 * import { startTestCell } from "vouch/test";
 * import payments from "./payments.ts";
 *
 * test("a payment is made", async () => {
 *   await using cell = await startTestCell(payments);
 *   const outcome = await cell.run("payments", { cents: 500 }, { id: "order-1" });
 *   expect(outcome.result).toBe("executed");
 * });
 * ```
 */
export async function startTestCell<const Tasks extends AnyTasks>(
  tasks: Tasks,
  options: TestCellOptions = {},
): Promise<TestCell<Tasks>> {
  refuseRemovedOptions(options);
  knownFields("options", options, OPTIONS);
  const { timeoutMs = TIMEOUT_MS, skipWaits = true, shiftRunAt = true, logger = SILENT, ...node } = options;
  checkDuration("timeoutMs", timeoutMs);
  checkedBoolean("skipWaits", skipWaits);
  checkedBoolean("shiftRunAt", shiftRunAt);
  if ((["info", "warn", "error"] as const).some((level) => typeof logger?.[level] !== "function"))
    throw badInput("logger", "an object with the functions info, warn and error", shown(logger));
  const types = resolveTasks([{ name: "startTestCell(tasks)", exported: tasks }]);
  if (types.some(({ relays }) => relays !== undefined))
    logger.warn("startTestCell: outboxRelay does not run in a test cell, so enqueued tasks stay in their table");
  const handlers = new Handlers(types, logger, { call: (name, ...given) => cell.call(name, ...given) });
  const cell: CellNode = await openCellNode(handlers);
  const closeErrors: Error[] = [];
  let closeApps: CloseApps | undefined;
  const close = async (): Promise<void> => {
    const closed = cell.close();
    const aborted = handlers.abortAll();
    await closed;
    if (types.some(hasApp)) await endsWithin(aborted, Math.max(...types.map((type) => type.abortGraceMs)));
    await closeApps?.();
    if (closeErrors.length > 0) throw closeErrors.splice(0)[0];
  };
  try {
    closeApps = await openApps(types, { onCloseError: (error) => closeErrors.push(error) });
    const { typeData, isDebugged } = handlers;
    const isTimeoutGiven = options.timeoutMs !== undefined;
    await cell.call("start", { types: typeData, isDebugged, node, skipWaits, shiftRunAt, timeoutMs, isTimeoutGiven });
  } catch (error) {
    await close().catch(() => undefined); // the first error says more
    throw error;
  }

  const outcomeOf = <Topic extends string>(end: End) => handlers.outcomeOf(end) as TaskOutcome<Topic>;
  const store = async (topic: string, tasks: readonly NewTaskData[]): Promise<Sent[]> => {
    await cell.call("send", topic, tasks);
    return tasks.map(({ id }) => ({ id }));
  };
  const answers: Answers = {
    task: (name) => cell.call("task", name),
    change: (change) => cell.call("change", change),
    wait: (...given) => cell.call("wait", ...given),
    async status(name, withError) {
      const status = await cell.call("status", name, withError);
      return status.state === "running" ? { ...status, progress: handlers.progressOf(name) } : status;
    },
  };
  return {
    async run(topic, payload, more) {
      const offset = await cell.call("send", topic, [newTask(typeOf(types, topic), payload, more)]);
      return outcomeOf(await cell.call("endOf", topic, offset));
    },
    send: async (topic, payload, more) => (await store(topic, [newTask(typeOf(types, topic), payload, more)]))[0]!,
    async sendMany(topic, list) {
      const tasks = checkAll(list, TASK_OPTIONS, (...given) => newTask(typeOf(types, topic), ...given));
      return store(typeOf(types, topic).topic, tasks);
    },
    ...checkedQuestions(answers, (topic) => typeOf(types, topic).topic),
    async trigger(topic, schedule, at) {
      checkSchedule(typeOf(types, topic), schedule);
      const time = at === undefined ? {} : { at: parseRunAtOption(at, "at") };
      return outcomeOf(await cell.call("trigger", { topic, schedule, ...time }));
    },
    settle: async () => (await cell.call("settle")).map((end) => outcomeOf(end)),
    skip: async (ms) => (await cell.call("skip", checkDuration("the time to skip", ms))).map((end) => outcomeOf(end)),
    close,
    [Symbol.asyncDispose]: close,
  };
}

function checkDuration(what: string, ms: number): number {
  if (Number.isFinite(ms) && ms >= 0) return ms;
  throw badInput(what, "a number of milliseconds", shown(ms));
}

function typeOf(all: readonly TaskType[], topic: unknown): TaskType {
  const types = all.filter(isUserDefined);
  const type = types.find((each) => each.topic === topic);
  if (type !== undefined) return type;
  throw badInput("topic", `one of this cell (${types.map((each) => each.topic).join(", ")})`, shown(topic));
}

function checkSchedule({ topic, schedules = [] }: TaskType, given: string): void {
  const names = schedules.map(({ name }) => name);
  if (!names.includes(given))
    throw badInput("schedule", `one of ${topic} (${names.join(", ") || "it has none"})`, shown(given));
}

function newTask(type: TaskType, payload: unknown, given: unknown = {}, at = ""): NewTaskData {
  const { lose, ...options } = knownFields("options", given, TASK_OPTIONS);
  if (lose !== undefined && lose !== "answer" && lose !== "request")
    throw badInput(`${at}lose`, '"answer" or "request"', shown(lose));
  const task = outgoingTask(payload, options, at, type.topic);
  return { id: idByRule(task, type), record: toRecordData(asRecord(task)), lose };
}
