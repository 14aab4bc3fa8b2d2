/**
 * A node's session in the embedded coordinator's file. One loop starts, renews and gives up the session, and polls the
 * file for changes of the members and the leader, so that no two steps overlap. `remainingMs` is negative from the
 * deadline on, even if the loop hangs.
 */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { VouchError, describeError } from "../../../util/errors.ts";
import { BootClock } from "../../../util/boot-clock.ts";
import type { MemberInfo } from "../coordinator.ts";
import { WATERMARKS } from "../record-store.ts";
import { encodeRecord } from "../records.ts";
import type { Cell, CellSession } from "../session-coordinator.ts";
import type { SessionEventEmitter } from "../session-event-emitter.ts";
import { WakeUp } from "../../../util/waiting.ts";
import { SharedDatabase } from "../../sqlite.ts";
import { CellTables, LAYOUT, newSessionId } from "./tables.ts";

const POLL_MIN_MS = 10;
const POLL_MAX_MS = 100;
const POLL_GROWTH = 1.5;

interface Session {
  readonly id: string;
  renewedAtMs: number;
  registered: boolean;
  /** True if "connected" is the last state that was emitted for this session. */
  announced: boolean;
}

export class EmbeddedSession implements CellSession {
  clusterUuid: string | null = null;
  readonly #file: string;
  readonly #sessionMs: number;
  /** See `EmbeddedCoordinatorOptions`. A pause can precede any transaction, so each one revives the session first. */
  readonly #survivesPauses: boolean;
  readonly #self: MemberInfo;
  readonly #pollMaxMs: number;
  readonly #requestMs: number; // how long a transaction may wait for the lock; also the time between renewals
  readonly #clock = new BootClock();
  readonly #events: SessionEventEmitter;
  readonly #loop: Promise<void>;
  #database: SharedDatabase | null = null;
  #session: Session | null = null;
  /** A session that was given up, and whose row the next `#startSession` or `close` deletes. */
  #endedSession: string | null = null;
  /** Until when this node may rely on its session; 0 before the first one and after `close`. */
  #deadlineMs = 0;
  /** The database version of the last read of members and leader. -1 forces the next read. */
  #seenVersion = -1;
  /** When the first of all nodes' sessions expires unless it is renewed. The loop then deletes expired sessions. */
  #nextExpiryMs = 0;
  #pollMs = POLL_MIN_MS;
  readonly #wakeUp = new WakeUp();

  constructor(
    options: { readonly file: string; readonly sessionMs: number; readonly survivesPauses: boolean },
    self: MemberInfo,
    events: SessionEventEmitter,
  ) {
    this.#file = options.file;
    this.#sessionMs = options.sessionMs;
    this.#survivesPauses = options.survivesPauses;
    this.#self = self;
    this.#pollMaxMs = Math.max(POLL_MIN_MS, Math.min(POLL_MAX_MS, options.sessionMs / 20));
    this.#requestMs = options.sessionMs / 6;
    this.#events = events;
    this.#loop = this.#run();
  }

