/**
 * One SQLite file that several processes write to, for the embedded task log and coordinator. Guarantees:
 *
 * - A write is one transaction. Once its promise has resolved, the write survives `kill -9` of every process.
 * - A "durable" write also survives a power cut.
 * - A busy file never blocks the event loop: the transaction is tried again after a random pause.
 */

import { Database } from "bun:sqlite";
import { type FileHandle, open } from "node:fs/promises";

import { codeOf, NewerFormatError, toError, VouchError } from "../util/errors.ts";
import { yieldToEventLoop } from "../util/waiting.ts";

const BUSY_JITTER_MAX_MS = 4;
const GIVE_UP_AFTER_MS = 30_000;

/** A file with another `version` is refused. So each change of the schema needs a higher version. */
export interface Layout {
  readonly schema: string;
  readonly version: number;
}

export interface WriteOptions {
  readonly giveUpAfterMs?: number;
  readonly durable?: boolean;
}

export class SharedDatabase {
  /**
   * SQLite's setting of that name, which also says who syncs to the disk:
   * - NORMAL: this class, after each durable write.
   * - FULL: SQLite, in each transaction. That is slower, but `node --permission` forbids `fdatasync`.
   * - OFF: nobody. Only for the process of test cells, whose files are deleted after a test.
   */
  static synchronous: "NORMAL" | "FULL" | "OFF" = process.permission === undefined ? "NORMAL" : "FULL";
  readonly #path: string;
  readonly #reader: Database;
  readonly #writer: Database;
  /** SQLite's write-ahead log. It has all transactions that are not in the database file yet. */
  #walFile: Promise<FileHandle> | null = null;
  #closed = false;

  private constructor(path: string, reader: Database, writer: Database) {
    this.#path = path;
    this.#reader = reader;
    this.#writer = writer;
  }

  static async open(path: string, layout: Layout, giveUpAfterMs = GIVE_UP_AFTER_MS): Promise<SharedDatabase> {
    let writer: Database | null = null;
    try {
      const opened = new Database(path, { create: true, readwrite: true });
      writer = opened;
      const setSynchronous = (): unknown => opened.run(`PRAGMA synchronous = ${SharedDatabase.synchronous}`);
      // Any other file is created with SQLite's default setting.
      if (SharedDatabase.synchronous === "OFF") await retryWhileBusy(giveUpAfterMs, setSynchronous);
      await retryWhileBusy(giveUpAfterMs, () => prepareFile(opened, layout));
      await retryWhileBusy(giveUpAfterMs, setSynchronous);
      const reader = new Database(path, { create: false, readwrite: true });
      await retryWhileBusy(giveUpAfterMs, () => reader.run("PRAGMA query_only = ON"));
      return new SharedDatabase(path, reader, writer);
    } catch (thrown) {
      writer?.close();
      if (thrown instanceof VouchError) throw thrown;
      const code = isBusy(thrown) ? "unavailable" : "data-dir";
      throw new VouchError(code, `${path} cannot be used: ${toError(thrown).message}`, { cause: thrown });
    }
  }

  /** Returns a number that changes whenever a write is committed, by any process. */
  version(): Promise<number> {
    return this.read((database) => get<{ data_version: number }>(database, "PRAGMA data_version")!.data_version);
  }

  /**
   * Runs `action`, which must only read and must not await.
   * @throws VouchError "unavailable" | "data-dir" | "closed"
   */
  read<T>(action: (database: Database) => T, giveUpAfterMs = GIVE_UP_AFTER_MS): Promise<T> {
    return this.#attempt(giveUpAfterMs, () => action(this.#reader));
  }

  /** Runs `action` in one transaction. `action` must not await. If `action` throws, nothing is written. */
  async write<T>(
    action: (database: Database) => T,
    { giveUpAfterMs = GIVE_UP_AFTER_MS, durable = false }: WriteOptions = {},
  ): Promise<T> {
    const written = await this.#attempt(giveUpAfterMs, () => inTransaction(this.#writer, action));
    if (durable && SharedDatabase.synchronous === "NORMAL") await this.#sync();
    return written;
  }

