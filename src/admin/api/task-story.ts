/** The response of `GET /task/story?id=&topic=`: the report about one task, with its timeline, runs and payload. */
import type { OpenTask } from "./failures.ts";
import type { TaskActivity } from "./task-activity.ts";
import type { TaskReport } from "./task-answer.ts";
import type { DisplayOutcome } from "./task-end.ts";
import type { ListState } from "./task-list.ts";
import type { RelatedTask, TaskDetails } from "./task-runs.ts";

export interface TaskStory extends TaskReport, Partial<TaskDetails> {
  /** The task's original records in its topic, as far as Kafka still has them. The oldest first. */
  readonly sent?: readonly SentRecord[];
  /** The oldest first. */
  readonly timeline: readonly TaskEvent[];
  /** The task's unresolved records: dead, parked or delayed. */
  readonly open: readonly OpenTask[];
  /** Why `open` may lack tasks, or `state` may be outdated. The key is public JSON, so it keeps its name. */
  readonly troubles?: readonly string[];
  /** What became of the follow-ups. Each comes directly before its own follow-ups. */
  readonly followUpStates?: readonly FollowUpState[];
  /** The calls of `onFailed` about this task, at depth 1, each before its follow-ups. Missing if there are none. */
  readonly onFailed?: readonly FollowUpState[];
  /** The task's replays that are dead or parked. Its own `state` does not show them. Missing if there are none. */
  readonly failedReplays?: readonly FailedReplay[];
  /** At most one for each topic. */
  readonly waits?: readonly FirstWait[];
  /** One for each running attempt that has reported something. Missing if the caller may not see payloads. */
  readonly activity?: readonly TaskActivity[];
}

export interface FailedReplay extends RelatedTask {
  readonly state: "dead" | "parked";
}

/** What became of a task, in one line. */
export interface TaskStatus {
  readonly state: ListState | "unknown";
  /** As in `ListedTask`. */
  readonly isRetrying?: true;
  /** Only in doubt: whether the record has never run, and only waits for another with its id. */
  readonly isDuplicate?: boolean;
  /** Only for a finished task that has a row. */
  readonly outcome?: DisplayOutcome;
  readonly text: string;
}

export interface FollowUpState extends RelatedTask, TaskStatus {
  /** 1 for a follow-up of the story's task, 2 for one of that follow-up, and so on. */
  readonly depth: number;
  /** It has sent follow-ups that are not listed. */
  readonly hasMoreFollowUps: boolean;
}

/** How long a task waited for its first start, or has waited so far. */
export interface FirstWait {
  readonly topic: string;
  readonly since: "sent" | "due";
  readonly ms: number;
  readonly hasStarted: boolean;
}

export interface SentRecord {
  readonly topic: string;
  /** The record's position, as topic:partition:offset. The key is public JSON, so it keeps its name. */
  readonly place: string;
  /** For an urgent task that has bypassed a backlog, whose `place` is made up: where the topic has its record. */
  readonly placeholder?: string;
  /** The record's timestamp, in ISO 8601; null if it has none. */
  readonly at: string | null;
  /** Only if the record has the header `run-at`: that time, in ISO 8601. */
  readonly runAt?: string;
  /** Only if the record has the header `run-first`. */
  readonly isUrgent?: true;
  /** The record waits in the topic's backlog, and no node has read it yet. */
  readonly isUnread: boolean;
  /** The task that sent it as a follow-up. */
  readonly parent: RelatedTask | null;
  /** Only if `parent` is a call of `onFailed`: the task that the call is about. */
  readonly parentFailedTask?: RelatedTask;
  /** Only for a call of `onFailed`: the task that it is about. */
  readonly failedTask?: RelatedTask;
  /** null if the caller may not see payloads. */
  readonly record: OpenTask["record"];
}

export interface TaskEvent {
  /** ISO 8601. It is in the future for a due time, and null if the time was not recorded. */
  readonly at: string | null;
  readonly topic: string;
  readonly kind: "done" | "failed" | "waiting" | "running" | "decision" | "skipped";
  readonly text: string;
}
