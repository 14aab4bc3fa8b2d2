/**
 * The processes of a rehearsal. Each handler runs in a new process, which can be killed. All checks run in one other
 * process, as on another node, so they cannot see a handler's memory.
 */
import { randomBytes, randomInt } from "node:crypto";
import { VouchError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type { Answer, Fault, Moment, Step, TopicFacts, TrialTask } from "./protocol.ts";
import { type Reply, type WorkerCommand, WorkerProcess } from "./worker-process.ts";

export interface Sample {
  /** Where the user wrote it, such as `samples.ndjson:3`. */
  readonly where: string;
  readonly topic: TopicFacts;
  readonly fill: (fresh: Fresh) => Omit<TrialTask, "topic" | "id">;
}

/** The values that replace `{{id}}` and `{{number}}` in a sample. Each trial gets new ones. */
export interface Fresh {
  readonly id: string;
  readonly number: number;
}

export interface Checked extends Answer {
  readonly steps: readonly Step[];
}

/** The numbers fit into 32 bits, and lie above those that most tables have reached. */
const NUMBERS = [2_000_000_000, 2_140_000_000] as const;
/** How long to wait for the checks' process to close. A check may have blocked it for good. */
const CLOSE_MS = 5_000;

export class Stage implements AsyncDisposable {
  readonly idPrefix = `rehearsal-${randomInt(10)}${randomBytes(4).toString("hex")}-`;
  readonly #command: WorkerCommand;
  readonly #checker: WorkerProcess;
  readonly #firstNumber = randomInt(...NUMBERS);
  #tasks = 0;
  /** The sequence number of the last fencing token. */
  #sequence = 0;

  constructor(command: WorkerCommand) {
    this.#command = command;
    this.#checker = new WorkerProcess(command);
  }

  /** @throws VouchError if the module cannot be loaded */
  async topics(): Promise<readonly TopicFacts[]> {
    const { end, value, error } = await this.#checker.ask({ type: "topics" });
    if (end === "done") return value as TopicFacts[];
    throw new VouchError("task-module", end === "died" ? `the task module cannot be loaded: ${error}` : error);
  }

  fresh(): Fresh {
    return { id: this.idPrefix + ++this.#tasks, number: this.#firstNumber + this.#tasks };
  }

  taskOf({ topic, fill }: Sample, fresh: Fresh = this.fresh()): TrialTask {
    return { ...fill(fresh), topic: topic.topic, id: fresh.id };
  }

  /** @throws VouchError if the sample is no valid task, or would be the same task in each trial */
  async examine(sample: Sample): Promise<void> {
    const replies = await Promise.all([1, 2].map(() => this.#checker.ask({ type: "id", task: this.taskOf(sample) })));
    const failed = replies.find(({ end }) => end !== "done");
    if (failed !== undefined) throw new VouchError("usage", `${sample.where} is no valid task: ${failed.error}`);
    if (replies[0]!.value !== replies[1]!.value) return;
    const got = JSON.stringify(replies[0]!.value);
    const cure = "put {{id}} or {{number}} where taskId reads it";
    throw new VouchError("usage", `${sample.where}: expected a new task id for each trial, got ${got} twice; ${cure}`);
  }

  async run({ topic }: Sample, task: TrialTask, kill: Moment | null): Promise<Reply> {
    await using worker = new WorkerProcess(this.#command);
    const limitMs = kill?.at === "time" ? kill.afterMs : topic.handlerTimeoutMs;
    let timer = undefined as Timer | undefined;
    let isLate = false;
    const reply = await worker.ask({ type: "run", task, kill, sequence: ++this.#sequence }, () => {
      timer = setTimeout(() => {
        isLate = true;
        worker.kill();
      }, limitMs);
    });
    clearTimeout(timer);
    return isLate && kill === null ? { ...reply, error: `it ran longer than ${limitMs} ms (handlerTimeoutMs)` } : reply;
  }

  async check({ topic }: Sample, task: TrialTask, fault: Fault | null = null): Promise<Checked> {
    const asked = this.#checker.ask({ type: "check", task, fault, sequence: ++this.#sequence });
    const reply = (await endsWithin(asked, topic.checkTimeoutMs)) ? await asked : null;
    if (reply === null) return { answer: "none", why: `it took longer than ${topic.checkTimeoutMs} ms`, steps: [] };
    const { end, value, error, steps } = reply;
    return end === "done" ? { ...(value as Answer), steps } : { answer: "none", why: error, steps };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await endsWithin(this.#checker.ask({ type: "close" }), CLOSE_MS);
    await this.#checker[Symbol.asyncDispose]();
  }
}
