/**
 * Reads redriven dead letters: records that an operator has copied from `<topic>.dead` or `<topic>.parked` back to
 * their topic (J6, J8).
 *
 * Such a record must be the *same* task as the original, or a dead letter that is redriven twice would run twice. Say
 * that `payments:3:17` died, and its dead letter comes back as `payments:0:90`. Its headers say:
 *
 * - `vouch-task-id` and `vouch-origin: payments:3:17`: which task it is. In any other topic, it is a new task.
 * - `vouch-group`: which cell it is for. Other consumer groups have had the original, and skip it.
 * - `vouch-dedup-epoch`: under which dedup epoch it was written. Raising the epoch makes a cell forget all task ids,
 *   so the journal knows nothing about a dead letter of an earlier epoch.
 * - `vouch-reason`: whether the task may have run already.
 * - `vouch-decision: run`, which the operator adds: a parked task must run, although it may have run before.
 *
 * The operator's tool may have dropped any of these headers, and older releases wrote fewer of them. So each has a
 * fallback, and `headerProblems` says what was missing, for the log.
 *
 * The functions here only interpret headers. `src/node/topics` calls them for each delivered record that has a
 * `vouch-` header, and the core decides whether the task runs. Requeued records in `<topic>.later` have the same
 * headers, and are read with the same functions.
 */
import { ownHeaders, type OwnRecord } from "../definition/own-record.ts";
import type { EarlierDeadLetter, PositionInTopic } from "../../core/protocol/events.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import {
  BYPASSED_HEADER,
  hasVouchPrefix,
  findHeader,
  isPlainRecord,
  PARENT_HEADER,
  readHeaderText,
  REPLAY_HEADER,
} from "./headers.ts";
import { GENERATED_ID_HEADER } from "./generated-id.ts";
import { CONNECT_PREFIX, DeadLetterHeader, RERUN_HEADER, STACK_HEADER } from "./dead-letter.ts";

type Headers = TaskRecord["headers"];

/** The headers of a redriven dead letter. A text is "" if its header is missing. */
export interface RedriveHeaders {
  readonly taskId: Uint8Array | undefined;
  /** Null if no header has it; then the dead letter may even be from another topic. */
  readonly origin: PositionInTopic | null;
  /** The record that a decision refers to; the origin, unless a header says otherwise. */
  readonly parkedAt: PositionInTopic | null;
  readonly group: string;
  readonly dedupEpoch: string;
  /** The dedup epoch of the original record, if that is earlier than the dead letter's own `dedupEpoch`. */
  readonly firstEpoch: string;
  readonly reason: string;
  readonly decision: string;
}

/** What identifies the cell that reads or writes a dead letter. */
export interface CellScope {
  readonly group: string;
  readonly dedupEpoch: number;
}

const CONNECT_ORIGIN = ["topic", "partition", "offset"].map((name) => CONNECT_PREFIX + name);
const POSITION = /^(.+):(\d{1,5}):(\d{1,15})$/;
/** Matches the id of a task without an id of its own, `topic@identity:partition:offset`, which contains its origin. */
const DEFAULT_ID = /^([^@]+)@[^:]+(:\d+:\d+)$/;

/** Returns null if these are not the headers of a dead letter from `topic`. In any other topic, it is a new task. */
export function parseRedriveHeaders(headers: Headers, topic: string): RedriveHeaders | null {
  if (!Object.keys(headers).some(hasVouchPrefix)) return null;
  const text = (name: string): string => readHeaderText(headers, name);
  const taskId = findHeader(headers, DeadLetterHeader.taskId);
  const group = text(DeadLetterHeader.group);
  const decision = text(DeadLetterHeader.decision);
  const named = text(DeadLetterHeader.origin);
  if (taskId === undefined && group + decision + named === "") return null;
  // The origin comes from `vouch-origin`, or else from Kafka Connect's three headers, or else from a default task id.
  const originText = POSITION.test(named) ? named : POSITION.exec(CONNECT_ORIGIN.map(text).join(":"))?.[0];
  const origin = parsePosition(
    originText ?? DEFAULT_ID.exec(text(DeadLetterHeader.taskId))?.slice(1).join("") ?? "",
    topic,
  );
  if (origin === null && originText !== undefined) return null;
  const parkedAt = parseAnyPosition(text(DeadLetterHeader.parkedAt), topic) ?? origin;
  const dedupEpoch = text(DeadLetterHeader.dedupEpoch);
  const reason = text(DeadLetterHeader.reason);
  return {
    taskId,
    origin,
    parkedAt,
    group,
    dedupEpoch,
    firstEpoch: text(DeadLetterHeader.firstEpoch),
    reason,
    decision,
  };
}

