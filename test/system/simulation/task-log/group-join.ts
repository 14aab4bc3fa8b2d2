/**
 * The messages by which a client joins its group. If a message is lost, `hasLost` is set, and nothing more happens
 * until `send` is called again.
 */
import { NO_OWNERSHIP, type Ownership } from "../../../../src/backends/task-log/kafka/group/sticky-assigner.ts";
import { assignSticky } from "../../../../src/backends/task-log/sticky-assignment.ts";
import type { AssignedPartition, Assignment, ConsumerOptions } from "../../../../src/backends/task-log/task-log.ts";
import type { Brokers } from "./brokers.ts";
import type { GroupClient } from "./group-coordinator.ts";
import type { PartitionLog } from "./topic-store.ts";
import type { GroupError, JoinAnswer, JoinRequest, TopicPartitions } from "./group.ts";

export interface Membership {
  readonly memberId: string;
  readonly generation: number;
}

interface JoinHandlers {
  onArrived(missing: readonly string[]): void;
  onAssigned(assignment: Assignment): void;
  /** Called instead of `onAssigned` after `sendHidden`. */
  onHidden(membership: Membership): void;
}

interface Exchange {
  readonly lose: () => void;
  readonly answer: (run: () => void) => void;
}

const LEAVE_MS = 2_000;

export class GroupJoin {
  memberId: string | null = null;
  hasLost = false;
  /** Partitions that had no leader when this client joined. */
  #leftOut: readonly PartitionLog[] = [];
  readonly #client: GroupClient;
  readonly #brokers: Brokers;
  readonly #options: ConsumerOptions;
  readonly #handlers: JoinHandlers;
  #ownership: Ownership = NO_OWNERSHIP;
  #attempt = 0;
  #hasArrived = false;

  constructor(client: GroupClient, brokers: Brokers, options: ConsumerOptions, handlers: JoinHandlers) {
    this.#client = client;
    this.#brokers = brokers;
    this.#options = options;
    this.#handlers = handlers;
  }

  get hasMore(): boolean {
    return this.#leftOut.some(({ isLeaderless }) => !isLeaderless);
  }

  cancel(): void {
    this.#attempt++;
    this.hasLost = false;
  }

