/**
 * Notices when a topic was deleted and created again. The new topic has the old name but other records. So the first
 * node that reads a topic records the topic's id, and every later assignment is compared with that id.
 */
import type { Coordinator, TopicRecord } from "../../backends/coordinator/coordinator.ts";
import { describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";
import type { Assignment } from "../../backends/task-log/task-log.ts";
import type { OpenedTopic } from "./opened-topic.ts";
import { RECOVER_ADVICE } from "../../backends/coordinator/recover-advice.ts";
import { shellWord } from "../../util/shell.ts";

export class TopicIdentity {
  readonly #coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic">;
  readonly #records: Map<string, TopicRecord>;
  /** The number of partitions of each topic when this node started. */
  readonly #partitions: ReadonlyMap<string, number>;
  readonly #log: RuntimeLog;
  readonly #clusterUuid: string;
  /** Kafka's id of each topic, as of the last assignment. */
  readonly #assigned = new Map<string, string>();
  /** The same, as of the first assignment that had the topic. */
  readonly #firstAssigned = new Map<string, string>();
  /** Whether an assignment has shown that the log has no topic ids. */
  #lacksIds = false;

  constructor(
    coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic" | "clusterUuid">,
    topics: readonly Pick<OpenedTopic, "task" | "record" | "partitions">[],
    log: RuntimeLog,
  ) {
    this.#coordinator = coordinator;
    this.#clusterUuid = coordinator.clusterUuid();
    this.#records = new Map(topics.map(({ task, record }) => [task.topic, record]));
    this.#partitions = new Map(topics.map(({ task, partitions }) => [task.topic, partitions]));
    this.#log = log;
  }

  /**
   * Returns the topics whose id is not the recorded one, each with a text about both ids. null if the log has no topic
   * ids.
   */
  check(assignment: Assignment): Promise<ReadonlyMap<string, string>> | null {
    const ids = new Map<string, string>();
    for (const { topic, topicId } of assignment.partitions) if (topicId !== undefined) ids.set(topic, topicId);
    for (const [topic, id] of ids) {
      this.#assigned.set(topic, id);
      this.#firstAssigned.getOrInsert(topic, id);
    }
    if (assignment.partitions.length > 0) this.#lacksIds = ids.size === 0;
    return ids.size === 0 ? null : this.#compare(ids);
  }

  /** Returns the topic's id. If the task log has no topic ids, the cell's UUID takes its place. */
  idOf(topic: string): string {
    return this.#assigned.get(topic) ?? this.#records.get(topic)?.topicId ?? this.#clusterUuid;
  }

  renewalOf(topic: string): number | undefined {
    return this.#records.get(topic)?.renewal;
  }

  /** Also for a `<topic>.later`. It stays if the topic is created again, because tasks of the old one can still end. */
  firstIdOf(topic: string): string | undefined {
    return this.#firstAssigned.get(topic);
  }

  /**
   * Reads the id that another node has recorded. Without this, a node that started before the topic's first assignment,
   * and has had none of its partitions, would give the tasks without an id other names than their owners do.
   */
  async learn(topic: string): Promise<void> {
    const known = this.#records.get(topic);
    if (this.#lacksIds || this.#assigned.has(topic) || known === undefined || known.topicId !== undefined) return;
    const record = await this.#coordinator.ensureTopic(topic, known);
    if (record.topicId !== undefined) this.#records.set(topic, record);
  }

  /** Whether the partition was added after the cell began. It is then read from its beginning, even with "latest". */
  addedSince(topic: string, partition: number): boolean {
    const { partitions } = this.#records.get(topic) ?? {};
    return partitions !== undefined && partition >= partitions;
  }

  /** Where "latest" begins, if the cell has recorded it. A partition that did not exist then has only new records. */
  startOffsetOf(topic: string, partition: number): number | undefined {
    const { startOffsets } = this.#records.get(topic) ?? {};
    return startOffsets === undefined ? undefined : (startOffsets[partition] ?? 0);
  }

  async #compare(ids: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, string>> {
    const replaced = new Map<string, string>();
    await mapConcurrently([...ids], async ([topic, id]) => {
      const recorded = await this.#recorded(topic, id);
      if (recorded !== id) replaced.set(topic, `its id was ${recorded}, is ${id}; or is this another Kafka cluster?`);
    });
    return replaced;
  }

  /** Returns the recorded id. If the coordinator does not answer, returns `id`, and the next assignment tries again. */
  async #recorded(topic: string, id: string): Promise<string> {
    const known = this.#records.get(topic);
    if (known === undefined || known.topicId !== undefined) return known?.topicId ?? id;
    try {
      let record = await this.#coordinator.ensureTopic(topic, known);
      if (record.topicId === undefined) {
        record = { ...record, topicId: id, partitions: this.#partitions.get(topic) ?? 0 };
        await this.#coordinator.replaceTopic(topic, record);
      }
      this.#records.set(topic, record);
      return record.topicId ?? id;
    } catch (error) {
      this.#log("warn", `the id of topic ${topic} could not be recorded: ${describeError(error)}`, {});
      return id;
    }
  }
}

export function replacedText(topic: string, groupId: string, what: string): string {
  return (
    `topic ${topic} was deleted and created again (${what}): what this cell knows about its offsets is outdated. ` +
    `To work on the new topic, ${RECOVER_ADVICE}. If the cell moved to another Kafka cluster, copy its whole journal ` +
    `there instead. Only to forget the task ids of all topics: stop all nodes, set the group's offsets to where to begin ` +
    `(kafka-consumer-groups.sh --reset-offsets --group ${shellWord(groupId)} --topic ${topic}), and start them with a higher --dedup-epoch`
  );
}
