/**
 * The JSON of the routes below `/failed`: the dead and parked tasks that are unresolved, which means neither rerun nor
 * closed. Times are ISO 8601.
 */
import type { Operator, Trigger } from "../../core/protocol/operator.ts";
import type { RelatedTask } from "./task-runs.ts";

/** `GET /failed?topic=`. Without a topic, it has all topics of the cell. */
export interface FailedReport {
  /** The largest first. */
  readonly groups: readonly FailureGroup[];
  /** False while the node is still reading, or many failures are not listed yet. The groups then lack tasks. */
  readonly complete: boolean;
  /** The node has read the list of unresolved tasks, but the newest failures are not in that list yet. */
  readonly counting?: true;
  /** What cannot be read, and what to do about it. The key is public JSON, so it keeps its name. */
  readonly troubles: readonly string[];
}

/** Unresolved tasks with the same reason, whose errors differ only in numbers and ids. */
export interface FailureGroup {
  /** A hash that identifies the group. It is the same on every node. */
  readonly key: string;
  readonly topic: string;
  readonly kind: "dead" | "parked";
  /** As in the header `vouch-reason`. */
  readonly reason: string;
  /** The error with placeholders for numbers and ids; "" if the tasks have no error. */
  readonly error: string;
  readonly count: number;
  /** How many of them are marked as cancelled. Missing if none is. */
  readonly cancelledCount?: number;
  readonly oldestAt: string;
  readonly newestAt: string;
  readonly exampleId: string;
  /**
   * The journal offset of the group's newest row. The report has the topic's failures up to this offset, but may be
   * behind for other topics. An action with this `asOf` leaves out tasks that fail later.
   */
  readonly asOf: number;
  /**
   * What a rerun requires. "did-not-happen": the operator must state this, because the tasks may have run and the topic
   * has no check. "new-id": they cannot be rerun, because they are conflicts or have no valid task id.
   */
  readonly rerunNeeds: "nothing" | "did-not-happen" | "new-id";
}

/** `GET /failed/tasks?topic=&group=&kind=&from=&limit=&previews=`: the oldest first. */
export interface FailedPage {
  readonly tasks: readonly FailedTask[];
  /** `from` for the next page; null on the last one. */
  readonly next: number | null;
}

export interface FailedTask extends Pick<FailureGroup, "topic" | "kind" | "reason" | "rerunNeeds"> {
  readonly id: string;
  /** The `key` of the task's group. */
  readonly group: string;
  /** Class and message; "" if there is none. */
  readonly error: string;
  /** Its dead letter has expired or was deleted, so the task can only be closed. */
  readonly deadLetterGone?: true;
  /** Who has cancelled it with `closeDead`, which could not close it. Only a rerun by its id runs it. */
  readonly cancelled?: Operator;
  readonly attempts: number;
  /** The position of the task's original record, as topic:partition:offset. */
  readonly origin: string;
  readonly at: string;
  /** As in `FailureGroup`, for an action on this task alone. */
  readonly asOf: number;
  /** Only for a call of `onFailed`: the task that it is about. */
  readonly failedTask?: RelatedTask;
  /** As in `ListedTask`. */
  readonly key?: ShownBytes | null;
  /** As in `ListedTask`. */
  readonly preview?: ShownBytes | null;
}

/** A dead, parked or delayed task, with the details from its dead letter or its requeued record. */
export interface OpenTask extends Omit<FailedTask, "kind" | "key" | "preview"> {
  readonly kind: "dead" | "parked" | "delayed";
  /** "" if there is none. */
  readonly stack: string;
  /** The task runs when the limit of its key allows it, and not at `dueAt`. */
  readonly waitsForKey?: true;
  /** The task is on its way from a full node to an idle one, since `dueAt`. It waits for no time. */
  readonly isMoving?: true;
  /** How many attempts the task gets in all. Only if the asked node has its definition. */
  readonly attemptsMax?: number | undefined;
  /** Only for a delayed task that an operator has triggered. */
  readonly trigger?: Trigger;
  /** Only in a story, while a late effect of the task's last run may come: until then, nothing can be decided. */
  readonly settlesAt?: string;
  /** null unless the task is delayed. */
  readonly dueAt: string | null;
  /** null if the caller may not see payloads, or the dead letter is gone. */
  readonly record: {
    readonly key: ShownBytes | null;
    readonly value: ShownBytes | null;
    readonly headers: readonly (readonly [name: string, value: ShownBytes | null])[];
  } | null;
}

export interface ShownBytes {
  /** The first 64 KiB at most; of a key or a preview in a list, the first 256 bytes. */
  readonly text: string;
  readonly encoding: "utf8" | "base64";
  /** The size of the whole value, also if `text` is cut. */
  readonly bytes: number;
}
