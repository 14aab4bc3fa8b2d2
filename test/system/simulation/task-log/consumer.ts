/**
 * One member of a simulated group. It behaves like the real consumer in `src/backends/task-log/kafka`, and delivers nothing from
 * `onRevoke` until the next `onAssign` has ended.
 */
import { describeError, toError, VouchError } from "../../../../src/util/errors.ts";
import { classifyCommitError } from "../../../../src/backends/task-log/kafka/client/kafka-errors.ts";
import { PartitionPositions, type ReadPosition } from "../../../../src/backends/task-log/partition-positions.ts";
import type {
  Assignment,
  CommitOutcome,
  ConsumerHandlers,
  ConsumerOptions,
  KnownLog,
  PartitionCommit,
  PartitionPosition,
  PartitionProblem,
  TaskConsumer,
} from "../../../../src/backends/task-log/task-log.ts";
import { QUICK_HEARTBEAT_MS, REBALANCE_EXPECTED_MS } from "../../../../src/backends/task-log/task-log.ts";
import type { Random } from "../random.ts";
import type { SimulatedProcess } from "../virtual-time.ts";
import type { Brokers } from "./brokers.ts";
import type { GroupClient } from "./group-coordinator.ts";
import { FetchLoop } from "./fetch-loop.ts";
import type { GroupError } from "./group.ts";
import { GroupJoin, type Membership } from "./group-join.ts";
import { HandOver } from "./hand-over.ts";
import { Channel } from "./link.ts";

type Phase = "new" | "revoking" | "joining" | "assigning" | "reading" | "ended";

export class SimulatedConsumer implements TaskConsumer, GroupClient {
  readonly process: SimulatedProcess;
  readonly groupId: string;
  readonly #heartbeatMs: number;
  readonly #replacesPredecessor: boolean;
  #expectsRebalanceUntil = 0;
  readonly #brokers: Brokers;
  readonly #random: Random;
  readonly #onEnded: () => void;
  readonly #positions = new PartitionPositions();
  readonly #loops: readonly FetchLoop[];
  readonly #handOver: HandOver;
  readonly #commits = new Channel();
  readonly #group: GroupJoin;
  readonly #underWay = Promise.withResolvers<void>();
  #phase: Phase = "new";
  #handlers: ConsumerHandlers | null = null;
  #membership: Membership | null = null;
  /** With `lostRevocation`: the client's newest membership, while the user of this consumer still has the old one. */
  #hidden: Membership | null = null;
  #joinedAs: string | null = null;
  #revoked = false;
  #revoking: Promise<void> | null = null;
  #assigning: Promise<unknown> | null = null;
  #stopping: Promise<void> | null = null;
  #lateChanges: (() => void)[] | null = null;
  #missing: readonly string[] = [];
  #detach: () => void = () => undefined;

