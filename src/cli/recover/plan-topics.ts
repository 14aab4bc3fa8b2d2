/**
 * Plans the recovery of topics that were deleted and created again, in a cell whose coordinator is intact.
 *
 * Such a topic gets a new generation, as after a move to another cluster (J11). That voids its watermarks, and the
 * cancel markers for its own records (`kept-markers.ts`). The hash of a task id has no generation, so the cell keeps all ids, also this topic's.
 *
 * Example: `orders` was read up to offset 500 in generation 1. The new topic has 30 records and no commit. In generation
 * 2 the cell begins at offset 0, and drops those of the 30 whose ids it has executed.
 */
import { journalTopicOf } from "../../config/node-config.ts";
import type { CellTopic, TopicList, TopicRecord } from "../../backends/coordinator/coordinator.ts";
import { listCellCommits } from "../../node/start-guards/group-owner.ts";
import { JOURNAL_RECORD_NAME } from "../../node/journal/journal-topic.ts";
import { highestVersion } from "../../node/topics/settle-times.ts";
import type { GroupOffset, PartitionCommit } from "../../backends/task-log/task-log.ts";
import { FAILED_CALLS_SUFFIX } from "../../tasks/loading/on-failed.ts";
import { buildRemoval, carryOver, listDuePartitions, parseCommit } from "./commits.ts";
import type { KeptCellFacts, TopicFacts } from "./facts.ts";
import { otherJournalRefusal, refusal } from "./refusal.ts";
import { shellWord } from "../../util/shell.ts";

export interface TopicsPlan {
  readonly kind: "topics";
  /** Empty if there is nothing to recover. */
  readonly renewals: readonly Renewal[];
  /** The topics that the cell has read, and that are deleted and not created again. */
  readonly missing: readonly string[];
  /** The coordinator's list, as it was read and as it will be. */
  readonly listBefore: TopicList;
  readonly list: TopicList;
}

export interface Renewal {
  readonly entry: CellTopic;
  readonly record: TopicRecord;
  readonly commits: readonly PartitionCommit[];
  /** How many records the cell will read, and the timestamp of the oldest. */
  readonly count: number;
  readonly oldestMs: number | undefined;
  /** How many records lie before the group's offsets, and are not read. */
  readonly skipped: number;
  /** The topic has cancel markers, which do not cover the records of a restored backup. So it begins paused. */
  readonly hasCancels: boolean;
  readonly generationBefore: number;
}

/** @throws VouchError "refused" */
export function planTopics(facts: KeptCellFacts): TopicsPlan {
  refuseOtherCell(facts);
  const { topicList, records, topics } = facts;
  const version = highestVersion(topicList.topics) + 1;
  const renewals: Renewal[] = [];
  const missing: string[] = [];
  for (const entry of topicList.topics) {
    const [record, found] = [records.get(entry.topic), topics.get(entry.topic)];
    if (record?.topicId === undefined || hasFailureCalls(topicList, entry.topic)) continue;
    if (found === undefined) missing.push(entry.topic);
    else if (isRecreated(record, found)) renewals.push(planRenewal(facts, { ...entry, version }, record));
  }
  const renewed = topicList.topics.map((old) => renewals.find(({ entry }) => entry.topic === old.topic)?.entry ?? old);
  return { kind: "topics", renewals, missing, listBefore: topicList, list: { ...topicList, topics: renewed } };
}

export function isRecreated(record: TopicRecord | undefined, found: TopicFacts | undefined): boolean {
  return record?.topicId !== undefined && found?.id !== undefined && record.topicId !== found.id;
}

/** The nodes go on by themselves in a dead-letter topic that was created again (`recreated-topics.ts`). */
function hasFailureCalls({ letterTopics = [] }: TopicList, topic: string): boolean {
  return letterTopics.some(({ name }) => name === topic + FAILED_CALLS_SUFFIX);
}

