/**
 * Puts a cell back into a topic whose retention has deleted its beginning and all snapshots, for `vouch recover`.
 *
 * No process can compute a state from such a topic, so a "create" would never be read. And the nodes' user may not
 * delete the topic. But a reader begins at the newest snapshot, whatever precedes it (`replay.ts`). So the cell is
 * written as a snapshot of the log's end. A snapshot that lacks a piece counts for nothing, so this can be repeated.
 */
import { randomBytes } from "node:crypto";
import type { TaskLog } from "../../task-log/task-log.ts";
import { type CellTopicOptions, ensureCellTopic } from "./cell-topic.ts";
import type { CellContents } from "./kafka-coordinator.ts";
import { findReplay } from "./replay.ts";
import { applyRecord, emptyState, encodeState } from "./state.ts";
import { encodeSnapshot, encodeStep, type Header } from "./steps.ts";
import { closing } from "../../../util/closing.ts";

interface Target extends CellTopicOptions {
  readonly taskLog: Pick<TaskLog, "admin" | "journal">;
}

/** Writes nothing. */
export async function hasCellExpired({ taskLog, topic: name }: Target): Promise<boolean> {
  await using admin = closing(taskLog.admin());
  if ((await admin.describeTopic(name)) === null) return false;
  await using topic = closing(taskLog.journal(name));
  return (await findReplay(topic, await topic.ends())) === null;
}

/** @throws ConfigurationError if no node would accept the topic's settings */
export async function replaceExpiredCell(target: Target, { uuid, epoch, records }: CellContents): Promise<void> {
  await using admin = closing(target.taskLog.admin());
  await ensureCellTopic(admin, target);
  await using topic = closing(target.taskLog.journal(target.topic));
  const { logEnd } = await topic.ends();
  // The state is the one that a "create" in an empty topic would give.
  const state = emptyState();
  const header: Header = { writer: randomBytes(8).toString("hex"), seq: 1, after: [0, ""] };
  const create = encodeStep(header, { type: "create", cell: target.cell, uuid, epoch, records: [...records] });
  for (const [offset, value] of create.entries()) applyRecord(state, { offset, value });
  state.next = logEnd;
  const pieces = encodeSnapshot({ ...header, after: [logEnd, state.hash] }, state.bytes, encodeState(state));
  // One by one, because a broker limits the size of a batch.
  for (const piece of pieces) await topic.append([piece]);
}