/** Reads `topic:partition:offset`. Returns null if the text names no record of `topic`. */
export function parsePosition(text: string, topic: string): PositionInTopic | null {
  const position = parseAnyPosition(text, topic);
  return position !== null && position[0] < LATER_FROM ? position : null;
}

/**
 * Like `parsePosition`, for a position in `topic` or in its `.later` topic. That topic's name can change, so any other
 * name is taken to mean it. Its partitions get the core's numbers, from `LATER_FROM` on.
 */
export function parseAnyPosition(text: string, topic: string): PositionInTopic | null {
  const match = POSITION.exec(text);
  if (match === null || Number(match[2]) >= LATER_FROM) return null;
  return [(match[1] === topic ? 0 : LATER_FROM) + Number(match[2]), Number(match[3])];
}

/** Dead letters of older releases name no group. They are for every group. */
function isForAnotherGroup({ group }: RedriveHeaders, cell: CellScope): boolean {
  return group !== "" && group !== cell.group;
}

/**
 * True if this cell must skip the record, because it is for another consumer group. A dead letter without an origin is
 * not skipped: it may come from another topic, and then it is a new task of this one.
 */
export function mustSkipRedrive(deadLetter: RedriveHeaders, cell: CellScope): boolean {
  return deadLetter.origin !== null && isForAnotherGroup(deadLetter, cell);
}

/** The first release (early 0.1.0) wrote none of these headers. Its dead letters count as new tasks. */
export function isFromFirstRelease({ taskId, group, dedupEpoch }: RedriveHeaders): boolean {
  return taskId === undefined && group === "" && dedupEpoch === "";
}

/** True if the original record had no usable task id. Then its dead letter has none, and its handler never started. */
function hadNoId({ taskId, reason }: RedriveHeaders): boolean {
  return taskId === undefined && reason === "invalid";
}

/** A dead letter that does not name its dedup epoch counts as one of an earlier epoch, unless the cell's epoch is 0. */
function isFromEarlierEpoch(deadLetter: RedriveHeaders, { dedupEpoch }: CellScope): boolean {
  return dedupEpoch !== 0 && deadLetter.dedupEpoch !== String(dedupEpoch) && !isFromFirstRelease(deadLetter);
}

/**
 * Returns the dedup epoch of the task's original record if that is earlier than the cell's, and otherwise undefined.
 */
export function findOriginalEpoch(record: TaskRecord, topic: string, cell: CellScope): string | undefined {
  const deadLetter = parseRedriveHeaders(record.laterHeaders ?? record.headers, topic);
  if (deadLetter === null || hadNoId(deadLetter)) return undefined;
  return deadLetter.firstEpoch || (isFromEarlierEpoch(deadLetter, cell) ? deadLetter.dedupEpoch || "0" : undefined);
}

/** True if an operator has decided that this parked task must run in this cell, in whichever dedup epoch. */
function isDecided(deadLetter: RedriveHeaders, cell: CellScope): boolean {
  return deadLetter.decision === "run" && deadLetter.parkedAt !== null && !isForAnotherGroup(deadLetter, cell);
}

/** If an operator has decided in this dedup epoch that a parked task must run, returns the parked position (J8). */
export function findRunDecision(deadLetter: RedriveHeaders | null, cell: CellScope): PositionInTopic | null {
  return deadLetter !== null && isDecided(deadLetter, cell) && !isFromEarlierEpoch(deadLetter, cell)
    ? deadLetter.parkedAt
    : null;
}

/**
 * The values of `vouch-reason` which mean that the task may have run. Only the first release wrote "maybe-duplicate".
 */
