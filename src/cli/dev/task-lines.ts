/**
 * Logs a line in `vouch dev` for each step of a task: a failed attempt, a delay, a check, and its end.
 *
 * It wraps the `step` function of the node's core, and reads the events that go in and the effects that come out,
 * without changing either. So a production node pays nothing for this log. The end of a task is taken from the journal
 * row that the core asks to write, so the terminal and the journal agree. `dev-node.ts` installs it.
 */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { endName, JournalOutcome } from "../../core/protocol/outcomes.ts";
import { findFirstRunOfRow, type JournalRows } from "../../core/protocol/rows.ts";
import type { CoreEffect } from "../../core/protocol/effects.ts";
import { type CoreEvent, type DeliveredBatch, AttemptResult } from "../../core/protocol/events.ts";
import {
  isLater,
  LATER_FROM,
  formatPartition,
  type PartitionId,
  partitionOf,
  toPartitionId,
} from "../../core/protocol/identity.ts";
import { offsetAt } from "../../core/protocol/offsets.ts";
import { operatorOf } from "../../core/protocol/operator.ts";
import { FOLLOW_UP_MISSING } from "../../util/stored-texts.ts";
import { toDisplayOutcome, type TaskEnd } from "../../admin/api/task-end.ts";
import { endText } from "../../admin/text/task-end-text.ts";
import type { NodeHandle } from "../../node/operations/node-handle.ts";
import { ageText } from "../../admin/text/words.ts";
import type { RuntimeOptions } from "../../node/lifecycle/options.ts";
import { idText } from "../../util/escape.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { isFailureCall, readFailedTask } from "../../tasks/records/failure-call.ts";
import { isPositionId, type TaskName } from "../../tasks/records/task-id.ts";
import type { NextCommand } from "../operate/next-command.ts";
import { clockText, type DevLog, fieldsText, LEVEL_TONES, sourceLocationText, type Tone } from "./dev-log.ts";

/** The log field `task`: topic:partition:offset. */
const POSITION = /^(.+):(\d+):(\d+)$/;
const ID_LENGTH_MAX = 100;

/** The label of the line for each result of an attempt. Other results get no line. */
const FAILURES: Readonly<Record<number, string>> = {
  [AttemptResult.failure]: "failed",
  [AttemptResult.threw]: "failed",
  [AttemptResult.threwForGood]: "failed",
  [AttemptResult.returnedError]: "failed",
  [AttemptResult.notYet]: "failed",
  [AttemptResult.unknown]: "unknown",
  [AttemptResult.aborted]: "aborted",
};

const TONES: Partial<Record<TaskEnd["outcome"], Tone>> = {
  executed: "good",
  checked: "good",
  dead: "error",
  parked: "error",
  dropped: "error",
  unclear: "warning",
};

/** Shorter texts than those of `endText`, without the names of nodes and topics. */
const ENDS: Partial<Record<TaskEnd["end"], (end: TaskEnd) => string>> = {
  executed: ({ tookMs, attempts }) => `${shortDurationText(tookMs!)}${attempts > 1 ? `, at attempt ${attempts}` : ""}`,
  checked: () => 'the check answered "executed", so it did not run again',
  duplicate: (end) =>
    end.coalesced ? `the run${firstRunText(end)} stands for it` : `not run: this id was executed${firstRunText(end)}`,
  conflict: (end) => `not run: this id was executed${firstRunText(end)} with another payload, or may have been`,
  dead: ({ attempts }) => `after ${attempts} failed ${attempts === 1 ? "attempt" : "attempts"}`,
  deadUnclear: () => "every attempt failed, and one may have had an effect",
  invalid: () => "not run",
  failedForGood: () => "failed for good",
  parked: ({ checkFound }) => (checkFound ? "although it has run" : "nobody knows whether it ran"),
  poison: ({ abortedBy }) =>
    abortedBy !== undefined ? "an operator aborted it" : "its runs took the process down, did not end, or were aborted",
};

export class TaskLines {
  readonly #tasks: readonly TaskType[];
  readonly #log: DevLog;
  readonly #command: NextCommand;
  /** By "partitionId offset": the number of the running attempt. A missing entry means the first attempt. */
  readonly #attempts = new Map<string, number>();
  /**
   * By "partitionId offset": the error of a task whose dead letter is being written. It is kept here because the node
   * forgets it before the task's journal row is written.
   */
  readonly #errors = new Map<string, string>();
  /** By position: the tasks for which another run stands, until they have their row. */
  readonly #coalesced = new Set<string>();
  #node: NodeHandle | null = null;

  constructor(tasks: readonly TaskType[], log: DevLog, command: NextCommand) {
    this.#command = command;
    this.#tasks = tasks;
    this.#log = log;
  }

