/**
 * Reads the headers of redriven dead letters and of requeued records for `BatchHasher`: which task they continue, from
 * which dedup epoch, and with which decision of an operator. Logs a warning if a redriven record has wrong headers.
 *
 * A redriven dead letter was written back to its topic by an operator. A requeued record comes from `<topic>.later`,
 * and only it has `laterHeaders` (as stored there) and `origin`. A new dedup epoch makes the cell forget all task ids.
 */
import type { DueRequeuedRecord, EarlierDeadLetter, PositionInTopic } from "../../core/protocol/events.ts";
import { formatPartition } from "../../core/protocol/identity.ts";
import { carriesTask } from "../../core/protocol/decisions.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { parseCheckedHeader } from "../../tasks/records/checked-header.ts";
import type { TaskType, TaskIdFound } from "../../tasks/definition/task-type.ts";
import { DueRecord, parseWaitingSince } from "../../tasks/records/later.ts";
import { DeadLetterHeader } from "../../tasks/records/dead-letter.ts";
import {
  type CellScope,
  findRunDecision,
  findEarlierDeadLetter,
  headerProblems,
  isFromFirstRelease,
  mustSkipRedrive,
  type RedriveHeaders,
  parseRedriveHeaders,
} from "../../tasks/records/redrive.ts";
import { readReplay } from "../../tasks/records/replay.ts";
import { boundedTaskId, defaultIdPrefix, hashedTaskId, ruleReader } from "../../tasks/records/task-id.ts";
import { isPlaceholder } from "../../tasks/records/bypass.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

export interface RedriveReaderOptions extends CellScope {
  /** Returns the topic's id, which is part of the task id of a record that has none of its own. */
  readonly identityOf: (topic: string) => string;
  readonly log: RuntimeLog;
}

export interface RedrivenTask {
  readonly id: TaskIdFound;
  /** The record's own task id, if it differs from the id in its header. */
  readonly secondId: string | null;
  /** What the leader must know if the record is from an earlier dedup epoch, or its task may have run. */
  readonly earlier: EarlierDeadLetter | null;
  /** The position of the parked record that an operator has decided to run (J8), if any. */
  readonly decided: PositionInTopic | null;
  /** Set for a record from a due partition of `<topic>.later`, that is, any but partition 0. */
  readonly dueRecord?: DueRequeuedRecord;
}

const TWO_IDS_WARNING =
  `a record has two task ids: ${DeadLetterHeader.taskId} differs from the id that the definition finds. ` +
  `${DeadLetterHeader.taskId} counts, and if that task was executed, the record is a conflict. ` +
  `For a new task, leave out all headers that begin with vouch-`;

export class RedriveReader {
  readonly #topic: string;
  readonly #ownId: (record: TaskRecord) => TaskIdFound;
  readonly #cell: RedriveReaderOptions;

  constructor({ topic, idRule }: Pick<TaskType, "topic" | "idRule">, cell: RedriveReaderOptions) {
    this.#topic = topic;
    this.#ownId = ruleReader(idRule);
    this.#cell = cell;
  }

  /**
   * `id`: the task id that the definition has found. Returns null for an ordinary record, and "skipped" for one that
   * this cell must skip.
   */
  read(record: TaskRecord, partition: number, id: TaskIdFound): RedrivenTask | "skipped" | null {
    const cell = this.#cell;
    const deadLetter = parseRedriveHeaders(record.headers, this.#topic);
    const { laterHeaders, origin } = record;
    if (laterHeaders !== undefined) {
      // A record of `<topic>.later` has the same headers as a dead letter. They are newer than those of a redriven dead
      // letter from which the record may have been made. A dismissal names no earlier run, and comes in floods, so its
      // headers are not parsed.
      const decision = record instanceof DueRecord ? record.decision : null;
      const own = decision?.action === "dismiss" ? null : parseRedriveHeaders(laterHeaders, this.#topic);
      const earlier = findEarlierDeadLetter(own, cell);
      const secondId = this.#secondId(record, deadLetter, id);
      const decided = findRunDecision(deadLetter, cell);
      if (origin === undefined) return { id, secondId, earlier, decided };
      // No row of the journal below this offset forbids a run. Null if the header is missing, or of another dedup
      // epoch.
      const checkedTo = parseCheckedHeader(laterHeaders, cell.dedupEpoch);
      const first = record instanceof DueRecord ? record.originalPosition(this.#topic) : null;
      const original: PositionInTopic = first ?? [origin.partition, origin.offset];
      const isMoved = decision === null && parseWaitingSince(laterHeaders) !== null;
      const dueRecord = { origin: original, checkedTo, ...(isMoved && { isMoved }) };
      if (decision === null) return { id, secondId, earlier, decided, dueRecord };
      if (checkedTo !== null && typeof id === "string")
        return { id, secondId, earlier, decided, dueRecord: { origin: original, checkedTo, decision } };
      // The decision is from an earlier dedup epoch, and no longer counts. But a rerun or a rescheduled task may have
      // begun in that epoch, so it is in doubt.
      if (!carriesTask(decision.action)) return "skipped";
      const inDoubt: EarlierDeadLetter = { origin: null, older: "dead-letter", ...earlier, isUnknown: true };
      return { id, secondId, earlier: inDoubt, decided: null, dueRecord };
    }
    if (deadLetter === null) return isPlaceholder(record, this.#topic, cell.group) ? "skipped" : null;
    if (mustSkipRedrive(deadLetter, cell)) return "skipped";
    const secondId = this.#secondId(record, deadLetter, id);
    const task = `${formatPartition(this.#topic, partition)}:${record.offset}`;
    const taskId = id ?? this.#idOfOrigin(deadLetter);
    for (const problem of [
      ...headerProblems(deadLetter, record.headers, cell),
      ...(secondId === null || readReplay(record, this.#topic) !== null ? [] : [TWO_IDS_WARNING]),
    ])
      cell.log("warn", `topic ${this.#topic}: ${problem}`, { task, ...(typeof taskId === "string" && { taskId }) });
    const earlier = findEarlierDeadLetter(deadLetter, cell);
    return { id: taskId, secondId, earlier, decided: findRunDecision(deadLetter, cell) };
  }

  #secondId(record: TaskRecord, deadLetter: RedriveHeaders | null, id: TaskIdFound): string | null {
    if (deadLetter?.taskId === undefined || typeof id !== "string") return null;
    const own = this.#ownId(record);
    return typeof own !== "string" || own === id || hashedTaskId(own) === id ? null : own;
  }

  /** The id that a record without an id of its own had at its original position. */
  #idOfOrigin(deadLetter: RedriveHeaders): string | null {
    const { origin, decision } = deadLetter;
    if (origin === null || (isFromFirstRelease(deadLetter) && decision === "")) return null;
    return boundedTaskId(defaultIdPrefix(this.#topic, this.#cell.identityOf(this.#topic)) + origin.join(":"));
  }
}
