/** `TrimAdmin` on Kafka. It shares the connection of `admin.ts`. */
import type Cluster from "kafkajs/src/cluster";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import deleteRecordsRequests from "kafkajs/src/protocol/requests/deleteRecords";
import { VouchError } from "../../../util/errors.ts";
import { mapConcurrently } from "../../../util/map-concurrently.ts";
import { formatAcl } from "../acls.ts";
import type { OldRecords, PartitionCommit, TrimAdmin } from "../task-log.ts";
import { anyBroker, findBrokerById, findGroupCoordinator } from "./admin-requests.ts";
import { isAccessDenied, toVouchError, withCode } from "./client/kafka-errors.ts";
import { API_KEY, byTopic, EARLIEST, ERROR, fetchCommits, LATEST, request } from "./client/kafkajs-hooks.ts";
import { offersEpochEnds, requestEpochEnd, requestMetadata, requestTopicMetadata } from "./client/metadata-requests.ts";
import { findLeaders, listAt } from "./partition-offsets.ts";

/** @param what the beginning of the error message */
export type SendRequest = <T>(what: string, send: (cluster: Cluster) => Promise<T>) => Promise<T>;

const OFFSETS_TOPIC = "__consumer_offsets";
/** "" is a group whose offsets were set before any member joined. The others are Kafka Connect's and the like. */
const CONSUMER_PROTOCOLS = ["consumer", ""];
const DELETE_TIMEOUT_MS = 3_000;
const ANY_EPOCH = -1;

const isGroupForbidden = withCode("GROUP_AUTHORIZATION_FAILED");

export class KafkaTrimAdmin implements TrimAdmin {
  readonly #request: SendRequest;

  constructor(send: SendRequest) {
    this.#request = send;
  }

  findOldRecords(topic: string, beforeMs: number): Promise<readonly OldRecords[]> {
    return this.#request(`asking for the old records of ${topic} failed`, async (cluster) => {
      const leaders = await findLeaders(cluster, topic);
      // The ends come first: a record that arrives after the search by time must not lie below them.
      const [starts, ends] = await Promise.all([listAt(cluster, leaders, EARLIEST), listAt(cluster, leaders, LATEST)]);
      // A negative time would mean EARLIEST or LATEST.
      const young = await listAt(cluster, leaders, Math.max(0, beforeMs));
      return young.map((offset, partition) => ({
        logStart: starts[partition]!,
        end: offset < 0 ? ends[partition]! : offset,
        isWholeLog: offset < 0,
      }));
    });
  }

  /** Each broker lists the groups that it coordinates. */
  listGroups(): Promise<readonly string[]> {
    return this.#request("listing the groups failed", async (cluster) => {
      const { brokers, topicMetadata } = await requestMetadata(await anyBroker(cluster), [OFFSETS_TOPIC]);
      // No broker lists the groups of such a partition. With ACLs, this topic is often hidden, and shows no partitions.
      if (topicMetadata[0]?.partitionMetadata.some(({ leader }) => leader < 0) === true)
        throw new VouchError("unavailable", `a partition of ${OFFSETS_TOPIC} has no leader`);
      const lists = await Promise.all(
        brokers.map(async ({ nodeId }) => (await (await findBrokerById(cluster, nodeId)).listGroups()).groups),
      );
      return lists
        .flat()
        .flatMap(({ groupId, protocolType }) => (CONSUMER_PROTOCOLS.includes(protocolType) ? groupId : []));
    });
  }

  visibleCommits(groupId: string): Promise<readonly PartitionCommit[]> {
    return this.#request(`asking for the commits of group ${groupId} failed`, async (cluster) => {
      try {
        return await fetchCommits(await findGroupCoordinator(cluster, groupId), groupId);
      } catch (thrown) {
        // A user with Describe on the cluster gets every group in the list.
        if (isGroupForbidden(thrown)) return [];
        throw thrown;
      }
    });
  }

  findEpochEnds(topic: string, logEpochs: ReadonlyMap<number, number>): Promise<ReadonlyMap<number, number>> {
    return this.#request(`asking for the log epochs of ${topic} failed`, async (cluster) => {
      const broker = await anyBroker(cluster);
      if (!offersEpochEnds(broker)) return new Map();
      const current = (await requestTopicMetadata(broker, [topic]))?.get(topic)?.leaders;
      const changed = (await findLeaders(cluster, topic)).filter(
        ({ partition }) => logEpochs.has(partition) && logEpochs.get(partition) !== current?.get(partition)?.epoch,
      );
      const ends = await mapConcurrently(changed, async (each) => {
        const leader = await findBrokerById(cluster, each.leader);
        return [
          each.partition,
          await requestEpochEnd(leader, each, logEpochs.get(each.partition)!, ANY_EPOCH),
        ] as const;
      });
      return new Map(ends);
    });
  }

  deleteRecords(topic: string, ends: ReadonlyMap<number, number>): Promise<void> {
    const what = `deleting the finished records of ${topic} failed`;
    return this.#request(what, async (cluster) => {
      const asked = (await findLeaders(cluster, topic)).filter(({ partition }) => ends.has(partition));
      const deleting = [...Map.groupBy(asked, ({ leader }) => leader)].map(async ([id, own]) => {
        const topics = byTopic(own, ({ partition }) => ({ partition, offset: String(ends.get(partition)) }));
        const fields = { topics, timeout: DELETE_TIMEOUT_MS };
        const response = await request(
          await findBrokerById(cluster, id),
          API_KEY.deleteRecords,
          deleteRecordsRequests,
          fields,
        );
        return response.topics.flatMap(({ partitions }) => partitions);
      });
      const failed = (await Promise.all(deleting)).flat().find(({ errorCode }) => errorCode !== ERROR.none);
      if (failed === undefined) return;
      const error = createErrorFromCode(failed.errorCode);
      const acl = formatAcl({ operation: "Delete", type: "topic", name: topic });
      throw isAccessDenied(error) ? toVouchError(what, error, `allow this node's user ${acl}`) : error;
    });
  }
}
