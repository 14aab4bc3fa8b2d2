/** Completes the nodes' report about a task id with the records that only Kafka has. */
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { deriveIdState, isEndWithoutSuccess, isUnfinished, mayHideDeath } from "../../../admin/task-state/id-state.ts";
import { rowsOfNodes, toSeenRecords } from "../../../admin/task-state/task-merge.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import type { StoredRecord } from "../actions/lookup/stored-records.ts";
import { withQueuedCancels } from "../task-status/live-records.ts";

/** Whether the report is about an id one of whose records may have ended, and another record could change its state. */
export function mayHaveOtherState({ records: [first], records, nodes }: TaskReport): boolean {
  if (first === undefined || first.live?.runsOn || records.some(({ asked }) => !asked)) return false;
  const rows = rowsOfNodes(nodes).filter(({ topic }) => topic === first.topic);
  const { state } = deriveIdState(rows);
  return isEndWithoutSuccess(state) || (isUnfinished(state) && mayHideDeath(rows));
}

/** `stored` has the records of the id in the topic of the report's first record. */
export function withStoredRecords(report: TaskReport, stored: readonly StoredRecord[]): TaskReport {
  const { topic } = report.records[0]!;
  const records = report.records.filter((each) => each.topic === topic);
  const answers = report.nodes.flatMap(({ answer }) => answer ?? []);
  const rows = rowsOfNodes(report.nodes).filter((row) => row.topic === topic);
  const live = answers
    .flatMap((answer) => answer.records)
    .map((view) => ({ position: positionText(view), isUnstartedInQueue: view.own?.isUnstartedInQueue }));
  // A finished record whose row is still to come is among the stored ones. Of the others, the index has dropped the row.
  const inMemory = toSeenRecords(records.filter((each) => each.live !== null));
  const { state, record, row } = deriveIdState(rows, withQueuedCancels([...stored, ...inMemory], live));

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