function refuseOtherCell({ config, commits, uuid, records, topics }: KeptCellFacts): void {
  const ofCells = listCellCommits(commits);
  if (ofCells.length > 0 && !ofCells.some((commit) => commit.uuid === uuid))
    throw refusal(
      `group ${config.kafkaGroupId} has the commits of another cell (UUID ${ofCells[0]!.uuid}, and cell ` +
        `"${config.cell}" has ${uuid}): expected the --kafka-group-id, --cell and coordinator of the cell's nodes`,
    );
  const name = journalTopicOf(config);
  const [record, found] = [records.get(JOURNAL_RECORD_NAME), topics.get(name)];
  if (record !== undefined && found === undefined) throw otherJournalRefusal(name, "it does not exist");
  if (isRecreated(record, found)) throw otherJournalRefusal(name, `its id was ${record!.topicId}, is ${found!.id}`);
}

function planRenewal(facts: KeptCellFacts, old: CellTopic, before: TopicRecord): Renewal {
  const { topic, laterTopic } = old;
  const { id, partitions } = facts.topics.get(topic)!;
  const later = facts.topics.get(laterTopic);
  const due = listDuePartitions(later);
  const stale = partitions.filter((offset) => isStale(offset, before));
  if (stale.some(mayHaveReadOn)) throw staleCommitRefusal(topic, facts.config.kafkaGroupId);
  // After a restore of the coordinator from a backup, the commits can be of a later generation than the record.
  const generations = [...partitions, ...due].map((offset) => parseCommit(offset)?.topicGeneration ?? 0);
  const generation = Math.max(before.generation + 1, ...generations);
  // `<topic>.later` may have been created again too. If it never had a due record, its watermarks protect nothing.
  const isLaterNew = later !== undefined && due.every(({ logEnd }) => logEnd === 0);
  const laterCommits = isLaterNew
    ? due.filter(({ committed }) => committed !== null).map((offset) => buildRemoval(laterTopic, offset))
    : carryOver(laterTopic, due, before.generation, generation);
  const count = partitions.reduce((sum, offset) => sum + offset.logEnd - findStart(offset, before), 0);
  // "committed" means the first record where the group has no offset, and lets an operator choose another start.
  const shared = { generation, startAt: "committed", partitions: partitions.length } as const;
  return {
    entry: { ...old, ...shared, laterGeneration: old.laterGeneration + Number(isLaterNew) },
    record: { ...shared, renewal: generation, dedupEpoch: before.dedupEpoch, topicId: id! },
    commits: [...stale.map((offset) => buildRemoval(topic, offset)), ...laterCommits],
    count,
    oldestMs: facts.oldestMs.get(topic),
    skipped: partitions.reduce((sum, { logStart, logEnd }) => sum + logEnd - logStart, 0) - count,
    hasCancels: (facts.pauses.marks ?? []).some((mark) => mark.topic === topic && mark.generation >= before.generation),
    generationBefore: before.generation,
  };
}

/** The offset at which the cell will begin in a partition of the new topic. */
export function findStart(offset: GroupOffset, before: TopicRecord): number {
  const { committed, logStart, logEnd } = offset;
  return committed === null || isStale(offset, before) ? logStart : Math.min(Math.max(committed, logStart), logEnd);
}

/**
 * Kafka deletes a topic's commits with it. But a node that has not noticed the new topic yet can commit its position in
 * the old one there, which would skip the first tasks.
 */
function isStale(offset: GroupOffset, { generation, dedupEpoch }: TopicRecord): boolean {
  const commit = parseCommit(offset);
  return commit !== null && commit.topicGeneration <= generation && commit.dedupEpoch <= dedupEpoch;
}

/** Such a node can also have run tasks of the new topic, if that had records at its old position. */
function mayHaveReadOn({ committed, logStart, logEnd }: GroupOffset): boolean {
  return logEnd > logStart && logEnd >= committed!;
}

function staleCommitRefusal(topic: string, group: string): Error {
  return refusal(
    `a node has committed in the new topic ${topic} before it noticed the change, and may have run some of its tasks. ` +
      `Those without an id would run again. Set the group's offsets to where the cell should begin ` +
      `(kafka-consumer-groups.sh --reset-offsets --group ${shellWord(group)} --topic ${topic}), and repeat the command`,
  );
}
