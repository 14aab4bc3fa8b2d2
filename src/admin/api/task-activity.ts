/** What a running handler has reported through `context.progress` and `context.log`. It is as private as a payload. */

export interface TaskProgress {
  /** From 0 to 1. */
  readonly fraction: number;
  /** "" if the handler gave none. */
  readonly text: string;
}

export interface TaskLogLine {
  /** ISO 8601, by the clock of the node that runs the task. */
  readonly at: string;
  readonly level: "info" | "warn" | "error";
  /** The message, followed by its details. */
  readonly text: string;
}

export interface TaskActivity {
  readonly topic: string;
  readonly node: string;
  readonly progress: TaskProgress | null;
  /** The last lines, the oldest first. */
  readonly log: readonly TaskLogLine[];
  /** How many lines came before those. */
  readonly earlierLines: number;
}
