/**
 * Plans the records of a cell whose coordinator has lost them. They follow from what is left in Kafka:
 *
 *     the UUID            from the commits, or else from the journal
 *     the epoch           from the clock, because no record need have the last one
 *     the topics          from the task modules, with the generations of their commits
 *     the watermarks      from the commits; without one, from the journal's rows, or else at the first record
 *
 * Invariant: each partition with records gets a watermark. A partition with neither a commit nor a watermark looks new
 * (R15c), and its finished tasks would run again. With the watermark, they are in doubt. For example, a partition has
 * the offsets [100, 130), no commit, and rows up to 109. It gets the watermark 110 and the grant end 130 (R15f), so 20
 * tasks are in doubt, and those that are sent from now on are new.
 *
 * A watermark cannot say that 115 has ended too. Its task may be dead, closed or cancelled, and in doubt it would run,
 * because its check finds no effect. So such a partition also gets a commit, which marks 115 as final (R15a).
 */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { journalTopicOf } from "../../config/node-config.ts";
import type { CellTopic, TopicRecord, WatermarkRecord } from "../../backends/coordinator/coordinator.ts";
import type { CellRecords } from "../../backends/coordinator/record-store.ts";
import { bitsEnd, formatMetadata } from "../../core/member/partition/metadata.ts";
import { LATER_FROM, RECREATED_OFFSET_STEP } from "../../core/protocol/identity.ts";
import { listCellCommits } from "../../node/start-guards/group-owner.ts";
import { Shift } from "../../node/failure-calls/shift.ts";
import { JOURNAL_RECORD_NAME } from "../../node/journal/journal-topic.ts";
import type { GroupOffset, PartitionCommit } from "../../backends/task-log/task-log.ts";
import { carryOver, listDuePartitions, parseCommit } from "./commits.ts";
import type { LostCellFacts, Progress } from "./facts.ts";
import { epochAt, refuseUnclearLoss } from "./lost-cell-checks.ts";
import { withPauses } from "./pauses.ts";

export interface CellPlan {
  readonly kind: "cell";
  readonly records: CellRecords;
  readonly commits: readonly PartitionCommit[];
  /** No commit and no record of the journal has the cell's old UUID. */
  readonly isUuidNew: boolean;
  readonly topics: readonly RestoredTopic[];
}

export interface RestoredTopic {
  readonly task: TaskType;
  /** How many records are in doubt, because neither a commit nor the journal shows them finished. */
  readonly inDoubt: number;
  /** See `Progress.beforeJournal`. */
  readonly beforeJournal: number;
  readonly isPaused: boolean;
}

interface TopicRecords extends RestoredTopic {
  readonly entry: CellTopic;
  readonly record: TopicRecord;
  readonly starts: readonly PartitionStart[];
  readonly commits: readonly PartitionCommit[];
  /** How often this dead-letter topic was created again (`recreated-topics.ts`). */
  readonly recreations: number;
}

interface PartitionStart {
  /** `topic#partition`. */
  readonly name: string;
  /** From `LATER_FROM` on in `<topic>.later`. */
  readonly partition: number;
  readonly row: WatermarkRecord;
  /** Only without a commit: the tasks from the watermark up to here are in doubt. */
  readonly grantEnd?: number;
  readonly progress?: Progress;
}

