/**
 * Makes `vouch cancel --force` hold for the replays of its tasks (J16). To the cell these are other tasks, under ids of
 * their own, but the operator or the application knows only the first id.
 *
 * 1. The ids themselves are cancelled (`forced-cancel.ts`).
 * 2. An id that has succeeded, or still may, gets a late cancel. That keeps it out of later replays (`late-cancels.ts`).
 * 3. Its replays that wait, run or have failed are cancelled in the same way as the id, also with `closeDead`.
 *
 * Step 2 comes before step 3 because of a `vouch replay` that is at work. That command looks for late cancels right
 * before each write. So either it finds the row, or step 3 finds its record.
 *
 * Each of the operator's ids gets one result, which also says what became of its replays.
 */
import type { TaskRow } from "../../../core/leader/dedup/task-rows.ts";
import { isReplayId } from "../../../records/replay-id.ts";
import { NO_RECORD } from "../../../records/replay.ts";
import { idText } from "../../../util/escape.ts";
import { HAS_HAPPENED, isExecuted } from "../lookup/too-late.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import type { Commits } from "../lookup/unfinished-records.ts";
import { Tally } from "../progress/tally.ts";
import { findOpenReplays, findReplayIds, listPossibleReplayIds } from "../replay/known-replays.ts";
import { type CancelledId, ForcedCancel, type ForcedCancelOptions, withLimitedPatience } from "./forced-cancel.ts";
import type { ForcedResult } from "./forced-results.ts";
import { endsWithLateCancel, type LateCancel, toLateCancelDecision } from "./late-cancels.ts";

/** One of the operator's ids that may have replays, now or later. */
interface Task extends CancelledId {
  readonly id: string;
  /** The form of the id that the journal has, or else would have. */
  readonly storedId: string;
  readonly rows: readonly TaskRow[];
}

const ONLY_SO_FAR = "a later `vouch replay` of its period is not stopped until all nodes are upgraded";

export async function cancelWithReplays(options: ForcedCancelOptions, commits: Commits): Promise<void> {
  const { tally, waitMs } = options;
  const untilMs = performance.now() + waitMs;
  const cancelled = await new ForcedCancel(options).run(commits);
  const rest = { ...options, waitMs: Math.max(0, untilMs - performance.now()) };
  const tasks = await findReplayable(options, cancelled);
  const lateCancels = tasks.flatMap((task) => listLateCancels(options.view, task));
  await storeLateCancels(rest, lateCancels);
  const replays = await findReplays(options, tasks);
  const ofReplays = await cancelReplays(rest, replays);
  const recorded = new Set(lateCancels.map(({ id }) => id));
  // A replay can wait for so long that the cell has forgotten both it and its task.
  const forgotten = [...replays].flatMap(([id, [storedId]]): LateCancel | [] =>
    storedId === undefined || recorded.has(id) ? [] : { id, storedId, position: NO_RECORD },
  );
  await storeLateCancels(rest, forgotten);
  for (const [id, { result }] of cancelled) {
    const own = (replays.get(id) ?? []).map((replayId) => [replayId, ofReplays.get(replayId)!.result] as const);
    const { outcome, text, ...more } = own.reduce(withReplay, result);
    // Only the replay is known. "unknown" would make the client wait for a send that may be under way.
    const hasEnded = more.was === "unknown" && (own.length > 0 || recorded.has(id));
    const isUnrecorded = !options.hasLateCancels && recorded.has(id);
    tally.count(id, outcome, isUnrecorded ? `${text}; ${ONLY_SO_FAR}` : text, {
      ...more,
      ...(hasEnded && { was: "ended" }),
    });
  }
}

