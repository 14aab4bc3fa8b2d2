/**
 * The node's side of a test cell. It makes task types whose functions are stubs: each forwards its call to the test's
 * process, where `../handlers.ts` runs the user's function.
 */
import { readSync, writeFileSync } from "node:fs";
import type { InternalContext, TaskContext, Task } from "../../../tasks/definition/define.ts";
import { TaskIdProblem, type TaskType } from "../../../tasks/definition/task-type.ts";
import { judgedError, OutcomeUnknown } from "../../../tasks/errors/outcome-errors.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { decodeJson } from "../../../tasks/decoding/decode-json.ts";
import { taskIdReader } from "../../../tasks/records/task-id.ts";
import type { Channel } from "../channel.ts";
import {
  ANSWER_LOST,
  type CallEnd,
  toRecordData,
  type TestCalls,
  type TypeData,
  type BlockingCalls,
} from "../messages.ts";
import type { TrackedTask } from "./task-tracker.ts";

export class RemoteTasks {
  /** The calls that run in the test's process now, by number, each with a description for a time-out's error. */
  readonly running = new Map<number, string>();
  /** The first attempts, and the retries after a failure that used an attempt. A snooze uses none. */
  countedAttempts = 0;
  readonly #test: Channel<TestCalls>;
  readonly #callBlocking: typeof callBlocking;
  readonly #entryOf: (task: Task<unknown>) => TrackedTask;
  /** The context of each call, by number. Those of ended calls are kept, because a handler can send too late. */
  readonly #contexts = new Map<number, InternalContext>();
  #calls = 0;

  constructor(test: Channel<TestCalls>, entryOf: (task: Task<unknown>) => TrackedTask, call: typeof callBlocking) {
    this.#callBlocking = call;
    this.#test = test;
    this.#entryOf = entryOf;
  }

  buildRemoteType({ hasCheck, hasDecode, hasFilter, idRule, ...data }: TypeData): TaskType {
    const { topic } = data;
    const call = (task: Task<unknown>, context: TaskContext): unknown => this.#call(task, context, hasDecode);
    const decode = (record: TaskRecord): unknown =>
      this.#run(++this.#calls, `decode of ${topic}`, this.#test.call("decode", topic, toRecordData(record)));
    const ids =
      idRule === "function" ? remoteIds(topic, this.#callBlocking) : { idRule, taskId: taskIdReader(idRule, topic) };
    const filter: TaskType["filter"] = (record) =>
      this.#callBlocking("filter", topic, { ...toRecordData(record), offset: (record.origin ?? record).offset });
    return {
      ...data,
      ...ids,
      filter: hasFilter ? filter : null,
      decode: hasDecode ? decode : decodeJson,
      execute: call,
      check: hasCheck ? call : null,
    };
  }

  contextOf(call: number): InternalContext {
    return this.#contexts.get(call)!;
  }

  async #call(task: Task<unknown>, context: TaskContext, hasDecode: boolean): Promise<unknown> {
    const { attempt, isLastAttempt, signal } = context;
    const { topic, id } = task;
    const entry = this.#entryOf(task);
    entry.id = id;
    if (attempt > entry.attempt) this.countedAttempts++;
    entry.attempt = Math.max(entry.attempt, attempt);
    const lose = attempt > 0 ? entry.lose : undefined;
    if (lose === "request") {
      entry.lose = undefined;
      throw new OutcomeUnknown("the test cell has lost the request");
    }
    const number = ++this.#calls;
    this.#contexts.set(number, context);
    signal.addEventListener("abort", () => {
      const { name, message } = signal.reason as DOMException;
      void this.#test.call("abort", number, name, message);
    });
    const ending = this.#test.call("call", {
      number,
      topic,
      id,
      record: toRecordData(task),
      payload: hasDecode ? (task.payload as number) : null,
      attempt,
      isLastAttempt,
      token: context.token.toString(),
      losesAnswer: lose === "answer",
    });
    try {
      return await this.#run(number, `the ${attempt > 0 ? "handler" : "check"} of ${task.reference}`, ending);
    } catch (error) {
      entry.lastError = (error as Error).message;
      // An attempt that fails by itself has no answer to lose.
      if (entry.lastError.includes(ANSWER_LOST)) entry.lose = undefined;
      throw error;
    }
  }

  async #run(number: number, what: string, ending: Promise<CallEnd>): Promise<unknown> {
    this.running.set(number, what);
    const end = await ending.finally(() => this.running.delete(number));
    if (!("thrown" in end)) {
      if (end.wasSkipped) this.#contexts.get(number)!.noteSkipped?.();
      return end.value;
    }
    const { name, message, rootCause, ...judgement } = end.thrown;
    const cause = rootCause && Object.assign(new Error(), rootCause, { stack: "" });
    throw judgedError(Object.assign(new Error(message, { cause }), { name, stack: "" }), judgement);
  }
}

function remoteIds(topic: string, call: typeof callBlocking): Pick<TaskType, "idRule" | "taskId"> {
  const taskId: TaskType["taskId"] = (record) => {
    const found = call("taskId", topic, toRecordData(record));
    return typeof found === "object" && found !== null ? new TaskIdProblem(found.message) : found;
  };
  const idRule = (record: TaskRecord): string | null => {
    const found = taskId(record);
    if (found instanceof TaskIdProblem) throw new Error(found.message);
    return found;
  };
  return { taskId, idRule };
}

const NEWLINE = 10;

/** Makes a synchronous call to the test's process: writes it to standard output, and blocks on standard input. */
export function callBlocking<Name extends keyof BlockingCalls>(
  name: Name,
  ...given: Parameters<BlockingCalls[Name]>
): ReturnType<BlockingCalls[Name]> {
  writeFileSync(1, `${JSON.stringify([name, ...given])}\n`);
  const chunk = Buffer.alloc(4_096);
  let answer = Buffer.alloc(0);
  while (answer.at(-1) !== NEWLINE) {
    const length = readSync(0, chunk);
    if (length === 0) process.exit(); // the test's process has ended
    answer = Buffer.concat([answer, chunk.subarray(0, length)]);
  }
  return JSON.parse(answer.toString()) as ReturnType<BlockingCalls[Name]>;
}