/** @throws VouchError "refused"; ConfigurationError if the options cannot be those of the cell */
export function planCell(facts: LostCellFacts): CellPlan {
  refuseUnclearLoss(facts);
  const [newest] = listCellCommits(facts.commits);
  const oldUuid = newest?.uuid ?? facts.journal.uuid;
  const epoch = Math.max(newest?.epoch ?? 0, epochAt(facts.nowMs));
  const uuid = oldUuid ?? facts.spareUuid;
  const topics = facts.tasks.map((task) => planTopic(facts, task));
  const starts = topics.flatMap((topic) => topic.starts);
  const grantEnds = starts.flatMap(({ name, grantEnd }) => (grantEnd === undefined ? [] : [[name, grantEnd] as const]));
  // Only the number of a topic's earlier ids matters. The first is a part of each call's id, so it must be a new one.
  const recreated = topics.flatMap(({ task: { topic }, recreations }) => {
    const earlier = Array.from({ length: recreations }, (_, index) => `lost-${epoch}-${index}`);
    return recreations === 0 ? [] : [[topic, [...earlier, facts.topics.get(topic)!.id!]] as const];
  });
  const paused = topics.flatMap(({ task, isPaused }) => (isPaused ? task.topic : []));
  const records: CellRecords = {
    uuid,
    epoch,
    // The grant ends count only with a set of their own epoch. With an empty set, the first leader waits for the
    // quarantine before it gives out a task in doubt (R15d).
    inSync: { epoch, incarnations: [] },
    watermarks: {
      clean: false,
      partitions: Object.fromEntries(starts.map(({ name, row }) => [name, row])),
      ...(grantEnds.length > 0 && { grantEnds: { epoch, offsets: Object.fromEntries(grantEnds) } }),
    },
    topicList: { topics: topics.map(({ entry }) => entry), known: [], ...(recreated.length > 0 && { recreated }) },
    pauses: withPauses(facts.pauses, paused, facts),
    topics: new Map([
      [JOURNAL_RECORD_NAME, planJournal(facts)],
      ...topics.map(({ task, record }) => [task.topic, record] as const),
    ]),
  };
  const commits = topics.flatMap((topic) => [...topic.commits, ...buildCommits(facts, topic, records)]);
  return { kind: "cell", records, commits, isUuidNew: oldUuid === undefined, topics };
}

function planJournal({ config, topics }: LostCellFacts): TopicRecord {
  const topicId = topics.get(journalTopicOf(config))?.id;
  return {
    generation: 1,
    dedupEpoch: config.dedupEpoch,
    startAt: "earliest",
    ...(topicId !== undefined && { topicId }),
  };
}

function planTopic(facts: LostCellFacts, task: TaskType): TopicRecords {
  const { topic, laterTopic, effectSettleMs, onConflict } = task;
  const { dedupEpoch } = facts.config;
  const found = facts.topics.get(topic);
  const recreations = isUserDefined(task) ? 0 : countRecreations(facts, topic);
  const partitions = (found?.partitions ?? []).map((offset) => new Shift(recreations).groupOffset(offset));
  const due = listDuePartitions(facts.topics.get(laterTopic));

  const before = Math.max(1, ...[...partitions, ...due].map((offset) => parseCommit(offset)?.topicGeneration ?? 0));
  // Unless a commit or a row is about this very topic, it may have been created again too. Then old positions mean
  // other tasks.
  const isKnown = ({ partition, committed }: GroupOffset): boolean =>
    committed !== null || facts.progress.get(`${topic}#${partition}`)?.isSameTopic === true;
  const mayBeNew = isUserDefined(task) && !partitions.some(isKnown);
  const hasCommits = partitions.some(({ committed }) => committed !== null);
  const generation = Math.max(before, hasCommits ? 1 : (facts.journal.generations.get(topic) ?? 1)) + Number(mayBeNew);

  const planStart = (partition: number, offset: GroupOffset, rowGeneration: number): PartitionStart[] => {
    const name = `${topic}#${partition}`;
    const row = (from: number, watermark: number): WatermarkRecord => [from, watermark, dedupEpoch, -1, rowGeneration];
    const commit = parseCommit(offset);
    if (commit === null) {
      if (offset.logStart === offset.logEnd) return [];
      const progress = facts.progress.get(name) ?? findProgressOfCalls(offset, facts.journal.calls.get(name) ?? []);
      return [{ name, partition, row: row(offset.logStart, progress.position), grantEnd: offset.logEnd, progress }];
    }
    // The commit says all. The watermark is for the case that it expires before a node starts.
    const { from, position } = commit;
    const isCurrent = commit.dedupEpoch === dedupEpoch && commit.topicGeneration === before;
    return isCurrent && from >= 0 && from <= position ? [{ name, partition, row: row(from, position) }] : [];
  };
  const starts = [
    ...partitions.flatMap((offset) => planStart(offset.partition, offset, generation)),
    ...due.flatMap((offset) => planStart(LATER_FROM + offset.partition, offset, 1)),
  ];
  const inDoubt = starts.reduce((sum, { progress }) => sum + (progress?.inDoubt ?? 0), 0);

  // Every record has a commit or a watermark now, so any `startAt` reads on from there. "latest" would skip what is sent
  // to an empty partition until a node starts, but not with an empty list of offsets.
  const asked = task.startAt ?? facts.config.startAt;
  const startAt = asked === "wait" ? "earliest" : asked;
  const identity = isUserDefined(task) &&
    found?.id !== undefined && { topicId: found.id, partitions: partitions.length };
  const sizes = { partitions: partitions.length, laterPartitions: due.length };
  return {
    task,
    inDoubt,
    beforeJournal: starts.reduce((sum, { progress }) => sum + (progress?.beforeJournal ?? 0), 0),
    isPaused: isUserDefined(task) || inDoubt > 0,
    entry: {
      topic,
      laterTopic,
      generation,
      laterGeneration: 1,
      startAt,
      ...sizes,
      effectSettleMs,
      onConflict,
      version: 1,
    },
    record: {
      generation,
      ...(generation > 1 && { renewal: generation }),
      dedupEpoch,
      startAt,
      ...(startAt === "latest" && { startOffsets: [] }),
      ...identity,
    },
    starts,
    commits: carryOver(laterTopic, due, before, generation),
    recreations,
  };
}