  /** Syncing takes milliseconds, so it runs after the transaction, when other processes can write again. */
  async #sync(): Promise<void> {
    const opening = (this.#walFile ??= open(`${this.#path}-wal`, "r"));
    try {
      await (await opening).datasync();
    } catch (thrown) {
      if (this.#walFile === opening) this.#closeWalFile();
      this.#assertOpen();
      throw new VouchError("unavailable", `${this.#path}: ${toError(thrown).message}`, { cause: thrown });
    }
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#reader.close();
    this.#writer.close();
    this.#closeWalFile();
  }

  /** In Node.js, a file that the garbage collector has to close is an uncaught error. */
  #closeWalFile(): void {
    void this.#walFile?.then((file) => file.close()).catch(() => {});
    this.#walFile = null;
  }

  async #attempt<T>(giveUpAfterMs: number, action: () => T): Promise<T> {
    try {
      const result = await retryWhileBusy(giveUpAfterMs, () => {
        this.#assertOpen();
        return action();
      });
      if (blockedMs() > BLOCKING_MS_MAX) await yieldToEventLoop();
      return result;
    } catch (thrown) {
      if (thrown instanceof VouchError) throw thrown;
      throw this.#classify(thrown);
    }
  }

  /**
   * A full disk may get space again, so the error is "unavailable". A damaged file stays damaged, so the error is
   * "data-dir". Any other error is a bug in our own SQL.
   */
  #classify(thrown: unknown): unknown {
    const code = codeOf(thrown);
    const why = isBusy(thrown) ? "; another process is writing. If that process is stopped, continue or end it" : "";
    const message = `${this.#path}: ${toError(thrown).message}${why}`;
    if (/^SQLITE_(BUSY|LOCKED|PROTOCOL|IOERR|FULL|CANTOPEN|NOMEM|READONLY)/.test(code)) {
      return new VouchError("unavailable", message, { cause: thrown });
    }
    if (/^SQLITE_(CORRUPT|NOTADB)/.test(code)) return new VouchError("data-dir", message, { cause: thrown });
    return thrown;
  }

  #assertOpen(): void {
    if (this.#closed) throw new VouchError("closed", `${this.#path} was closed`);
  }
}

/**
 * SQLite is synchronous, so a caller that reads in a loop would block timers and sockets. Once one iteration of the
 * event loop has used this much time, the caller waits for the next iteration.
 */
const BLOCKING_MS_MAX = 10;
/** When SQLite was first used in this iteration of the event loop; -1 if it was not. */
let blockingSince = -1;

function blockedMs(): number {
  const now = performance.now();
  if (blockingSince < 0) {
    blockingSince = now;
    setImmediate(() => {
      blockingSince = -1;
    });
  }
  return now - blockingSince;
}

type Value = string | number | Uint8Array | null;

export function all<Row>(database: Database, sql: string, ...values: Value[]): Row[] {
  return database.query<Row, Value[]>(sql).all(...values);
}

export function get<Row>(database: Database, sql: string, ...values: Value[]): Row | null {
  return database.query<Row, Value[]>(sql).get(...values);
}

export function run(database: Database, sql: string, ...values: Value[]): number {
  return database.query<never, Value[]>(sql).run(...values).changes;
}

function prepareFile(database: Database, { schema, version }: Layout): void {
  database.run("PRAGMA busy_timeout = 0");
  database.run("PRAGMA journal_mode = WAL");
  database.run("PRAGMA foreign_keys = ON");
  inTransaction(database, () => {
    const found = get<{ user_version: number }>(database, "PRAGMA user_version")!.user_version;
    if (found === 0) {
      database.run(schema);
      database.run(`PRAGMA user_version = ${version}`);
    } else if (found > version) {
      throw new NewerFormatError(database.filename, found, version, "data-dir");
    } else if (found !== version) {
      throw new VouchError("data-dir", `${database.filename} has schema version ${found}, expected ${version}`);
    }
  });
}

function inTransaction<T>(database: Database, action: (database: Database) => T): T {
  database.run("BEGIN IMMEDIATE");
  try {
    const result = action(database);
    database.run("COMMIT");
    return result;
  } finally {
    // After some errors SQLite has already rolled back.
    if (database.inTransaction) database.run("ROLLBACK");
  }
}

async function retryWhileBusy<T>(giveUpAfterMs: number, action: () => T): Promise<T> {
  const giveUpAtMs = performance.now() + giveUpAfterMs;
  for (;;) {
    try {
      return action();
    } catch (thrown) {
      if (!isBusy(thrown) || performance.now() >= giveUpAtMs) throw thrown;
    }
    await Bun.sleep(Math.random() * BUSY_JITTER_MAX_MS);
  }
}

function isBusy(thrown: unknown): boolean {
  return /^SQLITE_(BUSY|LOCKED|PROTOCOL)/.test(codeOf(thrown));
}
