/**
 * Fetches the records of the group consumer's partitions, and delivers them to `onBatch`. `GroupSession` calls `fetch`
 * in a loop for each broker, and `poll` between heartbeats. `BrokerFetches` decides what is requested and when; this
 * file handles the responses.
 *
 * Vouch remembers finished tasks by their offsets, so it must notice when an offset comes to mean another record. For
 * example, offsets up to 100 were read in leader epoch 4. An unclean election then makes a replica the leader whose
 * log ends at 90, and producers write new records at 90 to 120 in epoch 5. A fetch at 100 succeeds, but the new tasks
 * at 90 to 99 would never run. So when a higher epoch shows up, the fetcher first asks the leader where epoch 4 ends
 * (KIP-320). The response, 90, is below 100: the partition is paused and reported as "truncated".
 *
 * Invariants:
 * - Records are delivered only if their partition is still assigned, unpaused, and at the position that was requested.
 *   Any `await` and any `onBatch` can change that, hence the repeated calls of `stillWants`.
 * - The position never skips an offset that could not be read, because a later commit would mark its task as done.
 * - A problem with one partition pauses only that partition. An error that only means "not the leader" refreshes the
 *   metadata and does not reach kafkajs, which would rebalance the whole group.
 */

import type Broker from "kafkajs/src/broker";
import type ConsumerGroup from "kafkajs/src/consumer/consumerGroup";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import {
  takeLogEndUpdate,
  partitionKey,
  mayHaveLost,
  moveTo,
  type PartitionPositions,
  type ReadPosition,
  requiredLog,
} from "../../partition-positions.ts";
import type { ConsumerOptions } from "../../task-log.ts";
import { yieldToEventLoop } from "../../../../util/waiting.ts";
import { BrokerFetches } from "./broker-fetches.ts";
import { fetchRequest, type FetchOptions } from "./fetch-request.ts";
import type { FetchedPartition, FetchResponse } from "./fetch-response.ts";
import type { RequestedPartition, FetchPlan } from "./fetch-session.ts";
import { recordFetchError, recordFetchSuccess } from "./fetch-error-reporter.ts";
import { exchange } from "../client/direct-request.ts";
import { isStaleMetadata, withCode } from "../client/kafka-errors.ts";
import { EARLIEST, LATEST, listEnds, requestOffset } from "../client/kafkajs-hooks.ts";
import { requestEpochEnd, offersEpochEnds } from "../client/metadata-requests.ts";
import { decodeRecordBatches, type RecordRun, UnreadableBatch } from "./record-batches.ts";
import type { FetchSink } from "./fetch-sink.ts";
import { shellWord } from "../../../../util/shell.ts";

const STALE_METADATA_PAUSE_MS = 100;
/** One response can take seconds to decompress, so the event loop gets to run this often in between. */
const YIELD_EVERY_MS = 50;
/** How often the log ends of paused partitions are requested. */
const ENDS_EVERY_MS = 4_000;

const isUnreadable = withCode("CORRUPT_MESSAGE", "UNSUPPORTED_COMPRESSION_TYPE");

const isFenced = withCode("FENCED_LEADER_EPOCH");

/** The last time that a fetch brought batches for a partition. */
interface Delivery {
  /** Rises with each delivery, over all partitions. */
  readonly number: number;
  /** Limits the next fetch if these records filled the consumer's memory: more would only be thrown away. */
  fetchBytes: number;
}

export class PartitionFetcher {
  readonly #options: ConsumerOptions;
  readonly #positions: PartitionPositions;
  readonly #sink: FetchSink;
  /** Called when the cached metadata has proved to be outdated. */
  readonly #onStale: () => void;
  #deliveryCount = 0;
  readonly #brokers = new Map<string, BrokerFetches>(); // by node id
  readonly #lastDeliveries = new WeakMap<ReadPosition, Delivery>();

  constructor(options: ConsumerOptions, positions: PartitionPositions, sink: FetchSink, onStale: () => void) {
    this.#options = options;
    this.#positions = positions;
    this.#sink = sink;
    this.#onStale = onStale;
  }

