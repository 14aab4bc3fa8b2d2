/**
 * The requests with which `vouch doctor` inspects a cluster. They change nothing, go only to brokers that responded
 * when the inspection was opened, and each has a time-out.
 */
import type Broker from "kafkajs/src/broker";
import { KafkaJSConnectionError } from "kafkajs/src/errors";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { formatAddress } from "../../../../util/address.ts";
import { describeError } from "../../../../util/errors.ts";
import { answerWithin } from "../../../../util/waiting.ts";
import type { Acl } from "../../acls.ts";
import { TooFewReplicasError } from "../../replication.ts";
import type { DurableTopic, PartitionCommit, TopicDurability } from "../../task-log.ts";
import { creationAdvice } from "../creation-advice.ts";
import { type Brokers, describeGroup, requestPartitions } from "../admin-requests.ts";
import { subscriptionsOf } from "../group/sticky-assigner.ts";
import {
  checkConfiguredMetadataLimit,
  lacksAcls,
  lacksTopicIds,
  missingRequests,
  readBrokerNumber,
} from "../broker-support.ts";
import type { KafkaConnection } from "../client/client.ts";
import { isBusy, isNonRetriable, isAccessDenied, toVouchError } from "../client/kafka-errors.ts";
import { fetchCommits, ERROR } from "../client/kafkajs-hooks.ts";
import { offersEpochEnds } from "../client/metadata-requests.ts";
import { type AllowedSettings, TopicCreator } from "../durable-topics.ts";
import { describeTopics } from "../topic-durability.ts";
import { type AclStatus, checkAcls } from "./acl-check.ts";
import { type FailureStage, reachBrokers, type Reached, type ReachOptions, type Unreached } from "./reach.ts";

export interface BrokerReport {
  readonly address: string;
  readonly isAdvertised: boolean;
  /** Why the broker could not be reached; "" if it has responded. */
  readonly cause: string;
  readonly obstacle: FailureStage | null;
  readonly clusterId: string | null;
  readonly missingRequests: readonly string[];
  /** The broker does not offer the request OffsetForLeaderEpoch. */
  readonly lacksEpochEnds: boolean;
}

export interface TopicReport {
  /** "hidden": this user may not know whether it exists. */
  readonly state: "exists" | "missing" | "hidden";
  readonly partitions: number;
  readonly leaderless: readonly number[];
}

export interface CreationReport {
  readonly outcome: "allowed" | "forbidden" | "refused";
  /** Why the topic is refused, or which of its settings are. May be "". */
  readonly text: string;
  /** What an allowed topic would get. null: not known. */
  readonly retentionMs?: number | null;
}

export interface GroupReport {
  readonly commits: readonly PartitionCommit[];
  /** The assigner that the group's members use. "" while the group has no members, or rebalances. */
  readonly assigner: string;
  /** The topics that each node reads. Empty while the group rebalances. */
  readonly subscriptions: readonly (readonly string[])[];
  /** "" if the broker allows enough commit metadata, a description if not, and null if its setting is hidden. */
  readonly metadataLack: string | null;
  /** How long the broker keeps the offsets of an empty group; null if its setting is hidden. */
  readonly offsetsRetentionMinutes: number | null;
  /** The session timeouts that the broker allows; null if a setting is hidden. */
  readonly sessionMs: { readonly min: number | null; readonly max: number | null };
}

export class KafkaInspection implements Disposable {
  readonly brokers: readonly BrokerReport[];
  /** How many brokers the cluster has; 0 if none has responded. */
  readonly size: number;
  readonly #usable: readonly Reached[];
  readonly #cluster: Brokers;
  readonly #timeoutMs: number;
  readonly #stack: DisposableStack;
  readonly #creator = new TopicCreator({ isDryRun: true });

  static async open(connection: KafkaConnection, options: ReachOptions): Promise<KafkaInspection> {
    using stack = new DisposableStack();
    const found = await reachBrokers(connection, options, stack);
    return new KafkaInspection(found, options.timeoutMs, stack.move());
  }

  private constructor(found: readonly (Reached | Unreached)[], timeoutMs: number, stack: DisposableStack) {
    const reached = found.filter((each) => "broker" in each);
    const advertised = new Set(reached.flatMap(({ metadata }) => metadata.brokers.map(formatAddress)));
    this.brokers = found.map((each) => ({
      address: each.address,
      isAdvertised: advertised.has(each.address),
      cause: "cause" in each ? each.cause : "",
      obstacle: "cause" in each ? each.obstacle : null,
      clusterId: "broker" in each ? (each.metadata.clusterId ?? null) : null,
      missingRequests: "broker" in each ? missingRequests(each.broker) : [],
      lacksEpochEnds: "broker" in each && !offersEpochEnds(each.broker),
    }));
    this.#usable = reached.filter(({ metadata }) => metadata.clusterId === reached[0]!.metadata.clusterId);
    this.size = reached[0]?.metadata.brokers.length ?? 0;
    this.#cluster = toBrokers(this.#usable);
    this.#timeoutMs = timeoutMs;
    this.#stack = stack;
  }

  acls(acls: readonly Acl[]): Promise<ReadonlyMap<Acl, AclStatus>> {
    return this.#withTimeout(checkAcls(this.#usable[0]!.broker, acls));
  }

  lacksTopicIds(topic: string): Promise<boolean> {
    return this.#withTimeout(lacksTopicIds(this.#cluster, topic));
  }

