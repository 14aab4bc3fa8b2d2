/** Finds the replays of a task for its story. The cell knows them as other tasks, under ids that follow from its own. */
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import type { FailedReplay, TaskEvent } from "../../../admin/api/task-story.ts";
import { idFromPosition, type TaskName } from "../../../tasks/records/task-id.ts";
import { buildTimeline } from "../../../admin/task-state/timeline.ts";
import { findReplayIds } from "../actions/replay/known-replays.ts";
import type { LocalTopicView } from "../actions/lookup/topic-view.ts";
import type { Decisions } from "../actions/decisions.ts";
import type { NodeWith } from "../node-handle.ts";

export interface Replays {
  readonly events: readonly TaskEvent[];
  readonly failed: readonly FailedReplay[];
}

export const FIRST_RUN_FORGOTTEN = `unknown: the cell remembers its replay, but no longer its first run (\`vouch history\` lists older ones)`;

/** Asks no node about a task without replays: the index in memory shows that. */
export async function findReplays(
  report: TaskReport,
  { node, decisions }: { readonly node: NodeWith<"names" | "options">; readonly decisions: Pick<Decisions, "viewOf"> },
  ask: (task: TaskName) => Promise<TaskReport>,
): Promise<Replays> {
  const nowMs = node.options.self.wallMs();
  const topics = node.names.topics.filter((topic) => report.topic === "" || report.topic === topic);
  const replays = topics.flatMap((topic) => {
    const view = decisions.viewOf(topic);
    const ids = listIds(report, view).map((id) => view.lazyIndex.index.storedId(id));
    return findReplayIds(view, ids).map((id) => ({ topic, id }));
  });
  const reports = await Promise.all(replays.map(ask));
  const timeOf = ({ at }: TaskEvent): number => (at === null ? nowMs : Date.parse(at));
  const events = reports
    .flatMap((each) => buildTimeline(each, [], nowMs))
    .map((event) => ({ ...event, text: `replay: ${event.text.replace(/^decided: /, "")}` }))
    .sort((a, b) => timeOf(a) - timeOf(b));
  const failed = reports.flatMap(({ state }, i) =>
    state === "dead" || state === "parked" ? { ...replays[i]!, state } : [],
  );
  return { events, failed };
}

/** Puts each of the task's own events before the first event of a replay that is newer. */
export function withReplays(timeline: readonly TaskEvent[], { events }: Replays): TaskEvent[] {
  const left = [...events];
  const merged = timeline.flatMap((own) => {
    const newer = left.findIndex(({ at }) => at === null || own.at === null || at >= own.at);
    return [...left.splice(0, newer < 0 ? left.length : newer), own];
  });
  return [...merged, ...left];
}

/** The report can be about a position, or about an id that the cell has forgotten while it remembers the replay. */
function listIds({ id, records }: TaskReport, { topic, node, lazyIndex }: LocalTopicView): string[] {
  const identity = node.parts.identityOf(topic);
  const ofRecords = records
    .filter((record) => record.topic === topic)
    .map(({ taskId, partition, offset }) => taskId || idFromPosition(topic, identity, partition, offset));
  return [...lazyIndex.index.storedIdsOf(id), ...ofRecords];
}
