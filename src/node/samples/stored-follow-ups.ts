/**
 * Finds out whether an earlier record of a task has sent a follow-up (R33). A handler that sends before its effect has
 * lost nothing when its check finds that effect, also after the task has waited in `<topic>.later`.
 */
import type { TaskDetails } from "../../admin/api/task-runs.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { readReplay } from "../../tasks/records/replay.ts";
import type { JournalSearch } from "../journal/journal-search.ts";

export async function hasStoredFollowUp(topic: string, record: TaskRecord, journal: JournalSearch): Promise<boolean> {
  if (Object.keys(readReplay(record, topic)?.followUps?.ids ?? {}).length > 0) return true;
  if (record.origin === undefined) return false;
  const details: TaskDetails[] = [];
  await journal.findByPosition({ topic, ...record.origin }, true, details);
  return details.some(({ followUps }) => followUps.length > 0);
}