  constructor(process: SimulatedProcess, brokers: Brokers, options: ConsumerOptions, onEnded: () => void) {
    this.process = process;
    this.groupId = options.groupId;
    this.#heartbeatMs = options.heartbeatIntervalMs;
    this.#replacesPredecessor = options.replacesPredecessor === true;
    this.#brokers = brokers;
    this.#random = brokers.random.split(`consumer ${process.name} ${process.pid} ${brokers.consumers++}`);
    this.#onEnded = onEnded;
    this.#handOver = new HandOver(process, brokers, this.#random, {
      onBatch: (batch) => this.#callNow(() => this.#handlers?.onBatch(batch)),
      onDrained: () => this.#kick(),
    });
    this.#group = new GroupJoin(this, brokers, options, {
      onArrived: (missing) => this.#onArrived(missing),
      onAssigned: (assignment) => void this.#assign(assignment),
      onHidden: (membership) => {
        if (this.#phase === "reading") this.#hidden = membership;
      },
    });
    const { link, topics } = brokers;
    const { maxWaitMs, maxBytesPerPartition } = options;
    this.#loops = Array.from({ length: link.settings.brokers }, (_, broker) => {
      return new FetchLoop({
        process,
        link,
        random: this.#random,
        topics,
        broker,
        positions: this.#positions,
        maxWaitMs,
        maxBytesPerPartition,
        isOpen: () => this.#phase === "reading" && !this.#handOver.isFull,
        generation: () => this.#membership?.generation ?? -1,
        onBatch: (batch) => this.#handOver.add(batch),
        onProblem: (...problem) => this.#onProblem(...problem),
      });
    });
  }

  start(handlers: ConsumerHandlers): Promise<void> {
    if (this.#handlers !== null || this.#stopping !== null)
      return Promise.reject(new VouchError("closed", "a consumer starts only once"));
    this.#handlers = handlers;
    this.#detach = this.#brokers.coordinator.attach(this);
    if (this.#replacesPredecessor) this.#removePredecessor();
    void this.#join();
    return this.#underWay.promise;
  }

  /** Like the real consumer, this one tries once. */
  #removePredecessor(): void {
    const { link, coordinator } = this.#brokers;
    link.send(this.process, () => {
      if (coordinator.isAway) return;
      const group = coordinator.group(this.groupId);
      for (const { memberId, request } of group.members.values()) {
        const { process } = request.client;
        if (process.name === this.process.name && process.pid < this.process.pid) group.evict(memberId);
      }
    });
  }

  subscribe(): void {
    throw new Error("a simulated consumer reads the same topics for all its life");
  }

  expectRebalance(): void {
    this.#expectsRebalanceUntil = this.#brokers.link.time.now + REBALANCE_EXPECTED_MS;
    this.#brokers.coordinator.beatSooner(this);
  }

  get heartbeatIntervalMs(): number {
    return this.#brokers.link.time.now < this.#expectsRebalanceUntil ? QUICK_HEARTBEAT_MS : this.#heartbeatMs;
  }

  /** Like the real consumer, this one notices the loss of its member id before a join, and after one. */
  #noteMemberId(): void {
    const isLost = this.#joinedAs !== null && this.#joinedAs !== this.#group.memberId;
    this.#joinedAs = this.#group.memberId;
    if (isLost) this.#callNow(() => this.#handlers?.onMembershipLost?.());
  }

  get beatsAs(): Membership | null {
    if (this.#phase !== "reading") return null;
    return this.#isDeaf ? (this.#hidden ?? this.#membership) : this.#membership;
  }

  get hasLost(): boolean {
    if (this.#group.hasLost || this.#missing.some((topic) => this.#brokers.topics.has(topic))) return true;
    return this.#phase === "reading" && (this.#group.hasMore || this.#loops.some(({ state }) => state === "lost"));
  }

  get #isDeaf(): boolean {
    return this.#brokers.lostRevocation.has(this.process.name);
  }

  onHeartbeat(memberId: string, error: GroupError): void {
    const beat = this.beatsAs;
    if (beat === null || beat.memberId !== memberId) return;
    if (this.#isDeaf) {
      if (error !== "REBALANCE_IN_PROGRESS" || this.#random.chance(0.5)) this.#group.sendHidden(memberId);
      return;
    }
    if (error === "UNKNOWN_MEMBER_ID") this.#group.memberId = null;
    void this.#join();
  }

  onReachable(): void {
    if (this.#phase === "reading") for (const loop of this.#loops) loop.retry();
    const appeared = this.#missing.some((topic) => this.#brokers.topics.has(topic));
    if (appeared) this.#missing = this.#missing.filter((topic) => !this.#brokers.topics.has(topic));
    const hasMore = this.#phase === "reading" && this.#group.hasMore;
    if (!this.#group.hasLost && !appeared && !hasMore) return;
    if (this.#phase === "joining") this.#group.send();
    else void this.#join();
  }

  onUnreachable(): void {
    if (this.#phase === "ended") return;
    this.#warn("no broker answers");
    if (this.#phase === "reading") void this.#join();
  }

  async #join(): Promise<void> {
    if (this.#phase === "revoking" || this.#phase === "joining" || this.#phase === "ended") return;
    if (this.#phase === "assigning") return; // a heartbeat after `onAssign` will report the rebalance again
    this.#closeGate("revoking");
    this.#noteMemberId();
    if (!(await this.#call(() => this.#revoke()))) return;
    if (!this.#is("revoking")) return; // the consumer was stopped during `onRevoke`
    this.#phase = "joining";
    this.#group.send();
  }

  #is(phase: Phase): boolean {
    return this.#phase === phase;
  }

  #closeGate(phase: Phase): void {
    this.#phase = phase;
    this.#group.cancel();
    this.#hidden = null;
    this.#positions.clear();
    this.#handOver.close();
    for (const loop of this.#loops) loop.reset();
  }

  #onArrived(missing: readonly string[]): void {
    this.#underWay.resolve();
    for (const topic of missing) {
      if (this.#missing.includes(topic)) continue;
      this.#callNow(() => this.#handlers?.onProblem(topic, -1, "missing-topic"));
      this.#warn(`topic ${topic} does not exist`);
    }
    this.#missing = missing;
  }

  async #assign(assignment: Assignment): Promise<void> {
    const handlers = this.#handlers;
    if (this.#phase !== "joining" || handlers === null) return;
    this.#noteMemberId();
    this.#phase = "assigning";
    this.#membership = assignment;
    this.#revoked = false;
    this.#lateChanges = [];
    const done = await this.#call(async () => {
      const assigning = handlers.onAssign(assignment);
      this.#assigning = assigning;
      const positions = await assigning.finally(() => (this.#assigning = null));
      if (this.#is("assigning")) this.#open(assignment, positions);
    });
    this.#lateChanges = null;
    if (done && this.#is("reading")) this.#kick();
  }

  #open(assignment: Assignment, positions: readonly PartitionPosition[]): void {
    this.#positions.replace(assignment, positions);
    for (const change of this.#lateChanges ?? []) change();
    this.#lateChanges = null;
    this.#phase = "reading";
    this.#handOver.open();
  }

  pause(topic: string, partition: number): void {
    this.#change(() => this.#positions.setPaused(topic, partition, true));
  }

  resume(topic: string, partition: number): void {
    this.#change(() => {
      this.#positions.setPaused(topic, partition, false);
      this.#kick();
    });
  }

  seek(topic: string, partition: number, position: number, known?: KnownLog): void {
    this.#change(() => {
      this.#positions.seek(topic, partition, position, known);
      this.#kick();
    });
  }

  #change(change: () => void): void {
    if (this.#lateChanges === null) change();
    else this.#lateChanges.push(change);
  }

  #kick(): void {
    for (const loop of this.#loops) loop.kick();
  }

  #onProblem(read: ReadPosition, problem: PartitionProblem, message: string, logStart?: number): void {
    this.#handOver.flush();
    if (message !== "") this.#warn(message);
    this.#callNow(() => this.#handlers?.onProblem(read.topic, read.partition, problem, "", logStart));
  }

  commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    const membership = this.#membership;
    const refused = (reason: string): Promise<CommitOutcome> => Promise.resolve({ outcome: "refused", reason });
    if (membership === null) return refused("this consumer is in no group generation");
    if (membership.generation !== generation && !this.#brokers.acceptsStaleCommits)
      return refused(`group generation ${generation} is over, now is ${membership.generation}`);
    if (commits.length === 0) return Promise.resolve({ outcome: "committed" });
    const invalid = commits.find(({ position }) => !Number.isSafeInteger(position) || position < 0);
    if (invalid !== undefined)
      return Promise.resolve({ outcome: "fatal", reason: `${invalid.position} is not a valid offset to commit` });

    const { link } = this.#brokers;
    const { promise, resolve } = Promise.withResolvers<CommitOutcome>();
    const { commitTimeoutMs } = link.settings;
    const reason = `no answer within ${commitTimeoutMs} ms`;
    const timer = link.time.after(commitTimeoutMs, () => resolve({ outcome: "unknown", reason }), this.process);
    const settle = (error: string | null): void => {
      link.time.cancel(timer);
      const outcome: CommitOutcome =
        error === null
          ? { outcome: "committed" }
          : classifyCommitError(Object.assign(new Error(error), { type: error }));
      resolve(outcome);
      // With `lostRevocation` only this refusal tells the client that there was a rebalance.
      if (outcome.outcome !== "refused" || !this.#isDeaf) return;
      if (error === "UNKNOWN_MEMBER_ID") this.#group.memberId = null;
      void this.#join();
    };
    const arrive = (): void => {
      const answer = this.#brokers.commit(this, membership.memberId, generation, commits);
      if (answer.isAnswered) link.answer(this.process, () => settle(answer.error), undefined, answer.lateMs);
    };
    link.requests.commit++;
    link.send(this.process, arrive, undefined, this.#commits);
    return promise;
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const wasRunning = this.#phase !== "new" && this.#phase !== "ended";
    this.#closeGate("ended");
    if (wasRunning) {
      // `onRevoke` must not begin before a running `onAssign` has ended.
      await Promise.allSettled([this.#assigning]);
      await Promise.allSettled([this.#revoke()]);
      await this.#leave();
    }
    this.#underWay.resolve();
    this.#onEnded();
  }

  async #leave(): Promise<void> {
    this.#membership = null;
    await this.#group.leave();
    this.#detach();
  }

  /** Calls `onRevoke` once for each assignment, and once before the first. */
  #revoke(): Promise<void> {
    if (this.#revoked || this.#handlers === null) return Promise.resolve();
    this.#revoking ??= this.#handlers
      .onRevoke()
      .then(() => {
        this.#revoked = true;
      })
      .finally(() => {
        this.#revoking = null;
      });
    return this.#revoking;
  }

  async #call(handler: () => Promise<void>): Promise<boolean> {
    try {
      await handler();
      return true;
    } catch (error) {
      await this.#fail(error);
      return false;
    }
  }

  #callNow(handler: () => void): void {
    try {
      handler();
    } catch (error) {
      void this.#fail(error);
    }
  }

  async #fail(thrown: unknown): Promise<void> {
    if (this.#phase === "ended") return;
    this.#closeGate("ended");
    await Promise.allSettled([this.#revoke()]);
    await this.#leave();
    this.#underWay.resolve();
    this.#onEnded();
    const message = `the consumer of group ${this.groupId} ended: a handler failed: ${describeError(thrown)}`;
    this.#handlers?.onFatal(new VouchError("task-log", message, { cause: toError(thrown) }));
  }

  #warn(message: string): void {
    if (this.#stopping === null) this.#callNow(() => this.#handlers?.onWarning(`simulated Kafka: ${message}`));
  }
}
