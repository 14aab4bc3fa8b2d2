/**
 * The action `trigger`: sends an extra tick of a schedule, the regular tick of a past time, or the missed ones (R29a).
 *
 * A past tick may have run. The dedup window cannot be left to find that out, because it can forget the id while the
 * new record waits. So this action answers for the journal up to its present end, and the leader for the rest (J13).
 *
 * Example: the journal ends at 900, and an operator triggers last night's tick.
 * - Its id has no row, or is dead or cancelled: the record gets `vouch-checked` 900.
 * - The row at 400 says "parked": it gets `vouch-checked` 400, so the leader finds that doubt, however late it looks.
 * - The row at 400 says "executed": nothing is sent.
 *
 * Invariant: no row below a record's `vouch-checked` forbids its run. If the cell cannot show that, it refuses.
 */
import { isClearedByCancel, isOverruledByOperator, putsInDoubt } from "../../../../core/leader/dedup/task-rows.ts";
import { operatorOf } from "../../../../core/protocol/operator.ts";
import { DedupClass, JournalOutcome, toDedupClass } from "../../../../core/protocol/outcomes.ts";
import type { TaskEnd } from "../../../../admin/api/task-end.ts";
import type { ScheduleRecord } from "../../../../backends/coordinator/coordinator.ts";
import { Cron } from "../../../../tasks/definition/schedules/cron.ts";
import { tickId } from "../../../../tasks/records/tick.ts";
import { findRowsByLowHash } from "../../../journal/journal-scan.ts";
import { CLOCKS_DIFFER_MS } from "../../../journal/journal-times.ts";
import { hasTick, readMissed, ticksIn } from "../../../schedules/missed-ticks.ts";
import type { OwnSchedule } from "../../../schedules/schedule-step.ts";
import {
  mayBeOfEarlierEpoch,
  OTHER_IDS_WARNING,
  type PastTick,
  whyNotPastTick,
} from "../../../schedules/triggered-ticks.ts";
import { durationText, timeText, operatorText } from "../../../../admin/text/words.ts";
import { VouchError } from "../../../../util/errors.ts";
import { parseZonedTime } from "../../../../util/iso-time.ts";
import { yieldToEventLoop } from "../../../../util/waiting.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import { catchUp } from "../markers/catch-up.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { RequestOf } from "../progress/tally.ts";

const IN_DOUBT = "an earlier run may have had its effect, so the check or onUnknown decides whether it runs";

/** One action takes so many missed ticks. */
const MISSED_MAX = 10_000;

type TriggerRequest = RequestOf<"trigger">;
interface StoredSchedule {
  readonly own: OwnSchedule;
  readonly record: ScheduleRecord | undefined;
}

export async function runTrigger(context: ActionContext, request: TriggerRequest): Promise<void> {
  const { tally, view } = context;
  const stored = await view.node.parts.schedules.read(request.topic, request.schedule);
  if (request.missed === true) return sendMissed(context, request, stored);
  if (request.at === undefined) await send(context, request);
  else tally.advice = (await sendPast(context, request, stored, parseZonedTime(request.at))).join("; ");
  tally.total = 1;
}

