/**
 * Creates the side topics (`.dead`, `.parked` and `.later`), and checks their settings and those of the journal. An
 * operator can need a dead letter long after its task. So a side topic must be as durable as the topics that its
 * records come from, and must not delete by age, unless `.dead` or `.parked` itself was given a `retention.ms`.
 * A starting node and `vouch doctor` use this.
 */
import { isUserDefined, type TaskType } from "../../tasks/definition/task-type.ts";
import { minInSyncFor } from "../../backends/task-log/replication.ts";
import type { DurableTopic, TaskAdmin, TopicDurability, TopicRoles } from "../../backends/task-log/task-log.ts";
import { durationText } from "../../admin/text/words.ts";
import { retry, type RetryOptions } from "../../util/retry.ts";
import { shellWord } from "../../util/shell.ts";
import type { TopicCreations } from "./topic-creations.ts";
import { laterPartitionsFor } from "./later-size.ts";
import type { OpenedTopic } from "./opened-topic.ts";

/** In `<topic>.later`: one partition in which tasks wait, and one for those that are due. */
export const LATER_PARTITIONS_MIN = 2;

export interface SideTopic {
  readonly name: string;
  /** The setting that chooses this name, for messages. */
  readonly namedBy: string;
  readonly isCompacted?: boolean;
  /** The topics whose records it takes. */
  readonly sources: readonly string[];
  readonly partitions: number;
}

/** The journal must be as durable as a side topic. But beyond `bytesMin`, it may delete its oldest rows. */
export interface JournalNeeds {
  readonly name: string;
  readonly sources: readonly string[];
  readonly bytesMin: number;
  /** True for the cell's topic, whose `retention.ms` the coordinator judges. */
  readonly holdsCell?: boolean;
}

/** The journal writes records of up to 700 kB. The rest is room for what Kafka adds. */
const JOURNAL_RECORD_BYTES = 800_000;

/** `partitions` is 0 for a topic that is missing. `nodes`: how many the cell is known to have. */
export function listSideTopics(
  found: readonly Pick<OpenedTopic, "task" | "partitions">[],
  nodes: number = 0,
): readonly SideTopic[] {
  const opened = found.map(({ task, partitions }) => ({
    task,
    partitions: partitions || (task.initialPartitions ?? 0),
  }));
  const names = new Set(opened.flatMap(({ task }) => [task.deadTopic, task.parkedTopic]));
  const later = opened.map(({ task, partitions }) => ({
    name: task.laterTopic,
    namedBy: describeNaming("laterTopic", task),
    sources: sourcesOf(task),
    partitions: laterPartitionsFor(task, partitions, nodes),
    isCompacted: true,
  }));
  const others = [...names].map((name) => {
    const sources = opened.filter(({ task }) => sideTopicNames(task).includes(name));
    const { task: first } = sources[0]!;
    return {
      name,
      namedBy: describeNaming(first.deadTopic === name ? "deadTopic" : "parkedTopic", first),
      sources: sources.flatMap(({ task }) => sourcesOf(task)),
      partitions: Math.max(1, ...sources.map(({ task, partitions }) => (isUserDefined(task) ? partitions : 1))),
    };
  });
  return [...later, ...others];
}

function describeNaming(key: string, { topic, failuresOf }: TaskType): string {
  if (failuresOf === undefined) return `${key} in the definition of ${topic}`;
  return `deadTopic and parkedTopic in the definition of ${failuresOf.join(", ")}`;
}

/** The calls of `onFailed` carry the records of the failed tasks. Their own topic may not exist yet. */
function sourcesOf({ topic, failuresOf }: TaskType): readonly string[] {
  return failuresOf ?? [topic];
}

export function sideTopicNames({ deadTopic, parkedTopic, laterTopic }: TaskType): readonly string[] {
  return [deadTopic, parkedTopic, laterTopic];
}

/** The role of each topic that the consumer reads for these tasks. */
export function topicRolesOf(tasks: readonly TaskType[]): TopicRoles {
  return new Map(
    tasks.flatMap((task) => [
      [task.topic, isUserDefined(task) ? "tasks" : "failures"],
      [task.laterTopic, isUserDefined(task) ? "later" : "failures"],
    ]),
  );
}

