/** For `postgresTasks`: borrows a connection from the user's pool, lends its transaction to a handler, and commits. */
import { flagAsUncounted, NothingHappened } from "../../tasks/errors/outcome-errors.ts";
import { hasSqlState, mayComeFromStandby, chooseRunError, SQLSTATE } from "./errors.ts";
import { type QueryConfig, Savepoint } from "./savepoint.ts";

/** The part of pg's `PoolClient` that Vouch needs. */
export interface PostgresClient {
  query<Row extends object = Record<string, unknown>>(
    text: string,
    values?: unknown[],
  ): Promise<{ command: string; rowCount: number | null; rows: Row[] }>;
  release(destroy?: boolean): void;
  on(event: "error", listener: (error: Error) => void): unknown;
  off(event: "error", listener: (error: Error) => void): unknown;
}

/** The part of pg's `Pool` that Vouch needs. */
export interface PostgresPool {
  readonly idleCount?: number;
  readonly waitingCount?: number;
  connect(): Promise<PostgresClient>;
  connect(callback: (error: unknown, client?: PostgresClient) => void): void;
}

export const NO_CONNECTION_TIMEOUT =
  "has no connectionTimeoutMillis, so unanswered connections can fill it for good: set that to 5000";
/** What pg says, without a code, when `connectionTimeoutMillis` ends the wait in a full pool. */
const FULL_POOL_MESSAGE = "timeout exceeded when trying to connect";

/** Returns 0 for a pool that waits for ever, and null for a wrapper, which does not say. */
export function connectionTimeoutMsOf(pool: PostgresPool): number | null {
  const { options } = pool as { readonly options?: { readonly connectionTimeoutMillis?: unknown } | null };
  return options ? Number(options.connectionTimeoutMillis) || 0 : null;
}

/**
 * Runs `work` on a connection of the pool, for which it waits at most `waitMs`. `work` must end its transaction, unless
 * it throws. An abort closes the connection, so that no query hangs.
 */
export async function withConnection<T>(
  pool: PostgresPool,
  signal: AbortSignal,
  waitMs: number,
  work: (client: PostgresClient) => Promise<T>,
): Promise<T> {
  const client = await connect(pool, signal, waitMs);
  let isReleased = false;
  const destroy = (): void => {
    if (!isReleased) client.release(true);
    isReleased = true;
  };
  client.on("error", destroy);
  client.off("error", ignore);
  signal.addEventListener("abort", destroy);
  try {
    signal.throwIfAborted();
    return await work(client);
  } catch (thrown) {
    // After a failover, a connection can lead to a standby for good, and the retries would keep it from ever being
    // idle. It is closed within its transaction, because only then does PgBouncer close its own connection to the
    // server.
    if (mayComeFromStandby(thrown)) destroy();
    if (!isReleased) await client.query("ROLLBACK").catch(destroy);
    throw thrown;
  } finally {
    signal.removeEventListener("abort", destroy);
    if (!isReleased) {
      client.off("error", destroy);
      client.release();
    }
  }
}

function connect(pool: PostgresPool, signal: AbortSignal, waitMs: number): Promise<PostgresClient> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
    let isLate = false;
    const giveUp = (): void => {
      isLate = true;
      reject(fullPoolError(pool, waitMs));
    };
    const mustWait = (pool.waitingCount ?? 0) >= (pool.idleCount ?? 0);
    const timer = mustWait ? setTimeout(giveUp, waitMs).unref() : undefined;
    const take = (cause: unknown, client?: PostgresClient): void => {
      clearTimeout(timer);
      if (cause instanceof Error && cause.message === FULL_POOL_MESSAGE)
        return reject(fullPoolError(pool, connectionTimeoutMsOf(pool) ?? waitMs));
      if (!client) return reject(new NothingHappened("the pool gave no connection", { cause, retryAfterMs: 0 }));
      if (isLate || signal.aborted) return client.release();
      // Without a listener, a broken connection ends the process. Its error can come before a promise would resolve.
      client.on("error", ignore);
      resolve(client);
    };
    // A wrapper around the pool may know only the promise.
    const promised = pool.connect(take) as unknown as Promise<PostgresClient | undefined> | undefined;
    promised?.then((client) => client && take(null, client), take);
  });
}

