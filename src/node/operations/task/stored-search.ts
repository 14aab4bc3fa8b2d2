/** Searches Kafka for the records of a task that no node has in memory, and corrects the task's state by them. */
import type { OpenTask } from "../../../admin/api/failures.ts";
import type { TaskReport } from "../../../admin/api/task-answer.ts";
import { positionText } from "../../../admin/api/task-end.ts";
import { parsePosition } from "../../../tasks/records/redrive.ts";
import { deriveIdState } from "../../../admin/task-state/id-state.ts";
import { storedRecordText } from "../../../admin/text/task-text.ts";
import type { Decisions } from "../actions/decisions.ts";
import { listRecords, type StoredRecord } from "../actions/lookup/stored-records.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import type { NodeWith } from "../node-handle.ts";
import { withEntries } from "./forgotten-task.ts";
import type { WantedRecord } from "./sent-records.ts";
import { mayHaveOtherState, withStoredRecords } from "./stored-state.ts";

interface Sources {
  readonly node: NodeWith<"names", "waitingTopics">;
  readonly failed: Pick<FailedTasks, "handles">;
  readonly decisions: Pick<Decisions, "findStored" | "findStop">;
}

interface StoredSearch {
  readonly report: TaskReport;
  /** The task's records in the backlog. */
  readonly unread: readonly WantedRecord[];
  readonly troubles: readonly string[];
}

export const MAY_WAIT = "a part of the backlog was not searched, and the task may wait there: ask again";
const NOT_SEARCHED = "a part of the backlog was not searched: if the id was sent again, that record may still run";

/**
 * It searches only if no node knows the task, or if one record of its id has ended and another may still run. `open` are
 * the task's entries in `<topic>.later`.
 */
export async function searchStoredRecords(
  report: TaskReport,
  open: readonly OpenTask[],
  { node, failed, decisions }: Sources,
): Promise<StoredSearch> {
  const hasEnd = mayHaveOtherState(report);
  const topics = node.names.topics.filter((name) =>
    hasEnd ? name === report.records[0]?.topic : report.state === "unknown" && (report.topic || name) === name,
  );
  const wanted = { inBacklog: [report.id], inLater: hasEnd ? [report.id] : [] };
  const stored = await Promise.all(topics.map((name) => decisions.findStored(name, wanted)));
  const known = new Set(report.records.map(positionText));
  const unread = stored.flatMap(({ backlog }) => backlog ?? []).filter(({ position }) => !known.has(position));
  // A topic without a handler can be deleted, and then its search always fails.
  const lacksPart = stored.some(
    ({ backlog, later }, i) => !(backlog && later) && (report.state === "cancelled" || failed.handles(topics[i]!)),
  );
  const isForgotten = report.state === "unknown" && report.records.length === 0;
  return {
    report: hasEnd
      ? withStoredRecords(report, stored.flatMap(listRecords))
      : ((isForgotten ? await withEntries(report, { open, unread }, decisions) : null) ??
        withBacklog(report, unread, node.parts.waitingTopics)),
    unread: unread.map(toWantedRecord),
    troubles: lacksPart ? [hasEnd ? NOT_SEARCHED : MAY_WAIT] : [],
  };
}

function toWantedRecord({ position, state }: StoredRecord): WantedRecord {
  const [topic = ""] = position.split(":");
  const [partition, offset] = parsePosition(position, topic)!;
  return { topic, partition, offset, taskId: null, isUnread: state !== "cancelled" };
}

/** Completes the report about a task that no node knows with the records that no node has read yet. */
function withBacklog(
  report: TaskReport,
  unread: readonly StoredRecord[],
  waitingTopics: ReadonlyMap<string, string>,
): TaskReport {
  const { state, record } = deriveIdState([], unread);
  if (record === null) return report;
  if (state === "cancelled") return { ...report, state, text: storedRecordText(record) };
  const why = waitingTopics.get(toWantedRecord(record).topic);
  return { ...report, text: `waiting: no node has read its record at ${record.position} yet${why ? `; ${why}` : ""}` };
}
