/** Reads from Kafka and the coordinator all that `plan.ts` needs. It changes no record of the cell. */
import { randomBytes } from "node:crypto";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { journalTopicOf } from "../../config/node-config.ts";
import type { TopicRecord, UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import { INITIAL_PAUSES } from "../../backends/coordinator/records.ts";
import { LATER_FROM } from "../../core/protocol/identity.ts";
import { refuseNewerCommits } from "../../node/start-guards/stored-data.ts";
import { JOURNAL_RECORD_NAME, refuseForeignJournal } from "../../node/journal/journal-topic.ts";
import { recordName } from "../../node/unresolved/reconciler.ts";
import { withCode } from "../../backends/task-log/kafka/client/kafka-errors.ts";
import { PartitionReader } from "../../backends/task-log/partition-reader.ts";
import { TASKS_POOL } from "../../backends/task-log/task-log.ts";
import { counted } from "../../admin/text/words.ts";
import { VouchError } from "../../util/errors.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import type { CellStore, Servers } from "./cell-store.ts";
import { listDuePartitions } from "./commits.ts";
import type { Facts, JournalSummary, KeptCellFacts, LostCellFacts, Progress, TopicFacts } from "./facts.ts";
import { emptySummary, summarizeJournal } from "./journal-summary.ts";
import { findStart, isRecreated } from "./plan-topics.ts";
import { findProgress } from "./progress.ts";
import { aclRefusal } from "./refusal.ts";
import { listSideTopics } from "./side-topic-losses.ts";
import { closing } from "../../util/closing.ts";

/** A longer journal takes a while to read. */
const SILENT_RECORDS_MAX = 10_000;

const isForbidden = withCode("TOPIC_AUTHORIZATION_FAILED");

type Shared = "config" | "operator" | "nowMs" | "commits";

export interface Recovery extends Servers {
  readonly store: CellStore;
  readonly tasks: readonly TaskType[];
  readonly operator: string;
  /** Says how far a long read is. */
  readonly showProgress: (text: string) => void;
}

/** Says where nodes are listed; empty if the cell is stopped. A node that is cut off from one is still in the other. */
export async function findRunningNodes({ config, admin, store }: Recovery): Promise<readonly string[]> {
  const group = config.kafkaGroupId;
  const members = (await admin.groupMembers?.(group))?.clientIds ?? [];
  if (members.length > 0) return members.toSorted().map((clientId) => `group ${group} lists ${clientId}`);
  return (await store.listNodes()).map((nodeId) => `the coordinator lists ${nodeId}`);
}

export async function readFacts(recovery: Recovery): Promise<Facts> {
  const { config, admin, store, operator } = recovery;
  const commits = await admin.groupCommits(config.kafkaGroupId);
  refuseNewerCommits(commits);
  const uuid = await store.readUuid();
  const own = uuid === null ? await readLostCell(recovery) : await readKeptCell(recovery, uuid);
  return { ...own, config, operator, commits, nowMs: Date.now() };
}

async function readKeptCell(recovery: Recovery, uuid: string): Promise<Omit<KeptCellFacts, Shared>> {
  const records = new Map<string, TopicRecord>();
  const unresolved = new Map<string, UnresolvedTasksRecord>();
  const stored = await recovery.store.visit(async (cell) => {
    const topicList = await cell.readTopicList();
    for (const name of [JOURNAL_RECORD_NAME, ...topicList.topics.map(({ topic }) => topic)]) {
      const record = await cell.readTopic(name);
      if (record !== null) records.set(name, record);
    }
    for (const { topic } of topicList.topics) {
      const saved = (await cell.readTopic(recordName(topic)))?.copies;
      if (saved !== undefined) unresolved.set(topic, saved);
    }
    return { topicList, pauses: await cell.readPauses() };
  });
  if (stored === null) throw new VouchError("unavailable", "the coordinator has lost the cell just now");
  const listed = stored.topicList.topics.flatMap(({ topic, laterTopic }) => [topic, laterTopic]);
  const topics = await readTopics(recovery, listed);
  // A wrong group has no commits, so the plan would leave the old commits of the right one in place.
  if (topics.has(journalTopicOf(recovery.config))) await refuseOthersJournal(recovery);
  const oldestMs = new Map<string, number>();
  for (const [name, record] of records) {
    if (!isRecreated(record, topics.get(name))) continue;
    const atMs = await withAclAdvice(name, readOldestTime(recovery, name, topics.get(name)!, record));
    if (Number.isFinite(atMs)) oldestMs.set(name, atMs);
    const sideNames = listSideTopics(stored.topicList, name).map((side) => side.name);
    for (const [side, found] of await readTopics(recovery, sideNames)) topics.set(side, found);
  }
  return { kind: "kept", uuid, ...stored, records, topics, oldestMs, unresolved };
}

async function refuseOthersJournal({ config, taskLog }: Servers): Promise<void> {
  const name = journalTopicOf(config);
  await using topic = closing(taskLog.journal(name));
  await refuseForeignJournal({ ...config, topic, name, group: config.kafkaGroupId });
}

async function readLostCell(recovery: Recovery): Promise<Omit<LostCellFacts, Shared>> {
  const { store, tasks } = recovery;
  await store.refuseRestore();
  const names = tasks.flatMap((task) => [task.topic, task.laterTopic, task.deadTopic, task.parkedTopic]);
  const defined = await readTopics(recovery, names);
  const journal = await readJournal(recovery, defined);
  const others = await readTopics(recovery, [...journal.topics.difference(defined)]);
  return {
    kind: "lost",
    tasks,
    journal,
    progress: await readProgress(recovery, defined, journal),
    topics: new Map([...others, ...defined]),
    pauses: (await store.visit((cell) => cell.readPauses())) ?? INITIAL_PAUSES,
    neighbours: await store.readNeighbours(),
    spareUuid: randomBytes(16).toString("hex"),
  };
}

async function readJournal(
  { config, admin, taskLog, tasks, onWarning, showProgress }: Recovery,
  topics: ReadonlyMap<string, TopicFacts>,
): Promise<JournalSummary> {
  const { kafkaGroupId: group, dedupEpoch, journalIds } = config;
  const name = journalTopicOf(config);
  if ((await admin.describeTopic(name)) === null) return emptySummary();
  await using topic = closing(taskLog.journal(name));
  const { ends } = await refuseForeignJournal({ topic, name, group, dedupEpoch, journalIds });
  const count = ends.logEnd - ends.logStart;
  if (count > SILENT_RECORDS_MAX) onWarning(`reading the ${counted(count, "record")} of the journal ${name}`);
  const onRead = (percent: number): void => showProgress(`read ${percent} % of the journal`);
  return await summarizeJournal({ name, topic }, { group, dedupEpoch, tasks, topics, onRead });
}

async function readProgress(
  { config, taskLog, tasks }: Recovery,
  topics: ReadonlyMap<string, TopicFacts>,
  journal: JournalSummary,
): Promise<Map<string, Progress>> {
  const progress = new Map<string, Progress>();
  const shared = { group: config.kafkaGroupId, journalSinceMs: journal.sinceMs };
  for (const task of tasks)
    for (const name of isUserDefined(task) ? [task.topic, task.laterTopic] : [task.laterTopic]) {
      const found = topics.get(name);
      const isLater = name === task.laterTopic;
      const partitions = isLater ? listDuePartitions(found) : (found?.partitions ?? []);
      await using topic = closing(taskLog.journal(name, TASKS_POOL));
      const log = { name, topic };
      await mapConcurrently(partitions, async (offset) => {
        if (offset.committed !== null) return;
        const key = `${task.topic}#${offset.partition + (isLater ? LATER_FROM : 0)}`;
        const rows = journal.ended.get(key);
        const finding = findProgress({ ...shared, log, topicId: found!.id, offset, task, rows });
        progress.set(key, await withAclAdvice(name, finding));
      });
    }
  return progress;
}

/** Returns those of these topics that exist, and the journal. */
async function readTopics(
  { config, admin, taskLog }: Servers,
  names: readonly string[],
): Promise<Map<string, TopicFacts>> {
  const found = new Map<string, TopicFacts>();
  const read = async (name: string): Promise<void> => {
    if ((await admin.describeTopic(name)) === null) return;
    await using topic = closing(taskLog.journal(name, TASKS_POOL));
    const partitions = await admin.groupOffsets(config.kafkaGroupId, name);
    found.set(name, { id: (await topic.ends()).topicId, partitions });
  };
  const forbidden: string[] = [];
  await mapConcurrently([...new Set([journalTopicOf(config), ...names])], (name) =>
    read(name).catch((error: unknown) => {
      if (!isForbidden(error)) throw error;
      forbidden.push(name);
    }),
  );
  if (forbidden.length > 0) throw aclRefusal(forbidden);
  return found;
}

function withAclAdvice<Result>(topic: string, reading: Promise<Result>): Promise<Result> {
  return reading.catch((error: unknown) => Promise.reject(isForbidden(error) ? aclRefusal([topic]) : error));
}

/** The lowest timestamp among the first records that the cell will read in each partition; Infinity without any. */
async function readOldestTime(
  { taskLog }: Servers,
  name: string,
  found: TopicFacts,
  before: TopicRecord,
): Promise<number> {
  await using topic = closing(taskLog.journal(name, TASKS_POOL));
  const times = await mapConcurrently(found.partitions, async (offset) => {
    const reader = new PartitionReader({ name, topic }, offset.partition, { mayEndEarly: true });
    for await (const { records } of reader.readRange(findStart(offset, before), offset.logEnd))
      if (records[0] !== undefined) return records[0].timestampMs;
    return Infinity;
  });
  return Math.min(...times.filter((atMs) => atMs > 0));
}