function fullPoolError(pool: PostgresPool, waitedMs: number): NothingHappened {
  const before = connectionTimeoutMsOf(pool) === 0 ? `. It ${NO_CONNECTION_TIMEOUT}. If it is only busy,` : ":";
  const message = `the pool had no free connection for ${waitedMs} ms${before} lower concurrency, or raise the pool's max`;
  return flagAsUncounted(new NothingHappened(message, { retryAfterMs: 0 }));
}

function ignore(): void {}

export type QueryArguments = [statement: string | QueryConfig, ...rest: unknown[]];

export interface TransactionHooks {
  /** Returns the arguments to use for `client.query`, for a query on `tx`. */
  translate(statement: string | QueryConfig, rest: readonly unknown[]): QueryArguments;
  beforeCommit(client: PostgresClient): Promise<void>;
  /** Called only if the COMMIT is known to have succeeded. It must not throw. */
  afterCommit(): void;
}

interface TransactionOptions {
  readonly signal: AbortSignal;
  /** The transaction's level, if the definition names one. */
  readonly isolation: string | undefined;
  readonly hooks: TransactionHooks;
}

/** Lends the open transaction to `work`, and commits it. */
export async function commitAfter(
  client: PostgresClient,
  { signal, isolation, hooks }: TransactionOptions,
  work: (tx: PostgresClient) => Promise<void>,
): Promise<void> {
  const savepoint = new Savepoint(isolation);
  let isOpen = true;
  // The last error of a query, apart from "transaction is aborted", which only follows from an earlier one.
  let cause: unknown;
  const remember = (error: unknown): void => {
    if (!hasSqlState(error, SQLSTATE.inFailedTransaction)) cause = error;
  };
  const send = (statement: string | QueryConfig, rest: readonly unknown[]): unknown => {
    // A late query would commit by itself, or with the next task on this connection.
    if (!isOpen) throw new Error("tx was used after the end of its handler: await each query");
    const result = client.query(...(hooks.translate(savepoint.translate(statement), rest) as [string]));
    void result?.catch?.(remember); // a callback or a cursor makes no promise
    return result;
  };
  const query = (statement: string | QueryConfig, ...rest: unknown[]): unknown => {
    const callback = [...rest, (statement as QueryConfig | null)?.callback].find((each) => typeof each === "function");
    if (callback === undefined) return send(statement, rest);
    try {
      return send(statement, rest);
    } catch (refusal) {
      // The caller may be another callback, where nobody would catch it.
      return queueMicrotask(() => callback(refusal));
    }
  };
  const tx = new Proxy(client, {
    get: (_, name) => (name === "query" ? query : name === "release" ? ignore : Reflect.get(client, name)),
  });
  try {
    try {
      await work(tx);
    } finally {
      isOpen = false;
    }
    // If its query fails, the transaction is lost, and the COMMIT below says so.
    await hooks.beforeCommit(client).catch(remember);
    signal.throwIfAborted();
    savepoint.assertComplete();
  } catch (thrown) {
    throw chooseRunError(thrown, cause);
  }
  // `cause` is not passed on here: the handler may have recovered from that error, and the COMMIT may have succeeded.
  const { command } = await client
    .query("COMMIT")
    .catch((thrown: unknown) => Promise.reject(chooseRunError(thrown, null)));
  if (command === "COMMIT") return hooks.afterCommit();
  const message = `COMMIT was answered with ${command}: the handler went on after an error`;
  throw chooseRunError(new NothingHappened(message, { cause }), cause);
}