/** Sends the missed ticks one by one, the oldest first. One that is refused does not stop the others. */
async function sendMissed(context: ActionContext, request: TriggerRequest, { record }: StoredSchedule): Promise<void> {
  if (record === undefined) return;
  const { view, tally, signal } = context;
  const { topic, schedule, at, until = at } = request;
  const ticks = new Cron(record.cron, record.timeZone);
  const { spans, hasMore } = readMissed(record, ticks);
  const sinceMs = at === undefined ? 0 : parseZonedTime(at);
  const untilMs = until === undefined ? Infinity : parseZonedTime(until);
  const asked = spans.map(({ fromMs, toMs }) => ({ fromMs: Math.max(fromMs, sinceMs), toMs: Math.min(toMs, untilMs) }));
  const times: number[] = [];
  for (const ms of ticksIn(asked, ticks).take(MISSED_MAX)) if (times.push(ms) % 20 === 0) await yieldToEventLoop();
  tally.total = times.length;
  if (times.length === MISSED_MAX) tally.cautions.push("repeat this for the missed runs that are left");
  if (hasMore && at === undefined) tally.cautions.push("the cell may have forgotten older missed runs");
  for (const tickMs of times) {
    signal.throwIfAborted();
    const id = tickId(schedule, tickMs);
    // Another operator may have triggered it by now, and even cancelled that run. A second tick would overrule that.
    const stored = await view.node.parts.schedules.read(topic, schedule);
    if (stored.record === undefined || !hasTick(readMissed(stored.record, ticks).spans, tickMs)) {
      tally.count(id, "stale", "somebody has triggered it meanwhile");
      continue;
    }
    try {
      await sendPast(context, request, stored, tickMs);
    } catch (error) {
      if (!(error instanceof VouchError && error.code === "refused")) throw error;
      tally.count(id, "refused", error.message);
    }
  }
}

/** Returns what the operator should know about this tick. @throws VouchError if it cannot be sent */
async function sendPast(
  context: ActionContext,
  request: TriggerRequest,
  { own, record }: StoredSchedule,
  tickMs: number,
): Promise<string[]> {
  const { view, tally } = context;
  const { parts, core } = view.node;
  const refusal = whyNotPastTick(tickMs, own, record);
  if (refusal !== null) throw new VouchError("refused", refusal);
  const id = tickId(request.schedule, tickMs);
  const { dedupEpoch } = view.cell;
  if (mayBeOfEarlierEpoch(tickMs, record, dedupEpoch))
    throw forgotten(id, `its time may lie before dedup epoch ${dedupEpoch} began`);
  const [journalError] = parts.journal.errors;
  if (journalError !== undefined) throw new VouchError("unavailable", journalError);

  await catchUp(context);
  const storedId = view.lazyIndex.index.storedId(id);
  const { readTo } = core.ids;
  // All three look at the dedup index before they first wait, so it forgets nothing in between.
  const [ends, doubtOffset, whyUnknown] = await Promise.all([
    readEnds(view, storedId),
    findFirstDoubt(view, storedId),
    whyIndexMayLackRows(context, storedId, tickMs),
  ]);
  const success = ends.find(({ end }) => toDedupClass(JournalOutcome[end]) === DedupClass.executed);
  let notes: string[] = [];
  if (success !== undefined)
    tally.count(id, "checked", `it does not run again: it was done at ${timeText(success.at)}`);
  else if (whyUnknown !== null) throw forgotten(id, whyUnknown);
  // A tick with a row was sent, although the schedule's record has not learnt of it.
  else if (request.missed === true && ends.length > 0) tally.count(id, "stale", "somebody has triggered it before");
  else {
    notes = [
      `its time was ${durationText(Math.max(0, view.node.cellClock.nowMs() - tickMs))} ago`,
      ...warnOfOverruling(ends),
      ...(doubtOffset < Infinity ? [IN_DOUBT] : []),
      ...(request.dryRun === true ? [OTHER_IDS_WARNING] : []),
    ];
    await send(context, request, { tickMs, checkedTo: Math.min(readTo, doubtOffset) });
  }
  if (request.dryRun !== true) await parts.schedules.noteMadeUp(request.topic, request.schedule, tickMs);
  return notes;
}

async function send({ view, tally, signal }: ActionContext, request: TriggerRequest, past?: PastTick): Promise<void> {
  const { topic, schedule } = request;
  const { options, parts, cellClock } = view.node;
  signal.throwIfAborted();
  if (request.dryRun === true) tally.countSelected(tickId(schedule, past?.tickMs ?? cellClock.nowMs()));
  else {
    tally.mayHaveStored = true;
    const trigger = { ...operatorOf(request), at: new Date(options.self.wallMs()).toISOString() };
    tally.count(await parts.schedules.trigger(topic, schedule, trigger, past), "triggered");
    tally.sent++;
  }
  if (parts.pauses.has(topic)) {
    const runs = request.dryRun === true ? "would run" : "runs";
    tally.activity = `${tally.total > 1 ? "each" : "it"} ${runs} when ${topic} is resumed`;
  }
}

