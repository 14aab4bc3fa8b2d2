/** Reads the key `pool` of `postgresTasks` and `outboxRelay`: tells a `Pool` of pg from clients that look like one. */
import { NothingHappened } from "../../tasks/errors/outcome-errors.ts";
import { classOf, describeError } from "../../util/errors.ts";
import { connectionTimeoutMsOf, NO_CONNECTION_TIMEOUT, type PostgresPool } from "./transaction.ts";

/**
 * Other clients, by a property that a `Pool` lacks. They are functions or have `connect`, so they would pass for one.
 */
const OTHER_CLIENTS: Readonly<Record<string, string>> = {
  connectionParameters: "a single Client of pg",
  unsafe: "the sql of postgres.js or Bun",
  queryBuilder: "an instance of Knex",
  $pool: "a database of pg-promise, whose pool is in $pool",
  createQueryRunner: "a DataSource of TypeORM",
  oneFirst: "a pool of Slonik",
};

/** A wrapper around a pool needs only `connect`. */
export function isPool(given: unknown): given is PostgresPool {
  return typeof given === "object" && given !== null && "connect" in given && otherClient(given) === undefined;
}

function isPoolFunction(given: unknown): given is (app: unknown) => unknown {
  return typeof given === "function" && otherClient(given) === undefined;
}

/** Names the kind of value for an error message. Never quotes the value, because a URL can hold a password. */
export function describePool(given: unknown): string {
  if (given === undefined || given === null) return "nothing";
  return otherClient(Object(given)) ?? `a value of class ${given.constructor?.name}`;
}

function otherClient(given: object): string | undefined {
  for (const property in OTHER_CLIENTS) if (property in given) return OTHER_CLIENTS[property];
  return undefined;
}

export function poolViolations(pool: unknown): string[] {
  if (isPoolFunction(pool) || isPool(pool)) return [];
  return [`pool: expected a Pool of pg, or a function that returns one, got ${describePool(pool)}`];
}

/** Returns the pool that the key stands for now. `owner` names the function that has the key. */
export function resolvePool(
  pool: PostgresPool | ((app: unknown) => unknown),
  app: unknown,
  owner: string,
): PostgresPool {
  const found = typeof pool === "function" ? pool(app) : pool;
  if (isPool(found)) return found;
  const message = `${owner}: pool: expected it to return a Pool of pg, got ${describePool(found)}`;
  throw new NothingHappened(message, { retryAfterMs: 0 });
}

/** Several definitions can share a pool, which gets one warning. */
const warnedOf = new WeakSet<PostgresPool>();

/** Returns the definition's `appViolation`, which looks at the pool at the start. */
export function poolCheck(
  pool: PostgresPool | ((app: unknown) => unknown),
): (app: unknown, warn: (message: string) => void) => string | null {
  // `() => pool` can read a variable that the program sets after the start.
  const mayComeLater = typeof pool === "function" && pool.length === 0;
  return (app, warn) => {
    let found: unknown;
    try {
      found = typeof pool === "function" ? pool(app) : pool;
    } catch (error) {
      return mayComeLater
        ? null
        : `pool: expected it to return a Pool of pg, but it threw ${classOf(error)}: ${describeError(error)}`;
    }
    if (mayComeLater && (found === undefined || found === null)) return null;
    if (!isPool(found)) return `pool: expected it to return a Pool of pg, got ${describePool(found)}`;
    if (connectionTimeoutMsOf(found) === 0 && !warnedOf.has(found)) {
      warnedOf.add(found);
      warn(`the pool ${NO_CONNECTION_TIMEOUT}`);
    }
    return null;
  };
}