  /** Call this when the node has started. No task is delivered before that. */
  attach(node: NodeHandle): void {
    this.#node = node;
  }

  /** Returns the node's options with the core and the log of the handlers wrapped, so that this object sees both. */
  instrument(options: RuntimeOptions): RuntimeOptions {
    return {
      ...options,
      workLog: (...line) => this.#onLogLine(...line),
      core: (...given) => {
        const core = options.core(...given);
        return {
          ...core,
          step: (event, at, more) => {
            this.#onEvent(event);
            const effects = core.step(event, at, more);
            for (const effect of effects) this.#onEffect(effect);
            return effects;
          },
        };
      },
    };
  }

  #onEvent(event: CoreEvent): void {
    if (event.type === "delivered") this.#logDelays(event.batch);
    else if (event.type === "results") {
      const { partitionId, offsets, outcomes } = event;
      for (const [i, offset] of offsets.entries()) this.#onResult(partitionId, offset, outcomes[i]!);
    } else if (event.type === "check-result" && (event.answer === "not-executed" || event.answer === "unknown")) {
      const { partitionId, offset, answer } = event;
      this.#log.logTaskLimited("check", "dim", () => ({
        name: this.#name(partitionId, offset),
        details: `answered "${answer}"`,
      }));
    }
  }

  #onEffect(effect: CoreEffect): void {
    if (effect.type === "write-rows") for (const rows of effect.rows) this.#logRows(rows);
    else if (effect.type === "no-run" && effect.reason === "coalesced") {
      for (const offset of effect.offsets) this.#coalesced.add(`${effect.partitionId} ${offset}`);
    } else if (effect.type === "execute" && !effect.areUntried) {
      for (const [i, offset] of effect.offsets.entries())
        this.#attempts.set(`${effect.partitionId} ${offset}`, effect.attempts[i]!);
    } else if (effect.type === "side-topic-write") {
      const { kind, partitionId, offset, attempts, uncountedRetries, runs, waitMs = 0 } = effect;
      if (kind !== "later") this.#errors.set(`${partitionId} ${offset}`, this.#errorText(partitionId, offset));
      // A task that moves to `.later` only for its `run-at` has got its line on delivery.
      else if (attempts > 0 || (uncountedRetries ?? runs) !== undefined) this.#logDelay(partitionId, offset, waitMs);
    }
  }

  /**
   * Logs the delivered tasks whose time lies ahead. Records from `.later` are skipped: their delay was logged before.
   */
  #logDelays({ partitionId, waits }: DeliveredBatch): void {
    if (waits === undefined || isLater(partitionId)) return;
    for (const [offset, { ms }] of waits) if (ms > 0) this.#logDelay(partitionId, offset, ms);
  }

  #logDelay(partitionId: PartitionId, offset: number, ms: number): void {
    this.#log.logTaskLimited("delayed", "plain", () => ({
      name: this.#name(partitionId, offset),
      details: `for ${shortDurationText(ms)}, until ${clockText(Date.now() + ms)}`,
    }));
  }

  #onResult(partitionId: PartitionId, offset: number, outcome: number): void {
    const attempt = this.#attempts.get(`${partitionId} ${offset}`) ?? 1;
    this.#attempts.delete(`${partitionId} ${offset}`);
    const word = FAILURES[outcome];
    if (word === undefined) return;
    this.#log.logTaskLimited(word, "warning", () => ({
      name: this.#name(partitionId, offset),
      details: `attempt ${attempt} of ${this.#typeOf(partitionId)?.attemptsMax}${this.#errorText(partitionId, offset)}`,
    }));
  }

  #logRows(rows: JournalRows): void {
    const { partitionId, offsets } = rows;
    for (let i = 0; i < offsets.count; i++) {
      const name = endName(rows.ends[i] ?? JournalOutcome.executed);
      const outcome = toDisplayOutcome(name);
      if (name === "filtered") this.#log.count(name);
      if (name === "filtered" || outcome === "later") continue;
      const offset = offsetAt(offsets, i);
      const error = this.#errors.get(`${partitionId} ${offset}`) ?? "";
      this.#errors.delete(`${partitionId} ${offset}`);
      // Below a dead task, a green "executed" would look like that task's success.
      const isFinishedCall = outcome === "executed" && this.#typeOf(partitionId)?.failuresOf !== undefined;
      const isCoalesced = this.#coalesced.delete(`${partitionId} ${offset}`);
      const label = isFinishedCall ? "finished" : isCoalesced ? "coalesced" : outcome;
      this.#log.logTaskLimited(label, isFinishedCall ? "plain" : (TONES[outcome] ?? "plain"), () => {
        const end: TaskEnd = {
          ...this.#buildTaskEnd(rows, i),
          ...(isCoalesced && { coalesced: true }),
          ...(error.includes(FOLLOW_UP_MISSING) && { checkFound: true }),
        };
        const text = ENDS[end.end]?.(end) ?? endText(end).replace(new RegExp(`^${outcome}:? `), "");
        return {
          name: this.#name(partitionId, offset, rows.ids[i]),
          details: text + error,
          hint: this.#rerunHint(end),
        };
      });
    }
  }

  /** A developer's first idea is to send the id again, which only parks it again. */
  #rerunHint({ end, topic, taskId }: TaskEnd): string {
    if ((end !== "parked" && end !== "poison") || !taskId) return "";
    return `; to run it: ${this.#command("rerun", [topic, taskId], ["--did-not-happen"])}`;
  }

  /** Builds the `TaskEnd` of row `i`, as `vouch history` would read it from the journal. */
  #buildTaskEnd(rows: JournalRows, i: number): TaskEnd {
    const { partitionId, decision } = rows;
    const end = endName(rows.ends[i] ?? JournalOutcome.executed);
    const first = findFirstRunOfRow(rows, i);
    return {
      topic: this.#node!.names.topicOf(partitionId),
      partition: partitionOf(partitionId),
      offset: offsetAt(rows.offsets, i),
      taskId: rows.ids[i] ?? null,
      outcome: toDisplayOutcome(end),
      end,
      node: this.#node!.options.nodeId,
      at: new Date().toISOString(),
      attempts: rows.attempts[i] ?? 1,
      tookMs: rows.runMs[i] ?? 0,
      first: first && { ...first, at: first.atMs === 0 ? null : new Date(first.atMs).toISOString() },
      letterTopic: "",
      ...(decision && { ...operatorOf(decision), action: decision.action }),
    };
  }

  /**
   * Logs a line of `context.log`, or a warning of the node about one task, with the task's id in place of its position.
   */
  #onLogLine(...[level, message, all, tag]: Parameters<RuntimeLog>): void {
    if (tag === "task-outcome") return; // the node throttles these, so this file prints its own
    const { task, taskId, attempt: _, ...fields } = all;
    const [, log = "", partition, offset] = POSITION.exec(typeof task === "string" ? task : "") ?? [];
    const topics = this.#node?.names.topics ?? [];
    const isTaskTopic = topics.includes(log);
    const index = topics.indexOf(isTaskTopic ? log : log.slice(0, -".later".length));
    // Partition n of `<topic>.later` is numbered as partition LATER_FROM + n of the task topic.
    const shift = isTaskTopic ? 0 : LATER_FROM;
    if (index < 0) return this.#log.print(message + fieldsText(all), LEVEL_TONES[level]);
    const id = typeof taskId === "string" ? taskId : null;
    const name = this.#name(toPartitionId(index, shift + Number(partition)), Number(offset), id);
    this.#log.logTask(level, level === "info" ? "dim" : LEVEL_TONES[level], {
      name,
      details: message + fieldsText(id === null && taskId !== undefined ? { taskId, ...fields } : fields),
    });
  }

  #typeOf(partitionId: PartitionId): TaskType | undefined {
    const topic = this.#node!.names.topicOf(partitionId);
    return this.#tasks.find((type) => type.topic === topic);
  }

  /** Returns the name that `vouch task` accepts: the task's id, or else the position of its original record. */
  #name(partitionId: PartitionId, offset: number, known: string | null = null): string {
    const { names, parts } = this.#node!;
    const topic = names.topicOf(partitionId);
    const record = parts.consumption.record(partitionId, offset);
    if (record !== null && isFailureCall(record)) return `onFailed of ${this.#shownName(readFailedTask(record))}`;
    const id = known || (record && (record.knownId ?? this.#typeOf(partitionId)?.taskId(record)));
    if (typeof id !== "string") return `${formatPartition(topic, partitionOf(partitionId))}:${offset}`;
    return this.#shownName({ topic, id });
  }

  #shownName({ topic, id }: TaskName): string {
    if (isPositionId(id) && id.startsWith(`${topic}@`)) return id.replace(/@[^:]*/, "");
    const shown = idText(id.length > ID_LENGTH_MAX ? `${id.slice(0, ID_LENGTH_MAX)}…` : id);
    return this.#tasks.filter(isUserDefined).length > 1 ? `${topic}/${shown}` : shown;
  }

  #errorText(partitionId: PartitionId, offset: number): string {
    const error = this.#node!.parts.runner.failures.errorOf(partitionId, offset);
    return error === null ? "" : `: ${error.message}${sourceLocationText(error.stack)}`;
  }
}

function shortDurationText(ms: number): string {
  return ms < 1 ? "<1 ms" : ms < 1_000 ? `${Math.round(ms)} ms` : ageText(ms);
}

function firstRunText({ first }: TaskEnd): string {
  return first?.at == null ? "" : ` at ${clockText(Date.parse(first.at))}`;
}