  remainingMs(): number {
    if (this.#survivesPauses && this.sessionId() !== null) return this.#trustedMs();
    return this.#deadlineMs - this.#clock.nowMs();
  }

  sessionId(): string | null {
    return this.#session?.registered === true && !this.#events.isClosed ? this.#session.id : null;
  }

  /** Returns access to the cell's records within the present session, or null while this node is not registered. */
  cell(): Cell | null {
    const session = this.sessionId();
    const shared = this.#database;
    if (session === null || shared === null) return null;
    const read = <T>(body: (tables: CellTables) => T): Promise<T> => this.#read(shared, body);
    const write = async <T>(body: (tables: CellTables) => T): Promise<T> => {
      try {
        return await this.#write(shared, body);
      } catch (error) {
        // The caller learns only that the outcome is unknown. So report the reason here.
        if (error instanceof VouchError && error.code === "unavailable")
          this.warn(`the embedded coordinator could not write: ${describeError(error)}`);
        throw error;
      } finally {
        this.#pollNow();
      }
    };
    return {
      session,
      elect: async (candidate, highestKnownEpoch) => {
        const epoch = await write((tables) => tables.elect(session, candidate, highestKnownEpoch));
        if (epoch === null) return null;
        const writer = { session, epoch };
        return {
          ...writer,
          compareAndSet: (stored, text, version) =>
            write((tables) => tables.writeAsLeader(writer, stored, text, version)),
          writeWatermarks: (record) =>
            write((tables) => tables.writeAsLeader(writer, WATERMARKS, encodeRecord(record))),
          resign: () => write((tables) => tables.resign(session)),
        };
      },
      read: (stored) => read((tables) => tables.read(stored)),
      change: (stored, change) => write((tables) => tables.change(stored, change)),
      ensure: (record) => write((tables) => tables.ensure(record)),
      replace: (name, text) => write((tables) => void tables.put(name, text)),
      readWatermarks: () => read((tables) => tables.read(WATERMARKS)),
      observe: () => read((tables) => tables.observe()),
      readMemberRecords: () => read((tables) => tables.observe().members),
    };
  }

  /** Renewals need not be durable: no session survives a restart of the machine. */
  #write<T>(shared: SharedDatabase, body: (tables: CellTables) => T, durable = true): Promise<T> {
    const giveUpAfterMs = this.#requestMs;
    return shared.write(
      (database) => {
        const tables = new CellTables(database, this.#clock);
        if (this.#survivesPauses && this.#session !== null) tables.reviveSession(this.#session.id, this.#sessionMs);
        return body(tables);
      },
      { durable, giveUpAfterMs },
    );
  }

  #read<T>(shared: SharedDatabase, body: (tables: CellTables) => T): Promise<T> {
    if (this.#survivesPauses) return this.#write(shared, body, false);
    return shared.read((database) => body(new CellTables(database, this.#clock)), this.#requestMs);
  }

  /** Makes the loop read the members and the leader at once. */
  #pollNow(): void {
    this.#seenVersion = -1;
    this.#pollMs = POLL_MIN_MS;
    this.#wakeUp.wake();
  }

  warn(text: string): void {
    this.#events.warnUnlessRepeated(text, this.#clock.nowMs());
  }

  async close(): Promise<void> {
    this.#events.close();
    this.#wakeUp.wake();
    await this.#loop;
    const shared = this.#database;
    const session = this.#session?.id ?? this.#endedSession;
    this.#session = null;
    this.#deadlineMs = 0;
    if (shared === null) return;
    this.#database = null;
    try {
      if (session !== null) await this.#write(shared, (tables) => tables.endSession(session));
    } catch (error) {
      // If the file stays locked, the session's rows stay until they expire, as after a crash.
      if (!(error instanceof VouchError && error.code === "unavailable")) throw error;
    } finally {
      shared.close();
    }
  }

  async #run(): Promise<void> {
    while (!this.#events.isClosed) {
      try {
        await this.#advance();
      } catch (error) {
        if (error instanceof VouchError && error.code === "data-dir" && this.#database === null) {
          this.#events.started.reject(error);
          return;
        }
        if (!(error instanceof VouchError)) throw error;
        this.warn(`the embedded coordinator cannot use ${this.#file}: ${describeError(error)}`);
      }
      if (!this.#events.isClosed) await this.#wakeUp.wait(this.#pollMs);
    }
  }

  async #advance(): Promise<void> {
    this.#checkDeadline();
    const database = await this.#open();
    const session = this.#session ?? (await this.#startSession(database));
    if (this.#clock.nowMs() - session.renewedAtMs >= this.#requestMs) await this.#renew(database, session);
    if (this.#session !== session) return;
    if (!session.registered) await this.#register(database, session);
    if (session.announced) await this.#report(database);
  }

  #checkDeadline(): void {
    const session = this.#session;
    if (session === null || this.#survivesPauses) return;
    const silentMs = this.#clock.nowMs() - session.renewedAtMs;
    if (silentMs >= this.#trustedMs()) this.#lose(session);
    else if (silentMs >= this.#sessionMs / 3 && session.announced) {
      session.announced = false;
      this.#events.emitSessionState("suspended");
    }
  }

  /** Shorter than the session, so that this node stops leading before another node can take over. */
  #trustedMs(): number {
    return (this.#sessionMs * 2) / 3;
  }

  #lose(session: Session): void {
    this.#endedSession = session.id;
    this.#session = null;
    if (session.registered) this.#events.emitSessionState("lost");
  }

  async #open(): Promise<SharedDatabase> {
    if (this.#database !== null) return this.#database;
    const directory = dirname(this.#file);
    try {
      mkdirSync(directory, { recursive: true });
    } catch (cause) {
      throw new VouchError("data-dir", `the data directory ${directory} cannot be created`, { cause });
    }
    this.#database = await SharedDatabase.open(this.#file, LAYOUT, this.#requestMs);
    return this.#database;
  }

  async #startSession(shared: SharedDatabase): Promise<Session> {
    const id = newSessionId(this.#sessionMs);
    const previous = this.#endedSession;
    const sentAtMs = await this.#write(shared, (tables) => {
      this.clusterUuid = tables.prepare();
      tables.startSession(id, this.#sessionMs, previous);
      return tables.nowMs;
    });
    this.#endedSession = null;
    this.#session = { id, renewedAtMs: sentAtMs, registered: false, announced: false };
    return this.#session;
  }

  async #renew(shared: SharedDatabase, session: Session): Promise<void> {
    const renewedAtMs = await this.#write(
      shared,
      (tables) => (tables.renewSession(session.id, this.#sessionMs) ? tables.nowMs : null),
      false,
    );
    if (renewedAtMs === null) return this.#lose(session);
    session.renewedAtMs = renewedAtMs;
    this.#checkDeadline(); // this process may have been stopped during the write
    if (this.#session === session && session.registered) this.#announce(session);
  }

  async #register(shared: SharedDatabase, session: Session): Promise<void> {
    const outcome = await this.#write(shared, (tables) => tables.register(session.id, this.#self));
    if (outcome === "lost") this.#lose(session);
    if (outcome === "taken") this.#events.warnIdIsTaken(this.#clock.nowMs());
    if (outcome !== "registered") return;
    this.#events.registered();
    session.registered = true;
    this.#announce(session);
    this.#events.started.resolve();
  }

  /** Moves the deadline on after a registration or a renewal, and emits "connected" unless that is the known state. */
  #announce(session: Session): void {
    this.#deadlineMs = session.renewedAtMs + this.#trustedMs();
    if (session.announced) return;
    session.announced = true;
    this.#pollNow();
    this.#events.emitSessionState("connected");
  }

  /** Emits the members and the leader if they have changed. While nothing changes, the polls get slower. */
  async #report(shared: SharedDatabase): Promise<void> {
    if (this.#clock.nowMs() > this.#nextExpiryMs) await this.#write(shared, (tables) => tables.reapSessions(), false);
    const dataVersion = await shared.version();
    this.#pollMs = Math.min(this.#pollMaxMs, this.#pollMs * POLL_GROWTH);
    if (dataVersion === this.#seenVersion) return;
    this.#seenVersion = dataVersion; // set before the read, so that a commit during the read is noticed
    const view = await this.#read(shared, (tables) => {
      this.#nextExpiryMs = tables.nextExpiryMs();
      return tables.observe();
    });
    const hasOtherMembers = this.#events.emitIfChanged({ type: "members", members: view.members });
    const hasOtherLeader = this.#events.emitIfChanged({ type: "leader", leader: view.leader });
    if (hasOtherMembers || hasOtherLeader) this.#pollMs = POLL_MIN_MS;
  }
}
