/**
 * Keeps a node registered in ZooKeeper, and reports changes of the members and the leader as `CoordinatorEvent`s.
 * `SessionCoordinator` uses it as its `CellSession`. `ZooKeeperSession` below it keeps a connection alive.
 *
 * The problem: watches do not survive a connection here, an ephemeral record does not survive its session, and either
 * can end between any two requests. So after each new connection the node *arrives* (`#arrive`):
 * 1. It checks that the cell's UUID is the one that it knows, and creates the cell's records if it is the first node.
 * 2. It ends the session of its dead predecessor, and writes its own member record.
 * 3. It reads the members and the leader, with watches, and only then emits "connected".
 *
 * Each arrival has its own `ZooKeeperCell` object, and `#arrival` is the current one. Suppose that arrival A waits for
 * the list of members when the connection breaks, and arrival B then completes on a new connection. A must not report
 * anything, or retry. That is why `arrival` is compared with `#arrival` after the `await`s and in each callback.
 *
 * Invariants:
 * - "connected" is emitted only after the member record was written in the current session.
 * - Z10: each watch is set before or with the read of its record, so no change is missed. A watch that fires marks
 *   its record as stale, and `#refresh` reads until nothing is stale.
 * - If the cell's records have vanished, the node emits "failed" and never creates them again.
 */
import { formatAddress } from "../../../util/address.ts";
import { VouchError, describeError } from "../../../util/errors.ts";
import type { MemberInfo, MemberRecord, Predecessor, SessionTicket, Succession } from "../coordinator.ts";
import type { CellSession } from "../session-coordinator.ts";
import { predecessorLeasesMs, quarantineDelayMs } from "../replacement.ts";
import type { SessionEventEmitter } from "../session-event-emitter.ts";
import type { CellPaths } from "./connect-string.ts";
import { describeMove } from "./seal.ts";
import { RecordProtection } from "./security/protection.ts";
import { type SessionOptions, ZooKeeperSession } from "./session.ts";
import { type LeaderResult, type Watch, ZooKeeperCell } from "./zookeeper-cell.ts";
import { RECOVER_ADVICE } from "../recover-advice.ts";

export interface PresenceOptions {
  readonly session: SessionOptions;
  readonly paths: CellPaths;
  readonly self: MemberInfo;
  /**
   * How long a node may start handlers without hearing from its leader. It decides whether a leader whose session still
   * lives may be replaced. Without it, this node neither replaces a leader nor can be replaced.
   */
  readonly leaseMs?: number | undefined;
  /**
   * Passes sessions from one process of this node (the predecessor) to the next, so that a restart need not wait for
   * their expiry.
   */
  readonly succession?: Succession | undefined;
}

const PREDECESSOR_POLL_MS = 100;

export class ZooKeeperPresence implements CellSession {
  clusterUuid: string | null = null;
  readonly #options: PresenceOptions;
  readonly #session: ZooKeeperSession;
  readonly #events: SessionEventEmitter;
  readonly #protection: RecordProtection;
  /**
   * A lease is a leader's permission for a node to start tasks for a while. The predecessor died before this object was
   * made. So each lease that it granted is over by this time.
   */
  readonly #leasesEndAtMs: number;
  #highestEpoch = 0;
  #longestLeaderSessionMs = 0;
  /** The current arrival, running or complete; null without a connection. */
  #arrival: ZooKeeperCell | null = null;
  /** The last arrival that has completed. */
  #arrived: ZooKeeperCell | null = null;
  #phase: "away" | "connected" | "suspended" = "away"; // "away" before the first session and after "lost"
  #lostAtMs = 0;
  /** The epoch whose leader this node suspects to have failed, for its member record. */
  #suspects: number | null = null;
  /** What must be read again. `self` means that this node's record must be written again. */
  #stale = { members: false, leader: false, self: false };
  /** The arrival for which `#refresh` is running. */
  #refreshing: ZooKeeperCell | null = null;
  #retry: ReturnType<typeof setTimeout> | null = null;
  #warnedTimeoutMs = 0;

