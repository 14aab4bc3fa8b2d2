/**
 * Decides where and when the cell begins to read a topic. While the topic is new to the cell, its record has the
 * `startAt` "wait". It begins in two steps:
 *
 * 1. `planStart` records where it will begin. If the topic already has records, another program may have done these
 *    tasks, so only the definition's `startAt` can say that.
 * 2. `beginTopic` makes the plan final, once the topic exists and its settings lose no task (`task-loss.ts`). A starting
 *    node tries that, and `new-topics.ts` goes on trying.
 *
 * The plan comes first so that the wait skips no task, and raises no second question. Example: an empty topic has
 * Kafka's retention and no `startAt`. It waits, gets three tasks, and is then mended. It runs all three, although it has
 * records by now.
 */
import { counted } from "../../admin/text/words.ts";
import type { Coordinator, TopicRecord } from "../../backends/coordinator/coordinator.ts";
import type { GroupOffset, TaskAdmin } from "../../backends/task-log/task-log.ts";
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import type { RuntimeLog } from "../../util/log.ts";

export interface StartOptions {
  readonly coordinator: Coordinator;
  readonly admin: TaskAdmin;
  /** For the definitions that have none. */
  readonly startAt: TopicRecord["startAt"];
  readonly groupId: string;
  readonly log: RuntimeLog;
}

export type Start = Pick<TopicRecord, "startAt" | "startOffsets">;

export interface PlannedStart {
  readonly record: TopicRecord;
  /** Completes the sentence "The topic …" if nobody has chosen where to begin; otherwise "". */
  readonly question: string;
}

export const FIRST_GENERATION = 1;

/**
 * Returns where the definition asks to begin. "latest" is resolved to offsets now: the partitions are assigned later,
 * perhaps after this node is ready and tasks were sent.
 */
export async function resolveStart(task: TaskType, options: StartOptions): Promise<Start> {
  const { admin, coordinator, groupId } = options;
  const startAt = task.startAt ?? options.startAt;
  if (startAt !== "latest") return { startAt };
  // Only the first start needs the ends. A later one must not wait for the leader of every partition.
  const { topics } = await coordinator.changeTopicList((list) => list);
  if (topics.some((known) => known.topic === task.topic && known.startAt !== "wait")) return { startAt };
  const offsets = (await admin.describeTopic(task.topic)) === null ? [] : await admin.groupOffsets(groupId, task.topic);
  return { startAt, startOffsets: logEndsOf(offsets) };
}

function logEndsOf(offsets: readonly GroupOffset[]): readonly number[] {
  return offsets.toSorted((a, b) => a.partition - b.partition).map(({ logEnd }) => logEnd);
}

/** The start in a topic's first record. The calls of `onFailed` never wait. */
export function firstStart(task: TaskType, start: Start): Start & Pick<TopicRecord, "plannedStart"> {
  const { startAt: asked } = start;
  if (asked === "wait" || !isUserDefined(task)) return start;
  return { ...start, startAt: "wait", plannedStart: asked };
}

/** Where the cell has begun or will begin; "wait" if nobody has chosen. */
export function startOf({ startAt, plannedStart }: TopicRecord): TopicRecord["startAt"] {
  return startAt === "wait" ? (plannedStart ?? "wait") : startAt;
}

/** The records after the planned start. Without a plan, they all may have to run. */
export function countUnread(record: TopicRecord, offsets: readonly GroupOffset[]): number {
  const startAt = startOf(record);
  return offsets.reduce((sum, { partition, committed, logStart, logEnd }) => {
    const start = startAt === "latest" ? record.startOffsets?.[partition] : startAt === "committed" ? committed : null;
    return sum + Math.max(0, logEnd - Math.max(logStart, start ?? 0));
  }, 0);
}

/** Until the topic has begun, a definition's `startAt` replaces an earlier plan. `partitions` is 0 if it is missing. */
export async function planStart(
  { topic, partitions, start }: { readonly topic: string; readonly partitions: number; readonly start: Start },
  record: TopicRecord,
  options: StartOptions,
): Promise<PlannedStart> {
  const { admin, coordinator, groupId, log } = options;
  const asked = start.startAt;
  if (record.startAt !== "wait") {
    // A higher dedup epoch and a move to another cluster record "committed", whatever the definition says.
    const isForced = record.startAt === "committed" && (record.dedupEpoch > 0 || record.generation > FIRST_GENERATION);
    if (asked !== "wait" && asked !== record.startAt && !isForced)
      log("warn", `topic ${topic} begins at "${record.startAt}", as this cell recorded it at its first use`, {});
    return { record, question: "" };
  }
  if (record.plannedStart !== undefined && (asked === "wait" || asked === record.plannedStart))
    return { record, question: "" };
  const looksAtLog = partitions > 0 && (asked === "wait" || asked === "latest");
  const offsets = looksAtLog ? await admin.groupOffsets(groupId, topic) : [];
  const question = asked === "wait" ? describeOlderRecords(offsets, groupId, coordinator.clusterUuid()) : "";
  if (question !== "") return { record, question };
  const { startOffsets: _, ...kept } = record;
  const planned: TopicRecord = {
    ...kept,
    plannedStart: asked === "wait" ? "earliest" : asked,
    ...(asked === "latest" && { startOffsets: start.startOffsets ?? logEndsOf(offsets) }),
  };
  await coordinator.replaceTopic(topic, planned);
  return { record: planned, question: "" };
}

/** If the coordinator's data was lost, only the commits still say that this cell has begun with the topic. */
export function hasOwnCommits(offsets: readonly GroupOffset[], clusterUuid: string): boolean {
  return offsets.some(
    ({ committed, metadata }) => committed !== null && parseMetadata(metadata, committed)?.clusterUuid === clusterUuid,
  );
}

/** Completes the sentence "The topic …" if only a `startAt` can say where to begin; otherwise "". */
export function describeOlderRecords(offsets: readonly GroupOffset[], groupId: string, clusterUuid: string): string {
  const records = offsets.reduce((sum, { logStart, logEnd }) => sum + logEnd - logStart, 0);
  if (records === 0 || hasOwnCommits(offsets, clusterUuid)) return "";
  return (
    `has ${counted(records, "record")} from before this cell, and perhaps another program has done these tasks; ` +
    `set startAt in its definition (--post: --start-at): "earliest" runs them all, "latest" none of them, ` +
    `"committed" those after the committed offsets of group ${groupId}`
  );
}

/** All reasons come in one message, so that one round of changes ends the wait. Returns "" if there is none. */
export function waitText(topic: string, question: string, loss: string): string {
  const reasons = [question, loss].filter((reason) => reason !== "");
  return reasons.length === 0 ? "" : `topic ${topic} waits: it ${reasons.join(". Also, it ")}`;
}

/** Returns the record with which the topic has begun. Another node may have been first, or have changed the plan. */
export async function beginTopic(
  topic: string,
  known: TopicRecord,
  coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic">,
): Promise<TopicRecord> {
  const record = await coordinator.ensureTopic(topic, known);
  if (record.startAt !== "wait") return record;
  const { plannedStart: _, ...kept } = record;
  const begun = { ...kept, startAt: startOf(record) };
  await coordinator.replaceTopic(topic, begun);
  return begun;
}
