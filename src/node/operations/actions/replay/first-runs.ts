/**
 * Finds out what a replay needs of the run that it repeats: where its record is, and which follow-ups it has sent.
 *
 * A task that has waited ends in `<topic>.later`, where its record is soon deleted. Say `pay-7` was sent as
 * payments:3:17, moved there, and succeeded a week later. The row of that success has the hash of its payload, and the
 * row of the move has the same hash and the position 3:17. The hash matters: the id may also have had a record with
 * another payload, which died or was cancelled.
 *
 * A task that has bypassed a backlog has no row in its topic. The note of its first row names its origin instead.
 *
 * A tick has no record in the topic. Its record is made again from its schedule, for the time that its id has.
 */
import { MOVE_ROWS_MAX } from "../../../../core/journal/id-segment.ts";
import { kindOfOutcome } from "../../../../core/protocol/row-kinds.ts";
import { isDecisionRow } from "../../../../core/protocol/decisions.ts";
import type { PositionInTopic } from "../../../../core/protocol/events.ts";
import { LATER_FROM } from "../../../../core/protocol/identity.ts";
import { DedupClass, endedElsewhere, JournalOutcome, toDedupClass } from "../../../../core/protocol/outcomes.ts";
import { parsePosition } from "../../../../tasks/records/redrive.ts";
import { formatReplayId, isReplayId, parseReplayId } from "../../../../tasks/records/replay-id.ts";
import type { EarlierFollowUps } from "../../../../tasks/records/replay.ts";
import { hashedTaskId, isPositionId } from "../../../../tasks/records/task-id.ts";
import { isTickOffset } from "../../../../tasks/records/tick.ts";
import type { TaskRecord } from "../../../../backends/task-log/task-log.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { JournalRows, Row } from "./journal-rows.ts";
import { findBestSuccess, type Success } from "./successes.ts";

export interface FirstRun extends Success {
  /** `task.id` in the task's very first run. */
  readonly firstId: string;
  /** When that run succeeded; -Infinity if the dedup window has forgotten it. */
  readonly firstSuccessMs: number;
  /** Null if the journal does not name the original record. */
  readonly origin: PositionInTopic | null;
  /** Only for a tick or its replay: its record, or null if this node has no schedule that fits its id. */
  readonly tick?: TaskRecord | null;
  /** The known rows of all runs that had the same reference. */
  readonly rows: readonly Row[];
}

/**
 * What a row can say of a record whose task has gone on in `<topic>.later`. The last two announce a replay or a rerun,
 * and record a late cancel.
 */
const BEGINNINGS: readonly JournalOutcome[] = [
  JournalOutcome.postponed,
  JournalOutcome.postponedUnclear,
  JournalOutcome.hanging,
  JournalOutcome.dead,
  JournalOutcome.deadUnclear,
  JournalOutcome.invalid,
  JournalOutcome.failedForGood,
  JournalOutcome.parked,
  JournalOutcome.poison,
  JournalOutcome.failedElsewhere,
  JournalOutcome.unclearElsewhere,
  JournalOutcome.decided,
  JournalOutcome.tooLate,
];
const RELATED_REPLAYS_MAX = 8;
/** For clocks that differ. */
const TIME_SLACK_MS = 60_000;

export async function findFirstRuns(
  view: LocalTopicView,
  journal: JournalRows,
  successes: readonly Success[],
): Promise<FirstRun[]> {
  const stored = (id: string): string => view.lazyIndex.index.storedId(id);
  const rowsById = await journal.remembered(successes.flatMap(({ id }) => relatedIds(id).map(stored)));
  const rowsOf = (id: string): Row[] => rowsById.get(stored(id))!;
  const originOf = ({ id, row }: Success): PositionInTopic | null => findOrigin(view.topic, row, rowsOf(id));
  // An id can give the origin away, but only the rows in between list the follow-ups of earlier attempts.
  const isTraced = (success: Success): boolean =>
    originOf(success) !== null && (isReplayId(success.id) || [success.row, ...rowsOf(success.id)].some(isBeginning));
  const lacking = successes.filter((success) => !isTraced(success) && !isScheduled(success.row));
  const byStoredId = new Map(lacking.map((success) => [stored(success.id), success]));
  await journal.searchBack(rowsById, byStoredId.keys(), {
    to: lacking.reduce((to, { row }) => Math.max(to, row.journalOffset + 1), 0),
    outcomes: BEGINNINGS,
    isEnough: (id) => isTraced(byStoredId.get(id)!),
  });
  return successes.map((success) => {
    const { firstId, agains } = parseReplayId(success.id);
    const sameEffect = relatedIds(success.id).filter((id) => parseReplayId(id).agains === agains);
    const first = firstId === success.id ? success.row : findBestSuccess(rowsOf(firstId));
    return withTick(view, {
      ...success,
      firstId: first?.id || firstId,
      firstSuccessMs: first?.endedMs ?? -Infinity,
      origin: originOf(success),
      rows: [success.row, ...sameEffect.flatMap(rowsOf)],
    });
  });
}

/** An ordinary task can have the id of a tick. But it has a record in the topic, or the hash of a payload. */
function withTick({ node, topic }: LocalTopicView, run: FirstRun): FirstRun {
  const { name, row, origin } = run;
  const hasTickOrigin = origin !== null && isTickOffset(origin[1]);
  if (!hasTickOrigin && !isScheduled(row) && (origin !== null || row.payload !== 0)) return run;
  // The journal may have only the hash of the id, so the time comes from the id as the operator gave it. But `firstId`
  // stays: the first run had that hash in its reference too.
  const rebuilt = node.parts.schedules.rebuildTick(topic, parseReplayId(name).firstId);
  if (rebuilt === null) return hasTickOrigin || (origin === null && isScheduled(row)) ? { ...run, tick: null } : run;
  return { ...run, origin: [rebuilt.partition, rebuilt.record.offset], tick: rebuilt.record };
}