  send(): void {
    const exchange = this.#newExchange(true);
    this.#sendRequest(exchange, {
      ...this.#request(this.memberId),
      onRefused: (error, memberId) => exchange.answer(() => this.#refused(error, memberId)),
      onLeads: (answer) => exchange.answer(() => this.#deal(exchange, answer)),
      onSynced: (memberId, generation, dealt) =>
        exchange.answer(() => this.#joined(exchange, { memberId, generation }, dealt)),
    });
  }

  /** Joins the next generation without telling the user of the consumer. */
  sendHidden(memberId: string): void {
    const exchange = this.#newExchange(false);
    this.#sendRequest(exchange, {
      ...this.#request(memberId),
      onRefused: () => undefined,
      onLeads: (answer) => exchange.answer(() => this.#deal(exchange, answer)),
      onSynced: (_, generation) => exchange.answer(() => this.#handlers.onHidden({ memberId, generation })),
    });
  }

  async leave(): Promise<void> {
    this.cancel();
    const { link, coordinator } = this.#brokers;
    const { process, groupId } = this.#client;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = link.time.after(LEAVE_MS, resolve, process);
    link.send(process, () => {
      if (coordinator.isAway) return;
      const group = coordinator.group(groupId);
      const mine = [...group.members.values()].filter(({ request }) => request.client === this.#client);
      for (const { memberId } of mine) {
        if (this.memberId === null || memberId === this.memberId) group.leave(memberId);
      }
      link.answer(process, resolve);
    });
    await promise;
    link.time.cancel(timer);
  }

  #request(memberId: string | null): Omit<JoinRequest, "onRefused" | "onLeads" | "onSynced"> {
    const { topics, coPartitionedTopics = [], sessionTimeoutMs, rebalanceTimeoutMs } = this.#options;
    const owned = { ...this.#ownership, twins: coPartitionedTopics };
    return { client: this.#client, memberId, topics, owned, sessionTimeoutMs, rebalanceTimeoutMs };
  }

  #newExchange(noticesLoss: boolean): Exchange {
    this.cancel();
    const attempt = this.#attempt;
    const { process } = this.#client;
    const lose = (): void => {
      if (attempt === this.#attempt && noticesLoss) this.hasLost = true;
    };
    const inTime = (run: () => void) => (): void => {
      if (attempt === this.#attempt) run();
    };
    return { lose, answer: (run) => this.#brokers.link.answer(process, inTime(run), lose) };
  }

  #sendRequest({ lose, answer }: Exchange, request: JoinRequest): void {
    const { link, topics, coordinator } = this.#brokers;
    const { process, groupId } = this.#client;
    const arrive = (): void => {
      if (coordinator.isAway) return lose();
      const missing = request.topics.filter((topic) => !topics.has(topic));
      if (missing.length > 0 || !this.#hasArrived) {
        answer(() => {
          this.#hasArrived = true;
          this.#handlers.onArrived(missing);
        });
      }
      if (missing.length < request.topics.length) coordinator.group(groupId).join(request);
    };
    link.send(process, arrive, lose);
  }

  #refused(error: GroupError, memberId: string | null): void {
    this.memberId = error === "UNKNOWN_MEMBER_ID" ? null : (memberId ?? this.memberId);
    this.send();
  }

  /** This member leads the generation, so it assigns the partitions of all members. */
  #deal({ lose }: Exchange, { memberId, generation, members }: JoinAnswer): void {
    const { link, topics, coordinator } = this.#brokers;
    this.memberId = memberId;
    const names = new Set(members.flatMap((member) => member.topics));
    const counts = new Map([...names].map((topic) => [topic, topics.partitions(topic).length]));
    const claims = members.map(({ owned, ...member }) => ({
      ...member,
      owned: new Map(Object.entries(owned.partitions)),
      generation: owned.generation,
      coPartitionedTopics: owned.twins ?? [],
    }));
    const dealt = new Map(
      [...assignSticky(claims, counts, this.#options.topicRoles)].map(([member, partitions]) => [
        member,
        Object.fromEntries(partitions),
      ]),
    );
    const { process, groupId } = this.#client;
    const arrive = (): void => {
      if (coordinator.isAway) lose();
      else coordinator.group(groupId).sync(memberId, generation, dealt);
    };
    link.send(process, arrive, lose);
  }

  #joined({ lose, answer }: Exchange, membership: Membership, dealt: TopicPartitions): void {
    this.memberId = membership.memberId;
    this.#ownership = { generation: membership.generation, partitions: dealt };
    const describe = (): void => {
      if (this.#brokers.coordinator.isAway) return lose();
      const partitions = this.#describe(dealt);
      const leftOut = this.#leaderless(dealt);
      answer(() => {
        this.#leftOut = leftOut;
        this.#handlers.onAssigned({ ...membership, partitions });
      });
    };
    this.#brokers.link.send(this.#client.process, describe, lose);
  }

  #leaderless(dealt: TopicPartitions): PartitionLog[] {
    const { topics } = this.#brokers;
    const logs = Object.entries(dealt).flatMap(([topic, partitions]) =>
      partitions.map((partition) => topics.partition(topic, partition)),
    );
    return logs.filter((log) => log?.isLeaderless === true) as PartitionLog[];
  }

  #describe(dealt: TopicPartitions): AssignedPartition[] {
    const { coordinator, topics } = this.#brokers;
    const { offsets } = coordinator.group(this.#client.groupId);
    return Object.entries(dealt).flatMap(([topic, partitions]) =>
      partitions.flatMap((partition) => {
        const log = topics.partition(topic, partition);
        if (log?.isLeaderless === true) return [];
        const commit = offsets.get(`${topic}#${partition}`);
        const { position: committed = null, metadata = "" } = commit ?? {};
        return { topic, partition, committed, metadata, logStart: log?.start ?? 0, logEnd: log?.end ?? 0 };
      }),
    );
  }
}
