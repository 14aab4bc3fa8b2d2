/**
 * Takes the last error of an unfinished task to its partition's next owner, for the task's dead letter.
 *
 * Example: the last attempt of pay-7 throws on n1. While its effects settle, n1 is stopped for a rollback. n2 asks the
 * check, and writes the dead letter without ever running the task. Only n1 had the error. So a node writes such errors
 * to the journal when it loses a partition, and every node keeps those that it reads, also in the replay at its start.
 *
 * No decision about a task depends on this. What the journal does not get goes to the log.
 */
import { RecentMap } from "../../core/collections/recent-map.ts";
import { formatPartition } from "../../core/protocol/identity.ts";
import type { TaskError } from "../../tasks/records/dead-letter.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { JournalError, TaskPosition } from "./format/journal-errors.ts";

const REMEMBERED_MAX = 20_000;
/** Of the JSON of one record's errors. A character has at most three bytes. */
const RECORD_LENGTH_MAX = 200_000;

export interface ErrorHandOverOptions {
  readonly write: (errors: readonly JournalError[]) => Promise<unknown>;
  /** Then the journal gets only the class of an error, because its message can contain a task id. */
  readonly hashesIds: boolean;
  readonly log: RuntimeLog;
}

export class ErrorHandOver {
  /** Resolves when the writes that were asked for so far have ended. */
  written: Promise<void> = Promise.resolve();
  readonly #options: ErrorHandOverOptions;
  readonly #read = new RecentMap<string, TaskError>(REMEMBERED_MAX);
  /** By the JSON of the error, which many tasks can share. */
  readonly #queued = new Map<string, TaskError & { readonly tasks: TaskPosition[] }>();

  constructor(options: ErrorHandOverOptions) {
    this.#options = options;
  }

  add(task: TaskPosition, error: TaskError): void {
    const { hashesIds } = this.#options;
    if (hashesIds) this.#log({ ...error, tasks: [task] });
    const stored = hashesIds
      ? {
          name: error.name,
          message: "the log of the task's former node has the message",
          ...(error.abort && { abort: error.abort }),
        }
      : error;
    if (this.#queued.size === 0) this.written = this.written.then(() => this.#writeQueued());
    this.#queued.getOrInsert(JSON.stringify(stored), { ...stored, tasks: [] }).tasks.push(task);
  }

  recordRead(errors: readonly JournalError[]): void {
    for (const { tasks, ...error } of errors) for (const task of tasks) this.#read.set(task.join(), error);
  }

  find(task: TaskPosition): TaskError | null {
    return this.#read.get(task.join()) ?? null;
  }

  async #writeQueued(): Promise<void> {
    let length = 0;
    const records = Map.groupBy(this.#queued.values(), (error) => {
      length += JSON.stringify(error).length;
      return Math.floor(length / RECORD_LENGTH_MAX);
    });
    this.#queued.clear();
    for (const errors of records.values())
      await this.#options.write(errors).catch(() => errors.forEach((error) => this.#log(error)));
  }

  #log({ message, tasks }: JournalError): void {
    this.#options.log("warn", "failed tasks have left this node, and their dead letters may lack this error", {
      tasks: tasks.map(([topic, partition, offset]) => `${formatPartition(topic, partition)}:${offset}`).join(" "),
      error: message,
    });
  }
}
