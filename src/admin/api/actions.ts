/**
 * The JSON of `POST /actions`, through which an operator reruns, replays, closes, cancels, aborts or reschedules tasks,
 * triggers a schedule, or pauses or limits a topic. The body is an `ActionRequest`, and the response is a stream of
 * `ActionProgress` lines.
 */
import type { ExecutedBy } from "./executed-by.ts";

/** A record that the operator has seen. An id can have several, each with a payload of its own. */
export interface SeenRecord {
  /** The task's `origin`, as topic:partition:offset. For an unfinished task, its present position will do. */
  readonly origin: string;
  /** Only for a dead or parked task: its `asOf`, and whether it was marked as `cancelled`. */
  readonly asOf?: number | undefined;
  readonly isCancelled?: boolean | undefined;
  /** Only for a delayed task: its due time. A reschedule does not replace another time that somebody has set since. */
  readonly dueAt?: string | undefined;
}

/** With `only`, an action by id leaves the id's other records alone. */
export interface OnlySeen {
  readonly only?: readonly SeenRecord[];
}

/** Selects among the unresolved dead and parked tasks of a topic. A task must match all fields that are given. */
export interface Selection extends OnlySeen {
  /** Either `ids` or `all`. */
  readonly ids?: readonly string[];
  readonly all?: boolean;
  /** A text that the task's error contains. */
  readonly error?: string;
  /** The `key` of a `FailureGroup`. */
  readonly group?: string;
  /** The `asOf` (a journal offset) of the group or task that the operator saw. Tasks that failed later are left out. */
  readonly asOf?: number;
}

export type Action =
  | (Selection & {
      readonly action: "rerun";
      /**
       * The operator's statement that the task had no effect. Required if it may have run and its topic has no check.
       */
      readonly didNotHappen?: boolean;
      /** The highest rate of reruns, in tasks per second. */
      readonly rate?: number;
    })
  /** Runs tasks again that have succeeded: those with `ids`, or those that ended between `since` and `until`. */
  | {
      readonly action: "replay";
      readonly ids?: readonly string[];
      /** ISO 8601 with a zone. */
      readonly since?: string;
      readonly until?: string;
      /** The operator's statement that the tasks had no effect. Without a check, this or `again` is required. */
      readonly didNotHappen?: boolean;
      /** The tasks get a new `reference`, so that their effect happens a second time. */
      readonly again?: boolean;
      readonly rate?: number;
    }
  | (Selection & { readonly action: "close"; readonly happened: boolean })
  | (OnlySeen & {
      readonly action: "cancel";
      readonly ids: readonly string[];
      /** No further attempt starts even if the outcome is "too-late", and reruns and replays are taken back. */
      readonly force?: boolean;
      /** Only with `force`: closes the ids' dead letters, or marks them as cancelled if they may have run. */
      readonly closeDead?: boolean;
      /** Instead of `why`: one reason for each id. */
      readonly whys?: readonly string[];
    })
  /** `runAt` is ISO 8601 with a zone, or "now". If it is a list, it has one time for each id. */
  | (OnlySeen & {
      readonly action: "reschedule";
      readonly ids: readonly string[];
      readonly runAt: string | readonly string[];
    })
  /** Cancels all tasks that wait in the topic now, or only those with this record key. */
  | {
      readonly action: "cancel-waiting";
      readonly key?: string;
      /** Also the tasks whose `run-at` lies ahead. */
      readonly delayed?: boolean;
      /** Takes back the reruns that were ordered so far. With "only", all other tasks are spared. */
      readonly reruns?: "also" | "only";
    }
  /** Aborts the running attempt of one task, and parks the task. `only` has the present position of its record. */
  | (OnlySeen & { readonly action: "abort"; readonly id: string })
  /** Without `at` and `missed`, it makes an extra tick. Times are ISO 8601 with a zone. */
  | {
      readonly action: "trigger";
      readonly schedule: string;
      /** The regular tick of this past time. */
      readonly at?: string;
      /** The ticks that were missed, and that nobody has triggered since: all, those up to `until`, or that of `at`. */
      readonly missed?: boolean;
      readonly until?: string;
    }
  /** Either `clear`, or at least one value. A value that is left out stays as it is. */
  | {
      readonly action: "limit";
      readonly perSecond?: number;
      readonly concurrency?: number;
      readonly clear?: boolean;
      /** It replaces only the limit that has this `at`. With null, it replaces none. */
      readonly limitedAt?: string | null;
    }
  | { readonly action: "pause"; readonly why: string }
  /** With `pausedAt`, it ends only the pause that has this `at`. */
  | { readonly action: "resume"; readonly pausedAt?: string };

