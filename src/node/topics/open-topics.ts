/**
 * Opens the topics of this node's definitions when it starts. For each topic it creates or checks the coordinator's
 * record (dedup epoch, generation, where to begin), creates the side topics, and warns of weak settings. With
 * `initialPartitions`, it also creates the topic itself.
 *
 * The side topics are `.dead`, `.parked` and `.later`. An operator raises the dedup epoch to make the cell forget all
 * task ids. The generation rises when the topic's offsets get another meaning. `startAt` "wait" means that nobody has
 * chosen where to begin: an empty topic is then read from its start, and one with records is not read. Nor is a
 * compacted topic that is new to the cell, until its definition allows that.
 */
import type { Coordinator, TopicRecord } from "../../backends/coordinator/coordinator.ts";
import { PARTITIONS_PER_TOPIC_MAX } from "../../core/protocol/identity.ts";
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { ConfigurationError, VouchError } from "../../util/errors.ts";
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import type { RuntimeLog } from "../../util/log.ts";
import type { TaskAdmin } from "../../backends/task-log/task-log.ts";
import {
  openSideTopic,
  type JournalNeeds,
  LATER_PARTITIONS_MIN,
  sideTopicNames,
  listSideTopics,
  checkDurability,
} from "./side-topics.ts";
import { TopicCreations } from "./topic-creations.ts";
import { compactedWaitText, losesTasksToCompaction } from "./compaction.ts";
import { createInitialTopic, fewPartitionsWarning } from "./initial-topic.ts";
import type { OpenedTopic } from "./opened-topic.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import { retry } from "../../util/retry.ts";
import { counted } from "../../admin/text/words.ts";

export interface TopicsOptions {
  readonly coordinator: Coordinator;
  readonly admin: TaskAdmin;
  readonly tasks: readonly TaskType[];
  readonly dedupEpoch: number;
  readonly journal: JournalNeeds;
  /** True if the cell has moved to another Kafka cluster (J11). */
  readonly hasMoved: boolean;
  readonly startAt: TopicRecord["startAt"];
  readonly groupId: string;
  readonly log: RuntimeLog;
  readonly signal: AbortSignal;
}

interface Opening extends TopicsOptions {
  readonly creations: TopicCreations;
}

const FIRST_GENERATION = 1;

/**
 * Opens all topics. Keeps trying while a server does not answer.
 * @throws ConfigurationError if the configuration contradicts what the cell recorded
 */
export async function openTopics(given: TopicsOptions): Promise<readonly OpenedTopic[]> {
  const options: Opening = { ...given, creations: new TopicCreations(given) };
  const { tasks, journal } = options;
  const topics = await openTogether(tasks.filter(isUserDefined), [journal], options);
  // The calls of `onFailed` come from side topics, which exist only now. Their ends are stored before any task runs.
  const failureTypes = tasks.filter((task) => !isUserDefined(task));
  return failureTypes.length === 0 ? topics : [...topics, ...(await openTogether(failureTypes, [], options))];
}

async function openTogether(
  tasks: readonly TaskType[],
  alsoChecked: readonly JournalNeeds[],
  options: Opening,
): Promise<readonly OpenedTopic[]> {
  // Only the task topics matter here. With the others in the same call, hidden settings get one warning, and not two.
  const names = [...tasks.flatMap((task) => [task.topic, ...sideTopicNames(task)]), options.journal.name];
  const settings = await retry(options, "the settings of the topics", () =>
    options.admin.describeDurability([...new Set(names)]),
  );
  const opened = await mapConcurrently(tasks, (task) =>
    openTaskTopic(task, losesTasksToCompaction(task, settings.get(task.topic)), options),
  );
  const violations = opened.flatMap((each) => [
    ...dedupEpochViolations(each, options.dedupEpoch),
    ...partitionViolations(each.task.topic, each.partitions),
  ]);
  if (violations.length > 0) throw new ConfigurationError(violations);
  const sideTopics = listSideTopics(opened);
  const created = await mapConcurrently(sideTopics, (each) => openSideTopic(each, options));
  options.creations.throwIfRefused();
  const found = new Map(sideTopics.map(({ name }, index) => [name, created[index]!]));
  const small = opened.flatMap(({ task }) => laterViolations(task.laterTopic, found.get(task.laterTopic)!.partitions));
  if (small.length > 0) throw new ConfigurationError(small);
  const weaknesses = await retry(options, "the side topics and the journal", () =>
    checkDurability([...sideTopics, ...alsoChecked], options.admin),
  );
  for (const { warning, notice } of weaknesses) {
    if (warning !== "") options.log("warn", warning, {});
    if (notice !== "") options.log("info", notice, {});
  }
  const withTimeRetention = new Set(weaknesses.filter((each) => each.hasTimeRetention).map(({ name }) => name));
  return opened.map((topic) => ({
    ...topic,
    // Partition 0 does not count: delayed tasks only wait there, and no consumer reads it.
    laterPartitions: found.get(topic.task.laterTopic)!.partitions - 1,
    laterIsNew: found.get(topic.task.laterTopic)!.isNew,
    topicsWithTimeRetention: sideTopicNames(topic.task).filter((name) => withTimeRetention.has(name)),
  }));
}

