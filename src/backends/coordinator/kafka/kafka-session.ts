/**
 * Keeps a node registered in the coordinator's topic, and reports the members and the leader as `CoordinatorEvent`s.
 * `SessionCoordinator` uses it as its `CellSession`.
 *
 * Example, with a session time of 6 s: the last step that came back was sent at 10 s. The beat of 11 s does not come
 * back, so at 13 s the session is "suspended", and at 14 s it is "lost". The node then writes "join" until one comes
 * back, which ends its old session and its leadership. No other node expires that session before 16 s (`expiry.ts`).
 *
 * Only a running process expires sessions. After all nodes were killed, the log still has them as members, and one as
 * the leader. So the first "connected" waits until each session that this node has found is renewed or over, or until a
 * node that has started beats. All nodes beat when they see a "join", so in a living cell that takes one round trip.
 *
 * Invariants:
 * - The deadline moves only when a step of the present session has come back before the old deadline.
 * - A node creates a cell only at its start, and only if `beforeCreate` agrees.
 */
import { VouchError, describeError } from "../../../util/errors.ts";
import { endsWithin, WakeUp } from "../../../util/waiting.ts";
import type { CellView, MemberInfo, Predecessor } from "../coordinator.ts";
import { CELL_RECORDS } from "../record-store.ts";
import { encodeRecord } from "../records.ts";
import { mayReplace, predecessorLeasesMs, quarantineDelayMs } from "../replacement.ts";
import type { CellSession } from "../session-coordinator.ts";
import type { SessionEventEmitter } from "../session-event-emitter.ts";
import { BEATS_PER_SESSION, CellLog, type CellLogOptions, ignoreVouchError } from "./cell-log.ts";
import { refuseOtherCell } from "./cell-topic.ts";
import { KafkaCell, KafkaRecords, viewOf } from "./kafka-cell.ts";
import { type Outcome, sessionOf, versionOf } from "./state.ts";
import type { Request, Step } from "./steps.ts";

export interface KafkaSessionOptions extends CellLogOptions {
  /**
   * The node promises to stop leading once `epochConfirmedAgoMs` exceeds this (R17). Without this option, it is not
   * replaceable as a leader, and replaces no other.
   */
  readonly leaseMs?: number | undefined;
  /**
   * Called if the topic has no cell, before the node creates one. To refuse, it throws a VouchError that is not
   * retriable. Nothing outside of Kafka remembers a cell, so this must look for other traces of one.
   */
  readonly beforeCreate?: (() => Promise<void>) | undefined;
}

const WATCHED = CELL_RECORDS.filter(({ isWatched }) => isWatched);
const SLOW_BROKER_ADVICE =
  "Kafka has not confirmed this node's session in time. If the brokers are often slow, and the node has enough CPU, " +
  "raise --lease-ms and --session-ms: see docs/operate/sizing.md#slow-brokers";

interface OwnSession {
  readonly joinedAt: number;
  readonly cell: KafkaCell;
  /** When the newest step was sent that has come back. */
  renewedAtMs: number;
  isResponding: boolean;
  /** The last state that was emitted for this session. */
  announced: "connected" | "suspended" | null;
}

export class KafkaSession implements CellSession {
  readonly #options: KafkaSessionOptions;
  readonly #self: MemberInfo;
  readonly #predecessor: Predecessor | null;
  /** Each lease that the predecessor granted is over by this time. */
  readonly #leasesEndAtMs: number;
  readonly #beatMs: number;
  readonly #events: SessionEventEmitter;
  readonly #log: CellLog;
  readonly #wakeUp = new WakeUp();
  readonly #watchers = new Set<() => void>();
  #session: OwnSession | null = null;
  /** Until when this node may rely on its session; 0 before the first one and after `close`. */
  #deadlineMs = 0;
  #isPrepared = false;
  #hasSentJoin = false;
  #hasStarted = false;
  #hasFailed = false;
  /** The offsets of the last "beat" and "join" of other nodes. A join counts as answered once this node has beaten. */
  #others = { beatAt: -1, joinAt: -1, answeredAt: -1 };
  /** The sum of the versions of all watched records. */
  #watchedVersion = 0;
  /** The text of this node's record as it should be. */
  #member: string;
  #isUpdating = false;
  #longestLeaderSessionMs = 0;

