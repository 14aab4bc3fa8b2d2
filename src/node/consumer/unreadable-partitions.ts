/**
 * Tracks the partitions that cannot be read at the moment, for an alarm. Logs when that begins, and when it is over.
 */
import type { RuntimeLog } from "../../util/log.ts";
import type { PartitionProblem } from "../../backends/task-log/task-log.ts";

export class UnreadablePartitions {
  readonly #log: RuntimeLog;
  readonly #reasons = new Map<string, string>();

  constructor(log: RuntimeLog) {
    this.#log = log;
  }

  get texts(): readonly string[] {
    return [...this.#reasons].map(([partition, what]) => `${partition} cannot be read at the moment: ${what}`);
  }

  /** `what` is "" if the partition can be read. */
  set(partition: string, what: string): void {
    if (what === (this.#reasons.get(partition) ?? "")) return;
    const fields = { alarm: "partition-unavailable" };
    if (what === "") this.#reasons.delete(partition);
    else this.#reasons.set(partition, what);
    if (what === "") this.#log("info", `${partition} can be read again`, { ...fields, over: true });
    else this.#log("warn", `${partition} cannot be read at the moment: ${what}; it is tried again`, fields);
  }

  clear(): void {
    this.#reasons.clear();
  }
}

export function problemText(topic: string, partition: number, problem: PartitionProblem): string {
  if (problem === "missing-topic") return `topic ${topic} does not exist; work on it begins when somebody creates it`;
  return `the task log has a problem with ${topic}/${partition}: ${problem}`;
}
