/** The admin client of the simulated Kafka: it describes and creates topics, and reads and changes groups. */
import { VouchError } from "../../../../src/util/errors.ts";
import type {
  GroupOffset,
  PartitionCommit,
  TaskAdmin,
  TopicDescription,
  TopicDurability,
} from "../../../../src/backends/task-log/task-log.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { Brokers } from "./brokers.ts";
import { ask, type Served } from "./requests.ts";
import { SimulatedTrimAdmin } from "./trim-admin.ts";

const TOPIC_NAME = /^[a-zA-Z0-9._-]{1,249}$/;

const KEEPS_ALL: TopicDurability = {
  replicas: 1,
  minInSyncReplicas: 1,
  retentionMs: -1,
  retentionBytes: -1,
  cleanupPolicy: "delete",
  recordBytesMax: null,
};

export class SimulatedAdmin implements TaskAdmin {
  readonly trimming: SimulatedTrimAdmin;
  readonly #process: SimulatedProcess;
  readonly #brokers: Brokers;
  readonly #durability: TopicDurability;
  #closed = false;

  constructor(process: SimulatedProcess, brokers: Brokers, durability: Partial<TopicDurability> = {}) {
    this.#durability = { ...KEEPS_ALL, ...durability };
    this.#process = process;
    this.#brokers = brokers;
    this.trimming = new SimulatedTrimAdmin(process, brokers, (what, serve) => this.#ask(what, serve));
  }

  describeTopic(topic: string): Promise<TopicDescription | null> {
    const { topics } = this.#brokers;
    return this.#ask(`describing ${topic}`, () => {
      return { value: topics.has(topic) ? { topic, partitions: topics.partitions(topic).length } : null };
    });
  }

  /** Answers at once, because the simulation has no faults for this call. */
  describeDurability(topics: readonly string[]): Promise<ReadonlyMap<string, TopicDurability>> {
    const describe = (topic: string): TopicDurability => {
      const keepsFinishedMs = this.#brokers.keepingTimesMs.get(topic);
      return { ...this.#durability, ...(keepsFinishedMs !== undefined && { keepsFinishedMs }) };
    };
    return Promise.resolve(new Map(topics.map((topic) => [topic, describe(topic)])));
  }

  createTopic(topic: string, partitions: number): Promise<void> {
    const { topics } = this.#brokers;
    return this.#ask(`creating ${topic}`, () => {
      if (!TOPIC_NAME.test(topic) || !Number.isInteger(partitions) || partitions < 1)
        return { error: new VouchError("task-log", `topic ${topic} cannot have ${partitions} partitions`) };
      topics.create(topic, partitions);
      return { value: undefined };
    });
  }

  groupOffsets(groupId: string, topic: string): Promise<readonly GroupOffset[]> {
    const { topics, coordinator } = this.#brokers;
    return this.#ask<readonly GroupOffset[]>(`asking for the positions of group ${groupId}`, () => {
      if (!topics.has(topic)) return { error: new VouchError("task-log", `topic ${topic} does not exist`) };
      const offsets = coordinator.groups.get(groupId)?.offsets;
      const value = topics.partitions(topic).map(({ start, end }, partition) => {
        const commit = offsets?.get(`${topic}#${partition}`);
        const { position: committed = null, metadata = "" } = commit ?? {};
        return { partition, committed, metadata, logStart: start, logEnd: end };
      });
      return { value };
    });
  }

  async logEnds(topic: string): Promise<readonly number[]> {
    return (await this.groupOffsets("", topic)).map(({ logEnd }) => logEnd);
  }

  groupCommits(groupId: string): Promise<readonly PartitionCommit[]> {
    return this.#ask(`asking for the commits of group ${groupId}`, () => ({ value: this.#brokers.commitsOf(groupId) }));
  }

  removeFromGroup(groupId: string, nodeId: string): Promise<boolean> {
    const { coordinator } = this.#brokers;
    return this.#ask<boolean>(`removing ${nodeId} from group ${groupId}`, () => {
      if (coordinator.isAway) return { error: new VouchError("unavailable", "the group has no coordinator") };
      const group = coordinator.group(groupId);
      const found = [...group.members.values()].filter(({ request }) => request.client.process.name === nodeId);
      for (const { memberId } of found) group.evict(memberId);
      return { value: found.length > 0 };
    });
  }

  close(): Promise<void> {
    this.#closed = true;
    return Promise.resolve();
  }

  #ask<T>(what: string, serve: () => Served<T>): Promise<T> {
    if (this.#closed) return Promise.reject(new VouchError("closed", "the admin was closed"));
    return ask(this.#brokers.link, this.#process, what, serve);
  }
}
