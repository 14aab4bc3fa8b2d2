/**
 * The SQL of the embedded coordinator. A `CellTables` lives for one transaction. The rows of members and of the leader
 * are deleted with their session, like ZooKeeper's ephemeral nodes.
 */
import type { Database } from "bun:sqlite";
import { randomBytes } from "node:crypto";
import { type BootClock, isBeforeReboot } from "../../../util/boot-clock.ts";
import type { CellView, MemberInfo, Versioned, WriteOutcome } from "../coordinator.ts";
import { CREATED_AT_START, mustWrite, type NamedRecord, type Stored } from "../record-store.ts";
import { decodeOrThrow, decodeEpoch, decodeLeader, decodeMember, encodeRecord } from "../records.ts";
import { VouchError } from "../../../util/errors.ts";
import { all, get, type Layout, run } from "../../sqlite.ts";

export const LAYOUT: Layout = {
  version: 1,
  schema: `
  CREATE TABLE IF NOT EXISTS sessions (
    id TEXT PRIMARY KEY,
    clock TEXT NOT NULL,           -- which start of the machine expires_ms counts from
    expires_ms REAL NOT NULL       -- since that start
  );
  CREATE TABLE IF NOT EXISTS members (
    node_id TEXT PRIMARY KEY,
    session TEXT NOT NULL REFERENCES sessions (id) ON DELETE CASCADE,
    info TEXT NOT NULL
  );
  CREATE TABLE IF NOT EXISTS leader (
    only_row INTEGER PRIMARY KEY CHECK (only_row = 1),
    session TEXT NOT NULL REFERENCES sessions (id) ON DELETE CASCADE,
    info TEXT NOT NULL
  );
  CREATE TABLE IF NOT EXISTS records (
    name TEXT PRIMARY KEY,
    value TEXT NOT NULL,
    version INTEGER NOT NULL
  );`,
};

/** A leader may write only while its session lives and its epoch is the newest (R3). */
export interface Writer {
  readonly session: string;
  readonly epoch: number;
}

/** The id includes the session time-out, because the table of older releases has no column for it. */
export function newSessionId(sessionMs: number): string {
  return `${randomBytes(8).toString("hex")}/${sessionMs}`;
}

/** The session time-out that is assumed for the ids of releases up to 0.2.0, which do not include one. */
const OLD_SESSION_MAX_MS = 120_000;

export class CellTables {
  readonly nowMs: number;
  readonly #clock: BootClock;
  readonly #database: Database;

  constructor(database: Database, clock: BootClock) {
    this.#database = database;
    this.#clock = clock;
    this.nowMs = clock.nowMs();
  }

  /** Creates the records that are missing, and returns the cluster UUID. */
  prepare(): string {
    this.#create("uuid", randomBytes(16).toString("hex"));
    this.#create("epoch", "0");
    for (const { name, initial } of CREATED_AT_START) this.#create(name, encodeRecord(initial));
    return this.#read("uuid", (text) => text).value;
  }

