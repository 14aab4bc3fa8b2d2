/**
 * A ZooKeeper session that moves from server to server. It carries out what `session-supervisor.ts` decides, with real
 * connections and a timer. Requests are never queued: without a connection, the reply is "unsent" (Z4).
 */
import { type Address, formatAddress } from "../../../util/address.ts";
import { VouchError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type { SessionTicket } from "../coordinator.ts";
import type { Connection, ConnectionListener, ConnectionOptions, ZooKeeperMachine } from "./connection-port.ts";
import type { Reply } from "./requests.ts";
import { SessionSupervisor, type SupervisorAction, type SupervisorEvent } from "./session-supervisor.ts";

export interface SessionOptions extends Pick<ConnectionOptions, "auth" | "tls" | "aclOfNewRecords"> {
  readonly servers: readonly Address[];
  readonly sessionMs: number;
  /** Probes check this ZooKeeper node in a `multi`, which passes the quorum and changes nothing. It need not exist. */
  readonly probePath: string;
  readonly machine: ZooKeeperMachine;
}

export interface SessionListener {
  connected(ticket: SessionTicket, resumed: boolean): void;
  /** The connection is gone, but the session may still live. */
  suspended(): void;
  /** The session has expired, or this node has given it up. A new one is opened. */
  lost(): void;
  /** A server could not be used. `attempt` counts the failures in a row. */
  failed(server: string, attempt: number, reason: string): void;
}

/**
 * Opens a session for one use, and ends it.
 * @throws VouchError "unavailable" if no server responds within the session time
 */
export async function withSession<T>(
  options: SessionOptions,
  failed: SessionListener["failed"],
  use: (session: ZooKeeperSession, id: string) => Promise<T>,
): Promise<T> {
  const connected = Promise.withResolvers<string>();
  const session = new ZooKeeperSession(options, {
    connected: (ticket) => connected.resolve(ticket.id),
    suspended: () => undefined,
    lost: () => undefined,
    failed,
  });
  const giveUp = setTimeout(() => {
    connected.reject(new VouchError("unavailable", "no ZooKeeper server answers"));
  }, options.sessionMs);
  try {
    return await use(session, await connected.promise);
  } finally {
    clearTimeout(giveUp);
    await session.close();
  }
}

export class ZooKeeperSession {
  readonly #options: SessionOptions;
  readonly #listener: SessionListener;
  readonly #supervisor: SessionSupervisor;
  #connection: { readonly number: number; readonly server: number; readonly link: Connection } | null = null;
  /** The ticket of the last session, unless that is known to have expired. */
  #lastTicket: SessionTicket | null = null;
  /** The id of the newest transaction that this session has seen. A server that lacks it refuses to resume. */
  #zxid = 0n;
  #timer: ReturnType<typeof setTimeout> | null = null;
  #wakeAtMs = 0;
  /** Resolves when all requests to end a session have finished. `close` waits for it. */
  #ending: Promise<unknown> = Promise.resolve();
  readonly #actions: SupervisorAction[] = [];
  #performing = false;

  constructor(options: SessionOptions, listener: SessionListener) {
    this.#options = options;
    this.#listener = listener;
    this.#supervisor = new SessionSupervisor({
      serverCount: options.servers.length,
      sessionMs: options.sessionMs,
      random: Math.random,
    });
    this.#step({ type: "open" });
  }

  get sessionId(): string | null {
    return this.#supervisor.ticket?.id ?? null;
  }

  get timeoutMs(): number {
    return this.#supervisor.ticket?.timeoutMs ?? this.#options.sessionMs;
  }

  /** Until when, by `nowMs`, this node may rely on its session; -Infinity without a session. */
  get deadlineMs(): number {
    return this.#supervisor.deadlineMs;
  }

  /** Returns a random UUID for a new cell. */
  drawUuid(): string {
    return this.#options.machine.drawUuid();
  }

  nowMs(): number {
    return this.#options.machine.nowMs();
  }

  /** Handles deadlines that passed while this process was stopped, without waiting for the timer. */
  catchUp(): void {
    this.#step({ type: "time" });
  }

  /** Sends a request only if `session` is still the current session. */
  request<T>(session: string, send: (connection: Connection) => Promise<Reply<T>>): Promise<Reply<T>> {
    this.catchUp();
    if (this.#connection === null || this.sessionId !== session) return Promise.resolve({ kind: "unsent" });
    return send(this.#connection.link);
  }

  /** Goes on with the same session on a new connection. */
  reconnect(reason: string): void {
    if (this.#connection !== null) this.#step({ type: "ended", connection: this.#connection.number, reason });
  }

  /** Ends a session that is not this one. Without a connection it does nothing. */
  async endOther(ticket: SessionTicket): Promise<void> {
    if (this.#connection === null) return;
    this.#ending = Promise.all([this.#ending, this.#endOtherSession(ticket, this.#connection.server)]);
    await this.#ending;
  }

  async close(): Promise<void> {
    this.#step({ type: "close" });
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    await this.#ending;
  }

  #step(event: SupervisorEvent): void {
    this.#actions.push(...this.#supervisor.step(event, this.nowMs()));
    if (this.#performing) return; // a listener called `#step`: the running loop performs the new actions too
    this.#performing = true;
    try {
      for (let action = this.#actions.shift(); action !== undefined; action = this.#actions.shift()) {
        this.#perform(action);
      }
    } finally {
      this.#performing = false;
    }
    this.#arm();
  }

  #arm(): void {
    const { wakeAtMs } = this.#supervisor;
    if (this.#timer !== null && wakeAtMs === this.#wakeAtMs) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (wakeAtMs === Number.POSITIVE_INFINITY) return;
    this.#wakeAtMs = wakeAtMs;
    const wake = (): void => {
      this.#timer = null;
      this.#step({ type: "time" });
    };
    this.#timer = setTimeout(wake, Math.max(0, wakeAtMs - this.nowMs()));
  }

  #perform(action: SupervisorAction): void {
    switch (action.type) {
      case "connect":
        return this.#connect(action.connection, action.server, action.resume);
      case "dispose":
        return this.#drop(action.connection)?.dispose();
      case "end-session":
        this.#ending = Promise.all([this.#ending, this.#drop(action.connection)?.endSession(this.timeoutMs / 6)]);
        return;
      case "probe":
        this.#probe(action.connection);
        return;
      case "connected":
        if (!action.resumed && this.#lastTicket !== null)
          this.#ending = Promise.all([this.#ending, this.#endOtherSession(this.#lastTicket, this.#connection!.server)]);
        this.#lastTicket = action.ticket;
        this.#listener.connected(action.ticket, action.resumed);
        return;
      case "suspended":
        this.#listener.suspended();
        return;
      case "lost":
        this.#listener.lost();
        return;
      case "failed":
        this.#listener.failed(formatAddress(this.#options.servers[action.server]!), action.attempt, action.reason);
        return;
      default:
        return action satisfies never;
    }
  }

  #connect(number: number, server: number, resume: SessionTicket | null): void {
    // A new session may begin on a server that lacks the newest transactions.
    if (resume === null) this.#zxid = 0n;
    const link = this.#open(server, resume, {
      handshake: (ticket) => this.#step({ type: "handshake", connection: number, ticket }),
      expired: () => {
        this.#lastTicket = null;
        this.#step({ type: "expired", connection: number });
      },
      answered: (sentAtMs) => this.#step({ type: "answered", connection: number, sentAtMs }),
      ended: (reason) => this.#step({ type: "ended", connection: number, reason }),
    });
    this.#connection = { number, server, link };
  }

  /**
   * Ends another session, by resuming it on a connection of its own and closing it. ZooKeeper keeps a session that the
   * node has given up (Z3) until it expires, and a late request or a restart of the ensemble prolongs it. Meanwhile its
   * ephemeral records would keep this node from registering, and all nodes from electing a leader.
   */
  async #endOtherSession(ticket: SessionTicket, server: number): Promise<void> {
    const answer = Promise.withResolvers<void>();
    const answered = (): void => answer.resolve();
    const link = this.#open(server, ticket, { handshake: answered, expired: answered, ended: answered, answered });
    await endsWithin(answer.promise, ticket.timeoutMs / 6);
    await link.endSession(ticket.timeoutMs / 6);
  }

  #open(serverIndex: number, resume: SessionTicket | null, listener: ConnectionListener): Connection {
    const { servers, sessionMs, auth, tls, aclOfNewRecords, machine } = this.#options;
    const server = servers[serverIndex]!;
    const zxid = this.#zxid;
    return machine.connect(
      { server, sessionMs, resume, zxid, auth, tls, aclOfNewRecords, nowMs: machine.nowMs },
      listener,
    );
  }

  #drop(number: number): Connection | null {
    if (this.#connection?.number !== number) return null;
    const { link } = this.#connection;
    this.#zxid = link.zxid;
    this.#connection = null;
    return link;
  }

  #probe(number: number): void {
    if (this.#connection?.number !== number) return;
    void this.#connection.link.multi([{ type: "check", path: this.#options.probePath, version: "any" }]);
  }
}
