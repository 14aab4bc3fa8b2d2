/** Finds the replays of a task that the dedup window has. The cell knows them as other tasks, under their own ids. */
import { nextReplayId } from "../../../records/replay-id.ts";
import type { ActionContext } from "../markers/cancel-marker-store.ts";
import type { Warning } from "../progress/tally.ts";
import type { LocalTopicView } from "../lookup/topic-view.ts";
import { deriveReplayState, type ReplayState } from "./earlier-replays.ts";
import { JournalRows } from "./journal-rows.ts";

/** In a story, each costs a request to all nodes. The story of the last one shows the next ones. */
const REPLAYS_MAX = 8;

const STILL_RUNS: Warning = {
  ofOne: "but its replay may run: `vouch task` shows that one's id, by which `vouch cancel --force` takes it back",
  ofAll: "these tasks have replays that may still run, and that `vouch cancel --reruns` takes back",
};
const HAS_FAILED: Warning = {
  ofOne: "its replay has failed, and has an id of its own: see `vouch failed`",
  ofAll: "the replays of these tasks have failed, and have ids of their own (see `vouch failed`)",
};
const WARNINGS: Readonly<Record<"cancel" | "rerun" | "close", Partial<Record<ReplayState, Warning>>>> = {
  cancel: { unfinished: STILL_RUNS, delayed: STILL_RUNS },
  rerun: { failed: HAS_FAILED },
  close: { failed: HAS_FAILED },
};

/** Returns the stored ids of the first few replays of one task, which can have several stored ids. Reads nothing. */
export function findReplayIds(view: LocalTopicView, storedIds: Iterable<string>): string[] {
  const ids = new Set(storedIds);
  const found = new Set<string>();
  // `ids` grows while it is iterated.
  for (const id of ids)
    for (const next of [nextReplayId(id, false), nextReplayId(id, true)]) {
      if (found.size === REPLAYS_MAX || view.locateRows(next).length === 0) continue;
      ids.add(next);
      found.add(next);
    }
  return [...found];
}

/** An action on a task's id does not reach its replay, although the operator may mean that. */
export async function warnOfReplays(
  { view, tally, signal }: ActionContext,
  action: keyof typeof WARNINGS,
  names: readonly string[] = [],
): Promise<void> {
  const { index } = view.lazyIndex;
  const replays = [...new Set(names)].map((name) => [name, findReplayIds(view, index.storedIdsOf(name))] as const);
  // The action is done, so it must not fail for want of a warning.
  const rows = await new JournalRows(view, signal).remembered(replays.flatMap(([, ids]) => ids)).catch(() => null);
  if (rows === null) return;
  for (const [name, ids] of replays) {
    const warning = ids.map((id) => WARNINGS[action][deriveReplayState(rows.get(id)!)]).find(Boolean);
    if (warning !== undefined) tally.warn(name, warning);
  }
}