/** Returns the id, and if it is that of a replay, also the first id and the last replays with the same reference. */
function relatedIds(id: string): string[] {
  const name = parseReplayId(id);
  const length = Math.min(name.replays, RELATED_REPLAYS_MAX);
  const counts = [0, ...Array.from({ length }, (_, i) => name.replays - length + 1 + i)];
  const sameEffect = counts.map((replays) => formatReplayId({ ...name, replays }));
  return name.agains > 0 ? [name.firstId, ...sameEffect] : sameEffect;
}

/** Whether the row is about the first record of an effect: the producer's, or that of an `--again`. */
function isBeginning({ id, partition, outcome, note }: Row): boolean {
  if (!isReplayId(id)) return partition < LATER_FROM || note?.origin !== undefined;
  return outcome === JournalOutcome.decided && parseReplayId(id).replays === 0;
}

/** Only the ticks of schedules run with an id and without the hash of a payload (R29). */
function isScheduled({ partition, outcome, payload }: Row): boolean {
  return partition >= LATER_FROM && outcome === JournalOutcome.executed && payload === 0;
}

function findOrigin(topic: string, success: Row, rows: readonly Row[]): PositionInTopic | null {
  if (isReplayId(success.id)) {
    const answered = rows.flatMap(({ decision }) => (decision?.action === "rerun" ? [decision.answers] : []));
    return answered.find(([partition]) => partition < LATER_FROM) ?? null;
  }
  // The row of a close has no payload. It names the record that had failed.
  const [partition, offset] = success.decision?.answers ?? [success.partition, success.offset];
  if (partition < LATER_FROM) return [partition, offset];
  const ofRecord = [success, ...rows].filter((row) => row.partition === partition && row.offset === offset);
  const payload = ofRecord.find((row) => row.payload !== 0)?.payload;
  const noted = ofRecord.find(({ note }) => note?.origin !== undefined)?.note!.origin;
  if (noted !== undefined) return noted;
  const sent = rows
    .map(atOrigin)
    .filter((row) => row.partition < LATER_FROM && row.outcome !== JournalOutcome.conflict);
  const original =
    sent.findLast((row) => row.payload === payload && row.outcome !== JournalOutcome.duplicate) ??
    sent.findLast((row) => row.payload === payload) ??
    // Without a hash, only a task's one and only record is certain.
    (new Set(sent.map((row) => `${row.partition}:${row.offset}`)).size === 1 && !(payload && sent[0]!.payload)
      ? sent[0]
      : undefined);
  if (original !== undefined) return [original.partition, original.offset];
  return isPositionId(success.id) ? parsePosition(success.id.replace(/@[^:]+/, ""), topic) : null;
}

function atOrigin(row: Row): Row {
  const [partition, offset] = row.note?.origin ?? [row.partition, row.offset];
  return { ...row, partition, offset };
}

/** `sentMs` is the timestamp of the task's record. `logStart` is that of the journal: a snapshot keeps no notes. */
export function listFollowUps({ id, rows }: FirstRun, sentMs: number, logStart: number): EarlierFollowUps {
  const sent = Map.groupBy(
    rows.flatMap(({ note }) => note?.sent ?? []),
    ([topic]) => topic,
  );
  const ids = Object.fromEntries(
    [...sent].map(([topic, some]) => [topic, [...new Set(some.map(([, each]) => hashedTaskId(each)))]]),
  );
  const run = findBestSuccess(rows)!;
  const hasLostNotes =
    endedElsewhere(run.outcome) ||
    mayHaveGaps(rows) ||
    !rows.some((row) => isBeginning(row) && row.journalOffset >= logStart) ||
    rows.some(({ note }) => note?.sentMore ?? note?.mayLackSent);
  const isCertain = run.outcome === JournalOutcome.executed && !wasInDoubt(rows) && !rows.some(({ isOld }) => isOld);
  if (isCertain && !hasLostNotes && !isReplayId(id)) return { ids };
  const unlistedSinceMs = Math.min(sentMs, ...rows.map((row) => row.endedMs - row.tookMs)) - TIME_SLACK_MS;
  return { ids, unlistedSinceMs, ...(hasLostNotes && { hasLostNotes }) };
}

/** The dedup index keeps only a few rows of each id and kind. So a task that has waited often lacks its middle rows. */
function mayHaveGaps(rows: readonly Row[]): boolean {
  const byKind = Map.groupBy(rows, ({ id, outcome }) => `${kindOfOutcome(outcome)} ${id}`);
  return byKind.values().some((some) => some.length >= MOVE_ROWS_MAX);
}

/** A run that has crashed or timed out can have sent follow-ups that no note lists. */
function wasInDoubt(rows: readonly Row[]): boolean {
  // If the first known call is the check (attempt 0), a run before it has left no note.
  const [firstCall] = rows.flatMap(({ note }) => note?.calls ?? []).sort(([a], [b]) => a - b);
  const isUnclear = ({ outcome }: Row): boolean =>
    toDedupClass(outcome) === DedupClass.unknown && !isDecisionRow(outcome);
  return firstCall?.[2] === 0 || rows.some((row) => row.reranAfterUnknown || isUnclear(row));
}