  constructor(
    options: KafkaSessionOptions,
    self: MemberInfo,
    events: SessionEventEmitter,
    predecessor: Predecessor | null,
  ) {
    this.#options = options;
    this.#self = self;
    this.#member = encodeRecord(self);
    this.#predecessor = predecessor;
    this.#beatMs = options.sessionMs / BEATS_PER_SESSION;
    this.#events = events;
    this.#log = new CellLog(options, {
      onWarning: (message) => this.warn(message),
      onStep: (step, outcome, offset) => this.#onStep(step, outcome, offset),
      onRenewed: (sentAtMs) => this.#onRenewed(sentAtMs),
      onTimeout: (sentAtMs) => this.#onTimeout(sentAtMs),
      onProgress: () => this.#onProgress(),
      onFailed: (error) => this.#fail(error),
    });
    this.#leasesEndAtMs = this.#nowMs() + predecessorLeasesMs(predecessor);
    void this.#run();
  }

  get clusterUuid(): string | null {
    return this.#log.state.uuid;
  }

  remainingMs(): number {
    return this.#deadlineMs - this.#nowMs();
  }

  quarantineDelayMs(): number {
    const { sessionMs, leaseMs = 0 } = this.#options;
    return quarantineDelayMs(Math.max(this.#longestLeaderSessionMs, sessionMs), leaseMs);
  }

  sessionId(): string | null {
    const session = this.#liveSession();
    return session === null || session.announced === null ? null : session.cell.session;
  }

  cell(): KafkaCell | null {
    const session = this.#liveSession();
    return session?.announced === "connected" ? session.cell : null;
  }

  /** Also works without a session, and is never older than what this node has seen. null while it reads no log. */
  observe(): Promise<CellView> | null {
    return this.#isPrepared && !this.#isOver ? new KafkaRecords(this.#log).observe() : null;
  }

  suspect(epoch: number | null): void {
    this.#member = encodeRecord(epoch === null ? this.#self : { ...this.#self, suspects: epoch });
    this.#updateMember();
  }

  warn(message: string): void {
    this.#events.warnUnlessRepeated(message, this.#nowMs());
  }

  async close(): Promise<void> {
    const mayBeRegistered = this.#hasSentJoin && !this.#events.isClosed;
    this.#events.close();
    this.#session = null;
    this.#deadlineMs = 0;
    this.#wakeUp.wake();
    // If this does not land, the session expires, as after a crash.
    if (mayBeRegistered) await endsWithin(this.#log.submit({ type: "leave" }), this.#beatMs);
    await this.#log.close();
  }

  #nowMs(): number {
    return this.#log.machine.nowMs();
  }

  get #isOver(): boolean {
    return this.#events.isClosed || this.#hasFailed;
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      try {
        if (!this.#isPrepared) await this.#prepare();
        this.#isPrepared = true;
        const session = this.#liveSession();
        if (session !== null) await this.#wakeUp.wait(Math.ceil(this.#trustedUntilMs(session) - this.#nowMs()));
        else if (!this.#isOver) await this.#join();
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        if (this.#isOver) return;
        if (!error.retriable && !this.#hasStarted) return this.#fail(error);
        this.warn(describeError(error));
        // While Kafka is silent, the wait for the response was the pause.
        await this.#wakeUp.wait(error.retriable && this.#isPrepared ? this.#beatMs / 10 : this.#beatMs);
      }
    }
  }

  async #prepare(): Promise<void> {
    const log = this.#log;
    await log.open();
    if (log.state.uuid === null) await this.#create();
    refuseOtherCell(this.#options, log.state.cell);
    // The state that was loaded can be from a broker that is cut off, and `#join` must know whether the predecessor leads.
    await log.submit({ type: "read" });
    log.keepAlive(() => this.#beat());
  }

  async #create(): Promise<void> {
    const { beforeCreate, cell } = this.#options;
    try {
      await beforeCreate?.();
    } catch (error) {
      // Another node may have created the cell meanwhile, and have left the traces that were found.
      await this.#log.catchUp();
      if (this.#log.state.uuid === null) throw error;
      return;
    }
    await this.#log.submit({ type: "create", cell, uuid: this.#log.machine.drawUuid(), epoch: 0 });
  }

  #beat(): Request {
    return { type: this.#hasStarted && this.#session !== null ? "beat" : "read" };
  }

  /** Tries once to begin a session, or waits a little while another one holds the node id. */
  async #join(): Promise<void> {
    const log = this.#log;
    const { nodeId, bootId } = this.#self;
    const { sessionMs, leaseMs = 0 } = this.#options;
    const holder = log.state.sessions.find((each) => each.nodeId === nodeId && each.writer !== log.writer);
    if (holder !== undefined && holder.bootId !== this.#predecessor?.bootId) {
      this.#events.warnIdIsTaken(this.#nowMs());
      await this.#wakeUp.wait(this.#beatMs);
      return;
    }
    // The leader's record must not vanish while its leases run: a pause assumes that no task can start in a cell
    // without a leader (R25). Usually another node has replaced the predecessor already.
    const leasesLeftMs = Math.ceil(this.#leasesEndAtMs - this.#nowMs());
    if (holder !== undefined && holder.writer === log.state.leader?.writer && leasesLeftMs > 0) {
      await this.#wakeUp.wait(leasesLeftMs);
      return;
    }
    const renewedAtMs = this.#nowMs();
    this.#hasSentJoin = true;
    const request = { nodeId, bootId, sessionMs, member: this.#member, replaces: holder?.writer };
    const { value: joinedAt } = await log.submit({ type: "join", ...request });
    if (joinedAt === undefined || this.#isOver) return;
    const cell: KafkaCell = new KafkaCell(log, {
      session: String(joinedAt),
      sessionMs,
      leaseMs,
      isLive: () => this.#liveSession()?.cell === cell,
      watch: (onChange) => this.#watchers.add(onChange),
    });
    this.#session = { joinedAt, cell, renewedAtMs, isResponding: true, announced: null };
    this.#events.registered();
    this.#onProgress();
  }

  /** Shorter than the session, so that this node stops leading before another node can take over. */
  #trustedUntilMs({ renewedAtMs }: OwnSession): number {
    return renewedAtMs + (this.#options.sessionMs * 2) / 3;
  }

  /** Checks the deadline itself, because a timer is late after this process has stood still. */
  #liveSession(): OwnSession | null {
    if (this.#session !== null && this.#nowMs() >= this.#trustedUntilMs(this.#session)) this.#lose();
    return this.#session;
  }

  #lose(): void {
    const announced = this.#session?.announced ?? null;
    this.#session = null;
    this.#deadlineMs = Math.min(this.#deadlineMs, this.#nowMs());
    this.#wakeUp.wake();
    if (announced === "connected") this.#events.emitSessionState("suspended");
    if (announced !== null) this.#events.emitSessionState("lost");
  }

  #fail(error: VouchError): void {
    if (this.#isOver) return;
    this.#hasFailed = true;
    this.#lose();
    if (this.#hasStarted) this.#events.emit({ type: "failed", message: error.message });
    else this.#events.started.reject(error);
  }

  #onStep({ type, writer }: Step, { result }: Outcome, offset: number): void {
    if (result !== "applied" || writer === this.#log.writer) return;
    if (type === "beat") this.#others.beatAt = offset;
    if (type === "join") this.#others.joinAt = offset;
  }

  #onRenewed(sentAtMs: number): void {
    const session = this.#liveSession();
    if (session === null) return;
    session.renewedAtMs = Math.max(session.renewedAtMs, sentAtMs);
    session.isResponding = true;
  }

  #onTimeout(sentAtMs: number): void {
    const session = this.#liveSession();
    if (session === null || sentAtMs < session.renewedAtMs) return;
    session.isResponding = false;
    if (session.announced !== "connected") return;
    session.announced = "suspended";
    this.#events.emitSessionState("suspended");
    this.warn(SLOW_BROKER_ADVICE);
  }

  #onProgress(): void {
    const { state, writer } = this.#log;
    const session = this.#liveSession();
    if (session === null) return this.#wakeUp.wake();
    if (sessionOf(state, writer)?.joinedAt !== session.joinedAt) return this.#lose();
    const { joinAt, answeredAt } = this.#others;
    if (joinAt > Math.max(answeredAt, session.joinedAt)) {
      this.#others.answeredAt = joinAt;
      this.#log.post(this.#beat());
    }
    this.#updateMember();
    if (!this.#hasStarted && !this.#knowsWhoLives(session)) return;
    this.#deadlineMs = this.#trustedUntilMs(session);
    if (session.isResponding) this.#report(session);
  }

  #knowsWhoLives({ joinedAt }: OwnSession): boolean {
    return this.#others.beatAt > joinedAt || this.#log.state.sessions.every(({ lastOffset }) => lastOffset >= joinedAt);
  }

  #report(session: OwnSession): void {
    const { state } = this.#log;
    if (session.announced !== "connected") {
      session.announced = "connected";
      this.#hasStarted = true;
      this.#events.emitSessionState("connected");
      this.#events.started.resolve();
    }
    const { members, leader } = viewOf(state);
    if (members.length < state.sessions.length) this.warn("a member's record is unreadable, and is ignored");
    const isReplaceable = state.leader !== null && mayReplace(state.leader, this.#options.leaseMs ?? 0);
    const leaderSession = state.leader && sessionOf(state, state.leader.writer);
    this.#longestLeaderSessionMs = Math.max(this.#longestLeaderSessionMs, leaderSession?.sessionMs ?? 0);
    this.#events.emitIfChanged({ type: "members", members });
    this.#events.emitIfChanged({ type: "leader", leader, ...(isReplaceable && { isReplaceable }) });
    const version = WATCHED.reduce((sum, { name }) => sum + versionOf(state, name), 0);
    if (version === this.#watchedVersion) return;
    this.#watchedVersion = version;
    for (const onChange of this.#watchers) onChange();
  }

  /** Writes this node's record if the log has another. After a failure, the next progress tries again. */
  #updateMember(): void {
    const stored = sessionOf(this.#log.state, this.#log.writer)?.member ?? this.#member;
    if (stored === this.#member || this.#isUpdating || this.#session === null) return;
    this.#isUpdating = true;
    this.#log.submit({ type: "update", member: this.#member }).then(
      () => {
        this.#isUpdating = false;
        this.#updateMember();
      },
      (error: unknown) => {
        this.#isUpdating = false;
        ignoreVouchError(error);
      },
    );
  }
}