export function sideTopicDurability(
  { sources, namedBy, isCompacted = false }: SideTopic,
  journal: string,
): DurableTopic {
  return { like: sources, journal, namedBy, isCompacted, partitionsMin: isCompacted ? LATER_PARTITIONS_MIN : 1 };
}

interface OpenOptions extends RetryOptions {
  readonly admin: Pick<TaskAdmin, "describeTopic">;
  readonly creations: TopicCreations;
  readonly journal: { readonly name: string };
}

/** Creates the topic if it is missing. Keeps trying while Kafka does not answer. */
export async function openSideTopic(
  topic: SideTopic,
  options: OpenOptions,
): Promise<{ readonly partitions: number; readonly isNew: boolean }> {
  const { name } = topic;
  const { admin, creations, journal } = options;
  let isNew = false; // outlives a failed attempt, which may still have created the topic
  const partitions = await retry(options, `topic ${name}`, async () => {
    const found = await admin.describeTopic(name);
    if (found !== null) return found.partitions;
    isNew = true;
    await creations.createTopic(name, topic.partitions, sideTopicDurability(topic, journal.name));
    // A policy may have allowed fewer partitions, or somebody else may have created the topic a moment earlier.
    return ((await admin.describeTopic(name)) ?? topic).partitions;
  });
  return { partitions, isNew };
}

/** Kafka's value for an unlimited retention. */
const NO_LIMIT = -1;
const DAY_MS = 86_400_000;

export interface DurabilityReport {
  readonly name: string;
  readonly settings: TopicDurability;
  /** "" if the topic's settings are good. */
  readonly warning: string;
  /** What follows from a `retention.ms` that is accepted; "" if there is none. */
  readonly notice: string;
  /** True if its `retention.ms` is limited or unknown. */
  readonly hasTimeRetention: boolean;
}

/** Checks the settings. The result has these topics in their order, and then their sources. */
export async function checkDurability(
  topics: readonly (JournalNeeds | SideTopic)[],
  admin: Pick<TaskAdmin, "describeDurability">,
): Promise<readonly DurabilityReport[]> {
  const names = new Set(topics.flatMap(({ name, sources }) => [name, ...sources]));
  const known = await admin.describeDurability([...names]);
  const ofOwn = topics.map((topic) => {
    const { name, sources } = topic;
    const own = known.get(name)!;
    const like = sources.map((source) => known.get(source)!);
    const weakness = describeWeakness(name, own, like, durabilityNeeds(topic, own));
    const warning = weakness === "" ? "" : `topic ${name} can lose or refuse records: ${weakness}`;
    const notice = "bytesMin" in topic ? "" : retentionNotice(topic, own);
    return { name, settings: own, warning, notice, hasTimeRetention: own.retentionMs !== NO_LIMIT };
  });
  const ofSources = [...names.difference(new Set(topics.map(({ name }) => name)))].map((name) => ({
    name,
    settings: known.get(name)!,
    warning: "",
    notice: "",
    hasTimeRetention: false,
  }));
  return [...ofOwn, ...ofSources];
}

function retentionNotice({ name, isCompacted = false }: SideTopic, own: TopicDurability): string {
  if (own.hasOwnTimeLimit !== true) return "";
  if (own.cleanupPolicy === "compact") return `topic ${name} is compacted, so its retention.ms deletes nothing`;
  if (isCompacted) return "";
  return (
    `topic ${name} deletes its records after ${durationText(own.retentionMs!)} (retention.ms). ` +
    "A task whose payload has expired can be closed, but not run again"
  );
}

export function alterCommand(name: string, changes: string, brokers: readonly string[] = []): string {
  const server = shellWord(brokers.join(",") || "BROKER");
  return `kafka-configs.sh --bootstrap-server ${server} --alter --entity-type topics --entity-name ${name} --add-config ${changes}`;
}

/** `bytes`: the least `retention.bytes`. Only the journal may have a limit there. */
interface Needs {
  readonly bytes: number;
  readonly cleanup: "compact" | "delete";
  readonly acceptsTimeLimit: boolean;
}

