/**
 * One consumer group at its coordinator, with Kafka's classic protocol and eager rebalances.
 *
 * - preparing: members revoke their partitions and join. Members that have not joined at the deadline are removed.
 * - completing: the leader of the new generation assigns the partitions. Commits are refused.
 *
 * A commit must come from a member of the present generation, but the member need not own the partition.
 */
import { coPartitionNumber } from "../../../../src/core/protocol/identity.ts";
import type { Ownership } from "../../../../src/backends/task-log/kafka/group/sticky-assigner.ts";
import type { PartitionCommit } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { Scheduled, SimulatedProcess, VirtualTime } from "../virtual-time.ts";

export type GroupError = "UNKNOWN_MEMBER_ID" | "ILLEGAL_GENERATION" | "REBALANCE_IN_PROGRESS";

interface JoinedMember {
  readonly memberId: string;
  readonly topics: readonly string[];
  readonly owned: Ownership;
}

export interface JoinAnswer {
  readonly memberId: string;
  readonly generation: number;
  readonly members: readonly JoinedMember[];
}

export interface JoinRequest {
  readonly client: { readonly process: SimulatedProcess };
  readonly memberId: string | null;
  readonly topics: readonly string[];
  readonly owned: Ownership;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly onRefused: (error: GroupError, memberId: string | null) => void;
  readonly onLeads: (answer: JoinAnswer) => void;
  readonly onSynced: (memberId: string, generation: number, partitions: TopicPartitions) => void;
}

export type TopicPartitions = Readonly<Record<string, readonly number[]>>;

export interface GroupMember {
  readonly memberId: string;
  request: JoinRequest;
  joined: boolean;
  generation: number;
  partitions: TopicPartitions;
  lastHeardAt: number;
}

interface CommittedOffset {
  readonly position: number;
  readonly metadata: string;
}

