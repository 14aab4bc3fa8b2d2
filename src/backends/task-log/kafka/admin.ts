/**
 * `TaskAdmin` on Kafka: describes and creates topics, and reads a group's offsets, for nodes and commands. It connects
 * on first use, and connects again after a request has failed with `unavailable`.
 */
import { isDeepStrictEqual } from "node:util";
import type Cluster from "kafkajs/src/cluster";
import { ConfigurationError, describeError, VouchError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import { partitionKey } from "../partition-positions.ts";
import { type Acl, formatAcl } from "../acls.ts";
import {
  type CellGroup,
  clientIdOf,
  type DurableTopic,
  type GroupMembers,
  type GroupOffset,
  type PartitionCommit,
  TASK_TOPIC,
  type TaskAdmin,
  type TopicDescription,
  type TopicDurability,
  type TopicPartition,
} from "../task-log.ts";
import { anyBroker, describeGroup, findBrokerById, findCoordinatorId, findGroupCoordinator } from "./admin-requests.ts";
import {
  probeCommitMetadataLimit,
  lacksTopicIds,
  littleMetadataText,
  missingRequests,
  missingRequestsText,
  noEpochEndsText,
  noTopicIdsText,
} from "./broker-support.ts";
import { createClient, type KafkaClient, type KafkaTaskLogOptions } from "./client/client.ts";
import { createCommand, isBusy, toVouchError, withCode } from "./client/kafka-errors.ts";
import { byTopic, fetchCommits, committedOffsets, EARLIEST, LATEST } from "./client/kafkajs-hooks.ts";
import { offersEpochEnds } from "./client/metadata-requests.ts";
import { creationAdvice, markWarning } from "./creation-advice.ts";
import { TopicCreator } from "./durable-topics.ts";
import { beginInitialDelay } from "./group/initial-delay.ts";
import { removeMembers } from "./group/remove-members.ts";
import { cellTagIn } from "./group/sticky-assigner.ts";
import { checkAcls } from "./inspection/acl-check.ts";
import {
  describePartitions,
  failForKnownTopic,
  findLeaders,
  listAt,
  type PartitionLeader,
} from "./partition-offsets.ts";
import { describeTopics } from "./topic-durability.ts";
import { KafkaTrimAdmin } from "./trim-admin.ts";

const CLOSE_MS = 5_000;
const BUSY_MS = 10_000;
const BUSY_POLL_MS = 100;
const CREATED_WITHIN_MS = 30_000;
const CREATED_POLL_MS = 50;

const isGroupForbidden = withCode("GROUP_AUTHORIZATION_FAILED");

export class KafkaAdmin implements TaskAdmin {
  readonly hasExclusiveGroups = true;
  readonly trimming = new KafkaTrimAdmin((what, send) => this.#request(what, send));
  readonly #options: KafkaTaskLogOptions;
  readonly #name: string;
  /**
   * The topics whose settings are unreadable and have been warned about, shared by the admins of a task log. A node
   * reads the journal's settings every minute, and must not repeat the warning each time.
   */
  readonly #hiddenTopics: Set<string>;
  readonly #onEnded: () => void;
  readonly #creator = new TopicCreator({ isDryRun: false });
  /** By topic, and by group: see `askWhereKnown`. */
  readonly #leaders = new Map<string, readonly PartitionLeader[]>();
  readonly #coordinators = new Map<string, number>();
  #client: KafkaClient | null = null;
  #closing: Promise<void> | null = null;

  constructor(options: KafkaTaskLogOptions, hiddenTopics: Set<string>, onEnded: () => void) {
    this.#options = options;
    this.#hiddenTopics = hiddenTopics;
    this.#name = `Kafka ${options.brokers.join(",")}`;
    this.#onEnded = onEnded;
  }

  async checkVersions(): Promise<void> {
    const missing = await this.#request("describing the broker failed", async (cluster) =>
      missingRequests(await anyBroker(cluster)),
    );
    if (missing.length > 0) throw new ConfigurationError([missingRequestsText(this.#name, missing)]);
  }

  deniedAcls(acls: readonly Acl[]): Promise<readonly Acl[]> {
    return this.#request("checking the ACLs failed", async (cluster) => {
      const verdicts = await checkAcls(await anyBroker(cluster), acls);
      return acls.filter((acl) => verdicts.get(acl) === "denied");
    });
  }

  async warnOfLimits(groupId: string, topic: string, metadataBytes: number): Promise<void> {
    const { onWarning } = this.#options;
    if (await this.#request(`describing ${topic} failed`, (cluster) => lacksTopicIds(cluster, topic)))
      onWarning(noTopicIdsText(this.#name));
    if (!offersEpochEnds(await this.#request("describing the broker failed", anyBroker)))
      onWarning(noEpochEndsText(this.#name));
    // A failure of this probe is ignored. A commit that is too large stops its partition, but loses nothing.
    const lack = await this.#request(`asking the group coordinator of ${groupId} failed`, (cluster) =>
      probeCommitMetadataLimit(cluster, groupId, topic, metadataBytes),
    ).catch(() => "");
    if (lack !== "") onWarning(littleMetadataText(this.#name, lack));
  }

  howToCreate(topic: string): string {
    return createCommand(topic);
  }

  async describeTopic(topic: string): Promise<TopicDescription | null> {
    const partitions = await this.#request(`describing ${topic} failed`, (cluster) =>
      describePartitions(cluster, topic),
    );
    return partitions === null ? null : { topic, partitions: partitions.length };
  }

  async describeDurability(topics: readonly string[]): Promise<ReadonlyMap<string, TopicDurability>> {
    const described = await this.#request("describing topics failed", (cluster) => describeTopics(cluster, topics));
    const notYetWarned = [...described].filter(([name]) => !this.#hiddenTopics.has(name));
    for (const [reason, hidden] of Map.groupBy(notYetWarned, ([, { hiddenBecause }]) => hiddenBecause)) {
      if (reason === "") continue;
      for (const [name] of hidden) this.#hiddenTopics.add(name);
      const names = hidden.map(([name]) => name).join(", ");
      this.#options.onWarning(
        `the settings of ${names} cannot be read, so no warning comes if they lose records: ${reason}`,
      );
    }
    return new Map([...described].map(([name, { durability }]) => [name, durability]));
  }

  async createTopic(
    topic: string,
    partitions: number,
    durable: DurableTopic = { ...TASK_TOPIC, partitionsMin: partitions },
  ): Promise<void> {
    const wanted = { topic, numPartitions: partitions };
    const { warning, isMarked } = await this.#request(`creating ${topic} failed`, async (cluster) => {
      try {
        return await this.#creator.create(cluster, wanted, durable);
      } catch (thrown) {
        const advice = creationAdvice(topic, thrown, durable);
        throw advice === "" ? thrown : toVouchError(`${this.#name}: creating ${topic} failed`, thrown, advice);
      }
    });
    if (warning !== "") this.#options.onWarning(warning);
    // The controller responds before the partitions have leaders.
    const startedMs = performance.now();
    while (!(await this.#request(`describing ${topic} failed`, (cluster) => hasLeaders(cluster, topic)))) {
      if (performance.now() - startedMs > CREATED_WITHIN_MS) {
        throw new VouchError("unavailable", `topic ${topic} was created, but has no leaders yet`);
      }
      await Bun.sleep(CREATED_POLL_MS);
    }
    if (!isMarked) return;
    const described = await this.#request(`describing ${topic} failed`, (cluster) => describeTopics(cluster, [topic]));
    const doubt = markWarning(topic, described.get(topic)!.durability);
    if (doubt !== "") this.#options.onWarning(doubt);
  }

  groupOffsets(groupId: string, topic: string): Promise<readonly GroupOffset[]> {
    const what = `asking for the positions of group ${groupId} in ${topic} failed`;
    return this.#groupRequest(groupId, what, (cluster) => listGroupOffsets(cluster, groupId, topic));
  }

  logEnds(topic: string): Promise<readonly number[]> {
    return this.#request(`asking for the ends of ${topic} failed`, (cluster) =>
      askWhereKnown(this.#leaders, topic, findLeaders(cluster, topic), (found) => listAt(cluster, found, LATEST)),
    );
  }

  groupCommits(groupId: string, needed?: readonly TopicPartition[]): Promise<readonly PartitionCommit[]> {
    return this.#groupRequest(groupId, `asking for the commits of group ${groupId} failed`, (cluster) =>
      askWhereKnown(this.#coordinators, groupId, findCoordinatorId(cluster, groupId), async (id) =>
        fetchCommits(await findBrokerById(cluster, id), groupId, needed),
      ),
    );
  }

  replaceCommits(groupId: string, commits: readonly PartitionCommit[]): Promise<void> {
    const topics = byTopic(commits, ({ partition, position, metadata }) => ({
      partition,
      offset: String(position),
      metadata,
    }));
    return this.#groupRequest(groupId, `setting the offsets of group ${groupId} failed`, async (cluster) => {
      const coordinator = await findGroupCoordinator(cluster, groupId);
      await coordinator.offsetCommit({ groupId, memberId: "", groupGenerationId: -1, topics });
    });
  }

  groupMembers(groupId: string): Promise<GroupMembers> {
    return this.#groupRequest(groupId, `asking for the members of group ${groupId} failed`, async (cluster) => {
      const { assigner, members } = await describeGroup(await findGroupCoordinator(cluster, groupId), groupId);
      return { cellTag: cellTagIn(assigner), clientIds: members.map(({ clientId }) => clientId) };
    });
  }

  /** Does not wait for a busy coordinator: meanwhile the node may join again, which only the caller can know. */
  removeFromGroup(groupId: string, nodeId: string, cellTag: string): Promise<boolean> {
    const remove = (cluster: Cluster): Promise<boolean> =>
      removeMembers(cluster, groupId, { clientId: clientIdOf(nodeId), cellTag });
    return this.#groupRequest(groupId, `removing ${nodeId} from group ${groupId} failed`, remove, 0);
  }

  async beginInitialDelay(group: CellGroup): Promise<void> {
    // The error is dropped inside the request, which would otherwise close the connection that others share.
    const begin = (cluster: Cluster): Promise<void> => beginInitialDelay(cluster, this.#options, group).catch(() => {});
    await Promise.allSettled([this.#request(`joining group ${group.groupId} failed`, begin, 0)]);
  }

  close(): Promise<void> {
    this.#closing ??= this.#disconnect().then(() => this.#onEnded());
    return this.#closing;
  }

  /** Reports a missing ACL on the group as `unavailable`, so that a node waits for the ACL instead of exiting. */
  async #groupRequest<T>(
    groupId: string,
    what: string,
    send: (cluster: Cluster) => Promise<T>,
    busyMs = BUSY_MS,
  ): Promise<T> {
    try {
      return await this.#request(what, send, busyMs);
    } catch (thrown) {
      if (!isGroupForbidden(thrown)) throw thrown;
      const toDo = `to do: allow this node's user ${formatAcl({ operation: "Read", type: "group", name: groupId })}`;
      throw new VouchError("unavailable", `${describeError(thrown)}; ${toDo}`);
    }
  }

  /**
   * Runs a request on the shared connection. While Kafka is busy, as during an election, retries for up to `busyMs`.
   * @param what the beginning of the error message
   */
  async #request<T>(what: string, send: (cluster: Cluster) => Promise<T>, busyMs = BUSY_MS): Promise<T> {
    const startedMs = performance.now();
    for (;;) {
      if (this.#closing !== null) throw new VouchError("closed", "the admin was closed");
      const client = (this.#client ??= createClient(this.#options, this.#options.onWarning));
      try {
        await client.cluster.connect();
        return await send(client.cluster);
      } catch (thrown) {
        if (!isBusy(thrown) || performance.now() - startedMs >= busyMs) {
          const error = toVouchError(`${this.#name}: ${what}`, thrown);
          if (error.code === "unavailable" && this.#client === client) await this.#disconnect();
          throw error;
        }
      }
      await Bun.sleep(BUSY_POLL_MS);
    }
  }

  async #disconnect(): Promise<void> {
    const client = this.#client;
    this.#client = null;
    if (client === null) return;
    await endsWithin(client.cluster.disconnect(), CLOSE_MS);
    client.closeSockets();
  }
}

async function hasLeaders(cluster: Cluster, topic: string): Promise<boolean> {
  const partitions = (await describePartitions(cluster, topic)) ?? [];
  return partitions.length > 0 && partitions.every(({ leader }) => leader >= 0);
}

/**
 * Saves a round trip: while `found` is under way, the brokers that it named last time are asked already. Their response
 * counts only if it names them again, so that of a replaced leader is trusted no more than without this.
 */
async function askWhereKnown<Where, T>(
  known: Map<string, Where>,
  name: string,
  found: Promise<Where>,
  ask: (where: Where) => Promise<T>,
): Promise<T> {
  const before = known.get(name);
  const early = before === undefined ? null : ask(before);
  early?.catch(() => undefined);
  const where = await found;
  known.set(name, where);
  return early !== null && isDeepStrictEqual(where, before) ? early : ask(where);
}

async function listGroupOffsets(cluster: Cluster, groupId: string, topic: string): Promise<readonly GroupOffset[]> {
  const coordinator = findGroupCoordinator(cluster, groupId);
  // If both requests fail, the topic's error is thrown. This handler keeps the other from being an unhandled rejection.
  coordinator.catch(() => {});
  const asked = await findLeaders(cluster, topic);
  const committed = committedOffsets({ coordinator: await coordinator, groupId }, asked).catch(failForKnownTopic);
  const [commitOf, starts] = await Promise.all([committed, listAt(cluster, asked, EARLIEST)]);
  // The log ends are requested last, so that no committed offset and no log start can lie above its log end.
  return (await listAt(cluster, asked, LATEST)).map((logEnd, partition) => {
    return { partition, ...commitOf(partitionKey(topic, partition)), logStart: starts[partition]!, logEnd };
  });
}
