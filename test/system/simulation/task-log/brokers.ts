/** The server side of the simulated Kafka, which all clients share, and the switches for its faults. */
import type { PartitionCommit, TopicPartition } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import { GroupCoordinator, type GroupClient } from "./group-coordinator.ts";
import { Group } from "./group.ts";
import { BrokerLink } from "./link.ts";
import { type CommitTrouble, type JournalTrouble, type KafkaSettings, type SendTrouble, within } from "./settings.ts";
import { TopicStore } from "./topic-store.ts";

interface CommitAnswer {
  readonly isAnswered: boolean;
  readonly error: string | null;
  readonly lateMs: number;
}

interface Trim extends TopicPartition {
  readonly process: SimulatedProcess;
  readonly from: number;
  readonly to: number;
}

const METADATA_BYTES_MAX = 4_096;
const BROKEN_WITHIN_MS = [0, 3_000] as const;

export class Brokers {
  readonly link: BrokerLink;
  readonly topics = new TopicStore();
  readonly coordinator: GroupCoordinator;
  readonly random: Random;
  readonly commitTrouble: CommitTrouble = { refused: 0, unknownApplied: 0, unknownLost: 0, fatal: 0 };
  readonly sendTrouble: SendTrouble = { failed: 0, lostAnswer: 0, refused: 0, slow: 0, slowMs: [100, 5_000] };
  readonly journalTrouble: JournalTrouble = { failed: 0, lostAnswer: 0, slow: 0, slowMs: [100, 15_000], unreadable: 0 };
  /** While this is true, no node can read or write a journal. */
  isJournalAway = false;
  /** The names of the nodes that are not notified of rebalances. */
  readonly lostRevocation = new Set<string>();
  /** Names of nodes that may get batches of an assignment that has ended. */
  readonly lateBatches = new Set<string>();
  /** Lets members of an earlier group generation commit, unless a later generation has committed the partition. */
  acceptsStaleCommits = false;
  onJournalRecord: ((value: Uint8Array) => void) | null = null;
  /** The marked topics, with their keeping times. */
  readonly keepingTimesMs = new Map<string, number>();
  /** Called before a client's request deletes the offsets [from, to). */
  onTrim: ((trim: Trim) => void) | null = null;
  heldBatches = 0;
  consumers = 0;
  readonly #commits: Random;

  constructor(time: VirtualTime, random: Random, settings: KafkaSettings, onGroup: (group: Group) => void) {
    this.random = random;
    this.link = new BrokerLink(time, random.split("latency"), settings);
    this.#commits = random.split("commits");
    this.coordinator = new GroupCoordinator(this.link, random.split("coordinator"), (groupId) => {
      const group = new Group(groupId, time, random.split(`group ${groupId}`));
      onGroup(group);
      return group;
    });
  }

  commit(client: GroupClient, memberId: string, generation: number, commits: readonly PartitionCommit[]): CommitAnswer {
    if (this.coordinator.isAway) return this.#unanswered();
    const group = this.coordinator.group(client.groupId);
    const trouble = this.#drawTrouble();
    if (trouble === "fatal") return answered("OFFSET_METADATA_TOO_LARGE");
    if (trouble === "refused") return answered(this.#disown(group, memberId));
    if (trouble === "unknownLost") return this.#unanswered();
    const fenced = group.fence(memberId, generation);
    const isRefused = !this.acceptsStaleCommits || group.isOutdated(generation, commits);
    if (fenced !== null && isRefused) return answered(fenced);
    const error = this.#store(client, group, generation, commits);
    return trouble === "unknownApplied" ? this.#unanswered() : answered(error);
  }

  commitsOf(groupId: string): readonly PartitionCommit[] {
    return [...(this.coordinator.groups.get(groupId)?.offsets ?? [])].map(([name, { position, metadata }]) => {
      const [topic = "", partition] = name.split("#");
      return { topic, partition: Number(partition), position, metadata };
    });
  }

  #store(client: GroupClient, group: Group, generation: number, commits: readonly PartitionCommit[]): string | null {
    let error: string | null = null;
    for (const commit of commits) {
      const { topic, partition, metadata } = commit;
      if (this.topics.partition(topic, partition) === undefined) error ??= "UNKNOWN_TOPIC_OR_PARTITION";
      else if (Buffer.byteLength(metadata) > METADATA_BYTES_MAX) error ??= "OFFSET_METADATA_TOO_LARGE";
      else group.store(client.process, generation, commit);
    }
    return error;
  }

  #drawTrouble(): keyof CommitTrouble | null {
    const { refused, unknownApplied, unknownLost, fatal } = this.commitTrouble;
    if (refused + unknownApplied + unknownLost + fatal === 0) return null;
    if (this.#commits.chance(refused)) return "refused";
    if (this.#commits.chance(unknownApplied)) return "unknownApplied";
    if (this.#commits.chance(unknownLost)) return "unknownLost";
    return this.#commits.chance(fatal) ? "fatal" : null;
  }

  #disown(group: Group, memberId: string): string {
    if (this.#commits.chance(0.5)) {
      group.evict(memberId);
      return "UNKNOWN_MEMBER_ID";
    }
    if (group.members.size > 0) group.prepare();
    return "REBALANCE_IN_PROGRESS";
  }

  #unanswered(): CommitAnswer {
    const lateMs = within(this.#commits, BROKEN_WITHIN_MS);
    return { isAnswered: this.#commits.chance(0.5), error: "KafkaJSConnectionClosedError", lateMs };
  }
}

function answered(error: string | null): CommitAnswer {
  return { isAnswered: true, error, lateMs: 0 };
}