type TaskTopic = Omit<OpenedTopic, "topicsWithTimeRetention" | "laterPartitions" | "laterIsNew">;

/**
 * A topic that the cell creates is read from its start, although a waiting sender may fill it at once. So its start is
 * recorded before it is created, and each node looks for the topic before it reads the record: a node that finds the
 * topic of another node also finds its start.
 */
async function openTaskTopic(task: TaskType, isCompacted: boolean, options: Opening): Promise<TaskTopic> {
  const { topic } = task;
  const ask = <Answer>(attempt: () => Promise<Answer>): Promise<Answer> => retry(options, `topic ${topic}`, attempt);
  // Look at the log before the record: if several nodes start at once, each saw its ends before any node was ready.
  const start = await retry(options, `the end of topic ${topic}`, () => resolveStart(task, options));
  const creates =
    task.initialPartitions !== undefined && (await ask(() => options.admin.describeTopic(topic))) === null;
  const record = await retry(options, `the record of topic ${topic}`, () =>
    ensureTopicRecord({ topic, start, isCompacted }, options),
  );
  const found = creates ? 0 : await ask(() => countPartitions(topic, options));
  const begun = await retry(options, `where to begin in ${topic}`, () =>
    decideStart({ topic, partitions: found, start, isCompacted }, record, options),
  );
  const partitions = creates ? await ask(() => createInitialTopic(task, record, options)) : found;
  const warning = fewPartitionsWarning(task, partitions);
  if (warning !== "") options.log("warn", warning, {});
  return { task, generation: record.generation, partitions, ...begun };
}

function dedupEpochViolations({ task, record }: TaskTopic, dedupEpoch: number): readonly string[] {
  if (record.dedupEpoch <= dedupEpoch) return [];
  return [
    `dedup-epoch: topic ${task.topic} is at dedup epoch ${record.dedupEpoch} in this cell, expected at least that, ` +
      `got ${dedupEpoch}`,
  ];
}

export function partitionViolations(topic: string, partitions: number): readonly string[] {
  if (partitions <= PARTITIONS_PER_TOPIC_MAX) return [];
  return [`topic ${topic}: expected at most ${PARTITIONS_PER_TOPIC_MAX} partitions, got ${partitions}`];
}

export function laterViolations(laterTopic: string, partitions: number): readonly string[] {
  if (partitions >= LATER_PARTITIONS_MIN) return [];
  return [`topic ${laterTopic}: expected ${LATER_PARTITIONS_MIN} or more partitions, got ${partitions}`];
}

type Start = Pick<TopicRecord, "startAt" | "startOffsets">;

interface AskedStart {
  readonly topic: string;
  readonly start: Start;
  /** The topic is compacted, and its definition does not allow that. */
  readonly isCompacted: boolean;
}

/**
 * Returns where the definition asks to begin. "latest" is resolved to offsets now: the partitions are assigned later,
 * perhaps after this node is ready and tasks were sent.
 */
async function resolveStart(
  task: TaskType,
  { admin, coordinator, groupId, ...options }: TopicsOptions,
): Promise<Start> {
  const startAt = task.startAt ?? options.startAt;
  if (startAt !== "latest") return { startAt };
  // Only the first start needs the ends. A later one must not wait for the leader of every partition.
  const { topics } = await coordinator.changeTopicList((list) => list);
  if (topics.some((known) => known.topic === task.topic && known.startAt !== "wait")) return { startAt };
  const offsets = (await admin.describeTopic(task.topic)) === null ? [] : await admin.groupOffsets(groupId, task.topic);
  return { startAt, startOffsets: offsets.toSorted((a, b) => a.partition - b.partition).map(({ logEnd }) => logEnd) };
}

/**
 * Decides where the cell begins to read. If a topic already has records when this cell first sees it, another program
 * may have done these tasks. So the cell does not read the topic until an operator has set `startAt`. A compacted
 * topic waits in the same way, whatever `startAt` says.
 */
async function decideStart(
  { topic, partitions, start, isCompacted }: AskedStart & { readonly partitions: number },
  record: TopicRecord,
  { admin, coordinator, groupId, log }: TopicsOptions,
): Promise<Pick<OpenedTopic, "startAt" | "record" | "waiting">> {
  const asked = start.startAt;
  if (record.startAt !== "wait") {
    // A higher dedup epoch and a move to another cluster record "committed", whatever the definition says.
    const isForced = record.startAt === "committed" && (record.dedupEpoch > 0 || record.generation > FIRST_GENERATION);
    if (asked !== "wait" && asked !== record.startAt && !isForced)
      log("warn", `topic ${topic} begins at "${record.startAt}", as this cell recorded it at its first use`, {});
    return { startAt: record.startAt, record, waiting: "" };
  }
  const offsets = (asked === "wait" || isCompacted) && partitions > 0 ? await admin.groupOffsets(groupId, topic) : [];
  const records = offsets.reduce((sum, { logStart, logEnd }) => sum + logEnd - logStart, 0);
  // If the coordinator's data was lost, only the commits still say that this cell has begun with the topic.
  const hasBegun = offsets.some(
    ({ committed, metadata }) =>
      committed !== null && parseMetadata(metadata, committed)?.clusterUuid === coordinator.clusterUuid(),
  );
  const reasons = [
    ...(isCompacted ? [compactedWaitText(topic, asked)] : []),
    ...(asked === "wait" && records > 0 ? [olderRecordsText(topic, records, groupId)] : []),
  ];
  if (reasons.length > 0 && !hasBegun) {
    const waiting = reasons.join(". Also, ");
    log("error", waiting, { alarm: "start-at" });
    return { startAt: "wait", record, waiting };
  }
  const begun = { ...record, ...start, startAt: asked === "wait" ? ("earliest" as const) : asked };
  await coordinator.replaceTopic(topic, begun);
  return { startAt: begun.startAt, record: begun, waiting: "" };
}