  /** Call this when a partition resumes. It is fetched at once, without waiting for the running long poll. */
  resumed(): void {
    for (const broker of this.#brokers.values()) broker.resumed();
  }

  /** Waits for records, and delivers them. One call at a time for each broker. */
  fetch(group: ConsumerGroup, nodeId: string): Promise<void> {
    return this.#fetchesFor(nodeId).fetch(group);
  }

  waitMsAt(nodeId: string): number {
    return this.#fetchesFor(nodeId).waitMs;
  }

  /**
   * Serves the partitions that the long poll lacks: fetches those that are wanted again, and reports the log ends of
   * the paused ones. Call this at least every `waitMsAt`.
   */
  poll(group: ConsumerGroup, nodeId: string): Promise<void> {
    this.#fetchesFor(nodeId).catchUp();
    return this.#reportLogEndsOfPaused(group, nodeId);
  }

  /** Checks new leaders for lost records, sends one Fetch request, and handles each partition of the response. */
  async #exchange(
    group: ConsumerGroup,
    nodeId: string,
    { named, asked }: FetchPlan,
    options: FetchOptions,
  ): Promise<FetchResponse> {
    const broker = await group.cluster.findBroker({ nodeId });
    let stale = false;
    for (const { read } of named) {
      if (read.leaderEpochToCheck >= 0 && !(await succeedsAtLeader(this.#checkNewLeader(broker, read)))) stale = true;
    }
    const response = await exchange(broker, fetchRequest(named, options));
    const askedBytes = Math.min(options.maxBytes, asked.size * this.#options.maxBytesPerPartition);
    this.#fetchesFor(nodeId).quota.recordResponse(askedBytes, response);

    const outOfRange: ReadPosition[] = [];
    const tooShort: ReadPosition[] = [];
    let yieldedAtMs = performance.now();
    for (const fetched of response.partitions) {
      if (fetched.records.length > 0 && performance.now() - yieldedAtMs > YIELD_EVERY_MS) {
        await yieldToEventLoop();
        yieldedAtMs = performance.now();
      }
      const request = asked.get(partitionKey(fetched.topic, fetched.partition));
      if (request === undefined || !this.#positions.stillWants(request.read, request.position)) continue;
      if (fetched.errorCode === 0) {
        recordFetchSuccess(this.#sink, request.read, fetched);
        if (fetched.highWatermark < request.read.known.readTo) tooShort.push(request.read);
        else this.#deliver(request.read, fetched, nodeId);
        continue;
      }
      const error = createErrorFromCode(fetched.errorCode);
      if (error.type === "OFFSET_OUT_OF_RANGE") {
        outOfRange.push(request.read);
      } else if (isUnreadable(error)) {
        this.#reportUnreadable(request.read, `its broker returns ${error.type} at offset ${request.position}`);
      } else if (isStaleMetadata(error)) {
        stale = true;
      } else recordFetchError(this.#sink, request.read, error.type);
    }
    for (const read of outOfRange) if (!(await succeedsAtLeader(this.#reportOutOfRange(broker, read)))) stale = true;
    for (const read of tooShort) if (!(await succeedsAtLeader(this.#reportIfTruncated(broker, read)))) stale = true;
    if (stale) await this.#renewMetadata(group);
    return response;
  }

  async #renewMetadata({ cluster }: ConsumerGroup): Promise<void> {
    this.#onStale();
    await Bun.sleep(STALE_METADATA_PAUSE_MS);
    await cluster.refreshMetadata();
    this.#onStale(); // again: a deleted topic can come back during the pause
  }

  #fetchBytesOf(read: ReadPosition): number {
    return Math.min(this.#options.maxBytesPerPartition, this.#lastDeliveries.get(read)?.fetchBytes ?? Infinity);
  }

  /** Decodes as many records as the consumer has memory for. */
  #decode(read: ReadPosition, { records, aborted }: FetchedPartition): readonly RecordRun[] {
    const room = this.#sink.roomOf?.(read.topic, read.partition) ?? Infinity;
    const runs = decodeRecordBatches(records, read.position, aborted, room);
    if (runs.length === 0) return runs;
    const delivery: Delivery = { number: ++this.#deliveryCount, fetchBytes: Infinity };
    this.#lastDeliveries.set(read, delivery);
    if (runs.reduce((sum, { bytes }) => sum + bytes, 0) >= room) {
      // The partition's memory is full, so these records will wait. They must not keep the whole response alive.
      delivery.fetchBytes = 2 * runs.reduce((sum, { fetchedBytes }) => sum + fetchedBytes, 0);
      for (const { bodies } of runs) for (const body of bodies) body.copyOutOfResponse();
    }
    return runs;
  }

  #fetchesFor(nodeId: string): BrokerFetches {
    return this.#brokers.getOrInsertComputed(
      nodeId,
      () =>
        new BrokerFetches({
          nodeId,
          options: this.#options,
          positions: this.#positions,
          buildEntries: (reads) => this.#buildEntries(reads),
          exchange: (group, plan, options) => this.#exchange(group, nodeId, plan, options),
        }),
    );
  }

  /**
   * Builds the entries of a request. The partition that has waited longest comes first, because the size of a response
   * is limited, and only its first batch may exceed the limits. Within a session, the broker rotates the order itself.
   */
  #buildEntries(reads: ReadPosition[]): readonly RequestedPartition[] {
    const lastDeliveryOf = (read: ReadPosition): number => this.#lastDeliveries.get(read)?.number ?? 0;
    reads.sort((a, b) => lastDeliveryOf(a) - lastDeliveryOf(b));
    return reads.map((read) => {
      const { topic, partition, position } = read;
      return { read, topic, partition, position, bytesMax: this.#fetchBytesOf(read) };
    });
  }

  #reportLogEnd(read: ReadPosition, logEnd: number): void {
    const emptyBatch = takeLogEndUpdate(read, logEnd, this.#positions.generation);
    if (emptyBatch !== null) this.#sink.onBatch(emptyBatch);
  }

  /** Paused partitions are not fetched, so their log ends, from which the lag is computed, need their own request. */
  async #reportLogEndsOfPaused(group: ConsumerGroup, nodeId: string): Promise<void> {
    const nowMs = performance.now();
    const broker = this.#fetchesFor(nodeId);
    if (nowMs - broker.endsRequestedAtMs < ENDS_EVERY_MS) return;
    broker.endsRequestedAtMs = nowMs;
    const paused = broker.ledPartitions(group).filter((read) => read.paused);
    if (paused.length === 0) return;
    const asked = new Set(paused);
    const ends = await listEnds(await group.cluster.findBroker({ nodeId }), paused);
    let stale = false;
    for (const { topic, partition, errorCode, highWatermark } of ends) {
      const read = this.#positions.get(topic, partition);
      if (read === undefined || !asked.has(read)) continue;
      // Any other error is left to the fetch, which reports it when the partition resumes.
      if (errorCode === 0) this.#reportLogEnd(read, highWatermark);
      else if (isStaleMetadata(createErrorFromCode(errorCode))) stale = true;
    }
    if (stale) await this.#renewMetadata(group);
  }

  /** Delivers one batch for each leader epoch among the fetched records, unless the epochs show a possible loss. */
  #deliver(read: ReadPosition, fetched: FetchedPartition, nodeId: string): void {
    let runs: readonly RecordRun[];
    let unreadable: UnreadableBatch | null = null;
    try {
      runs = this.#decode(read, fetched);
    } catch (error) {
      if (!(error instanceof UnreadableBatch)) throw error;
      unreadable = error;
      runs = error.readable;
    }
    const [first] = runs;
    if (first === undefined && unreadable === null) return this.#reportLogEnd(read, fetched.highWatermark);
    if (first !== undefined && mayHaveLost(read, first.leaderEpoch)) {
      read.leaderEpochToCheck = first.leaderEpoch; // the next fetch first asks the leader whether records were lost
      return;
    }
    for (const run of runs) {
      if (run.leaderEpoch < read.epochRead) {
        this.#reportTruncated(
          read,
          `records of leader epoch ${read.epochRead} are followed by one of leader epoch ${run.leaderEpoch} at ${read.position}`,
        );
        return;
      }
      // Offsets that were read before a seek or a rebalance now come from a newer epoch: check that leader too.
      if (read.position < read.known.readTo && mayHaveLost(read, run.leaderEpoch)) {
        read.leaderEpochToCheck = run.leaderEpoch;
        return;
      }
      const mayFollowElection =
        run.leaderEpoch !== read.epochRead || !this.#positions.wasLeader(read, nodeId, run.leaderEpoch);
      read.epochRead = run.leaderEpoch;
      if (run.nextPosition <= read.position) continue;
      const fetchedFrom = read.position;
      moveTo(read, run);
      // The broker takes its high watermark before it reads the records, so they can lie beyond it.
      read.reportedLogEnd = Math.max(fetched.highWatermark, run.nextPosition);
      this.#sink.onBatch({
        topic: read.topic,
        partition: read.partition,
        generation: this.#positions.generation,
        fetchedFrom,
        nextPosition: run.nextPosition,
        leaderEpoch: run.leaderEpoch,
        mayFollowElection,
        logEnd: read.reportedLogEnd,
        records: run.records,
        bytes: run.bytes,
        garbageBytes: run.bodies.reduce((sum, { garbageBytes }) => sum + garbageBytes, 0),
        copyOutOfResponse: () => {
          for (const body of run.bodies) body.copyOutOfResponse();
        },
      });
      // `onBatch` may have paused the partition, moved its position, or begun to stop the consumer.
      if (!this.#positions.stillWants(read, run.nextPosition)) return;
    }
    if (unreadable !== null) this.#reportUnreadable(read, unreadable.message);
  }

  /** No record behind the damage may be delivered: a commit there would also mark the damaged tasks as done. */
  #reportUnreadable(read: ReadPosition, what: string): void {
    read.paused = true;
    this.#sink.onWarning(
      `Kafka: ${partitionKey(read.topic, read.partition)} is stopped, because ${what}; nothing from there on is executed or ` +
        "committed. Restore the log (from another replica or a backup), and it goes on by itself; or set the group's offset " +
        "behind the damage while all nodes are stopped",
    );
    this.#sink.onProblem(read.topic, read.partition, "unreadable");
  }

  /**
   * Asks a new leader whether it still has all records that were read (KIP-320). After an unclean election, some
   * records can be missing.
   */
  async #checkNewLeader(broker: Broker, read: ReadPosition): Promise<void> {
    const { position, leaderEpochToCheck } = read;
    const { readTo, logEpoch } = requiredLog(read);
    const ask = (currentEpoch: number): Promise<number> =>
      requestEpochEnd(broker, read, logEpoch, currentEpoch).catch((error: unknown) => {
        if (isFenced(error) && currentEpoch >= 0) return ask(-1);
        throw error;
      });
    // The request names the current epoch, so that a former leader refuses it. A broker that does not offer the request
    // is trusted; the node has warned about that at its start.
    const endOffset = offersEpochEnds(broker) ? await ask(leaderEpochToCheck) : readTo;
    if (!this.#positions.stillWants(read, position)) return;
    // `endOffset` is -1 if the leader has no records of `logEpoch`. Then the records that were read are lost, unless
    // Kafka deleted them by age: in that case the log begins at `readTo` or later.
    const lost = endOffset >= 0 ? endOffset < readTo : readTo > (await requestOffset(broker, read, EARLIEST));
    read.leaderEpochToCheck = -1; // only now: the broker can lose the partition between the two requests
    if (!lost) read.checkedLeaderEpoch = leaderEpochToCheck;
    else {
      const kept = endOffset < 0 ? "none of them" : `them up to ${endOffset} only`;
      this.#reportTruncated(
        read,
        `offsets up to ${readTo} were read in leader epoch ${logEpoch}, and its leader of epoch ${leaderEpochToCheck} has ${kept}`,
      );
    }
  }

  /**
   * Soon after an election, a fetch can report an end of the log that is too low. So ask for the end again before
   * reporting a loss.
   */
  async #reportIfTruncated(broker: Broker, read: ReadPosition): Promise<void> {
    const { position, known } = read;
    const end = await requestOffset(broker, read, LATEST);
    if (end >= known.readTo || !this.#positions.stillWants(read, position)) return;
    this.#reportTruncated(read, `it ends at ${end}, and was read up to ${known.readTo}`);
  }

  #reportTruncated(read: ReadPosition, what: string): void {
    read.paused = true;
    const { topic, partition } = read;
    const where = "back to the first lost offset if it lies above that";
    const detail =
      `the log lost its end (${what}): offsets that are done now belong to other records. Restore the log; or, to work ` +
      `on what it holds now, ${this.#setOffsetText(topic, partition, where)}, and start them with a higher --dedup-epoch`;
    this.#sink.onProblem(topic, partition, "truncated", detail);
  }

  /**
   * Reports OFFSET_OUT_OF_RANGE: the log was truncated below the position, or retention has deleted the position. The
   * partition is paused only after both requests have succeeded. If one fails, the next fetch tries again.
   */
  async #reportOutOfRange(broker: Broker, read: ReadPosition): Promise<void> {
    const { topic, partition, position } = read;
    const [start, end] = await Promise.all([
      requestOffset(broker, read, EARLIEST),
      requestOffset(broker, read, LATEST),
    ]);
    if (!this.#positions.stillWants(read, position)) return;
    read.paused = true;
    if (position > end) return this.#reportTruncated(read, `it ends at ${end}, and was read up to ${position}`);
    const detail =
      `offsets ${position} to ${start - 1} were deleted from the log before they were read, and the log begins at ${start} now. ` +
      `Other partitions can hold tasks that only a node's memory has, so resume paused topics, and wait until each ` +
      `partition has caught up or stopped. To go on behind the lost offsets, ${this.#setOffsetText(topic, partition, `to ${start}`)}, and start the nodes again. ` +
      `The tasks behind them are then in doubt although they have not run, so they may be parked`;
    this.#sink.onProblem(topic, partition, "out-of-range", detail, start);
  }

  #setOffsetText(topic: string, partition: number, where: string): string {
    return (
      `stop all nodes, set the group's offset ${where} (kafka-consumer-groups.sh --reset-offsets --group ` +
      `${shellWord(this.#options.groupId)} --topic ${topic}:${partition})`
    );
  }
}

/**
 * Waits for a request, and returns false if it failed because the broker does not lead the partition. Such an error
 * must not reach kafkajs, which would join the group again, and so make all members rebalance.
 */
async function succeedsAtLeader(pending: Promise<void>): Promise<boolean> {
  try {
    await pending;
    return true;
  } catch (error) {
    if (isStaleMetadata(error)) return false;
    throw error;
  }
}