const MAY_HAVE_RUN_REASONS: ReadonlySet<string> = new Set([
  "unknown",
  "poison",
  "maybe-duplicate",
  "later-unclear",
  "hangs",
]);

/** True if this `vouch-reason` means that the task's outcome is unknown. It does not mean an unrecognised reason. */
export function reasonMeansMayHaveRun(reason: string): boolean {
  return MAY_HAVE_RUN_REASONS.has(reason);
}

/**
 * Returns what the dead letter says about its task and the journal may not know: that the task may have run, or that it
 * is from an earlier dedup epoch. Returns null if there is nothing of the kind. The journal may not know because its
 * rows are of another dedup epoch, or are older than the task ids that the cell remembers.
 */
export function findEarlierDeadLetter(deadLetter: RedriveHeaders | null, cell: CellScope): EarlierDeadLetter | null {
  if (deadLetter === null || hadNoId(deadLetter)) return null;
  const isUnknown = reasonMeansMayHaveRun(deadLetter.reason) && !isDecided(deadLetter, cell);
  // `older` says which record is from an earlier dedup epoch. `origin` is the record that the new epoch may run again.
  if (isFromEarlierEpoch(deadLetter, cell)) return { origin: deadLetter.origin, isUnknown, older: "dead-letter" };
  if (deadLetter.firstEpoch !== "") return { origin: null, isUnknown, older: "original-record" };
  return isUnknown ? { origin: null, isUnknown, older: "nothing" } : null;
}

/** Returns a log message for each missing or wrong header of a redriven dead letter, with what follows from it. */
export function headerProblems(deadLetter: RedriveHeaders, headers: Headers, cell: CellScope): readonly string[] {
  const { taskId, origin, decision } = deadLetter;
  const problems: string[] = [];
  if (taskId === undefined && !isFromFirstRelease(deadLetter) && !hadNoId(deadLetter))
    problems.push(
      `a redriven dead letter lacks ${DeadLetterHeader.taskId}: its record's own id is used, or else the position of its origin`,
    );
  if (!POSITION.test(readHeaderText(headers, DeadLetterHeader.origin))) {
    const instead = origin === null ? "no other header names its origin" : "its other headers name the origin";
    problems.push(`a redriven dead letter lacks ${DeadLetterHeader.origin} (topic:partition:offset): ${instead}`);
  }
  if (decision === "") return problems;
  const ignored = `${DeadLetterHeader.decision} is ignored`;
  if (decision !== "run") problems.push(`${ignored}: expected "run", got ${JSON.stringify(decision.slice(0, 60))}`);
  else if (isForAnotherGroup(deadLetter, cell))
    problems.push(`${ignored}: its dead letter is from another consumer group`);
  else if (deadLetter.parkedAt === null)
    problems.push(`${ignored}: its dead letter does not say which record was parked`);
  else if (deadLetter.dedupEpoch === "" && isFromEarlierEpoch(deadLetter, cell))
    problems.push(
      `a redriven dead letter lacks ${DeadLetterHeader.dedupEpoch}: its decision overrules no row of this dedup epoch`,
    );
  return problems;
}

/**
 * User code never gets these headers of a redriven record. They say which task the record is, so if a handler copied
 * them to a new record, that record would be dropped as a duplicate. The stack trace is only for operators.
 */
const HIDDEN: ReadonlySet<string> = new Set([
  DeadLetterHeader.taskId,
  DeadLetterHeader.origin,
  DeadLetterHeader.group,
  DeadLetterHeader.decision,
  DeadLetterHeader.overruled,
  DeadLetterHeader.parkedAt,
  DeadLetterHeader.laterPosition,
  REPLAY_HEADER,
  RERUN_HEADER,
  STACK_HEADER,
]);

/** Returns a copy of the headers that `decode`, the handler and the check get. */
export function headersForUserCode(record: TaskRecord, topic: string): OwnRecord["headers"] {
  if (isPlainRecord(record)) return ownHeaders(record);
  const { [PARENT_HEADER]: _, [GENERATED_ID_HEADER]: _id, [BYPASSED_HEADER]: _by, ...headers } = ownHeaders(record);
  if (parseRedriveHeaders(headers, topic) === null) return headers;
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !HIDDEN.has(name.toLowerCase())));
}
