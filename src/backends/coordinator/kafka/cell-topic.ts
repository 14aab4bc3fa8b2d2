/** The settings of the topic `<group>.cell`, in which the coordinator keeps its log. */
import { mayLackTopic } from "../../task-log/error-codes.ts";
import { REPLICAS_USUAL } from "../../task-log/replication.ts";
import type { DurableTopic, TaskAdmin, TopicDurability } from "../../task-log/task-log.ts";
import { ConfigurationError, describeError, TO_DO } from "../../../util/errors.ts";
import { RECORD_BYTES_MAX } from "./steps.ts";
import { OTHER_GROUP_WARNING } from "../../task-log/group-warning.ts";
import { RECOVER_ADVICE } from "../recover-advice.ts";

const RETENTION_BYTES = 64 * 1024 * 1024;
/** Kafka deletes only whole segments, and by default a segment has 1 GiB. Some clusters refuse less than 50 MiB. */
const SEGMENT_BYTES = 64 * 1024 * 1024;
export const SNAPSHOT_EVERY_BYTES = 256 * 1024;
/** The retention must have room for this many intervals between snapshots. */
const INTERVALS_KEPT_MIN = 64;
const DAY_MS = 86_400_000;
const RETENTION_DAYS_MIN = 30;
const RETENTION_WANTED = `retention.ms=-1, or at least ${RETENTION_DAYS_MIN * DAY_MS} (${RETENTION_DAYS_MIN} days)`;
/** Only in a topic that deletes by time. So a cell that stops has a snapshot of its last day. */
export const SNAPSHOT_EVERY_MS = DAY_MS / 4;

/** The settings with which the topic is created, with one partition: as durable as the topics `like`. */
export function durableCellTopic(like: readonly string[], journal?: string): DurableTopic {
  return {
    like,
    journal,
    namedBy: "--kafka-group-id",
    partitionBytesMax: RETENTION_BYTES,
    segmentBytes: SEGMENT_BYTES,
  };
}

export interface CellTopicCheck {
  /** No node starts with these. */
  readonly violations: readonly string[];
  readonly warnings: readonly string[];
  /** Settings with which the cell works, at a price. Only a starting node and `vouch doctor` name them. */
  readonly risks: readonly string[];
  /** True if `retention.ms` is limited or unknown. */
  readonly hasTimeRetention: boolean;
  /** How much of the log Kafka keeps at least; Infinity if it keeps all. */
  readonly retentionBytes: number;
}

export function checkCellTopic(
  topic: string,
  partitions: number,
  durability: TopicDurability,
  snapshotEveryBytes: number = SNAPSHOT_EVERY_BYTES,
): CellTopicCheck {
  const { cleanupPolicy, retentionMs, recordBytesMax, replicas, minInSyncReplicas } = durability;
  const retentionBytes = durability.retentionBytes === -1 ? Infinity : (durability.retentionBytes ?? RETENTION_BYTES);
  const retentionBytesMin = INTERVALS_KEPT_MIN * snapshotEveryBytes;
  const violations = [
    partitions !== 1 &&
      `expected 1 partition, got ${partitions}: Kafka cannot remove partitions, so delete the topic. ` +
        "If a cell has run on it, stop its nodes first, and then run vouch recover (docs/operate/data-loss.md)",
    cleanupPolicy?.includes("compact") === true && `expected cleanup.policy=delete, got ${cleanupPolicy}`,
    retentionBytes < retentionBytesMin &&
      `expected retention.bytes of at least ${retentionBytesMin}, got ${retentionBytes}`,
    (recordBytesMax ?? Infinity) < RECORD_BYTES_MAX &&
      `expected max.message.bytes of at least ${RECORD_BYTES_MAX}, got ${recordBytesMax}`,
  ];
  const warnings = [
    retentionMs === null &&
      "its settings cannot be read (the ACL DescribeConfigs); it must have cleanup.policy=delete, " +
        `${RETENTION_WANTED}, and retention.bytes of at least ${RETENTION_BYTES}`,
    durability.allowsUncleanElection === true &&
      "it has unclean.leader.election.enable=true, so Kafka can lose pauses and elections; to do: set it to false",
  ];
  const risks = [
    replicas === 1 &&
      "it has one replica, so no task starts while that broker is away, and the cell's records are lost with its disk; " +
        `to do: give it ${REPLICAS_USUAL} (kafka-reassign-partitions.sh)`,
    replicas !== null &&
      replicas > 1 &&
      (minInSyncReplicas ?? 1) >= replicas &&
      `it has ${replicas} replicas and min.insync.replicas=${minInSyncReplicas}, so no task starts while one of these ` +
        `brokers restarts; to do: add a replica, or set min.insync.replicas=${replicas - 1}`,
  ];
  const byTime = checkCellRetention(topic, retentionMs ?? -1);
  return {
    violations: [...named(topic, violations), ...byTime.violations],
    warnings: named(topic, warnings),
    risks: [...named(topic, risks), ...byTime.risks],
    hasTimeRetention: retentionMs !== -1,
    retentionBytes,
  };
}