/** Leaves out the usual task of a cancel: one that has waited, and has never run. */
async function findReplayable(
  { view }: ForcedCancelOptions,
  cancelled: ReadonlyMap<string, CancelledId>,
): Promise<Task[]> {
  const { index } = view.lazyIndex;
  const some = [...cancelled].filter(([id, { result }]) => result.outcome !== "cancelled" || isReplayId(id));
  const rows = await view.readRows(new Set(some.flatMap(([id]) => index.storedIdsOf(id))));
  return some.map(([id, found]) => {
    const forms = index.storedIdsOf(id);
    const storedId = forms.find((form) => rows.get(form)!.length > 0) ?? forms[0]!;
    return { ...found, id, storedId, rows: rows.get(storedId)! };
  });
}

/** A task needs a late cancel if a later `vouch replay` could select it, or a replay of it. */
function listLateCancels(view: LocalTopicView, { id, storedId, result, origins, rows }: Task): LateCancel[] {
  // Each cancel counts: an operator may have asked for a replay since the last one, which these rows do not show.
  if (isExecuted(rows)) return [{ id, storedId, position: NO_RECORD }];
  // A client repeats its request while an attempt runs, and that needs no further row.
  if (endsWithLateCancel(rows, origins)) return [];
  if (isReplayId(id)) return rows.length === 0 ? [] : [{ id, storedId, position: NO_RECORD }];
  if (result.outcome === "too-late" && result.was !== "ended")
    return origins.map((position) => ({ id, storedId, position }));
  // The cell can remember a replay for longer than its task. A row of the forgotten id would give that a state again.
  const [replayId] = rows.length === 0 ? findReplayIds(view, [storedId]) : [];
  return replayId === undefined ? [] : [{ id, storedId: replayId, position: NO_RECORD }];
}

/** A stored decision takes effect. So if its row is slow to come, the answer does not wait for it. */
async function storeLateCancels(options: ForcedCancelOptions, cancels: readonly LateCancel[]): Promise<void> {
  const { request, hasLateCancels } = options;
  if (cancels.length === 0 || request.dryRun === true || !hasLateCancels) return;
  const decisions = cancels.map((cancel) => toLateCancelDecision(options, cancel));
  await withLimitedPatience(options).decide(decisions, new Tally(request));
}

/** Returns the stored ids of the open replays, by the operator's id of their task. */
async function findReplays(options: ForcedCancelOptions, tasks: readonly Task[]): Promise<Map<string, string[]>> {
  const possible = tasks
    .filter(({ id, rows }) => isExecuted(rows) || rows.length === 0 || isReplayId(id))
    .map(({ id, storedId }) => [id, listPossibleReplayIds(options.view, storedId)] as const);
  const open = await findOpenReplays(options, new Set(possible.flatMap(([, ids]) => ids)));
  return new Map(possible.map(([id, ids]) => [id, ids.filter((replayId) => open.has(replayId))]));
}

async function cancelReplays(
  options: ForcedCancelOptions,
  replays: ReadonlyMap<string, readonly string[]>,
): Promise<ReadonlyMap<string, CancelledId>> {
  const firstIds = new Map([...replays].flatMap(([firstId, ids]) => ids.map((id) => [id, firstId] as const)));
  if (firstIds.size === 0) return new Map();
  const request = { ...options.request, ids: [...firstIds.keys()] };
  const whyOf = (replayId: string): string | undefined => options.whyOf(firstIds.get(replayId)!);
  const cancel = new ForcedCancel({ ...options, request, whyOf, tally: new Tally(request) });
  return cancel.run(await options.records.commits());
}

/** The task keeps its outcome, because it stays executed, unless the caller must act on that of the replay. */
function withReplay(task: ForcedResult, [replayId, replay]: readonly [string, ForcedResult]): ForcedResult {
  if (replay.outcome === "not-open") return task;
  const own = task.text === HAS_HAPPENED ? "it has ended as executed" : task.text;
  const text = [own, `its replay ${idText(replayId)}: ${replay.text ?? "it is cancelled"}`].filter(Boolean).join("; ");
  const isOpen = replay.outcome === "pending" || replay.outcome === "refused" || replay.isRunning === true;
  return { ...(isOpen ? replay : task), text };
}
