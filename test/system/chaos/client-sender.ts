/** Sends tasks with `vouch/client`, as its manual says: after "may be stored", again with the same id. */
import { type Client, createClient, SendError } from "vouch/client";
import type { ChaosTask } from "./features.ts";
import type { TaskRecord } from "./record.ts";

/** Shorter than most faults, so that sends fail. */
const TIMEOUT_MS = 2_000;

export class ClientSender {
  /** How often a send has failed, by the kind of its error. */
  readonly failures = { notStored: 0, mayBeStored: 0 };
  readonly #clients: Readonly<Record<NonNullable<ChaosTask["through"]>, Client>>;
  readonly #record: TaskRecord;
  readonly #sends = new Set<Promise<void>>();
  readonly #troubles = new Set<string>();

  constructor(kafkaBrokers: string, node: readonly string[], record: TaskRecord) {
    this.#record = record;
    this.#clients = {
      kafka: createClient({ kafkaBrokers, timeoutMs: TIMEOUT_MS }),
      node: createClient({ node, timeoutMs: TIMEOUT_MS }),
    };
  }

  send(task: ChaosTask): void {
    const sent = this.#send(task)
      .catch((error: unknown) => void this.#troubles.add(`a send failed for good: ${String(error)}`))
      .finally(() => this.#sends.delete(sent));
    this.#sends.add(sent);
  }

  /** Waits for the sends. Returns the errors that no fault explains. */
  async close(): Promise<readonly string[]> {
    await Promise.all(this.#sends);
    await Promise.all(Object.values(this.#clients).map((client) => client.close()));
    return [...this.#troubles];
  }

  /**
   * If the error reports that the task was not stored, the task is given up. The judge then checks that it never runs.
   */
  async #send(task: ChaosTask): Promise<void> {
    const { send } = this.#clients[task.through!];
    let id = task.hasId ? `task-${task.task}` : undefined;
    for (let mayBeStored = false; ;) {
      try {
        await send(task.topic, task, { runAt: task.runAt, ...(id === undefined ? {} : { id }) });
        return this.#record.add(task.task, { type: "acknowledged" });
      } catch (error) {
        if (!(error instanceof SendError) || !error.retriable) throw error;
        this.failures[error.mayBeStored ? "mayBeStored" : "notStored"]++;
        mayBeStored ||= error.mayBeStored;
        if (!mayBeStored) return this.#record.add(task.task, { type: "aborted" });
        id = error.id;
      }
    }
  }
}