export class Group {
  readonly groupId: string;
  readonly members = new Map<string, GroupMember>();
  /** By `topic#partition`. */
  readonly offsets = new Map<string, CommittedOffset>();
  readonly #storedIn = new Map<string, number>();
  state: "empty" | "preparing" | "completing" | "stable" = "empty";
  generation = 0;
  /** Rises whenever the owners of partitions may have changed. */
  version = 0;
  /** The next assignment gives these partitions (`topic#partition`) to these nodes. */
  readonly moves = new Map<string, string>();
  onPreparing: (group: Group) => void = () => undefined;
  onStored: (process: SimulatedProcess | null, commit: PartitionCommit, before: number | null) => void = () =>
    undefined;
  readonly #time: VirtualTime;
  readonly #random: Random;
  #flushed: { readonly generation: number; readonly offsets: ReadonlyMap<string, CommittedOffset> } = {
    generation: 0,
    offsets: new Map(),
  };
  #leader = "";
  #deadline: Scheduled | null = null;
  #memberIds = 0;

  constructor(groupId: string, time: VirtualTime, random: Random) {
    this.groupId = groupId;
    this.#time = time;
    this.#random = random;
  }

  join(request: JoinRequest): void {
    const known = request.memberId === null ? undefined : this.members.get(request.memberId);
    if (request.memberId !== null && known === undefined) return request.onRefused("UNKNOWN_MEMBER_ID", null);
    const member = known ?? this.#newMember(request);
    member.request = request;
    member.lastHeardAt = this.#time.now;
    this.prepare();
    member.joined = true;
    this.#completeIfAllJoined();
  }

  prepare(): void {
    if (this.state === "preparing") return;
    const waiting = this.state === "completing" ? [...this.members.values()] : [];
    this.state = "preparing";
    for (const member of this.members.values()) member.joined = false;
    const longestMs = Math.max(0, ...[...this.members.values()].map(({ request }) => request.rebalanceTimeoutMs));
    if (this.#deadline !== null) this.#time.cancel(this.#deadline);
    this.#deadline = this.#time.after(longestMs, () => this.#complete());
    for (const { request, memberId } of waiting) request.onRefused("REBALANCE_IN_PROGRESS", memberId);
    this.onPreparing(this);
  }

  sync(memberId: string, generation: number, dealt: ReadonlyMap<string, TopicPartitions>): void {
    if (this.state !== "completing" || generation !== this.generation || memberId !== this.#leader) return;
    this.state = "stable";
    this.version++;
    const moved = this.#withMoves(dealt);
    for (const member of this.members.values()) {
      member.partitions = moved.get(member.memberId) ?? {};
      member.lastHeardAt = this.#time.now;
      member.request.onSynced(member.memberId, generation, member.partitions);
    }
  }

  leave(memberId: string): void {
    if (this.members.delete(memberId)) this.#afterLoss();
  }

  evict(memberId: string): void {
    const member = this.members.get(memberId);
    if (member === undefined) return;
    this.members.delete(memberId);
    if (this.state === "completing" || member.joined) member.request.onRefused("UNKNOWN_MEMBER_ID", null);
    this.#afterLoss();
  }

  flush(): void {
    this.#flushed = { generation: this.generation, offsets: new Map(this.offsets) };
  }

  /** Loses everything that was not flushed. So some generation numbers are used twice. */
  losePower(): void {
    for (const memberId of this.members.keys()) this.evict(memberId);
    this.generation = this.#flushed.generation;
    this.offsets.clear();
    this.#storedIn.clear();
    for (const [key, offset] of this.#flushed.offsets) this.offsets.set(key, offset);
  }

  heartbeat(memberId: string, generation: number): GroupError | null {
    const member = this.members.get(memberId);
    if (member === undefined) return "UNKNOWN_MEMBER_ID";
    if (this.state === "preparing") return "REBALANCE_IN_PROGRESS";
    return member.generation === generation ? null : "ILLEGAL_GENERATION";
  }

  fence(memberId: string, generation: number): GroupError | null {
    const member = this.members.get(memberId);
    if (member === undefined) return "UNKNOWN_MEMBER_ID";
    if (generation !== this.generation) return "ILLEGAL_GENERATION";
    if (this.state === "completing") return "REBALANCE_IN_PROGRESS";
    member.lastHeardAt = this.#time.now;
    return null;
  }

  store(process: SimulatedProcess | null, generation: number, commit: PartitionCommit): void {
    const key = `${commit.topic}#${commit.partition}`;
    const before = this.offsets.get(key)?.position ?? null;
    this.offsets.set(key, { position: commit.position, metadata: commit.metadata });
    this.#storedIn.set(key, generation);
    this.onStored(process, commit, before);
  }

  isOutdated(generation: number, commits: readonly PartitionCommit[]): boolean {
    return commits.some(({ topic, partition }) => (this.#storedIn.get(`${topic}#${partition}`) ?? -1) > generation);
  }

  ownerOf(topic: string, partition: number): GroupMember | null {
    if (this.state === "completing") return null;
    for (const member of this.members.values()) {
      if (member.generation === this.generation && member.partitions[topic]?.includes(partition) === true)
        return member;
    }
    return null;
  }

  #newMember(request: JoinRequest): GroupMember {
    const { name, pid } = request.client.process;
    // Partitions are assigned in the order of the member ids. Random ids make this order differ between runs.
    const memberId = `${this.#random.uint32().toString(36)}-${name}-${pid}-${this.#memberIds++}`;
    const fresh = { memberId, request, joined: false, generation: -1, partitions: {}, lastHeardAt: 0 };
    this.members.set(memberId, fresh);
    return fresh;
  }

  #afterLoss(): void {
    this.version++;
    if (this.state === "preparing") this.#completeIfAllJoined();
    else this.prepare();
    if (this.members.size === 0) this.#empty();
  }

  #empty(): void {
    if (this.#deadline !== null) this.#time.cancel(this.#deadline);
    this.#deadline = null;
    if (this.state !== "empty") this.generation++;
    this.state = "empty";
  }

  #completeIfAllJoined(): void {
    for (const member of this.members.values()) if (!member.joined) return;
    if (this.members.size > 0) this.#complete();
  }

  #complete(): void {
    if (this.#deadline !== null) this.#time.cancel(this.#deadline);
    this.#deadline = null;
    for (const member of this.members.values()) {
      if (!member.joined) this.members.delete(member.memberId);
    }
    if (this.members.size === 0) return this.#empty();
    this.state = "completing";
    this.version++;
    this.generation++;
    if (!this.members.has(this.#leader)) this.#leader = this.members.keys().next().value ?? "";
    for (const member of this.members.values()) {
      member.joined = false;
      member.generation = this.generation;
      member.partitions = {};
      member.lastHeardAt = this.#time.now;
    }
    const leader = this.members.get(this.#leader)!;
    const members = [...this.members.values()].map(({ memberId, request: { topics, owned } }) => {
      return { memberId, topics, owned };
    });
    leader.request.onLeads({ memberId: this.#leader, generation: this.generation, members });
  }

  #withMoves(dealt: ReadonlyMap<string, TopicPartitions>): ReadonlyMap<string, TopicPartitions> {
    if (this.moves.size === 0) return dealt;
    const result = new Map([...dealt].map(([memberId, topics]) => [memberId, { ...topics }]));
    for (const [key, node] of this.moves) {
      const at = key.lastIndexOf("#");
      const topic = key.slice(0, at);
      const partition = Number(key.slice(at + 1));
      const reads = ({ request }: GroupMember): boolean =>
        request.client.process.name === node && request.topics.includes(topic);
      const target = [...this.members.values()].find(reads);
      if (target === undefined) continue;
      const owned = result.get(target.memberId) ?? {};
      result.set(target.memberId, owned);
      for (const [name, moved] of this.#withCoPartitions(topic, partition, dealt)) {
        for (const topics of result.values())
          topics[name] = (topics[name] ?? []).filter((each) => !moved.includes(each));
        owned[name] = [...owned[name]!, ...moved].toSorted((a, b) => a - b);
      }
    }
    this.moves.clear();
    return result;
  }

  /**
   * The partitions that move together with this one. No assigner would separate a partition from its co-partition
   * (R28).
   */
  #withCoPartitions(
    topic: string,
    partition: number,
    dealt: ReadonlyMap<string, TopicPartitions>,
  ): [string, number[]][] {
    const coPartitions = [...this.members.values()].flatMap(({ request }) => request.owned.twins ?? []);
    const [main = "", later = ""] = coPartitions.find((pair) => pair.includes(topic)) ?? [];
    const all = (name: string): number[] => [...dealt.values()].flatMap((topics) => topics[name] ?? []);
    const duePartitions = all(later).length - 1;
    if (duePartitions < 1) return [[topic, [partition]]];
    const coPartition = topic === later ? partition : coPartitionNumber(partition, duePartitions);
    return [
      [main, all(main).filter((each) => coPartitionNumber(each, duePartitions) === coPartition)],
      [later, [coPartition]],
    ];
  }
}