function olderRecordsText(topic: string, records: number, groupId: string): string {
  return (
    `topic ${topic} waits: it has ${counted(records, "record")} from before this cell, and perhaps ` +
    `another program has done these tasks; set startAt in its definition: "earliest" runs them all, "latest" none ` +
    `of them, "committed" those after the committed offsets of group ${groupId}`
  );
}

/**
 * Returns the coordinator's record of the topic. Creates it, or updates it after a move or for a higher dedup epoch.
 */
async function ensureTopicRecord(
  { topic, start, isCompacted }: AskedStart,
  options: TopicsOptions,
): Promise<TopicRecord> {
  const { coordinator, dedupEpoch, hasMoved, log } = options;
  const first: Start = isCompacted ? { startAt: "wait" } : start;
  const record = await coordinator.ensureTopic(topic, { generation: FIRST_GENERATION, dedupEpoch, ...first });
  if (hasMoved && record.topicId !== undefined && (await coordinator.observe()).leader === null)
    return resetAfterMove(topic, record, options);
  if (record.dedupEpoch > dedupEpoch) return record;
  if (record.dedupEpoch === dedupEpoch) return adoptCommittedStart(topic, record, start, options);
  // Do not raise the recorded dedup epoch while the cell runs with the lower one. Its nodes could not be restarted,
  // because a node refuses to start below the recorded dedup epoch.
  const { leader } = await coordinator.observe();
  if (leader !== null) {
    throw new VouchError(
      "unavailable",
      `dedup epoch ${dedupEpoch} begins when every node under dedup epoch ${record.dedupEpoch} is stopped, and ` +
        `${leader.nodeId} leads the cell under it`,
    );
  }
  log("warn", `dedup epoch ${dedupEpoch} begins: every record of ${topic} counts as new`, {
    before: record.dedupEpoch,
  });
  // To replay records, an operator first sets the group's offsets and then raises the dedup epoch. So the cell begins
  // at these offsets. The topic may have been created again too, so its recorded id is dropped.
  const { topicId: _, ...kept } = record;
  const raised = { ...kept, dedupEpoch, startAt: "committed" as const };
  await coordinator.replaceTopic(topic, raised);
  return raised;
}

/**
 * After a move to another Kafka cluster (J11), the recorded offsets mean nothing. A new topic generation voids them.
 */
async function resetAfterMove(
  topic: string,
  before: TopicRecord,
  { coordinator, log }: Pick<TopicsOptions, "coordinator" | "log">,
): Promise<TopicRecord> {
  const { topicId: _, ...kept } = before;
  const record = { ...kept, generation: kept.generation + 1, startAt: "committed" as const };
  await coordinator.replaceTopic(topic, record);
  log(
    "warn",
    `topic ${topic} is in another Kafka cluster now, where the cell begins at the group's committed offsets. It ` +
      `recognises tasks that have an id of their own. Other tasks run again if their records are read again`,
    {},
  );
  return record;
}

/**
 * With `startAt` "committed", the cell begins at the offsets that another program committed. A recorded "earliest" is
 * changed to "committed" only while no node leads.
 */
async function adoptCommittedStart(
  topic: string,
  record: TopicRecord,
  { startAt }: Start,
  { coordinator, log }: Pick<TopicsOptions, "coordinator" | "log">,
): Promise<TopicRecord> {
  if (record.startAt !== "earliest" || startAt !== "committed") return record;
  const { leader } = await coordinator.observe();
  if (leader !== null) {
    log(
      "warn",
      `--start-at committed counts for ${topic} once every node of the cell was stopped at the same time`,
      {},
    );
    return record;
  }
  const taking = { ...record, startAt };
  await coordinator.replaceTopic(topic, taking);
  return taking;
}

/** Returns 0 if the topic does not exist yet. */
async function countPartitions(topic: string, { admin, log }: Pick<TopicsOptions, "admin" | "log">): Promise<number> {
  const described = await admin.describeTopic(topic);
  const how = admin.howToCreate === undefined ? "" : ` (${admin.howToCreate(topic)})`;
  if (described === null) log("warn", `topic ${topic} does not exist yet: create it, the cell waits for it${how}`, {});
  return described?.partitions ?? 0;
}
