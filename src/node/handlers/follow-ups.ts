/**
 * Implements `context.send`, by which a handler or a check (the *parent*) sends further tasks (its *follow-ups*).
 * `Attempts` and `Checks` call `finish` before they accept a run's result, and `end` when the run is over.
 *
 * The parent's effect and the write to Kafka are not atomic. Suppose that the handler of `pay-7` charges a card, sends
 * a task to `receipts`, and its node dies. The parent's check, or its next run, cannot know whether that task was
 * stored, and sends it again. It cannot succeed twice, because the follow-up's id is derived from the parent and from the
 * option `name`: both records have one id, and the second is dropped as a duplicate, unless the first is dead.
 * For the same reason, two sends of one run to one topic need different names, or ids of their own.
 *
 * Guarantees:
 * - A derived id is the same in every run of the parent, on every node. In `onFailed`, it is also the same in every
 *   call for one task and outcome.
 * - A run counts as a success only if all its follow-ups are stored, even if user code did not await the send or has
 *   caught its error. A failed send is an `OutcomeUnknown`, because the parent's effect may have happened before it.
 * - A follow-up with a derived id that was cancelled is not sent again, also not by a replay with `--again`.
 * - A plain replay sends no follow-up that the first run has sent (`replayed-follow-ups.ts`).
 * - A sample of the check sends nothing (R33).
 * - Nothing is allocated for a run that sends no follow-up.
 */
import { isUint8Array } from "node:util/types";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { OutcomeUnknown } from "../../tasks/errors/outcome-errors.ts";
import type { Sent } from "../../tasks/definition/send.ts";
import { SendQueue } from "../../tasks/sending/send-queue.ts";
import {
  checkedTopic,
  type OutgoingTask,
  outgoingTask,
  RESERVED_HEADER,
  SEND_OPTIONS,
  withId,
} from "../../tasks/sending/outgoing-task.ts";
import { asRecord, idByRule } from "../../tasks/sending/rule-id.ts";
import { badInput, knownFields } from "../../tasks/sending/send-error.ts";
import { parseIdentifier } from "../../tasks/sending/task-fields.ts";
import { withTrace } from "../../tasks/sending/trace-headers.ts";
import { describeError } from "../../util/errors.ts";
import { isJsonObject, shown } from "../../util/values.ts";
import type { TaskProducer, TaskRecord } from "../../backends/task-log/task-log.ts";
import { findFollowUpSource, callHeaderName } from "../../tasks/records/failure-call.ts";
import { findHeader, isSameName, PARENT_HEADER, RUN_FIRST } from "../../tasks/records/headers.ts";
import { followUpId, isParentImpliedById } from "../../tasks/records/follow-up.ts";
import { GENERATED_ID_HEADER } from "../../tasks/records/generated-id.ts";
import { type EarlierFollowUps, readReplay } from "../../tasks/records/replay.ts";
import type { TaskName } from "../../tasks/records/task-id.ts";
import { type FindFollowUp, wasSentBefore } from "./replayed-follow-ups.ts";
import type { Attempt, FollowUpLink, Parent } from "./attempt.ts";
import { parseProducerSpan } from "./tracing/trace-context.ts";
import type { TaskNotes } from "./task-notes.ts";
import { rejectOnAbort } from "../../util/waiting.ts";
import { DueRecord } from "../../tasks/records/later.ts";
import { earlierEffectIds } from "../../tasks/records/replay-id.ts";

/** The ids that one follow-up has had. Each replay of its parent with `--again` derives another. */
export interface FollowUpIds {
  readonly topic: string;
  readonly ids: readonly string[];
  /** An earlier run of the parent may have sent it. */
  readonly mayBeRepeat: boolean;
  /** When the present run has begun to send, by the node's monotonic clock. */
  readonly runBeganMs: number;
}

/**
 * Whether one of these ids was cancelled. Returns null if there is nothing to look up. The core is asked about the
 * `parent`, because a run after a crash, an uncounted retry and a second record of a dead task are all attempt 1.
 */
export type FindCancel = (
  followUp: FollowUpIds,
  parent: Pick<Attempt, "partitionId" | "offset">,
) => Promise<boolean> | null;

export interface FollowUpsOptions {
  readonly tasks: ReadonlyMap<number, TaskType>;
  readonly producer: Pick<TaskProducer, "send">;
  readonly group: string;
  readonly notes?: TaskNotes;
  readonly now: () => number;
  readonly findFollowUp?: FindFollowUp;
  readonly findCancel?: FindCancel;
}

