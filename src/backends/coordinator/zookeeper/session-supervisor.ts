/**
 * Decides which ZooKeeper server to try, when a server counts as silent, and when to give the session up. It is a pure
 * state machine: `session.ts` passes it events and the time, and carries out the actions that it returns.
 *
 * The problem: when a session expires, ZooKeeper deletes the leader's record and another node is elected. A node that
 * is cut off is not notified of that, so it must stop relying on its session earlier, by its own clock. To keep the
 * session, it sends six probes per session time: small transactions that only a server with a quorum can complete.
 *
 * Example, with a session time of 6 s: the last successful probe was sent at 10 s. The probe at 11 s gets no response.
 * At 13 s the connection is dropped ("suspended"), and the next server is asked to resume the session. Unless a request
 * passes the quorum by 14 s, the session is "lost", and a new one is opened. ZooKeeper expires the old one at about 16
 * s.
 *
 * Guarantees:
 * - Z1: if a server leaves a probe unanswered for a third of the session time, the next server is tried.
 * - Z2: one deadline covers the TCP connection and the handshake.
 * - Z3: the session is given up ("lost") when 2/3 of its time have passed since the last request that passed the
 *   quorum was sent. A server that is cut off from its ensemble goes on serving reads for some seconds, and a
 *   cut-off leader of the ensemble also resumes sessions. So neither a read nor a handshake prolongs the session.
 * - Z6: if a handshake returns another session id than the one asked for, the old session is lost.
 * - Z11: after a round of failures there is a pause before the next round, longer each time, with jitter.
 */
import type { SessionTicket } from "../coordinator.ts";

/**
 * `connection` is the number of the connection that an event comes from; events of earlier connections are ignored.
 * "answered" means that a request has passed the quorum. Send "time" at `wakeAtMs`.
 */
export type SupervisorEvent =
  | { readonly type: "open" }
  | { readonly type: "time" }
  | { readonly type: "handshake"; readonly connection: number; readonly ticket: SessionTicket }
  | { readonly type: "expired"; readonly connection: number }
  | { readonly type: "answered"; readonly connection: number; readonly sentAtMs: number }
  | { readonly type: "ended"; readonly connection: number; readonly reason: string }
  | { readonly type: "close" };

export type SupervisorAction =
  | {
      readonly type: "connect";
      readonly connection: number;
      readonly server: number;
      readonly resume: SessionTicket | null;
    }
  | { readonly type: "dispose"; readonly connection: number }
  | { readonly type: "end-session"; readonly connection: number }
  | { readonly type: "probe"; readonly connection: number }
  | {
      readonly type: "connected";
      readonly connection: number;
      readonly ticket: SessionTicket;
      readonly resumed: boolean;
    }
  | { readonly type: "suspended" }
  | { readonly type: "lost" }
  | { readonly type: "failed"; readonly server: number; readonly attempt: number; readonly reason: string };

export interface SupervisorOptions {
  readonly serverCount: number;
  readonly sessionMs: number;
  readonly random: () => number;
}

const CONNECT_MIN_MS = 200;
const BACKOFF_FIRST_MS = 50;
const BACKOFF_MAX_MS = 2_000;
const BACKOFF_DOUBLINGS_MAX = 10;

type Phase =
  | { readonly name: "idle" }
  | { readonly name: "waiting"; readonly untilMs: number }
  | {
      readonly name: "connecting";
      readonly connection: number;
      readonly server: number;
      readonly startedAtMs: number;
      readonly untilMs: number;
    }
  | {
      readonly name: "live";
      readonly connection: number;
      readonly server: number;
      nextProbeAtMs: number;
      /** When the oldest probe without a response was sent; null if there is none. */
      probeSentAtMs: number | null;
      /** After a stall of this process, no probe counts as overdue before this time. */
      graceUntilMs: number;
    };

interface Session {
  ticket: SessionTicket;
  /** When the newest request was sent that has passed the quorum. */
  confirmedSentAtMs: number;
}

/** The node gives the session up a third of the session time before the server expires it (Z3). */
function trustedUntilMs(session: Session): number {
  return session.confirmedSentAtMs + (session.ticket.timeoutMs * 2) / 3;
}