  /** Deletes the sessions that have expired, or are from before the machine's last start. */
  reapSessions(): void {
    run(this.#database, "DELETE FROM sessions WHERE clock <> ? OR expires_ms < ?", this.#clock.id, this.nowMs);
    for (const id of this.#sessionsBeforeReboot()) this.endSession(id);
  }

  /** Finds the sessions of an earlier start of the machine by the time of their last renewal, not by their `clock`. */
  #sessionsBeforeReboot(): string[] {
    return all<{ id: string; expires_ms: number }>(this.#database, "SELECT id, expires_ms FROM sessions")
      .filter(({ id, expires_ms }) =>
        isBeforeReboot(this.#clock, expires_ms - Number(id.split("/")[1] ?? OLD_SESSION_MAX_MS)),
      )
      .map(({ id }) => id);
  }

  /** `previous` is an earlier session of the same node. Sessions of other nodes must not end before they expire. */
  startSession(id: string, sessionMs: number, previous: string | null): void {
    this.reapSessions();
    if (previous !== null) this.endSession(previous);
    const sql = "INSERT INTO sessions (id, clock, expires_ms) VALUES (?, ?, ?)";
    run(this.#database, sql, id, this.#clock.id, this.nowMs + sessionMs);
  }

  /** Returns false if the session has expired or ended. */
  renewSession(id: string, sessionMs: number): boolean {
    const sql = "UPDATE sessions SET expires_ms = ? WHERE id = ? AND clock = ? AND expires_ms >= ?";
    return run(this.#database, sql, this.nowMs + sessionMs, id, this.#clock.id, this.nowMs) === 1;
  }

  /** Renews a session even if it has expired. One that was deleted stays ended. */
  reviveSession(id: string, sessionMs: number): void {
    run(this.#database, "UPDATE sessions SET expires_ms = ? WHERE id = ?", this.nowMs + sessionMs, id);
  }

  endSession(id: string): void {
    run(this.#database, "DELETE FROM sessions WHERE id = ?", id);
  }

  #isLive(session: string): boolean {
    const sql = "SELECT id FROM sessions WHERE id = ? AND clock = ? AND expires_ms >= ?";
    return get(this.#database, sql, session, this.#clock.id, this.nowMs) !== null;
  }

  /** "taken": another session has this node id. "lost": this session has ended. */
  register(session: string, self: MemberInfo): "registered" | "taken" | "lost" {
    this.reapSessions();
    if (!this.#isLive(session)) return "lost";
    const sql = `INSERT INTO members (node_id, session, info) VALUES (?, ?, ?)
      ON CONFLICT (node_id) DO UPDATE SET info = excluded.info WHERE session = excluded.session`;
    return run(this.#database, sql, self.nodeId, session, encodeRecord(self)) === 1 ? "registered" : "taken";
  }

  /** Returns the epoch in which this session leads, or null if another session leads. */
  elect(session: string, { nodeId, bootId }: MemberInfo, highestKnownEpoch: number): number | null {
    this.reapSessions();
    if (!this.#isLive(session)) throw new VouchError("unavailable", "this node's session has ended");
    const held = get<{ session: string; info: string }>(this.#database, "SELECT session, info FROM leader");
    if (held !== null)
      return held.session === session ? decodeOrThrow("the leader row", held.info, decodeLeader).epoch : null;
    const epoch = Math.max(this.#epoch(), highestKnownEpoch) + 1;
    this.put("epoch", String(epoch));
    const info = encodeRecord({ nodeId, bootId, epoch });
    run(this.#database, "INSERT INTO leader (only_row, session, info) VALUES (1, ?, ?)", session, info);
    return epoch;
  }

  resign(session: string): void {
    run(this.#database, "DELETE FROM leader WHERE session = ?", session);
  }

  read<T>({ name, decode, initial, exists }: Stored<T>): Versioned<T> {
    return exists === "always" || this.#has(name) ? this.#read(name, decode) : { value: initial, version: 0 };
  }

  change<T extends object>(stored: Stored<T>, change: (record: T) => T): T {
    const { value } = stored.exists === "after-change" ? this.read(stored) : this.#read(stored.name, stored.decode);
    const record = change(value);
    const text = encodeRecord(record);
    if (mustWrite(stored, value, text)) this.put(stored.name, text);
    return record;
  }

  ensure<T extends object>({ name, decode, initial }: NamedRecord<T>): T {
    this.#create(name, encodeRecord(initial));
    return this.#read(name, decode).value;
  }

  /** Without `version`, it replaces any version. */
  writeAsLeader(writer: Writer, { name, decode }: Stored<object>, text: string, version?: number): WriteOutcome {
    if (this.#isFenced(writer)) return { outcome: "refused", reason: "fenced" };
    if (version !== undefined && this.#read(name, decode).version !== version)
      return { outcome: "refused", reason: "conflict" };
    return { outcome: "written", version: this.put(name, text) };
  }

  #has(name: string): boolean {
    return get(this.#database, "SELECT name FROM records WHERE name = ?", name) !== null;
  }

  /** Rows of expired sessions do not count, even if they were not deleted yet. */
  observe(): CellView {
    const ended = this.#sessionsBeforeReboot();
    const infos = (table: string, order = ""): string[] => {
      const live = "JOIN sessions ON sessions.id = session WHERE clock = ? AND expires_ms >= ?";
      const sql = `SELECT session, info FROM ${table} ${live} ${order}`;
      return all<{ session: string; info: string }>(this.#database, sql, this.#clock.id, this.nowMs)
        .filter(({ session }) => !ended.includes(session))
        .map(({ info }) => info);
    };
    const [leader] = infos("leader");
    return {
      members: infos("members", "ORDER BY node_id").map((info) => decodeOrThrow("a member's row", info, decodeMember)),
      leader: leader === undefined ? null : decodeOrThrow("the leader row", leader, decodeLeader),
    };
  }

  /** When the first session expires unless it is renewed; Infinity if there is none. */
  nextExpiryMs(): number {
    const sql = "SELECT MIN(expires_ms) AS at FROM sessions";
    return get<{ at: number | null }>(this.#database, sql)?.at ?? Number.POSITIVE_INFINITY;
  }

  #epoch(): number {
    return this.#read("epoch", decodeEpoch).value;
  }

  #isFenced({ session, epoch }: Writer): boolean {
    return !this.#isLive(session) || this.#epoch() !== epoch;
  }

  #read<T>(name: string, decode: (text: string) => T | null): Versioned<T> {
    const sql = "SELECT value, version FROM records WHERE name = ?";
    const record = get<Versioned<string>>(this.#database, sql, name);
    if (record === null) throw new VouchError("protocol", `the coordinator's record ${name} is missing`);
    return { value: decodeOrThrow(`the coordinator's record ${name}`, record.value, decode), version: record.version };
  }

  #create(name: string, value: string): void {
    const sql = "INSERT INTO records (name, value, version) VALUES (?, ?, 1) ON CONFLICT DO NOTHING";
    run(this.#database, sql, name, value);
  }

  /** Stores the record, and returns its new version. */
  put(name: string, value: string): number {
    const sql = `INSERT INTO records (name, value, version) VALUES (?, ?, 1)
      ON CONFLICT (name) DO UPDATE SET value = excluded.value, version = version + 1 RETURNING version`;
    return get<{ version: number }>(this.#database, sql, name, value)!.version;
  }
}
