/** Finds the replays of a task. The cell knows them as other tasks, under ids that follow from the task's. */
import { DedupClass } from "../../../../core/protocol/outcomes.ts";
import { nextReplayIds } from "../../../../tasks/records/replay-id.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import type { Warning } from "../progress/tally.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import { catchUp } from "../markers/catch-up.ts";
import { JournalRows } from "./journal-rows.ts";
import { deriveReplayState, isOpen, type ReplayState } from "./replay-state.ts";

/** In a story, each costs a request to all nodes. The story of the last one shows the next ones. */
const REPLAYS_MAX = 8;

const STILL_RUNS: Warning = {
  ofOne: "but its replay may run, which `vouch cancel --force` stops",
  ofAll: "these tasks have replays that may still run, and that `vouch cancel --force` stops",
};
const HAS_FAILED: Warning = {
  ofOne: "its replay has failed, and has an id of its own: see `vouch failed`",
  ofAll: "the replays of these tasks have failed, and have ids of their own (see `vouch failed`)",
};

/**
 * Returns the stored ids of the first few replays of one task that the dedup window has. A task can have several stored
 * ids. Reads nothing.
 */
export function findReplayIds(view: LocalTopicView, storedIds: Iterable<string>, max: number = REPLAYS_MAX): string[] {
  const ids = new Set(storedIds);
  const found = new Set<string>();
  // `ids` grows while it is iterated.
  for (const id of ids)
    for (const next of nextReplayIds(id)) {
      if (found.size === max || view.locateRows(next).length === 0) continue;
      ids.add(next);
      found.add(next);
    }
  return [...found];
}

/**
 * Also returns the ids that would come next. Such a replay has no row yet if it was just sent, and none any more if it
 * has been dead or waiting for longer than the dedup window lasts. Then the replay before it is forgotten too.
 */
export function listPossibleReplayIds(view: LocalTopicView, storedId: string): string[] {
  const first = [storedId, ...nextReplayIds(storedId)];
  const known = [...first, ...findReplayIds(view, first, Infinity)];
  return [...new Set(known.flatMap(nextReplayIds))];
}

/**
 * Returns those of these replays that can still run, by themselves or in a rerun. It goes by their records in
 * `<topic>.later`, and by their rows only where the list of failures there is behind.
 */
export async function findOpenReplays(context: ActionContext, storedIds: ReadonlySet<string>): Promise<Set<string>> {
  if (storedIds.size === 0) return new Set();
  const { view, records, signal } = context;
  const stored = view.node.parts.unresolvedTasks.stored(view.topic);
  // The list's end is fetched after these two. So is the journal's: a record is committed only after its row is written.
  const commits = Promise.all([records.commits(), stored]).then(([each]) => each);
  const [{ listedTo }, found] = await Promise.all([
    stored,
    Array.fromAsync(records.inLaterTopic(storedIds, commits, signal)),
    commits.then(() => catchUp(context)),
  ]);
  const open = new Set(found.map(({ id }) => id));
  const recent = [...storedIds].filter((id) => view.locateRows(id).some(({ offset }) => offset >= listedTo));
  for (const [id, rows] of await new JournalRows(view, signal).remembered(recent))
    if (isOpen(deriveReplayState(rows))) open.add(id);
  return open;
}

/** Only a forced cancel of a task's id reaches its replay, although the operator may mean that by any action. */
export async function warnOfReplays(
  context: ActionContext,
  action: "cancel" | "reschedule" | "rerun" | "close",
  names: readonly string[] = [],
): Promise<void> {
  const { view, tally, signal } = context;
  const { index } = view.lazyIndex;
  const replays = [...new Set(names)].map((name) => [name, findReplayIds(view, index.storedIdsOf(name))] as const);
  // The action is done, so it must not fail for want of a warning.
  const rows = await new JournalRows(view, signal).remembered(replays.flatMap(([, ids]) => ids)).catch(() => null);
  if (rows === null) return;
  const isAboutWaiting = action === "cancel" || action === "reschedule";
  const withUnread = isAboutWaiting ? await findWithUnreadReplay(context, names).catch(() => null) : null;
  for (const [name, ids] of replays) {
    const has = (state: ReplayState): boolean => ids.some((id) => deriveReplayState(rows.get(id)!) === state);
    if (!isAboutWaiting && has("failed")) tally.warn(name, HAS_FAILED);
    if (isAboutWaiting && (withUnread?.has(name) || has("unfinished") || has("delayed"))) tally.warn(name, STILL_RUNS);
  }
}

/**
 * Returns the tasks with a replay that is stored, but has no row yet, as just after a crash. Only executed tasks cost a
 * search.
 */
async function findWithUnreadReplay(
  { view, records, signal }: ActionContext,
  names: readonly string[],
): Promise<Set<string>> {
  const { index } = view.lazyIndex;
  const listNextIds = (name: string): string[] =>
    index
      .storedIdsOf(name)
      .filter((id) => view.locateRows(id).some(({ outcomeClass }) => outcomeClass === DedupClass.executed))
      .flatMap((id) => listPossibleReplayIds(view, id))
      .filter((id) => view.locateRows(id).length === 0);
  const nextIds = names.map(listNextIds);
  const wanted = new Set(nextIds.flat());
  if (wanted.size === 0) return new Set();
  const stored = new Set<string>();
  for await (const { unresolved, task } of records.inLaterTopic(wanted, await records.commits(), signal))
    if (task !== null) stored.add(index.storedId(unresolved.taskId));
  return new Set(names.filter((_, i) => nextIds[i]!.some((id) => stored.has(id))));
}
