/**
 * Derives the state of a task id, for `status`, `wait`, `task` and `onFailed`. `task-states.ts` gathers the facts,
 * and only this file weighs them. Whether a task runs never depends on it.
 *
 * The cell keeps a state for each record, and an id can have several records. The first rule that fits decides:
 * 1. One record has succeeded: the id is executed. Only this is final.
 * 2. A record waits or runs: so does the id.
 * 3. The id has the newest end of its records. But a cancel does not hide an earlier run that may have had its effect.
 *
 * Example: "pay-7" is planned for Friday as pay:0:1, and sent again as pay:0:2, which dies. The journal has the rows
 * "postponed" and "dead", just as if pay:0:1 had become due and died. Only the entry in `pay.later` shows that the id
 * is still delayed. So a caller that gets an end without success from the rows alone looks for records, and asks again.
 *
 * The rows must be in the journal's order. They can have gaps, because the dedup index keeps only an id's first rows and
 * its newest.
 */
import { MOVE_ROWS_MAX } from "../../core/journal/id-segment.ts";
import { isAnnouncement } from "../../core/protocol/decisions.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { DedupClass, JournalOutcome, toDedupClass } from "../../core/protocol/outcomes.ts";
import { kindOfOutcome, RowKind } from "../../core/protocol/row-kinds.ts";
import type { PolledStatus } from "../api/polled-status.ts";
import { isSecondHand, positionText, type TaskEnd } from "../api/task-end.ts";
import { findMoveAfter, withLateMovesInPlace } from "./row-order.ts";

type State = PolledStatus["state"];

/** A record of the id that was found in a node's memory or in Kafka. */
export interface SeenRecord {
  readonly position: string;
  /** "ending": only its row will say what has become of it. "cancelled": by a marker, and it has no row yet. */
  readonly state: State | "ending";
  /** It is an entry of the index of unresolved tasks, so it counts although the record at `position` has a row. */
  readonly isEntry?: boolean;
  /** Only for the entry of a dead task: when it has died. */
  readonly diedAtMs?: number;
}

export interface IdState<Seen extends SeenRecord = SeenRecord> {
  readonly state: State;
  /** The record that gives the id its state; null if `row` does. */
  readonly record: Seen | null;
  /** The row that gives the id its state, or would without `record`. */
  readonly row: TaskEnd | null;
}

/** If several records wait or run, the state that comes first here counts. */
const UNFINISHED: readonly SeenRecord["state"][] = ["running", "retrying", "delayed", "waiting", "ending"];
const WITHOUT_SUCCESS = ["dead", "parked", "dropped", "cancelled", "closed"] as const;

export function isUnfinished(state: SeenRecord["state"]): boolean {
  return UNFINISHED.includes(state);
}

export function isEndWithoutSuccess(state: string | undefined): state is (typeof WITHOUT_SUCCESS)[number] {
  return WITHOUT_SUCCESS.some((each) => each === state);
}

export function deriveIdState<Seen extends SeenRecord>(
  rows: readonly TaskEnd[],
  seen: readonly Seen[] = [],
): IdState<Seen> {
  const successes = rows.filter(({ end }) => toDedupClass(JournalOutcome[end]) === DedupClass.executed);
  const success = successes.find((row) => row.end !== "duplicate" && !isSecondHand(row)) ?? successes[0];
  if (success !== undefined) return { state: "executed", record: null, row: success };

  const records = withoutEnded(seen, rows);
  const recordIn = (state: State): Seen | undefined => records.find((record) => record.state === state);
  const history = toHistory(rows);
  const row = findCurrentRow(history, rows);
  const state = stateOfRow(row);
  const byRecord = (record: Seen): IdState<Seen> => {
    return { state: record.state === "ending" ? "waiting" : record.state, record, row };
  };

  const isInDoubt = state === "parked" || state === "dropped";
  // A record that was delayed before does not hide a new doubt: it will meet that doubt when it is due.
  const areEntriesOlder = isInDoubt && findMoveAfter(row!, rows) === undefined;
  const [unfinished] = records
    .filter((record) => isUnfinished(record.state) && !(areEntriesOlder && record.isEntry))
    .sort((a, b) => UNFINISHED.indexOf(a.state) - UNFINISHED.indexOf(b.state));
  if (unfinished !== undefined) return byRecord(unfinished);
  // See `mayHideDeath`.
  const death = recordIn("dead");
  const isDeathUnseen = death !== undefined && !endedPositions(rows).has(death.position);
  if (isDeathUnseen && row !== null && (death.diedAtMs ?? 0) > Date.parse(row.at)) return byRecord(death);
  if (isUnfinished(state) || isInDoubt) return { state, record: null, row };

  const parked = recordIn("parked");
  if (state === "cancelled") {
    const doubt = findDoubtBeforeCancel(history, parked !== undefined);
    if (doubt === "forgotten") return byRecord(parked!);
    return { state: stateOfRow(doubt ?? row), record: null, row: doubt ?? row };
  }
  // A task can be dead or parked for longer than the cell remembers its rows.
  const record = row === null ? (parked ?? recordIn("cancelled") ?? recordIn("dead")) : recordIn("cancelled");
  return record === undefined ? { state, record: null, row } : byRecord(record);
}