export type ActionRequest = Action & {
  readonly topic: string;
  /** The operator's name, which is written into the journal. The node cannot verify it. */
  readonly by: string;
  /** The reason, which the journal keeps beside the name. `resume` and `limit` take none. */
  readonly why?: string;
  /** Only reports what would be done, and changes nothing. */
  readonly dryRun?: boolean;
};

export const WHY_LENGTH_MAX = 1_000;

/** The highest `perSecond` and `concurrency` of a limit. */
export const LIMIT_MAX = 1_000_000;

/** The longest that a cancel may wait for a running attempt: the maximum of the query parameter `waitMs`. */
export const CANCEL_WAIT_MS_MAX = 30_000;

/** Returns the warning that the operator gets if an action fails halfway, or undefined if it is idempotent. */
export function repeatWarning(request: Action): string | undefined {
  if (request.action === "cancel-waiting") return "a repeat also cancels the tasks that were sent since";
  const isExtraTick = request.action === "trigger" && request.at === undefined && request.missed !== true;
  return isExtraTick ? "without --at, a repeat makes a tick of its own" : undefined;
}

/** The warning of a rerun that fails halfway, if a cancel has taken some of it back, or may do so in a pause. */
export const TAKEN_BACK_WARNING = "a repeat would run the tasks that are left, also any that were taken back";

export type ActionOutcome =
  | "executed" // it ran again, and succeeded
  | "checked" // it did not run: the check or the journal shows that it was done
  | "failed" // it is dead or parked again
  | "delayed" // it waits for its next attempt
  | "closed"
  | "cancelled"
  | "rescheduled"
  | "triggered"
  | "aborted" // it is parked, and a commit marks it as final
  | "unconfirmed" // its signal is aborted, but it is not parked: it still runs, or may run again
  | "too-late" // the task had begun or ended before it was cancelled or rescheduled
  | "stale" // another decision came first, or the task has ended in another way since
  | "not-open" // no unresolved task has this id
  | "refused" // `text` says what is needed instead
  | "pending"; // the decision is stored and will take effect, but its result was not awaited; in a dry run: selected

export interface TaskActionResult {
  readonly id: string;
  readonly outcome: ActionOutcome;
  readonly text: string;
  /**
   * Only for `cancel`, `reschedule` and `abort`: a record with this id may run, because the action did not reach it or
   * was too late.
   */
  readonly mayStillRun?: true;
  /** Only with "too-late" and "unconfirmed": an attempt still runs or settles. Afterwards, a repeat can succeed. */
  readonly isRunning?: true;
  /** Only for `cancel` and `reschedule`, if no record with this id waits: what became of the id, as far as is known. */
  readonly was?: "cancelled" | "ended" | "unknown";
}

/** One line of the response. A line comes at least every two seconds, and replaces the one before it. */
export interface ActionProgress {
  readonly action: Action["action"];
  readonly topic: string;
  readonly dryRun: boolean;
  /** How many tasks were selected. For `pause`, `resume` and `limit`: how many nodes must confirm. */
  readonly total: number;
  /** How many of those tasks have a stored decision, or how many of those nodes have confirmed. */
  readonly sent: number;
  readonly outcomes: Readonly<Partial<Record<ActionOutcome, number>>>;
  /** How many of the outcomes "refused" are about records that `only` did not name. Missing if none is. */
  readonly notSelected?: number;
  /** Only in the last line: at most 100 tasks, first those for which the action did not do what was asked. */
  readonly tasks: readonly TaskActionResult[];
  /** "failed": the action ended early, and can be repeated. Only the last line is not "running". */
  readonly state: "running" | "done" | "failed";
  /** One sentence for the operator. */
  readonly text: string;
  /** Only if it has failed: whether `text` says if the action may be repeated. */
  readonly hasAdvice?: boolean;
  /** Only for a replay that needs no check, from before its first task on. */
  readonly executedBy?: readonly ExecutedBy[];
}
