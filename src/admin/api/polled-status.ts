/** The JSON of `POST /tasks/status`, which `client.status` polls. */
import type { TaskProgress } from "./task-activity.ts";
import type { TaskResult } from "./task-answer.ts";

/** The most ids in one request, and the size of its body. */
export const STATUS_REQUEST_LIMITS = { countMax: 1_000, bytesMax: 262_144 } as const;

export interface PolledStatus {
  /** "unknown": the id was never sent, or the cell has forgotten it. */
  readonly state: "waiting" | "delayed" | "running" | "retrying" | TaskResult["outcome"] | "unknown";
  /** Null unless the task runs and has called `context.progress`. Its text is "" for who may not see payloads. */
  readonly progress: TaskProgress | null;
  /** Only with `withError`, for a dead or parked task: class and message of its last error, if that is known. */
  readonly error?: string;
  /** Only if the state may be out of date: why, such as a node that gave no answer. */
  readonly troubles?: readonly string[];
}
