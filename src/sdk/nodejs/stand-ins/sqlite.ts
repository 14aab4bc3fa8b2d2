/** `bun:sqlite` for Node.js, for the embedded task log and coordinator. */
import type { DatabaseSync, SQLInputValue, StatementSync } from "node:sqlite";

/** The primary result codes that `SharedDatabase` tells apart. */
const CODES: Readonly<Record<number, string>> = {
  5: "BUSY",
  6: "LOCKED",
  7: "NOMEM",
  8: "READONLY",
  10: "IOERR",
  11: "CORRUPT",
  13: "FULL",
  14: "CANTOPEN",
  15: "PROTOCOL",
  26: "NOTADB",
};

/** Gives an error the `code` that Bun gives it. In `node:sqlite` all have the same, and `errcode` has SQLite's number. */
function withCode<T>(action: () => T): T {
  try {
    return action();
  } catch (error) {
    const code = CODES[Object(error).errcode & 0xff];
    throw code === undefined ? error : Object.assign(Object(error), { code: `SQLITE_${code}` });
  }
}

/** `node:sqlite` would bind an integer as a float, which SQLite divides differently, and turns into the text "1.0". */
function bind(values: readonly SQLInputValue[]): SQLInputValue[] {
  return values.map((value) => (Number.isSafeInteger(value) ? BigInt(value as number) : value));
}

type Query = ReturnType<typeof toQuery>;

function toQuery(statement: StatementSync) {
  return {
    all: (...values: SQLInputValue[]) => withCode(() => statement.all(...bind(values))),
    get: (...values: SQLInputValue[]) => withCode(() => statement.get(...bind(values))) ?? null,
    run: (...values: SQLInputValue[]) => withCode(() => statement.run(...bind(values))),
    *iterate(...values: SQLInputValue[]): Generator {
      const rows = statement.iterate(...bind(values));
      try {
        for (let row = withCode(() => rows.next()); !row.done; row = withCode(() => rows.next())) yield row.value;
      } finally {
        rows.return?.();
      }
    },
  };
}

export class Database {
  readonly filename: string;
  readonly #database: DatabaseSync;
  readonly #queries = new Map<string, Query>();

  constructor(path: string, { readonly: readOnly = false } = {}) {
    this.filename = path;
    // Loaded late, because a node on Kafka does not need it.
    const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
    this.#database = withCode(() => new DatabaseSync(path, { readOnly }));
  }

  get inTransaction(): boolean {
    return this.#database.isTransaction;
  }

  run(sql: string): void {
    withCode(() => this.#database.exec(sql));
  }

  query(sql: string): Query {
    if (!this.#queries.has(sql)) this.#queries.set(sql, toQuery(withCode(() => this.#database.prepare(sql))));
    return this.#queries.get(sql)!;
  }

  close(): void {
    this.#database.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
