/**
 * What happened to each task, as the producer, the handlers and the reader of dead letters saw it. All processes
 * append to the same files. A file has the events of few tasks, so that a check reads little.
 */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

const TASKS_PER_FILE = 100;

export type HandlerStep =
  "start" | "effect" | "failed" | "throttled" | "snoozed" | "failed-for-good" | "answer-lost" | "skipped";

export type Happening =
  // The producer. A record that is neither acknowledged nor aborted may or may not be in Kafka.
  | {
      readonly type: "sent";
      readonly feature: string;
      readonly topic: string;
      readonly hasCheck: boolean;
      readonly key?: string;
      readonly runAt?: number;
      readonly retryAfterMs?: number;
      readonly sendAgainAfterMs?: number;
      readonly sendBack?: number;
      readonly repair?: string;
      readonly remedy?: string;
    }
  | { readonly type: "acknowledged" | "aborted" | "sent-back" }
  // The handler and the check.
  | { readonly type: HandlerStep; readonly node: string; readonly place: string; readonly attempt?: number }
  | { readonly type: "call"; readonly kind: string; readonly size: number } // only of the first task of a batch
  | { readonly type: "ended"; readonly node: string } // only of a task with a key
  | { readonly type: "interrupted"; readonly node: string } // the signal of a running handler was aborted
  | { readonly type: "check"; readonly node: string; readonly executed: boolean }
  | { readonly type: "check-cannot-tell"; readonly node: string }
  // A call of `onFailed`, right before it returns or throws.
  | {
      readonly type: "on-failed";
      readonly node: string;
      readonly id: string;
      readonly outcome: "dead" | "parked";
      readonly reason: string;
      readonly throws: boolean;
    }
  // The operator. "rerun" is noted before the first request about a dead letter, "decided" for each request that
  // counted.
  | { readonly type: "rerun" | "maybe-cancelled" }
  // A response has promised that the task does not start from now on, or not before `until`.
  | { readonly type: "barred"; readonly until?: number }
  | { readonly type: "decided"; readonly outcome: string }
  // The steps of a remedy. "replay" is noted before the request. "closed": the cell has said that the task is closed, or
  // stopped for good. "remedied": the reruns and replays after that have been answered too.
  | { readonly type: "replay" | "closed" | "remedied" }
  // The reader of dead letters.
  | { readonly type: "replay-failed"; readonly kind: "dead" | "parked"; readonly reason: string }
  | { readonly type: "dead" | "parked"; readonly id?: string; readonly reason: string };

export type TaskEvent = Happening & { readonly task: number; readonly at: number };

export class TaskRecord {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
    mkdirSync(folder, { recursive: true });
  }

  /** The line break comes first, so that a line that a kill cut short does not spoil the next one. */
  add(task: number, happening: Happening, at = Date.now()): void {
    appendFileSync(this.#fileOf(task), `\n${JSON.stringify({ task, at, ...happening })}`);
  }

  /** Tells all processes that no new tasks come. */
  endLoad(): void {
    writeFileSync(this.#endFile, "");
  }

  get hasLoadEnded(): boolean {
    return existsSync(this.#endFile);
  }

  get #endFile(): string {
    return join(this.folder, "load-ended");
  }

  historyOf(task: number): TaskEvent[] {
    return eventsIn(this.#fileOf(task), `{"task":${task},`);
  }

  async *histories(): AsyncGenerator<TaskEvent[]> {
    for (const name of readdirSync(this.folder)) {
      yield* Map.groupBy(eventsIn(join(this.folder, name), "{"), (event) => event.task).values();
      await setImmediate(); // the nodes' links lead through this process, so it must not block
    }
  }

  #fileOf(task: number): string {
    return join(this.folder, `${task - (task % TASKS_PER_FILE)}.ndjson`);
  }
}

function eventsIn(file: string, prefix: string): TaskEvent[] {
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  const whole = lines.filter((line) => line.startsWith(prefix) && line.endsWith("}"));
  return whole.map((line) => JSON.parse(line) as TaskEvent).sort((a, b) => a.at - b.at);
}