/**
 * True if the index may have dropped the row of the id's death. Then only its records show whether it still waits.
 *
 * Example: "pay-7" is retried three times and dies. An operator closes a conflict of the same id. The two rows of that
 * close take the two places for the newest rows, and say nothing about the id. So it seems to wait for its next attempt.
 */
export function mayHideDeath(rows: readonly TaskEnd[]): boolean {
  if (rows.length < MOVE_ROWS_MAX) return false;
  const failed = rows.filter(({ end }) => kindOfOutcome(JournalOutcome[end]) === RowKind.failed);
  const history = toHistory(rows);
  return failed.length >= MOVE_ROWS_MAX && !failed.slice(-2).some((row) => history.includes(row));
}

/** Leaves out the records that have got their row since they were seen. */
export function withoutEnded<Seen extends SeenRecord>(seen: readonly Seen[], rows: readonly TaskEnd[]): Seen[] {
  const ended = endedPositions(rows);
  return seen.filter(({ position, state, isEntry }) => isEntry || state === "running" || !ended.has(position));
}

function endedPositions(rows: readonly TaskEnd[]): Set<string> {
  return new Set(rows.filter(({ end }) => !isAnnouncement(JournalOutcome[end])).map(positionText));
}

/**
 * Returns the rows that have changed the id's state, the oldest first: moves to `<topic>.later`, ends, and announcements
 * of reruns and closes. A conflict is about another payload, and a dismissal leaves the id as it was.
 */
function toHistory(rows: readonly TaskEnd[]): readonly TaskEnd[] {
  const inVain = new Set(rows.filter(({ end }) => end === "stale").map(positionText));
  const changes = rows
    .filter((row) => row.end !== "conflict" && row.end !== "dismissed" && row.action !== "dismiss")
    .filter((row) => !isSecondHand(row) && !inVain.has(positionText(row)) && stateOfRow(row) !== "unknown");
  return withLateMovesInPlace(changes, rows);
}

function findCurrentRow(history: readonly TaskEnd[], rows: readonly TaskEnd[]): TaskEnd | null {
  const ended = endedPositions(rows);
  const newest = history.findLast((row) => row.end !== "decided" || !ended.has(positionText(row)));
  // A requeued record can also end in a way that is no part of the history.
  const mayEndNewest = ({ end, partition }: TaskEnd, index: number): boolean =>
    (end === "conflict" || end === "failedElsewhere") && partition >= LATER_FROM && index > rows.indexOf(newest!);
  if (newest !== undefined && !(newest.outcome === "later" && rows.some(mayEndNewest))) return newest;
  const end = history.findLast(({ outcome }) => isEndWithoutSuccess(outcome));
  return end ?? rows.find((row) => row.end === "failedElsewhere") ?? newest ?? null;
}

/** Returns the row of a parked or dropped record that no operator has dealt with, or null if there is none. */
function findDoubtBeforeCancel(history: readonly TaskEnd[], hasParkedEntry: boolean): TaskEnd | "forgotten" | null {
  const at = history.findLastIndex(({ outcome }) => outcome !== "cancelled" && outcome !== "later");
  const row = history[at];
  if (row === undefined) return hasParkedEntry ? "forgotten" : null;
  if (row.outcome !== "parked" && row.outcome !== "dropped") return null;
  // A move can be that of a rerun whose announcement is in a gap. Such a rerun has deleted the entry.
  return hasParkedEntry || !history.slice(at).some(({ outcome }) => outcome === "later") ? row : null;
}

function stateOfRow(row: TaskEnd | null): State {
  if (row === null) return "unknown";
  if (isEndWithoutSuccess(row.outcome)) return row.outcome;
  if (row.end === "decided") return "waiting";
  if (row.outcome !== "later") return "unknown";
  const reason = row.moved?.reason;
  if (reason === "snooze") return "delayed";
  if (row.attempts > 0 || row.runs !== undefined) return "retrying";
  return reason === undefined || reason === "reschedule" ? "delayed" : "waiting";
}