/** For a running node, because the settings can change after its start. */
export async function findCellViolations(
  admin: Pick<TaskAdmin, "describeDurability" | "describeTopic">,
  topic: string,
): Promise<readonly string[]> {
  const [found, settings] = await Promise.all([admin.describeTopic(topic), admin.describeDurability([topic])]);
  return found === null ? [] : checkCellTopic(topic, found.partitions, settings.get(topic)!).violations;
}

export function checkCellRetention(topic: string, retentionMs: number): Pick<CellTopicCheck, "violations" | "risks"> {
  if (retentionMs < 0) return { violations: [], risks: [] };
  const days = Math.floor(retentionMs / DAY_MS);
  if (days < RETENTION_DAYS_MIN) {
    const violation =
      `expected ${RETENTION_WANTED}, got ${retentionMs}: Kafka would delete the records of a stopped cell. ` +
      "If the cluster allows no more, use ZooKeeper";
    return { violations: named(topic, [violation]), risks: [] };
  }
  const risk =
    `with retention.ms=${retentionMs}, the longest safe stop of all nodes is ${days - 1} days for this topic. ` +
    "After a longer one, no node starts until you run vouch recover (docs/operate/data-loss.md)";
  return { violations: [], risks: named(topic, [risk]) };
}

function named(topic: string, texts: readonly (string | false)[]): string[] {
  return texts.flatMap((text) => (text === false ? [] : `the coordinator's topic ${topic}: ${text}`));
}

export interface CellTopicOptions {
  readonly topic: string;
  /** The name of the cell. It is stored when the cell is created, and a process with another one is refused. */
  readonly cell?: string | undefined;
  /** The task topics. A new topic gets their durability. */
  readonly like?: readonly string[] | undefined;
  /** The cell's journal. If it exists, a new topic needs its replicas. */
  readonly journalTopic?: string | undefined;
  /** For tests, which cannot wait for the usual amount of steps. */
  readonly snapshotEveryBytes?: number | undefined;
}

/**
 * Creates the topic if it is missing.
 * @throws ConfigurationError if its settings can lose the cell's records
 */
export async function ensureCellTopic(admin: TaskAdmin, options: CellTopicOptions): Promise<CellTopicCheck> {
  const { topic, like = [], journalTopic, snapshotEveryBytes } = options;
  const found = await admin.describeTopic(topic);
  if (found === null) await admin.createTopic(topic, 1, durableCellTopic(like, journalTopic));
  const durability = (await admin.describeDurability([topic])).get(topic)!;
  const check = checkCellTopic(topic, found?.partitions ?? 1, durability, snapshotEveryBytes);
  if (check.violations.length > 0) throw new ConfigurationError(check.violations);
  return check;
}

/** The topic is named after the consumer group, so two cells that share a group by mistake would find the same one. */
export function refuseOtherCell({ topic, cell }: CellTopicOptions, stored: string | null): void {
  if (cell === undefined || stored === null || stored === cell) return;
  throw new ConfigurationError([
    `the coordinator's topic ${topic} belongs to another cell: expected --cell "${stored}", got "${cell}". ` +
      `Each cell needs a --kafka-group-id of its own. ${OTHER_GROUP_WARNING}`,
  ]);
}

/**
 * The text of a failed read or write. For a missing topic, the task log advises to create it. That does not bring a
 * cell back, and no node accepts a topic with Kafka's default settings.
 */
export function describeTopicError(error: unknown): string {
  const advice = `if the topic was deleted, ${RECOVER_ADVICE}, or restore it as docs/operate/data-loss.md tells`;
  const text = describeError(error);
  return mayLackTopic(error) ? text.replace(new RegExp(`${TO_DO}.*`), TO_DO + advice) : text;
}
