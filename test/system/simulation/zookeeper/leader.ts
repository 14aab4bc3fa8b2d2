/**
 * The leader of a simulated ZooKeeper ensemble. Without a quorum no session ends. When the quorum returns, each session
 * has its whole timeout again.
 */
import type { SessionTicket } from "../../../../src/backends/coordinator/coordinator.ts";
import type { Random } from "../random.ts";
import type { Scheduled, SimulatedProcess, VirtualTime } from "../virtual-time.ts";
import type { Result } from "./protocol.ts";
import { type Change, Tree, type TreeOperation } from "./tree.ts";

/** A session lasts 2 to 20 ticks. The default tick is a third of the first session's timeout. */
const TICKS_MIN = 2;
const TICKS_MAX = 20;
const TICKS_DEFAULT = 3;
/** Without this tolerance for rounding, the timer could fire too early again and again. */
const ROUNDING_MS = 1e-6;

export interface SimulatedSession {
  readonly ticket: SessionTicket;
  readonly process: SimulatedProcess;
  /** The server to which the client connected last. Requests through other servers are refused. */
  server: number;
  expiresAt: number;
  ended: boolean;
}

/** The number of a transaction is its index in `Leader.entries` plus one. */
export interface Entry {
  readonly changes: readonly Change[];
  readonly ends: SimulatedSession | null;
}

export class Leader {
  tree = new Tree();
  readonly entries: Entry[] = [];
  readonly sessions = new Map<string, SimulatedSession>();
  tickMs: number | null;
  hasQuorum = true;
  /** Rises when the ensemble is wiped. Requests from before the wipe are ignored. */
  generation = 0;
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #onEntry: () => void;
  readonly #deferred: (() => void)[] = [];
  #ids = 0;
  #expiry: Scheduled | null = null;

  constructor(options: {
    readonly time: VirtualTime;
    readonly random: Random;
    readonly tickMs: number | null;
    readonly onEntry: () => void;
  }) {
    this.#time = options.time;
    this.#random = options.random;
    this.tickMs = options.tickMs;
    this.#onEntry = options.onEntry;
  }

  get zxid(): number {
    return this.entries.length;
  }

  /** Without a quorum the request waits. When the quorum returns, the request is carried out or lost. */
  order(generation: number, run: () => void): void {
    if (generation !== this.generation) return;
    if (this.hasQuorum) run();
    else this.#deferred.push(run);
  }

  createSession(process: SimulatedProcess, askedMs: number, server: number): SimulatedSession {
    this.tickMs ??= askedMs / TICKS_DEFAULT;
    const timeoutMs = Math.min(Math.max(askedMs, TICKS_MIN * this.tickMs), TICKS_MAX * this.tickMs);
    const id = (0x0100_0000_0000_0000n + BigInt(++this.#ids)).toString(16).padStart(16, "0");
    const password = Array.from({ length: 4 }, () => this.#random.uint32().toString(16).padStart(8, "0")).join("");
    const session: SimulatedSession = {
      ticket: { id, password, timeoutMs },
      process,
      server,
      expiresAt: 0,
      ended: false,
    };
    this.sessions.set(id, session);
    this.touch(session);
    this.#append({ changes: [], ends: null });
    return session;
  }

  resume(ticket: SessionTicket, server: number): SimulatedSession | null {
    const session = this.sessions.get(ticket.id);
    if (session === undefined || session.ticket.password !== ticket.password) return null;
    session.server = server;
    this.touch(session);
    return session;
  }

  touch(session: SimulatedSession): void {
    if (session.ended) return;
    const tickMs = this.tickMs!;
    const dueAt = this.#time.now + session.ticket.timeoutMs;
    session.expiresAt = Math.max(session.expiresAt, (Math.floor(dueAt / tickMs) + 1) * tickMs);
    this.#armExpiry();
  }

  write(session: SimulatedSession, server: number, operations: readonly TreeOperation[]): Result {
    if (session.ended) return { type: "expired" };
    if (session.server !== server) {
      return { type: "refused", refused: { refusal: "other", text: "SESSION_MOVED", operation: -1 } };
    }
    return this.execute(operations);
  }

  execute(operations: readonly TreeOperation[]): Result {
    const { changes, versions, refused } = this.tree.execute(operations);
    this.#append({ changes, ends: null }); // refused operations are a transaction too
    return refused === null ? { type: "written", versions } : { type: "refused", refused };
  }

  end(session: SimulatedSession): void {
    if (session.ended) return;
    session.ended = true;
    this.sessions.delete(session.ticket.id);
    const changes = this.tree.ownedBy(session.ticket.id).map((path): Change => ({ path, node: null }));
    for (const change of changes) this.tree.apply(change);
    this.#append({ changes, ends: session });
  }

  loseQuorum(): void {
    this.hasQuorum = false;
  }

  regainQuorum(): void {
    if (this.hasQuorum) return;
    this.hasQuorum = true;
    for (const session of this.sessions.values()) this.touch(session);
    const deferred = this.#deferred.splice(0);
    for (const run of deferred.slice(0, this.#random.below(deferred.length + 1))) run();
  }

  wipe(): void {
    this.generation++;
    for (const session of this.sessions.values()) session.ended = true;
    this.sessions.clear();
    this.entries.length = 0;
    this.#deferred.length = 0;
    this.tree = new Tree();
  }

  #append(entry: Entry): void {
    this.entries.push(entry);
    this.#onEntry();
  }

  #armExpiry(): void {
    if (this.sessions.size === 0 || !this.hasQuorum) return;
    let earliest = Infinity;
    for (const session of this.sessions.values()) earliest = Math.min(earliest, session.expiresAt);
    if (this.#expiry !== null && this.#expiry.at <= earliest) return;
    if (this.#expiry !== null) this.#time.cancel(this.#expiry);
    this.#expiry = this.#time.after(earliest - this.#time.now, () => {
      this.#expiry = null;
      if (!this.hasQuorum) return;
      for (const session of this.sessions.values()) {
        if (session.expiresAt <= this.#time.now + ROUNDING_MS) this.end(session);
      }
      this.#armExpiry();
    });
  }
}