export class SessionSupervisor {
  readonly #options: SupervisorOptions;
  #phase: Phase = { name: "idle" };
  #session: Session | null = null;
  #connections = 0;
  #nextServer: number;
  #failures = 0; // since the last answered request; a handshake alone does not reset this count
  #closed = false;
  #lastStepMs = Number.NEGATIVE_INFINITY;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#nextServer = Math.floor(options.random() * options.serverCount);
  }

  /** When `step` must next be called with the event "time". */
  get wakeAtMs(): number {
    const deadlineMs = this.#session === null ? Number.POSITIVE_INFINITY : this.deadlineMs;
    const phase = this.#phase;
    switch (phase.name) {
      case "idle":
        return Number.POSITIVE_INFINITY;
      case "waiting":
      case "connecting":
        return Math.min(deadlineMs, phase.untilMs);
      case "live":
        return Math.min(deadlineMs, phase.nextProbeAtMs, this.#probeOverdueAtMs(phase));
      default:
        return phase satisfies never;
    }
  }

  /** Until when the node may rely on its session; -Infinity without a session. */
  get deadlineMs(): number {
    return this.#session === null ? Number.NEGATIVE_INFINITY : trustedUntilMs(this.#session);
  }

  get ticket(): SessionTicket | null {
    return this.#session?.ticket ?? null;
  }

  step(event: SupervisorEvent, nowMs: number): SupervisorAction[] {
    const actions: SupervisorAction[] = [];
    if (this.#closed) return actions;
    // Check the deadline first: after a long stall of this process, an old response must not prolong the session.
    this.#giveUpAtDeadline(nowMs, actions);
    switch (event.type) {
      case "open":
        if (this.#phase.name === "idle") this.#connect(nowMs, actions);
        break;
      case "time":
        this.#onTime(nowMs, actions);
        break;
      case "handshake":
        this.#onHandshake(event.connection, event.ticket, nowMs, actions);
        break;
      case "expired":
        if (this.#isCurrent(event.connection)) {
          this.#loseSession(actions);
          this.#dropConnection(actions);
          this.#connect(nowMs, actions);
        }
        break;
      case "answered":
        this.#onAnswered(event.connection, event.sentAtMs);
        break;
      case "ended":
        if (this.#isCurrent(event.connection)) this.#fail(event.reason, nowMs, actions);
        break;
      case "close":
        this.#close(actions);
        break;
      default:
        return event satisfies never;
    }
    this.#lastStepMs = nowMs;
    return actions;
  }

  #isCurrent(connection: number): boolean {
    const phase = this.#phase;
    return (phase.name === "connecting" || phase.name === "live") && phase.connection === connection;
  }

  #timeoutMs(): number {
    return this.#session?.ticket.timeoutMs ?? this.#options.sessionMs;
  }

  #probeOverdueAtMs(phase: { probeSentAtMs: number | null; graceUntilMs: number }): number {
    if (phase.probeSentAtMs === null) return Number.POSITIVE_INFINITY;
    return Math.max(phase.probeSentAtMs + this.#timeoutMs() / 3, phase.graceUntilMs);
  }

  #giveUpAtDeadline(nowMs: number, actions: SupervisorAction[]): void {
    if (this.#session === null || nowMs < this.deadlineMs) return;
    this.#loseSession(actions);
    // The connection's unanswered requests belong to the lost session. So drop the connection too.
    this.#dropConnection(actions);
    this.#connect(nowMs, actions);
  }

  #onTime(nowMs: number, actions: SupervisorAction[]): void {
    const phase = this.#phase;
    switch (phase.name) {
      case "idle":
        return;
      case "waiting":
        if (nowMs >= phase.untilMs) this.#connect(nowMs, actions);
        return;
      case "connecting":
        if (nowMs >= phase.untilMs) this.#fail("it does not answer the handshake", nowMs, actions);
        return;
      case "live": {
        // After a blocked event loop, the response may still be unread in the socket. Allow time to read it.
        const stepEveryMs = this.#timeoutMs() / 6;
        if (nowMs - this.#lastStepMs > 1.5 * stepEveryMs) phase.graceUntilMs = nowMs + stepEveryMs / 2;
        if (nowMs >= this.#probeOverdueAtMs(phase)) {
          this.#fail("it stopped answering", nowMs, actions);
          return;
        }
        if (nowMs < phase.nextProbeAtMs) return;
        phase.nextProbeAtMs = nowMs + stepEveryMs;
        phase.probeSentAtMs ??= nowMs;
        actions.push({ type: "probe", connection: phase.connection });
        return;
      }
      default:
        return phase satisfies never;
    }
  }

  #onHandshake(connection: number, ticket: SessionTicket, nowMs: number, actions: SupervisorAction[]): void {
    const phase = this.#phase;
    if (phase.name !== "connecting" || phase.connection !== connection) return;
    const before = this.#session?.ticket.id === ticket.id ? this.#session : null;
    // The handshake was sent after `startedAtMs`. So a new session's deadline is too early rather than too late.
    const session: Session = { ticket, confirmedSentAtMs: before?.confirmedSentAtMs ?? phase.startedAtMs };
    if (nowMs >= trustedUntilMs(session)) {
      this.#fail("its answer to the handshake came too late", nowMs, actions);
      return;
    }
    const resumed = before !== null;
    if (!resumed) this.#loseSession(actions);
    this.#session = session;
    this.#phase = {
      name: "live",
      connection,
      server: phase.server,
      nextProbeAtMs: nowMs,
      probeSentAtMs: null,
      graceUntilMs: Number.NEGATIVE_INFINITY,
    };
    actions.push({ type: "connected", connection, ticket, resumed });
  }

  #onAnswered(connection: number, sentAtMs: number): void {
    const phase = this.#phase;
    if (phase.name !== "live" || phase.connection !== connection || this.#session === null) return;
    this.#failures = 0;
    this.#session.confirmedSentAtMs = Math.max(this.#session.confirmedSentAtMs, sentAtMs);
    // Responses come in the order of the requests. So the server has responded to the probe too.
    if (phase.probeSentAtMs !== null && sentAtMs >= phase.probeSentAtMs) phase.probeSentAtMs = null;
  }

  #fail(reason: string, nowMs: number, actions: SupervisorAction[]): void {
    const phase = this.#phase;
    if (phase.name !== "connecting" && phase.name !== "live") return;
    this.#failures += 1;
    actions.push({ type: "failed", server: phase.server, attempt: this.#failures, reason });
    this.#dropConnection(actions);
    const { serverCount } = this.#options;
    const rounds = Math.floor(this.#failures / serverCount);
    // Go on to the next server at once until each has been tried. After that, back off.
    if (rounds === 0 || (phase.name === "live" && this.#failures <= serverCount)) {
      this.#connect(nowMs, actions);
      return;
    }
    const doubled = BACKOFF_FIRST_MS * 2 ** Math.min(rounds - 1, BACKOFF_DOUBLINGS_MAX);
    // While a session can still be resumed, wait less: the session's time is running out.
    const maxMs = this.#session === null ? BACKOFF_MAX_MS : this.#timeoutMs() / 12;
    const untilMs = nowMs + Math.min(doubled, maxMs) * (0.5 + this.#options.random() / 2);
    this.#phase = { name: "waiting", untilMs };
  }

  #connect(nowMs: number, actions: SupervisorAction[]): void {
    const server = this.#nextServer % this.#options.serverCount;
    this.#nextServer = server + 1;
    this.#connections += 1;
    const connection = this.#connections;
    const untilMs = nowMs + Math.max(CONNECT_MIN_MS, this.#timeoutMs() / 6);
    this.#phase = { name: "connecting", connection, server, startedAtMs: nowMs, untilMs };
    actions.push({ type: "connect", connection, server, resume: this.ticket });
  }

  /** Drops the current connection, but keeps the session. The caller must then connect, or set a time to wait for. */
  #dropConnection(actions: SupervisorAction[]): void {
    const phase = this.#phase;
    if (phase.name !== "connecting" && phase.name !== "live") return;
    actions.push({ type: "dispose", connection: phase.connection });
    if (phase.name === "live" && this.#session !== null) actions.push({ type: "suspended" });
    this.#phase = { name: "waiting", untilMs: Number.POSITIVE_INFINITY };
  }

  #loseSession(actions: SupervisorAction[]): void {
    if (this.#session === null) return;
    this.#session = null;
    actions.push({ type: "lost" });
  }

  #close(actions: SupervisorAction[]): void {
    const phase = this.#phase;
    if (phase.name === "live") actions.push({ type: "end-session", connection: phase.connection });
    if (phase.name === "connecting") actions.push({ type: "dispose", connection: phase.connection });
    this.#phase = { name: "idle" };
    this.#session = null;
    this.#closed = true;
  }
}
