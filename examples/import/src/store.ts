/** The application's database. Each write can be repeated, because a crash can repeat the task that makes it. */
import { DatabaseSync } from "node:sqlite";

export interface Counts {
  /** Null until the file has been read. */
  readonly total: number | null;
  readonly succeeded: number;
  readonly failed: number;
}

// `rows` has one result for each task id, so no row counts twice. The triggers keep the sums, because counting 20,000
// rows after each of them would be slow.
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS customers (email TEXT PRIMARY KEY, name TEXT);
  CREATE TABLE IF NOT EXISTS imports (id TEXT PRIMARY KEY, total INT, succeeded INT DEFAULT 0, failed INT DEFAULT 0);
  CREATE TABLE IF NOT EXISTS rows (import TEXT, line INT, error TEXT, PRIMARY KEY (import, line));
  CREATE TABLE IF NOT EXISTS reports (import TEXT, text TEXT);
  CREATE TABLE IF NOT EXISTS file_errors (import TEXT PRIMARY KEY, error TEXT);
  CREATE TRIGGER IF NOT EXISTS row_ended AFTER INSERT ON rows BEGIN
    UPDATE imports SET succeeded = succeeded + (new.error IS NULL), failed = failed + (new.error IS NOT NULL)
    WHERE id = new.import;
  END;
  CREATE TRIGGER IF NOT EXISTS row_repaired AFTER UPDATE ON rows WHEN old.error IS NOT NULL AND new.error IS NULL BEGIN
    UPDATE imports SET succeeded = succeeded + 1, failed = failed - 1 WHERE id = new.import;
  END`;

export class Store {
  readonly #db: DatabaseSync;

  constructor(file: string) {
    this.#db = new DatabaseSync(file);
    // An fsync for each write would block the event loop, and so the node.
    this.#db.exec("PRAGMA busy_timeout = 5000; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL");
    this.#db.exec(SCHEMA);
  }

  begin(importId: string, total: number): void {
    this.#db.prepare("INSERT OR IGNORE INTO imports (id, total) VALUES (?, ?)").run(importId, total);
  }

  setFileError(importId: string, error: string): void {
    this.#db.prepare("INSERT OR REPLACE INTO file_errors VALUES (?, ?)").run(importId, error);
  }

  fileError(importId: string): string | undefined {
    return this.#select<{ error: string }>("SELECT error FROM file_errors WHERE import = ?", importId)[0]?.error;
  }

  saveCustomer(email: string, name: string): void {
    this.#db.prepare("INSERT OR REPLACE INTO customers VALUES (?, ?)").run(email, name);
  }

  /** `error` is null for a success, which is final. A failure is not: an operator can rerun the row. */
  endRow(importId: string, line: number, error: string | null): void {
    const upsert = "INSERT INTO rows VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET error = ?3 WHERE error IS NOT NULL";
    this.#db.prepare(upsert).run(importId, line, error);
  }

  counts(importId: string): Counts {
    const [counts] = this.#select<Counts>("SELECT total, succeeded, failed FROM imports WHERE id = ?", importId);
    return counts ?? { total: null, succeeded: 0, failed: 0 };
  }

  firstFailures(importId: string): { line: number; error: string }[] {
    const select = "SELECT line, error FROM rows WHERE import = ? AND error IS NOT NULL ORDER BY line LIMIT 100";
    return this.#select(select, importId);
  }

  /** Stands for an effect that must not happen twice, such as a mail. So this write alone cannot be repeated. */
  addReport(importId: string, text: string): void {
    this.#db.prepare("INSERT INTO reports VALUES (?, ?)").run(importId, text);
  }

  reports(importId: string): string[] {
    const reports = this.#select<{ text: string }>("SELECT text FROM reports WHERE import = ?", importId);
    return reports.map(({ text }) => text);
  }

  #select<Row>(query: string, importId: string): Row[] {
    return this.#db.prepare(query).all(importId) as Row[];
  }
}
