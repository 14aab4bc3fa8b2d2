/**
 * Lets a starting node wait for missing brokers, while a new topic would get fewer replicas than the journal has. All
 * topics of a start share one minute. After it, the start fails, and names every topic that is still missing.
 */
import { TooFewReplicasError } from "../../backends/task-log/replication.ts";
import type { DurableTopic, TaskAdmin } from "../../backends/task-log/task-log.ts";
import { VouchError } from "../../util/errors.ts";
import type { RetryOptions } from "../../util/retry.ts";

const WAIT_MS = 60_000;
const RETRY_MS = 2_000;

export class BrokerWait {
  readonly #options: RetryOptions & { readonly admin: Pick<TaskAdmin, "createTopic"> };
  #endsAt: number | null = null;
  readonly #refusals: string[] = [];

  constructor(options: RetryOptions & { readonly admin: Pick<TaskAdmin, "createTopic"> }) {
    this.#options = options;
  }

  /** Returns false if the brokers have not come back in time. `throwIfRefused` then ends the start. */
  async createTopic(topic: string, partitions: number, durable: DurableTopic): Promise<boolean> {
    const { admin, log, signal } = this.#options;
    for (;;) {
      if (signal.aborted) throw new VouchError("closed", "the node was stopped while it was starting");
      try {
        await admin.createTopic(topic, partitions, durable);
        return true;
      } catch (error) {
        if (!(error instanceof TooFewReplicasError)) throw error;
        if (this.#endsAt === null) log("warn", `${error.problem}; the node waits up to a minute for more brokers`, {});
        this.#endsAt ??= performance.now() + WAIT_MS;
        if (performance.now() >= this.#endsAt) {
          this.#refusals.push(error.message);
          return false;
        }
      }
      await Bun.sleep(RETRY_MS);
    }
  }

  throwIfRefused(): void {
    if (this.#refusals.length > 0) throw new VouchError("task-log", this.#refusals.toSorted().join("\n"));
  }
}
