/**
 * Plans the topics of a cell for `vouch doctor --print`, for operators who create them by hand. It asks Kafka
 * for partition counts and settings, and falls back to guesses if Kafka cannot be reached. `script.ts` prints the plan.
 */
import { METADATA_BYTES_MAX } from "../../core/member/partition/metadata.ts";
import { describeError } from "../../util/errors.ts";
import { FileMonitor } from "../../util/files/file-monitor.ts";
import { type AllowedSettings, settingsByHand } from "../../backends/task-log/kafka/durable-topics.ts";
import { type Acl, listRequiredAcls } from "../../backends/task-log/acls.ts";
import { withoutNeedlessDelete } from "../../node/topics/acl-monitor.ts";
import {
  buildKafkaConnection,
  initialPartitionsOf,
  inspectKafka,
  listResourceNames,
  type OwnTopic,
  planInitialTopics,
  planOwnTopics,
  type DoctorTarget,
} from "./plan.ts";

export interface NewTopic extends Pick<OwnTopic, "name">, AllowedSettings {
  /**
   * "" if `partitions` is certain. If it is a guess, because a task topic could not be seen: the rule for it, in words.
   */
  readonly partitionRule: string;
}

export interface ManualSetup {
  readonly topics: readonly NewTopic[];
  /** The number of brokers; 0 if it is not known. */
  readonly brokers: number;
  /** Why not all task topics could be seen; "" if they could. */
  readonly unseen: string;
  /** True if the cluster does not use ACLs. */
  readonly lacksAcls: boolean;
  readonly nodeAcls: readonly Acl[];
}

export function planManualSetup(target: DoctorTarget): Promise<ManualSetup> {
  const nodeAcls = listRequiredAcls("node", listResourceNames(target));
  return planWithKafka(target, nodeAcls).catch((error: unknown) => {
    const planned = plannedTopics(target, () => 0, 0);
    const topics = planned.map((each) => ({ ...each, settings: settingsByHand(each.durable), changes: "" }));
    return { topics, brokers: 0, unseen: describeError(error), lacksAcls: false, nodeAcls };
  });
}

async function planWithKafka(target: DoctorTarget, acls: readonly Acl[]): Promise<ManualSetup> {
  if (target.config.kafkaBrokers.length === 0) throw new Error("no --kafka-brokers are given");
  using kafka = await inspectKafka(target, buildKafkaConnection(target, new FileMonitor(() => undefined)));
  if (kafka.size === 0) throw new Error(kafka.brokers.map(({ address, cause }) => `${address}: ${cause}`).join("; "));
  const reports = await kafka.topics(listResourceNames(target).tasks);
  // A user who may not describe the group gets the sizes for three nodes.
  const group = await kafka.group(target.config.kafkaGroupId, METADATA_BYTES_MAX).catch(() => null);
  const partitionsOf = (name: string): number => reports.get(name)?.partitions ?? 0;
  const topics = await Promise.all(
    plannedTopics(target, partitionsOf, group?.subscriptions.length ?? 0).map(async (each) => {
      return { ...each, ...(await kafka.settingsByHand(each.name, each.partitions, each.durable)) };
    }),
  );
  const unseen = [...reports].flatMap(([name, { state }]) =>
    state === "exists" || initialPartitionsOf(target, name) > 0 ? [] : [`${name} is ${state}`],
  );
  const nodeAcls = await withoutNeedlessDelete(acls, target.tasks, kafka);
  return { topics, brokers: kafka.size, unseen: unseen.join(", "), lacksAcls: await kafka.lacksAcls(), nodeAcls };
}

function plannedTopics(
  target: DoctorTarget,
  partitionsOf: (topic: string) => number,
  nodes: number,
): readonly (Omit<OwnTopic, "needs"> & Pick<NewTopic, "partitionRule">)[] {
  const initial = planInitialTopics(target).filter(({ name }) => partitionsOf(name) === 0);
  // Plan a second time as if each unseen task topic had infinitely many partitions. A count that differs is a guess.
  const withUnboundedSources = planOwnTopics(
    target,
    (name) => partitionsOf(name) || initialPartitionsOf(target, name) || Infinity,
    nodes,
  );
  const own = planOwnTopics(target, partitionsOf, nodes).map((topic, at) => {
    if (topic.partitions === withUnboundedSources[at]!.partitions) return { ...topic, partitionRule: "" };
    const { sources } = topic.needs;
    const source = `${sources.length > 1 ? "the largest of " : ""}${sources.join(", ")}`;
    const isLater = target.tasks.some(({ laterTopic }) => laterTopic === topic.name);
    const partitionRule = isLater
      ? `two partitions more than ${source}, and at least ${topic.partitions}`
      : `as many partitions as ${source}`;
    return { ...topic, partitionRule };
  });
  return [...initial.map((topic) => ({ ...topic, partitionRule: "" })), ...own];
}