/** The sends of one run. The key of a send consists of its topic, its name and its id. */
interface Run {
  /** One promise for each send that has not ended. None of them rejects. */
  readonly pending: Set<Promise<unknown>>;
  /** The keys of the sends that are under way or have succeeded. */
  readonly usedKeys: Set<string>;
  /** The sends that failed and were not repeated with success. */
  readonly failures: Map<string, unknown>;
  /** Rejects when the run's signal is aborted. */
  readonly aborted: Promise<never>;
  /** When its first send began. */
  readonly beganMs: number;
  /** How many sends are stored. */
  stored: number;
  /** How many sends a replay has held back, because the first run may have made them. */
  heldBack: number;
  /** The stored sends that had no other send beside them, and their time. */
  readonly serial: { count: number; ms: number };
}

const OPTIONS = ["name", ...SEND_OPTIONS];
/** Larger than a client's queue, because a send that a full queue refuses puts its run in doubt. */
const QUEUE_BYTES_MAX = 268_435_456;
/** A send gives up this much before its run is aborted, so that the error names the true reason. */
const BEFORE_ABORT_MS = 250;
/** So many serial sends, which took this share of the time limit, explain a time-out. */
const SERIAL_SENDS_MIN = 20;
const SERIAL_SHARE_MIN = 0.25;
const SERIAL_HINT = "; it awaited each context.send alone: start up to 1000 at once, and await Promise.all";
const WAS_CANCELLED = "a follow-up is not sent again, because it was cancelled";
const MAY_BE_SENT = "a follow-up is not sent, because the task's first run may have sent it, and it could run twice";

export class FollowUps {
  readonly #options: FollowUpsOptions;
  readonly #sendQueue: SendQueue<OutgoingTask>;
  readonly #runs = new Map<Attempt, Run>();
  readonly #ownIdError = new WeakSet<Attempt>();

  constructor(options: FollowUpsOptions) {
    this.#options = options;
    const { producer } = options;
    // The producer belongs to the node, which closes it.
    const destination = { send: producer.send.bind(producer), close: async (): Promise<void> => undefined };
    this.#sendQueue = new SendQueue<OutgoingTask>(destination, { bytesMax: QUEUE_BYTES_MAX });
  }

  send(attempt: Attempt, topic: unknown, payload: unknown, options: unknown = {}): Promise<Sent> {
    const parent = attempt.parent();
    const run = parent === null ? null : this.#getOrCreateRun(attempt);
    const sent = run === null ? rejectLateSend(attempt) : this.#send(run, attempt, { topic, payload, options });
    // `finish` reports a failed send, so its rejection is handled here and does not also become an uncaught error.
    const ended: Promise<unknown> = Promise.allSettled([sent]).then(() => run?.pending.delete(ended));
    run?.pending.add(ended);
    return sent;
  }