  constructor(options: PresenceOptions, events: SessionEventEmitter) {
    this.#options = options;
    this.#events = events;
    this.#protection = new RecordProtection(options.session, (message) => this.warn(message));
    const session = { ...options.session, aclOfNewRecords: () => this.#protection.aclOfNewRecords };
    this.#session = new ZooKeeperSession(session, {
      connected: (ticket) => this.#onConnected(ticket),
      suspended: () => this.#onSuspended(),
      lost: () => this.#onLost(),
      failed: (server, attempt, reason) => this.warn(failureText(server, attempt, reason)),
    });
    this.#leasesEndAtMs = this.#session.nowMs() + predecessorLeasesMs(options.succession?.predecessor ?? null);
  }

  /**
   * How long this node may still rely on its session; negative after that. This ends before ZooKeeper would expire the
   * session: see `Coordinator.remainingMs`.
   */
  remainingMs(): number {
    const untilMs = this.#phase === "away" ? this.#lostAtMs : this.#session.deadlineMs;
    return Math.max(untilMs, 0) - this.#session.nowMs();
  }

  quarantineDelayMs(): number {
    const sessionMs = Math.max(this.#longestLeaderSessionMs, this.#session.timeoutMs);
    return quarantineDelayMs(sessionMs, this.#options.leaseMs ?? 0);
  }

  cell(): ZooKeeperCell | null {
    this.#session.catchUp();
    return this.#phase === "connected" ? this.#arrival : null;
  }

  sessionId(): string | null {
    this.#session.catchUp();
    return this.#phase === "away" ? null : this.#session.sessionId;
  }

  suspect(epoch: number | null): void {
    if (epoch === this.#suspects) return;
    this.#suspects = epoch;
    // Without a connection, the next arrival writes the record.
    if (this.#arrival !== null) this.#onWatch(this.#arrival, "self");
  }

  #ownRecord(): MemberRecord {
    const { self } = this.#options;
    return this.#suspects === null ? self : { ...self, suspects: this.#suspects };
  }

  async close(): Promise<void> {
    this.#events.close();
    this.#arrival = null;
    this.#phase = "away";
    this.#lostAtMs = 0;
    if (this.#retry !== null) clearTimeout(this.#retry);
    await this.#session.close();
  }

  #onConnected(ticket: SessionTicket): void {
    const wantedMs = this.#options.session.sessionMs;
    if (ticket.timeoutMs !== wantedMs && ticket.timeoutMs !== this.#warnedTimeoutMs) {
      this.#warnedTimeoutMs = ticket.timeoutMs;
      this.warn(`ZooKeeper grants sessions of ${ticket.timeoutMs} ms; ${wantedMs} ms were asked for`);
    }
    this.#options.succession?.onSession(ticket);
    this.#startArrival(ticket.id);
  }

  #onSuspended(): void {
    this.#arrival = null;
    if (this.#phase !== "connected") return;
    this.#phase = "suspended";
    this.#events.emitSessionState("suspended");
  }

  #onLost(): void {
    this.#arrival = null;
    if (this.#phase === "away") return;
    this.#phase = "away";
    this.#lostAtMs = this.#session.nowMs();
    this.#events.emitSessionState("lost");
  }

  #startArrival(session: string): void {
    const arrival = new ZooKeeperCell(this.#session, session, this.#options.paths, this.#options.leaseMs);
    this.#arrival = arrival;
    void this.#arrive(arrival).catch((error: unknown) => this.#onFailure(arrival, error));
  }

  async #arrive(arrival: ZooKeeperCell): Promise<void> {
    // Compare the UUID before creating anything: a cell that lost its records must not look like a new one.
    if (this.clusterUuid !== null) {
      const found = await arrival.readUuid();
      if (arrival !== this.#arrival) return;
      if (found !== this.clusterUuid) return this.#fail(this.clusterUuid, found);
    }
    // A cell is "open" while its ACLs let anybody change its records. New records must then stay open too.
    await this.#protection.detectOpenCell(arrival);
    const uuid = await arrival.prepare();
    if (arrival !== this.#arrival) return;
    this.#takeUuid(uuid);
    const predecessor = this.#options.succession?.predecessor;
    if (predecessor) await this.#endSessionOf(predecessor, arrival);
    if (arrival !== this.#arrival) return;
    const outcome = await arrival.register(this.#ownRecord());
    if (arrival !== this.#arrival) return;
    if (outcome === "taken") {
      this.#events.warnIdIsTaken(this.#session.nowMs());
      this.#retryLater(arrival);
      return;
    }
    this.#events.registered();
    const members = await arrival.readMembers(this.#watch(arrival, "members"));
    const leader = await arrival.readLeader(this.#watch(arrival, "leader"));
    await this.#protection.apply(arrival, this.#options.self.nodeId, members);
    if (arrival !== this.#arrival) return;
    this.#phase = "connected";
    this.#events.emitSessionState("connected");
    this.#events.emitIfChanged({ type: "members", members });
    this.#reportLeader(leader);
    this.#events.started.resolve();
    this.#arrived = arrival;
    // Members or leader may have changed while they were read.
    if (this.#isStale()) void this.#refresh(arrival);
  }

  /**
   * Ends the session of this node's previous process, which is proven dead (rule R12). Otherwise that session would hold
   * the node id until it expires. Does nothing unless the predecessor still holds the member record.
   *
   * If the predecessor was the leader, its session also holds the leader's record. That record must not vanish while
   * its leases run, because a pause of a topic assumes that no task can start in a cell without a leader (R25). So this
   * waits until another node has replaced the record, which has usually happened already, or until the leases are over.
   * The reads cannot be stale: this node's session was created after the death, by a transaction of the quorum.
   */
  async #endSessionOf({ sessions }: Predecessor, cell: ZooKeeperCell): Promise<void> {
    const owner = await cell.readOwner(cell.paths.member(this.#options.self.nodeId));
    const ticket = sessions.find(({ id }) => id === owner);
    if (ticket === undefined) return;
    while (this.#session.nowMs() < this.#leasesEndAtMs && (await cell.readOwner(cell.paths.leader)) === owner)
      await Bun.sleep(PREDECESSOR_POLL_MS);
    await this.#session.endOther(ticket);
  }

  #isStale(): boolean {
    return this.#stale.members || this.#stale.leader || this.#stale.self;
  }

  #takeUuid(uuid: string): void {
    const { paths } = this.#options;
    if (!/^[0-9a-f]{32}$/.test(uuid))
      throw new VouchError("refused", describeMove(paths.base, uuid) ?? `${paths.uuid} is not a UUID: ${uuid}`);
    this.clusterUuid = uuid;
  }

  /**
   * The cell's records are gone, or have moved. The node must not create new ones, because a new cell would not know
   * which tasks have run.
   */
  #fail(known: string, found: string | null): void {
    const { paths, session } = this.#options;
    const moved = describeMove(paths.base, found);
    if (moved !== null) return this.#events.emit({ type: "failed", message: moved });
    const servers = session.servers.map(formatAddress).join(",");
    const what =
      found === null
        ? `${paths.uuid} is gone: its data was wiped, or set up again`
        : `${paths.uuid} is ${found}, and this node knows ${known}: its data was set up again, or it is another ensemble`;
    this.#events.emit({
      type: "failed",
      message:
        `ZooKeeper ${servers} has no records of this cell any more (${what}). Without a backup, ` +
        `${RECOVER_ADVICE}. Or do it by hand: ` +
        `Stop all nodes of the cell and restore ZooKeeper's data from a backup; or, if there is none, remove ${paths.base} with all below it, create ` +
        `${paths.uuid} with the text ${known} and ${paths.epoch} with the text ${this.#highestEpoch}, and start the nodes: ` +
        `what may have run and is not committed is then checked before it runs again`,
    });
  }

  #onFailure(arrival: ZooKeeperCell, error: unknown): void {
    if (!(error instanceof VouchError)) throw error;
    if (arrival !== this.#arrival) return;
    if (error.code === "refused" && this.clusterUuid === null) {
      this.#events.started.reject(new VouchError("configuration", describeError(error), { cause: error }));
    }
    this.warn(describeError(error));
    // A connection keeps the certificate that it began with. To try a replaced file, the retry must reconnect.
    this.#retryLater(arrival, error.code === "refused" && Boolean(this.#options.session.tls?.certificate));
  }

  #retryLater(arrival: ZooKeeperCell, reconnects: boolean = false): void {
    if (this.#retry !== null) clearTimeout(this.#retry);
    this.#retry = setTimeout(() => {
      if (arrival !== this.#arrival) return;
      if (reconnects) this.#session.reconnect("connecting again, with the certificate that the file has now");
      else this.#startArrival(arrival.session);
    }, this.#session.timeoutMs / 6);
  }

  #watch(arrival: ZooKeeperCell, what: "members" | "leader"): Watch {
    return { onChange: () => this.#onWatch(arrival, what), warn: (message) => this.warn(message) };
  }

  #onWatch(arrival: ZooKeeperCell, what: "members" | "leader" | "self"): void {
    if (arrival !== this.#arrival) return;
    this.#stale[what] = true;
    if (this.#arrived === arrival && this.#refreshing !== arrival) void this.#refresh(arrival);
  }

  async #refresh(arrival: ZooKeeperCell): Promise<void> {
    this.#refreshing = arrival;
    try {
      while (arrival === this.#arrival && this.#isStale()) await this.#refreshOnce(arrival);
    } catch (error) {
      this.#onFailure(arrival, error);
    } finally {
      if (this.#refreshing === arrival) this.#refreshing = null;
    }
  }

  async #refreshOnce(arrival: ZooKeeperCell): Promise<void> {
    const { members, leader, self } = this.#stale;
    this.#stale = { members: false, leader: false, self: false };
    if (members) {
      const { nodeId } = this.#options.self;
      const found = await arrival.readMembers(this.#watch(arrival, "members"));
      if (arrival !== this.#arrival) return;
      this.#events.emitIfChanged({ type: "members", members: found });
      // An operator may have deleted this node's record. Then register again.
      if (!found.some((member) => member.nodeId === nodeId)) this.#startArrival(arrival.session);
      else if (this.#protection.isOpen) await this.#protection.apply(arrival, nodeId, found);
    }
    if (leader && arrival === this.#arrival) {
      const result = await arrival.readLeader(this.#watch(arrival, "leader"));
      if (arrival === this.#arrival) this.#reportLeader(result);
    }
    if (self && arrival === this.#arrival) await arrival.register(this.#ownRecord());
  }

  #reportLeader({ leader, isReplaceable, sessionMs = 0 }: LeaderResult): void {
    this.#highestEpoch = Math.max(this.#highestEpoch, leader?.epoch ?? 0);
    this.#longestLeaderSessionMs = Math.max(this.#longestLeaderSessionMs, sessionMs);
    this.#events.emitIfChanged({ type: "leader", leader, ...(isReplaceable && { isReplaceable }) });
  }

  warn(message: string): void {
    this.#events.warn(message);
  }
}

export function failureText(server: string, attempt: number, reason: string): string {
  return `ZooKeeper ${server}: ${reason} (try ${attempt})`;
}