/** For the partitions in which records have ended above an unfinished one. Each commit reserves all the others. */
function buildCommits(
  { config, journal }: LostCellFacts,
  { task, entry, starts }: TopicRecords,
  { uuid, epoch }: CellRecords,
): PartitionCommit[] {
  return starts.flatMap(({ partition, row: [from], grantEnd, progress }) => {
    if (progress === undefined || progress.finals.length === 0) return [];
    const { position, finals } = progress;
    const mayRun = [position, grantEnd!];
    const metadata = formatMetadata({
      dedupEpoch: config.dedupEpoch,
      topicGeneration: entry.generation,
      clusterUuid: uuid,
      epoch,
      position,
      from,
      readTo: position + bitsEnd(finals),
      logEpoch: -1,
      journal: journal.end!,
      finals,
      mayRun,
      // As after any lost commit: `onUnknown: "drop"` spares these tasks (R20), and they may have moved (J6).
      preReservation: mayRun,
      attempts: [],
      hasUnlistedSideRecords: true,
    });
    return partition < LATER_FROM
      ? { topic: task.topic, partition, position, metadata }
      : { topic: task.laterTopic, partition: partition - LATER_FROM, position, metadata };
  });
}

/** The nodes add 10^12 to the offsets of a dead-letter topic each time that it is created again. */
function countRecreations({ topics, journal }: LostCellFacts, topic: string): number {
  const found = topics.get(topic);
  if (found?.id === undefined) return 0;
  const highest = found.partitions.map((offset) => {
    const calls = journal.calls.get(`${topic}#${offset.partition}`) ?? [];
    return calls.reduce((a, b) => Math.max(a, b), parseCommit(offset)?.from ?? 0);
  });
  return Math.floor(Math.max(0, ...highest) / RECREATED_OFFSET_STEP);
}

function findProgressOfCalls(offset: GroupOffset, calls: readonly number[]): Progress {
  const position = findFirstOpenCall(offset, calls);
  const inDoubt = offset.logEnd - position;
  return { position, finals: new Uint8Array(0), inDoubt, beforeJournal: 0, isSameTopic: false };
}

/**
 * A call of `onFailed` has no id and no check, so each one in doubt is made again. So less proof must do for these: with
 * rows for 4, 5 and 7, the calls go on at 6. The dead letters before 4 are from before `onFailed` was added, or their
 * rows have expired. The offsets tell a recreated dead-letter topic from the earlier one.
 */
function findFirstOpenCall({ logStart, logEnd }: GroupOffset, calls: readonly number[]): number {
  const finished = new Set(calls.filter((offset) => offset >= logStart));
  if (finished.size === 0 || calls.some((offset) => offset >= logEnd)) return logStart;
  let first = finished.values().reduce((a, b) => Math.min(a, b));
  while (finished.has(first)) first++;
  return first;
}