  /**
   * For a follow-up that is sent by other means than `send`. It keeps its own id, and the run does not wait for it.
   * This never refuses a task: that is left to whoever writes it to Kafka.
   */
  link(attempt: Attempt, topic: string, task: OutgoingTask): FollowUpLink {
    const parent = attempt.parent();
    if (parent === null) return { addedHeaders: {}, record() {} };
    const sender = `${parent.maker.type.topic}:${parent.maker.idOf(parent.record) as string}`.toWellFormed();
    const traced = withTrace(task, parseProducerSpan(parent.record));
    const linked: OutgoingTask = { ...traced, headers: [...traced.headers, [PARENT_HEADER, sender]] };
    let { id } = task;
    try {
      id = idByRule(linked, this.#typeOf(topic));
    } catch {
      // The relay refuses this row and reports it. Until it is mended, the task has only the id of its row.
    }
    return {
      addedHeaders: Object.fromEntries(linked.headers.slice(task.headers.length)),
      record: () => this.#options.notes?.recordFollowUp(attempt, topic, id),
    };
  }

  /** True if the run has called `send`, and `finish` has not ended. */
  has(attempt: Attempt): boolean {
    return this.#runs.size > 0 && this.#runs.has(attempt);
  }

  /** True if a send of the run has failed, and was not repeated with success. */
  hasFailed(attempt: Attempt): boolean {
    return (this.#runs.get(attempt)?.failures.size ?? 0) > 0;
  }

  /** True if the run has tried to send its own task again. Each further run would do the same. */
  hasSentOwnId(attempt: Attempt): boolean {
    return this.#ownIdError.has(attempt);
  }

  /** Returns what to add to the error of a run whose time is over, or "". Each serial send costs a write to Kafka. */
  timeoutHint(attempt: Attempt): string {
    const { count = 0, ms = 0 } = this.#runs.get(attempt)?.serial ?? {};
    return count >= SERIAL_SENDS_MIN && ms >= SERIAL_SHARE_MIN * attempt.handlerTimeoutMs ? SERIAL_HINT : "";
  }

  /** Call this when user code has returned `value`. Waits for its sends, and rejects if one has failed. */
  async finish(attempt: Attempt, value: unknown): Promise<unknown> {
    const { pending, failures } = this.#runs.get(attempt)!;
    while (pending.size > 0) await Promise.all(pending);
    this.end(attempt);
    for (const failure of failures.values()) throw failure;
    return value;
  }

  /** Forgets the run. Any later `context.send` of this attempt is refused. */
  end(attempt: Attempt): void {
    attempt.clearParent();
    if (this.#runs.size > 0) this.#runs.delete(attempt);
  }

  close(): Promise<void> {
    return this.#sendQueue.abort("the node stops");
  }

  #typeOf(topic: string): TaskType | undefined {
    return this.#options.tasks.values().find((type) => type.topic === topic);
  }

  #getOrCreateRun(attempt: Attempt): Run {
    return this.#runs.getOrInsertComputed(attempt, () => ({
      pending: new Set(),
      usedKeys: new Set(),
      failures: new Map(),
      aborted: rejectOnAbort(attempt.signal),
      beganMs: this.#options.now(),
      stored: 0,
      heldBack: 0,
      serial: { count: 0, ms: 0 },
    }));
  }

  async #send(run: Run, attempt: Attempt, given: Record<"topic" | "payload" | "options", unknown>): Promise<Sent> {
    attempt.signal.throwIfAborted();
    const parent = attempt.parent()!;
    attempt.hasSent = true;
    let key = ""; // stays "" if the arguments are refused, so that no later send clears that failure
    try {
      const topic = checkedTopic(given.topic);
      const { name: givenName, ...options } = knownFields("options", given.options, OPTIONS);
      const name = parseName(givenName, given.options);
      const sendKey = JSON.stringify([topic, name, String(options["id"])]);
      if (run.usedKeys.has(sendKey) && !("id" in options)) throw sentTwiceError(topic, name);
      run.usedKeys.add((key = sendKey));
      const isCall = !isUserDefined(parent.maker.type);
      let task = buildFollowUp(parent.record, given.payload, options);
      const replay = readReplay(parent.record, parent.maker.type.topic);
      const senderId = replay?.effectId ?? (parent.maker.idOf(parent.record) as string);
      const sender = { topic: parent.maker.type.topic, id: senderId };
      const idSource = (isCall ? findFollowUpSource(parent.record) : null) ?? sender;
      const deriveId = (from: TaskName): string => followUpId(from, parent.record.value, this.#options.group, name);
      if (task.isIdGenerated) task = withId(task, deriveId(idSource));
      // The header is left out where a reader can derive the parent from the follow-up's id.
      if (!task.isIdGenerated || name !== "" || !isParentImpliedById(sender))
        task = { ...task, headers: [...task.headers, [PARENT_HEADER, `${sender.topic}:${sender.id}`]] };
      const target = this.#typeOf(topic);
      if (task.isIdGenerated && target?.coalesce !== undefined)
        task = { ...task, headers: [...task.headers, [GENERATED_ID_HEADER, task.id]] };
      const id = idByRule(task, target);
      if (isDuplicateOf(parent, topic, task)) {
        this.#ownIdError.add(attempt);
        throw ownIdError(parent.maker.type, id);
      }
      if (attempt.isSample) return { id };
      const isDerived = task.isIdGenerated && id === task.id;
      const earlierIds =
        isDerived && replay ? earlierEffectIds(senderId).map((each) => deriveId({ ...sender, id: each })) : [];
      const cancel = isDerived ? this.#findCancel(run, attempt, topic, [id, ...earlierIds]) : null;
      if (
        (cancel && (await cancel)) ||
        (replay?.followUps && !(await this.#isMissing(run, attempt, replay.followUps, { topic, id })))
      ) {
        run.failures.delete(key);
        return { id };
      }
      const [beganMs, storedBefore] = [this.#options.now(), run.stored];
      const timeoutMs = Math.max(1, attempt.deadlineMs - beganMs - BEFORE_ABORT_MS);
      const traced = withTrace(task, parseProducerSpan(parent.record));
      await Promise.race([this.#sendQueue.send(topic, [traced], timeoutMs), run.aborted]);
      run.failures.delete(key);
      if (run.stored++ === storedBefore && run.pending.size === 1) {
        run.serial.count++;
        run.serial.ms += this.#options.now() - beganMs;
      }
      const source = isDerived && !isCall ? { parentId: sender.id, name } : undefined;
      this.#options.notes?.recordFollowUp(attempt, topic, id, source);
      return { id };
    } catch (cause) {
      attempt.signal.throwIfAborted();
      const hint = this.#options.now() >= attempt.deadlineMs - BEFORE_ABORT_MS ? this.timeoutHint(attempt) : "";
      // The effect may have happened. Without a check, an ordinary error would make the task run again.
      const error = new OutcomeUnknown(`context.send failed: ${describeError(cause)}${hint}`, { cause });
      run.usedKeys.delete(key);
      run.failures.set(key, error);
      throw error;
    }
  }

  /** The first of `ids` is the follow-up's own. A task that has waited or was rerun comes as a `DueRecord`. */
  #findCancel(run: Run, attempt: Attempt, topic: string, ids: readonly string[]): Promise<boolean> | null {
    const mayBeRepeat = attempt.attempt !== 1 || attempt.parent()!.record instanceof DueRecord;
    const found = this.#options.findCancel?.({ topic, ids, mayBeRepeat, runBeganMs: run.beganMs }, attempt);
    if (!found) return null;
    return Promise.race([found, run.aborted]).then((isCancelled) => {
      attempt.signal.throwIfAborted();
      if (isCancelled) attempt.log.info(WAS_CANCELLED, { followUpTopic: topic, followUpId: ids[0] });
      return isCancelled;
    });
  }

  /** For a replay: whether the first run has certainly not sent this follow-up. */
  async #isMissing(run: Run, attempt: Attempt, earlier: EarlierFollowUps, followUp: TaskName): Promise<boolean> {
    const { findFollowUp, notes } = this.#options;
    const send = { ...followUp, isFromCheck: attempt.attempt === 0, runBeganMs: run.beganMs };
    const wasSent = await Promise.race([wasSentBefore(earlier, send, findFollowUp), run.aborted]);
    attempt.signal.throwIfAborted();
    if (wasSent === "perhaps") {
      attempt.log.warn(MAY_BE_SENT, { followUpTopic: followUp.topic, followUpId: followUp.id });
      notes?.recordHeldBack(attempt, ++run.heldBack);
    }
    return wasSent === "no";
  }
}

/**
 * Builds the task to send. User code often passes on all headers of the parent, so Vouch's reserved headers are left
 * out if they have the parent's value. With another value they are refused, because ignoring a new `run-at` would run
 * the follow-up too early. Nor does a follow-up inherit `run-first`.
 * @throws SendError
 */
export function buildFollowUp(
  parent: TaskRecord,
  payload: unknown,
  options: Readonly<Record<string, unknown>>,
): OutgoingTask {
  const { headers } = options;
  if (!isJsonObject(headers)) return outgoingTask(payload, options);
  const kept = Object.entries(headers).filter(([name, value]) => {
    if (name !== "" && !RESERVED_HEADER.test(name) && !isSameName(name, RUN_FIRST)) return true;
    // `onFailed` passes on the headers of the failed task, which its call has under other names.
    const inherited = [name, callHeaderName(name)].flatMap((each) => findHeader(parent.headers, each) ?? []);
    const isBytes = typeof value === "string" || isUint8Array(value);
    return !isBytes || !inherited.some((bytes) => Buffer.from(value).equals(bytes));
  });
  return outgoingTask(payload, { ...options, headers: Object.fromEntries(kept) });
}

/** True if the follow-up has its parent's topic and task id, and so would be dropped as a duplicate of the parent. */
function isDuplicateOf({ maker, record }: Parent, topic: string, task: OutgoingTask): boolean {
  if (topic !== maker.type.topic) return false;
  const sent = asRecord(task);
  return maker.type.filter?.(sent) !== false && maker.type.taskId(sent) === maker.idOf(record);
}

function ownIdError({ topic, idRule }: TaskType, id: string): Error {
  const advice = idRule === undefined ? "leave out the option id" : "let the definition's taskId tell the two apart";
  return badInput(
    `a follow-up in ${topic}`,
    "another id than its parent's",
    `${shown(id)}, so it would never run; ${advice}`,
  );
}

async function rejectLateSend(attempt: Attempt): Promise<never> {
  attempt.signal.throwIfAborted();
  const message = "context.send was called after its run had ended, so nothing is sent; is an await missing?";
  attempt.log.error(message);
  throw new Error(message);
}

/** Returns the option `name`, or "" if it is not given. */
function parseName(name: unknown, options: unknown): string {
  if (!("name" in (options as object))) return "";
  if ("id" in (options as object)) throw badInput("options", "name or id", "both");
  return parseIdentifier(name, "name");
}

/** Vouch does not number the sends itself: a next run that sent them in another order would swap or double them. */
function sentTwiceError(topic: string, name: string): Error {
  const got = name === "" ? "two without one" : `${shown(name)} twice`;
  return badInput(`the tasks that one run sends to ${topic}`, "a name of its own for each (the option name)", got);
}
