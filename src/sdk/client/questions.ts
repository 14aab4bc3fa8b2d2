/** The functions that ask a cell about one task. A client and a test cell share their types and their checks. */
import { WHY_LENGTH_MAX } from "../../admin/api/actions.ts";
import type { PolledStatus } from "../../admin/api/polled-status.ts";
import type { TaskResult } from "../../admin/api/task-answer.ts";
import type { TaskStory } from "../../admin/api/task-story.ts";
import type { AnyTasks, SendOptions, TextOrInteger, TopicOf } from "../../tasks/definition/send.ts";
import type { TaskName } from "../../tasks/records/task-id.ts";
import { checkedId } from "../../tasks/sending/outgoing-task.ts";
import { badInput, checkedBoolean, knownFields } from "../../tasks/sending/send-error.ts";
import { type Fields, parseRunAtOption } from "../../tasks/sending/task-fields.ts";
import { shown } from "../../util/values.ts";
import type { Cancellation, CancelOptions, Change, ChangeResult, Rescheduling } from "./task-actions.ts";
import { checkedWaitTimeout } from "./waits.ts";

/**
 * Lets a bound `cancel` or `status` be given to `ids.map`, which passes an index as the options. TypeScript takes a number for an
 * object of optional members only if both have a member in common. A union with `number` could not be spread.
 */
type OrIndex = Partial<Pick<number, "toFixed">>;

interface ErrorOption {
  /** Adds a dead or parked task's `error` to the answer. An error can quote a secret, so show it to no stranger. */
  readonly withError?: boolean | undefined;
}

export interface Questions<Tasks extends AnyTasks> {
  /** What the cell knows of a task. Needs `node`. */
  readonly task: (id: TextOrInteger, options?: { readonly topic?: TopicOf<Tasks> }) => Promise<TaskStory>;
  /** The task's state and progress, for a page that polls. Needs `node`. */
  readonly status: (topic: TopicOf<Tasks>, id: TextOrInteger, options?: ErrorOption & OrIndex) => Promise<PolledStatus>;
  /** Gives a delayed task another time, in one step. Needs `node`. */
  readonly reschedule: (
    topic: TopicOf<Tasks>,
    id: TextOrInteger,
    runAt: NonNullable<SendOptions["runAt"]>,
  ) => Promise<Rescheduling>;
  /** Cancels a task that has had no effect. With `force`, no further attempt starts in any case. Needs `node`. */
  readonly cancel: (
    topic: TopicOf<Tasks>,
    id: TextOrInteger,
    options?: CancelOptions & OrIndex,
  ) => Promise<Cancellation>;
  /**
   * Resolves with how the task ended, also if it failed. If its id was sent twice, it waits for both records, and at
   * `timeoutMs` resolves with the death of one if the other is still delayed. Needs `node`.
   * @throws VouchError "unavailable" if no end is known after `timeoutMs`, by default the client's
   */
  readonly wait: (
    topic: TopicOf<Tasks>,
    id: TextOrInteger,
    options?: ErrorOption & { readonly timeoutMs?: number | undefined },
  ) => Promise<TaskResult>;
}

/** Gets the questions with valid arguments. The topic of `task` is "" for any, and a `timeoutMs` null for the default. */
export interface Answers {
  task(name: TaskName): Promise<TaskStory>;
  status(name: TaskName, withError: boolean): Promise<PolledStatus>;
  change(change: Change): Promise<ChangeResult>;
  wait(name: TaskName, timeoutMs: number | null, withError: boolean): Promise<TaskResult>;
}

export function checkedQuestions(answers: Answers, checkedTopic: (topic: unknown) => string): Questions<AnyTasks> {
  const nameOf = (topic: unknown, id: unknown): TaskName => ({ topic: checkedTopic(topic), id: checkedId(id, "id") });
  return {
    async task(id, options = {}) {
      const { topic } = knownFields("options", options, ["topic"]);
      return answers.task(topic === undefined ? { topic: "", id: checkedId(id, "id") } : nameOf(topic, id));
    },
    async status(topic, id, options) {
      const { withError } = fieldsUnlessIndex(options, ["withError"]);
      return answers.status(nameOf(topic, id), checkedBoolean("withError", withError));
    },
    async reschedule(topic, id, time) {
      const runAt = parseRunAtOption(time, "runAt");
      return (await answers.change({ action: "reschedule", ...nameOf(topic, id), runAt })) as Rescheduling;
    },
    cancel: async (topic, id, options) =>
      (await answers.change({ action: "cancel", ...nameOf(topic, id), ...readCancelOptions(options) })) as Cancellation,
    async wait(topic, id, options = {}) {
      const { timeoutMs, withError } = knownFields("options", options, ["timeoutMs", "withError"]);
      const waitMs = timeoutMs === undefined ? null : checkedWaitTimeout(timeoutMs);
      return answers.wait(nameOf(topic, id), waitMs, checkedBoolean("withError", withError));
    },
  };
}

/** See `OrIndex`. */
function fieldsUnlessIndex(options: unknown, known: readonly string[]): Fields {
  return typeof options === "number" ? {} : knownFields("options", options ?? {}, known);
}

function readCancelOptions(options: unknown): CancelOptions {
  const { why, ...given } = fieldsUnlessIndex(options, ["force", "closeDead", "why"]);
  const force = checkedBoolean("force", given["force"]);
  const closeDead = checkedBoolean("closeDead", given["closeDead"]);
  if (closeDead && !force) throw badInput("force", "true with closeDead", shown(given["force"]));
  if (why === undefined) return { force, closeDead };
  // The node would refuse the whole request, which other calls share.
  if (typeof why !== "string" || why.trim() === "" || why.length > WHY_LENGTH_MAX || !why.isWellFormed())
    throw badInput("why", `a text of 1 to ${WHY_LENGTH_MAX} characters, not only spaces`, shown(why));
  return { force, closeDead, why };
}