/** The advice is not to send the id as a plain task: its handler would get today's timestamp, and do today's work. */
function forgotten(id: string, why: string): VouchError {
  const advice = "look for its effect, and if there is none, do that work outside Vouch";
  return new VouchError("refused", `the cell may have forgotten whether ${id} has run: ${why}; ${advice}`);
}

function readEnds(view: LocalTopicView, id: string): Promise<readonly TaskEnd[]> {
  const offsets = new Set(view.locateRows(id).map(({ offset }) => offset));
  const rising = [...offsets].sort((a, b) => a - b);
  return view.node.parts.journal.search.findByIds(rising, [{ topic: view.topic, id }]);
}

/** Returns a warning if an operator has cancelled or closed the run. */
function warnOfOverruling(ends: readonly TaskEnd[]): string[] {
  for (const row of ends.toReversed()) {
    const isClosed = row.outcome === "closed";
    const operator = isClosed || row.outcome === "cancelled" || row.forced ? row : (row.stopped ?? row.takenBack);
    if (operator === undefined) continue;
    const what = `${isClosed ? "closed" : "cancelled"} by ${operatorText(operator.by, operator.why)}`;
    return [`take care: this run was ${what} at ${timeText(row.at)}, and a trigger overrules that`];
  }
  return [];
}

/**
 * Returns the journal offset of the first row that still puts the task in doubt, or Infinity. A row that the retention
 * has deleted counts as one.
 */
async function findFirstDoubt(view: LocalTopicView, id: string): Promise<number> {
  const indexed = view.locateRows(id).filter(({ outcomeClass }) => outcomeClass === DedupClass.unknown);
  const rows = (await view.readRows(new Set([id]), DedupClass.unknown)).get(id)!;
  const deleted = indexed
    .map(({ offset }) => offset)
    .filter((offset) => !rows.some(({ journalOffset }) => journalOffset === offset));
  const open = rows.filter(
    (row) => putsInDoubt(row) && !isOverruledByOperator(row, rows) && !isClearedByCancel(row, rows),
  );
  // The snapshot of a mirrored journal has negative offsets.
  return Math.max(0, Math.min(...deleted, ...open.map(({ journalOffset }) => journalOffset)));
}

/**
 * Returns null if the dedup index has shown all that could forbid a run. For that, the part of the journal before the
 * topic's dedup window must have no other such row, and the two together must reach back to the tick's time.
 */
async function whyIndexMayLackRows(
  { view, signal }: ActionContext,
  id: string,
  tickMs: number,
): Promise<string | null> {
  const { core, names, parts } = view.node;
  const { scan, window } = parts.journal;
  const topic = names.topics.indexOf(view.topic);
  const indexed = view.locateRows(id);
  if (indexed.some(({ outcomeClass }) => outcomeClass === DedupClass.executed)) return "its row cannot be read";
  // A node that learnt of the topic late has not indexed its earlier rows.
  const own = parts.journal.hasSkipped(view.topic) ? undefined : core.ids.windows.find((each) => each.topic === topic);
  const [hi, lo] = parts.hasher.taskIdPair(topic, id);
  const lows = new Set([lo]);
  for await (const entry of scan.between(0, own?.offset ?? core.ids.readTo)) {
    signal.throwIfAborted();
    const mayHaveRun = findRowsByLowHash(lows, entry).some(
      (row) => row.hi === hi && row.outcomeClass !== DedupClass.failed,
    );
    if (mayHaveRun && !indexed.some(({ offset }) => offset === entry.offset))
      return "its id has left the deduplication window (--remember), but `vouch history` has it";
  }
  const sinceMs = await window.completeSinceMs(own?.offset ?? Infinity);
  return sinceMs + CLOCKS_DIFFER_MS < tickMs
    ? null
    : "neither the journal nor the deduplication window reaches back so far";
}
