/**
 * Creates the task topics and side topics of one start. Any refusal fails the start, which names every refused topic.
 * While a new topic would get fewer replicas than the journal has, the node first waits for the missing brokers. All
 * topics share one minute for that.
 */
import { TooFewReplicasError } from "../../backends/task-log/replication.ts";
import type { DurableTopic, TaskAdmin } from "../../backends/task-log/task-log.ts";
import { describeError, VouchError } from "../../util/errors.ts";
import type { RetryOptions } from "../../util/retry.ts";

const WAIT_MS = 60_000;
const RETRY_MS = 2_000;

export class TopicCreations {
  readonly #options: RetryOptions & { readonly admin: Pick<TaskAdmin, "createTopic"> };
  #endsAt: number | null = null;
  readonly #refusals: string[] = [];

  constructor(options: RetryOptions & { readonly admin: Pick<TaskAdmin, "createTopic"> }) {
    this.#options = options;
  }

  /** Returns false if the topic is refused. `throwIfRefused` then ends the start. */
  async createTopic(topic: string, partitions: number, durable: DurableTopic): Promise<boolean> {
    const { admin, signal } = this.#options;
    for (;;) {
      if (signal.aborted) throw new VouchError("closed", "the node was stopped while it was starting");
      try {
        await admin.createTopic(topic, partitions, durable);
        return true;
      } catch (error) {
        if (!(error instanceof VouchError) || error.retriable || error.code === "closed") throw error;
        if (!(error instanceof TooFewReplicasError && this.#waitsForBrokers(error))) {
          this.#refusals.push(describeError(error));
          return false;
        }
      }
      await Bun.sleep(RETRY_MS);
    }
  }

  #waitsForBrokers({ problem }: TooFewReplicasError): boolean {
    if (this.#endsAt === null)
      this.#options.log("warn", `${problem}; the node waits up to a minute for more brokers`, {});
    this.#endsAt ??= performance.now() + WAIT_MS;
    return performance.now() < this.#endsAt;
  }

  throwIfRefused(): void {
    if (this.#refusals.length > 0) throw new VouchError("task-log", this.#refusals.toSorted().join("\n"));
  }
}
