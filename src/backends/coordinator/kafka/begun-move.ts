/**
 * Tells an interrupted `vouch move-cell` from a lost topic. Both leave a topic without a cell. But a cell that is
 * restored by hand after an interrupted move would lack its pauses, cancels and schedules, which are in ZooKeeper.
 *
 * Before the command seals ZooKeeper, it tests the topic with a "read" (`prepareCellTopic`). Nobody else begins with
 * that step in a topic without a cell. A node that has outlived its topic can write a "read" too, but its header shows
 * that: at offset 0, for example, it claims to have applied 900 records.
 */
import type { TaskLog } from "../../task-log/task-log.ts";
import { findReplay } from "./replay.ts";
import { decodeStep } from "./steps.ts";
import { closing } from "../../../util/closing.ts";

/** Call this if the topic holds no cell. Writes nothing. */
export async function hasMoveBegun(taskLog: Pick<TaskLog, "admin" | "journal">, name: string): Promise<boolean> {
  await using admin = closing(taskLog.admin());
  if ((await admin.describeTopic(name)) === null) return false;
  await using topic = closing(taskLog.journal(name));
  const replay = await findReplay(topic, await topic.ends());
  return (replay?.records ?? []).some(({ offset, value }) => {
    const step = decodeStep(value.toString(), offset);
    return step?.type === "read" && step.seq === 1 && step.after[0] <= offset;
  });
}
