/**
 * `TaskConsumer` on the embedded task log: one member of a consumer group. For each group generation it runs
 * `onRevoke`, joins the group, runs `onAssign`, and then reads. Commits made during `onRevoke` still count for the old
 * generation. Other processes cannot notify it, so it polls the files for new records and rebalances.
 */

import { describeError, toError, VouchError } from "../../../util/errors.ts";
import type {
  CommitOutcome,
  ConsumerHandlers,
  ConsumerOptions,
  KnownLog,
  PartitionCommit,
  TaskConsumer,
} from "../task-log.ts";
import type { GroupFacts, GroupStore, Membership, MemberView } from "./group-store.ts";
import { limits } from "./limits.ts";
import { PartitionFetcher } from "./partition-fetcher.ts";
import type { RecordStore } from "./record-store.ts";
import { WakeUp } from "../../../util/waiting.ts";

export interface Stores {
  readonly records: RecordStore;
  readonly groups: GroupStore;
}

type AssignedView = Extract<MemberView, { state: "member" }>;

export class EmbeddedConsumer implements TaskConsumer {
  missingTopics: ReadonlySet<string> = new Set();
  readonly #open: () => Promise<Stores>;
  readonly #options: ConsumerOptions;
  #member: Membership;
  /** True if `subscribe` has changed the topics since the last join. */
  #subscriptionChanged = false;
  readonly #wakeUp = new WakeUp();
  readonly #heartbeatWakeUp = new WakeUp();
  readonly #onEnded: () => void;
  #handlers: ConsumerHandlers | null = null;
  #reader: PartitionFetcher | null = null;
  #running: Promise<void> | null = null;
  #stopping = false;
  #left = false;
  #revoked = false;
  #generation = 0;
  #fatal: Error | null = null;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(open: () => Promise<Stores>, options: ConsumerOptions, onEnded: () => void) {
    this.#open = open;
    this.#options = options;
    this.#onEnded = onEnded;
    this.#member = {
      groupId: options.groupId,
      memberId: `embedded-${crypto.randomUUID()}`,
      topics: [...new Set(options.topics)].sort(),
      coPartitionedTopics: options.coPartitionedTopics ?? [],
      sessionTimeoutMs: options.sessionTimeoutMs,
      rebalanceTimeoutMs: options.rebalanceTimeoutMs,
    };
  }

  async start(handlers: ConsumerHandlers): Promise<void> {
    if (this.#running !== null || this.#stopping) throw new VouchError("closed", "a consumer starts only once");
    this.#handlers = handlers;
    this.#reader = new PartitionFetcher(this.#options, handlers);
    this.#running = this.#run(handlers, this.#reader);
  }

  async commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    const invalid = commits.map(validateCommit).find((reason) => reason !== null);
    if (invalid !== undefined && invalid !== null) return { outcome: "fatal", reason: invalid };
    if (this.#left) return { outcome: "refused", reason: "this consumer has left the group" };
    if (generation !== this.#generation) {
      return { outcome: "refused", reason: `group generation ${generation} is over, now is ${this.#generation}` };
    }
    try {
      const { records } = await this.#open();
      if (await records.commit(this.#options.groupId, generation, commits)) return { outcome: "committed" };
      return { outcome: "refused", reason: `group generation ${generation} is over` };
    } catch (thrown) {
      const fatal = thrown instanceof VouchError && thrown.code === "task-log";
      return { outcome: fatal ? "fatal" : "unknown", reason: describeError(thrown) };
    }
  }

  subscribe(topics: readonly string[]): void {
    this.#member = { ...this.#member, topics: [...new Set(topics)].sort() };
    this.#subscriptionChanged = true;
    this.wake();
  }

  pause(topic: string, partition: number): void {
    this.#reader?.positions.setPaused(topic, partition, true);
  }

  resume(topic: string, partition: number): void {
    this.#reader?.positions.setPaused(topic, partition, false);
    this.wake();
  }

  seek(topic: string, partition: number, position: number, known?: KnownLog): void {
    this.#reader?.positions.seek(topic, partition, position, known);
    this.wake();
  }

  /** Ends the pause between two polls. The task log calls this after each write of this process. */
  wake(): void {
    this.#reader?.recheck();
    this.#wakeUp.wake();
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    this.wake();
    await this.#running;
    if (this.#running === null) this.#onEnded();
  }

  async #run(handlers: ConsumerHandlers, reader: PartitionFetcher): Promise<void> {
    const heartbeats = this.#sendHeartbeats();
    while (!this.#stopping && this.#fatal === null)
      await this.#runGeneration(handlers, reader).catch((thrown: unknown) => this.#handleFailure(thrown));
    await this.#revoke(handlers, reader).catch((thrown: unknown) => this.#handleFailure(thrown));
    await this.#leave();
    this.#heartbeatWakeUp.wake();
    await heartbeats;
    this.#onEnded();
    if (this.#fatal !== null) handlers.onFatal(this.#fatal);
  }

  async #runGeneration(handlers: ConsumerHandlers, reader: PartitionFetcher): Promise<void> {
    await this.#revoke(handlers, reader);
    const stores = await this.#open();
    const view = await this.#join(stores);
    if (view === null) return;
    await this.#assign(stores, view, handlers, reader);
    await this.#read(stores, view.generation, reader);
  }

  async #revoke(handlers: ConsumerHandlers, reader: PartitionFetcher): Promise<void> {
    reader.positions.clear();
    if (this.#revoked) return;
    this.#revoked = true;
    const late = setTimeout(() => {
      handlers.onWarning(
        `onRevoke takes longer than ${this.#options.rebalanceTimeoutMs} ms: the group goes on without it`,
      );
    }, this.#options.rebalanceTimeoutMs);
    try {
      await handlers.onRevoke();
    } finally {
      clearTimeout(late);
    }
  }

  /** Returns null if this consumer is stopping, or if the group already prepares the next generation. */
  async #join({ groups, records }: Stores): Promise<AssignedView | null> {
    const { groupId, memberId } = this.#member;
    let idleMs: number = limits.pollMinMs;
    let seenVersion = -1;
    let view: MemberView = { state: "unknown" };
    this.#subscriptionChanged = false;
    while (!this.#stopping) {
      if (view.state === "unknown") await groups.join(this.#member, await this.#facts(records));
      const version = await groups.version();
      if (version !== seenVersion) view = await groups.view(groupId, memberId);
      seenVersion = version;
      if (view.state === "member") return view;
      if (view.state === "rejoin") return null;
      if (view.state === "unknown") continue;
      idleMs = (await this.#wakeUp.wait(idleMs)) ? limits.pollMinMs : this.#nextPollMs(idleMs);
    }
    return null;
  }

  async #assign(
    { records }: Stores,
    { generation, owned }: AssignedView,
    handlers: ConsumerHandlers,
    reader: PartitionFetcher,
  ): Promise<void> {
    const partitions = await records.beginGeneration(this.#options.groupId, generation, owned);
    this.#generation = generation;
    const { partitionCounts } = await records.groupFacts(this.#options.groupId);
    this.missingTopics = new Set(this.#member.topics.filter((topic) => !partitionCounts.has(topic)));
    for (const topic of this.missingTopics) {
      handlers.onProblem(topic, -1, "missing-topic");
      handlers.onWarning(`topic ${topic} does not exist: waiting for it`);
    }
    const assignment = { generation, memberId: this.#member.memberId, partitions };
    this.#revoked = false;
    reader.positions.expectAssignment();
    const positions = await handlers.onAssign(assignment);
    if (!this.#stopping) reader.begin(assignment, positions);
  }

  async #read({ groups, records }: Stores, generation: number, reader: PartitionFetcher): Promise<void> {
    let idleMs: number = limits.pollMinMs;
    let seenVersion = -1;
    while (!this.#stopping && !this.#subscriptionChanged) {
      const version = await groups.version();
      if (version !== seenVersion) {
        const view = await groups.view(this.#options.groupId, this.#member.memberId);
        if (view.state !== "member" || view.generation !== generation) return;
      }
      seenVersion = version;
      const delivered = await reader.round(records, () => this.#stopping);
      idleMs = delivered || (await this.#wakeUp.wait(idleMs)) ? limits.pollMinMs : this.#nextPollMs(idleMs);
    }
  }

  #nextPollMs(idleMs: number): number {
    return Math.max(limits.pollMinMs, Math.min(idleMs * 2, limits.pollMaxMs, this.#options.maxWaitMs));
  }

  async #sendHeartbeats(): Promise<void> {
    while (!this.#left) {
      try {
        const { groups, records } = await this.#open();
        await groups.heartbeat(this.#member, await this.#facts(records));
      } catch (thrown) {
        this.#warn(`no heartbeat could be written: ${describeError(thrown)}`);
      }
      if (!this.#left) await this.#heartbeatWakeUp.wait(this.#options.heartbeatIntervalMs);
    }
  }

  async #facts(records: RecordStore): Promise<GroupFacts> {
    const { groupId, topicRoles } = this.#options;
    return { ...(await records.groupFacts(groupId)), topicRoles };
  }

  async #leave(): Promise<void> {
    try {
      const { groups, records } = await this.#open();
      await groups.leave(this.#options.groupId, this.#member.memberId, await this.#facts(records));
    } catch (thrown) {
      this.#warn(`the group could not be left, the session will expire: ${describeError(thrown)}`);
    }
    this.#left = true;
  }

  /** An error in the caller's own code ends this consumer. Trying again would hide the error. */
  async #handleFailure(thrown: unknown): Promise<void> {
    if (this.#fatal !== null) return;
    if (!(thrown instanceof VouchError && thrown.retriable)) {
      this.#fatal = toError(thrown);
      return;
    }
    this.#warn(describeError(thrown));
    await this.#wakeUp.wait(this.#options.heartbeatIntervalMs);
  }

  #warn(message: string): void {
    if (performance.now() - this.#warnedAtMs < limits.warningIntervalMs) return;
    this.#warnedAtMs = performance.now();
    this.#handlers?.onWarning(message);
  }
}

function validateCommit(commit: PartitionCommit): string | null {
  const metadataBytes = Buffer.byteLength(commit.metadata);
  if (metadataBytes > limits.commitMetadataBytesMax) {
    return `commit metadata of ${metadataBytes} bytes is larger than the limit of ${limits.commitMetadataBytesMax}`;
  }
  if (!Number.isSafeInteger(commit.position) || commit.position < 0) {
    return `${commit.position} is not a valid offset to commit for ${commit.topic} partition ${commit.partition}`;
  }
  return null;
}