  async topics(names: readonly string[]): Promise<ReadonlyMap<string, TopicReport>> {
    const reports = new Map<string, TopicReport>();
    for (const [name, { errorCode, value }] of await this.#withTimeout(requestPartitions(this.#cluster, names))) {
      const state = STATES[errorCode];
      if (state === undefined) throw new Error(`topic ${name}`, { cause: createErrorFromCode(errorCode) });
      const leaderless = value.flatMap(({ leader, partitionId }) => (leader < 0 ? [partitionId] : []));
      reports.set(name, { state, partitions: value.length, leaderless: leaderless.toSorted((a, b) => a - b) });
    }
    return reports;
  }

  async describeDurability(topics: readonly string[]): Promise<ReadonlyMap<string, TopicDurability>> {
    const described = await this.#withTimeout(describeTopics(this.#cluster, topics));
    return new Map([...described].map(([name, { durability }]) => [name, durability]));
  }

  lacksAcls(): Promise<boolean> {
    return this.#withTimeout(lacksAcls(this.#usable[0]!.broker));
  }

  /** The settings with which an operator should create the topic by hand. */
  settingsByHand(topic: string, numPartitions: number, durable: DurableTopic): Promise<AllowedSettings> {
    return this.#withTimeout(
      this.#creator.findManualSettings(this.#cluster, { topic, numPartitions }, durable, this.size),
    );
  }

  /** Takes all the steps with which a node would create the topic, but the cluster only validates the requests. */
  async tryCreating(topic: string, numPartitions: number, durable: DurableTopic): Promise<CreationReport> {
    try {
      const creating = this.#creator.create(this.#cluster, { topic, numPartitions }, durable);
      const { warning, retentionMs } = await this.#withTimeout(creating);
      return { outcome: "allowed", text: warning, retentionMs };
    } catch (thrown) {
      if (isAccessDenied(thrown)) return { outcome: "forbidden", text: "" };
      if (thrown instanceof TooFewReplicasError) return { outcome: "refused", text: thrown.message };
      const advice = creationAdvice(topic, thrown, durable);
      if (advice === "" && !isNonRetriable(thrown)) throw thrown;
      return {
        outcome: "refused",
        text: describeError(toVouchError(`topic ${topic} cannot be created`, thrown, advice)),
      };
    }
  }

  /**
   * Asks all brokers, and returns null if none is the group coordinator. FindCoordinator is avoided, because it could
   * create `__consumer_offsets`. `isBusy` includes the error with which the other brokers respond.
   */
  async group(groupId: string, metadataBytes: number): Promise<GroupReport | null> {
    const askAt = async (broker: Broker, nodeId: number | undefined): Promise<GroupReport | null> => {
      try {
        const commits = await fetchCommits(broker, groupId);
        const { assigner, members } = await describeGroup(broker, groupId);
        const subscriptions = subscriptionsOf(assigner, members);
        const metadataLack =
          nodeId === undefined ? null : await checkConfiguredMetadataLimit(broker, nodeId, metadataBytes);
        const read = async (name: string): Promise<number | null> =>
          nodeId === undefined ? null : readBrokerNumber(broker, nodeId, name);
        const [offsetsRetentionMinutes, min, max] = await Promise.all([
          read("offsets.retention.minutes"),
          read("group.min.session.timeout.ms"),
          read("group.max.session.timeout.ms"),
        ]);
        return { commits, assigner, subscriptions, metadataLack, offsetsRetentionMinutes, sessionMs: { min, max } };
      } catch (thrown) {
        if (isBusy(thrown)) return null;
        throw thrown;
      }
    };
    const asked = this.#usable.map((each) => askAt(each.broker, nodeIdOf(each)));
    const reports = (await this.#withTimeout(Promise.all(asked))).filter((report) => report !== null);
    return reports.find(({ metadataLack }) => metadataLack !== null) ?? reports[0] ?? null;
  }

  [Symbol.dispose](): void {
    this.#stack.dispose();
  }

  #withTimeout<T>(pending: Promise<T>): Promise<T> {
    return answerWithin(pending, this.#timeoutMs);
  }
}

const STATES: Readonly<Record<number, TopicReport["state"]>> = {
  [ERROR.none]: "exists",
  [ERROR.unknownTopic]: "missing",
  [ERROR.topicForbidden]: "hidden",
};

/** undefined for an address that the cluster does not advertise. */
function nodeIdOf({ address, metadata }: Reached): number | undefined {
  return metadata.brokers.find((each) => formatAddress(each) === address)?.nodeId;
}

/** Stands in for kafkajs's cluster, so that the admin's requests go only to the brokers that were reached. */
function toBrokers(reached: readonly Reached[]): Brokers {
  const byId = new Map(reached.map((each) => [String(nodeIdOf(each) ?? each.address), each.broker]));
  const first = async (): Promise<Broker> => reached[0]!.broker;
  return {
    brokerPool: { findConnectedBroker: first },
    getNodeIds: () => [...byId.keys()],
    findBroker: async ({ nodeId }) =>
      byId.get(nodeId) ?? Promise.reject(new KafkaJSConnectionError(`broker ${nodeId} has not answered`)),
    findControllerBroker: async () => byId.get(String(reached[0]!.metadata.controllerId)) ?? first(),
    refreshMetadata: async () => undefined,
    refreshMetadataIfNecessary: async () => undefined,
  };
}
