/** Completes the nodes' report about a task with the records that only Kafka has. */
import { LATER_FROM } from "../../../core/protocol/identity.ts";
import type { OpenTask } from "../../../admin/api/failures.ts";
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { deriveIdState, isEndWithoutSuccess, isUnfinished, mayHideDeath } from "../../../admin/task-state/id-state.ts";
import { rowsOfNodes, toSeenRecords } from "../../../admin/task-state/task-merge.ts";
import { stateOfEntries } from "../../../admin/task-state/entry-state.ts";
import { stoppedText } from "../../../admin/text/task-end-text.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import type { NodeWith } from "../node-handle.ts";
import { withQueuedCancels } from "../actions/lookup/live-records.ts";
import type { FoundState, IdRecord, TaskStates } from "../task-status/task-states.ts";

export interface ReportSources {
  readonly node: NodeWith<"names", "pauses" | "waitingTopics">;
  readonly states: TaskStates;
}

/** Whether the report is about an id one of whose records may have ended, and another record could change its state. */
function mayHaveOtherState({ records: [first], records, nodes }: TaskReport): boolean {
  if (first === undefined || first.live?.runsOn || records.some(({ asked }) => !asked)) return false;
  const rows = rowsOfNodes(nodes).filter(({ topic }) => topic === first.topic);
  const { state } = deriveIdState(rows);
  return isEndWithoutSuccess(state) || (isUnfinished(state) && mayHideDeath(rows));
}

/**
 * Looks the task up only if no node knows it, if `mayHaveOtherState`, or if a cancel may have stopped it while it is
 * delayed. `open` has its entries in `<topic>.later`; without it, only that topic is searched. `found` is by topic.
 */
export async function completeReport(
  report: TaskReport,
  { node, states }: ReportSources,
  open?: readonly OpenTask[],
): Promise<{ readonly report: TaskReport; readonly found: ReadonlyMap<string, FoundState> }> {
  const [first] = report.records;
  const hasEnd = mayHaveOtherState(report) && (open !== undefined || report.records.some((r) => r.state === "later"));
  const isUnknown = !hasEnd && report.state === "unknown" && open !== undefined;
  const found = new Map<string, FoundState>();
  const searches = node.names.topics.map(async (topic) => {
    const isOwn = isUnknown ? (report.topic || topic) === topic : topic === first?.topic;
    const isDelayed = first?.state === "later" || open?.some((each) => each.topic === topic && each.kind === "delayed");
    const mayBeStopped = isDelayed && node.parts.pauses.markersOf(topic).all.length > 0;
    if (!isOwn || !(hasEnd || isUnknown || mayBeStopped)) return;
    const id = hasEnd || isUnknown ? report.id : first!.taskId || report.id;
    const where = { skipsBacklog: !(open && (hasEnd || isUnknown)), skipsLater: !(hasEnd || mayBeStopped) };
    found.set(topic, (await states.find(topic, [id], { wants: "records", ...where })).get(id)!);
  });
  await Promise.allSettled(searches);
  const stored = [...found.values()].flatMap(({ records }) => records);
  const whole = hasEnd ? withRecords(report, stored) : isUnknown ? withoutRows(report, stored, open, node) : report;
  return { report: withStop(whole, stored), found };
}

function withRecords(report: TaskReport, stored: readonly IdRecord[]): TaskReport {
  const { topic } = report.records[0]!;
  const records = report.records.filter((each) => each.topic === topic);
  const views = report.nodes.flatMap(({ answer }) => answer?.records ?? []);
  const unstarted = new Set(views.filter(({ own }) => own?.isUnstartedInQueue).map(positionText));
  // A finished record whose row is still to come is among the stored ones. Of the others, the index has dropped the row.
  const seen = [...stored, ...toSeenRecords(records.filter(({ live }) => live !== null))];
  const rows = rowsOfNodes(report.nodes).filter((row) => row.topic === topic);
  const { state, record, row } = deriveIdState(rows, withQueuedCancels(seen, unstarted));

  const position = record?.position ?? (row && positionText(row));
  const first = records.find((each) => positionText(each) === position);
  const others = report.records.filter((each) => each !== first);
  if (first !== undefined && record?.isEntry !== true && record?.state !== "cancelled")
    return { ...report, state: first.state, text: first.text, records: [first, ...others] };
  if (record === null) return report;

  const isUnread = record.isEntry !== true && record.position.startsWith(`${topic}:`);
  const shown = {
    state: isEndWithoutSuccess(state) ? state : isUnread ? "unknown" : "later",
    text: storedRecordText(record),
  } as const;
  if (first === undefined) return { ...report, ...shown };
  const end = first.end && { ...first.end, isOpen: true as const };
  return { ...report, ...shown, records: [{ ...first, ...shown, end, live: null }, ...others] };
}

/** No node has read the task yet, or it is delayed, dead or parked for longer than the journal keeps its rows. */
function withoutRows(
  report: TaskReport,
  stored: readonly IdRecord[],
  open: readonly OpenTask[],
  { parts }: ReportSources["node"],
): TaskReport {
  const known = new Set(report.records.map(positionText));
  const unread = stored.filter(({ inBacklog, position }) => inBacklog && !known.has(position));
  const byEntry = report.records.length === 0 ? stateOfEntries(open, unread) : null;
  const { state, record } = deriveIdState([], unread);
  if (byEntry !== null || record === null) return { ...report, ...byEntry };
  if (state === "cancelled") return { ...report, state, text: storedRecordText(record) };
  const why = parts.waitingTopics.get(record.inBacklog!.topic);
  return { ...report, text: `waiting: no node has read its record at ${record.position} yet${why ? `; ${why}` : ""}` };
}

/** No row says that a cancel has stopped a delayed task. An owner says that of a task in its memory. */
function withStop(report: TaskReport, stored: readonly IdRecord[]): TaskReport {
  const stops = stored.map(({ stop }) => stop).filter((stop) => stop !== undefined);
  const stopped = stops.at(-1);
  // Its records in the topic itself were not looked at.
  const mayStart = report.records.some(({ live, partition }) => live !== null && partition < LATER_FROM);
  if (!stopped || stops.includes(null) || mayStart) return report;
  const waits = `${stoppedText(stopped)}; it waits in .later, and ends when it is due`;
  const text = report.state === "later" ? waits : report.text;
  const [first, ...others] = report.records;
  return { ...report, text, records: first === undefined ? [] : [{ ...first, text, stopped }, ...others] };
}