function durabilityNeeds(topic: JournalNeeds | SideTopic, own: TopicDurability): Needs {
  if ("bytesMin" in topic) {
    const { bytesMin, holdsCell = false } = topic;
    return { bytes: bytesMin, cleanup: "delete", acceptsTimeLimit: holdsCell };
  }
  // Kafka ignores the retention of a topic that is only compacted.
  if (topic.isCompacted === true)
    return { bytes: NO_LIMIT, cleanup: "compact", acceptsTimeLimit: own.cleanupPolicy === "compact" };
  // A broker's default is nobody's decision to let dead letters expire.
  return { bytes: NO_LIMIT, cleanup: "delete", acceptsTimeLimit: own.hasOwnTimeLimit === true };
}

/** Returns what is weak in the topic's settings and how to mend it, or "". A setting that is null is not known. */
function describeWeakness(
  name: string,
  own: TopicDurability,
  sources: readonly TopicDurability[],
  needs: Needs,
): string {
  const most = (setting: "replicas" | "minInSyncReplicas" | "recordBytesMax"): number =>
    Math.max(0, ...sources.map((source) => source[setting] ?? 0));
  const replicas = most("replicas");
  const minInSync = minInSyncFor(own.replicas ?? replicas, most("minInSyncReplicas"));
  const recordBytes = needs.bytes === NO_LIMIT ? most("recordBytesMax") : JOURNAL_RECORD_BYTES;
  const texts: string[] = [];
  const changes: string[] = [];
  const expect = (setting: string, is: number | string | null, wanted: number | string, isEnough: boolean): void => {
    if (is === null || isEnough) return;
    texts.push(`${setting} is ${is}, should be ${wanted}`);
    changes.push(`${setting}=${wanted}`);
  };
  const { retentionMs, retentionBytes, cleanupPolicy, minInSyncReplicas, recordBytesMax, allowsUncleanElection } = own;
  const keepsLongEnough = retentionMs === null || retentionMs === NO_LIMIT || needs.acceptsTimeLimit;
  expect("retention.ms", retentionMs, NO_LIMIT, keepsLongEnough);
  const keepsEnough = needs.bytes !== NO_LIMIT && Number(retentionBytes) >= needs.bytes;
  expect("retention.bytes", retentionBytes, needs.bytes, retentionBytes === NO_LIMIT || keepsEnough);
  expect("cleanup.policy", cleanupPolicy, needs.cleanup, cleanupPolicy === needs.cleanup);
  expect("min.insync.replicas", minInSyncReplicas, minInSync, Number(minInSyncReplicas) >= minInSync);
  expect("max.message.bytes", recordBytesMax, recordBytes, Number(recordBytesMax) >= recordBytes);
  // A replica that is not in sync lacks acknowledged records. If it becomes the leader, they are gone.
  expect("unclean.leader.election.enable", "true", "false", allowsUncleanElection !== true);

  if (needs.bytes !== NO_LIMIT && !keepsLongEnough) texts.push(safeStopText(retentionMs));
  if (changes.length > 0) texts.push(`to do: ${alterCommand(name, changes.join(","))}`);
  if (own.replicas !== null && own.replicas < replicas) {
    const reassign = "to do: a reassignment (kafka-reassign-partitions.sh)";
    texts.push(`the replication factor is ${own.replicas}, should be ${replicas}; ${reassign}`);
    if (Number(own.minInSyncReplicas) > Math.max(1, own.replicas - 1))
      texts.push(
        `until then it refuses writes while one broker is away (min.insync.replicas is ${own.minInSyncReplicas})`,
      );
  }
  return texts.join("; ");
}

/** Only a running node saves the journal's rows in a snapshot, when they have used half of the retention (J12). */
function safeStopText(retentionMs: number): string {
  const halfMs = retentionMs / 2;
  const stopMs = halfMs < 2 * DAY_MS ? halfMs : halfMs - (halfMs % DAY_MS);
  return `the longest safe stop of all nodes is ${durationText(stopMs)}, then task ids can expire`;
}
