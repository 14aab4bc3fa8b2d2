/** For the tests of the outbox: a database of one's own, and a relay without a node around it. */
import { join } from "node:path";
import { Pool, type PoolConfig } from "pg";
import { OUTBOX_SQL, TABLE_SQL } from "../../../../src/sdk/postgres/index.ts";
import { Relay } from "../../../../src/sdk/postgres/outbox/relay.ts";
import type { TaskType } from "../../../../src/tasks/definition/task-type.ts";
import type { RelayHost } from "../../../../src/tasks/definition/relay.ts";
import type { TaskProducer } from "../../../../src/backends/task-log/task-log.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { blocks } from "../../../project/docs/markdown.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

export const LIMIT_MS = 120_000;
/** Turns a new outbox into the one that 0.4.0 made. */
export const AS_OF_0_4_0 =
  "DROP TABLE IF EXISTS vouch_outbox_owner; DROP INDEX IF EXISTS vouch_outbox_topic_position_idx";

const changes = await Bun.file(join(import.meta.dir, "../../../../docs/operate/changes.md")).text();
/** The manual's step for a copied database. */
export const EMPTY_THE_COPY = blocks(changes, "sql").find((block) => block.includes("TRUNCATE"))!;

export function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  return waitUntil(what, condition, LIMIT_MS, 50);
}

export function resolved(exported: unknown): readonly TaskType[] {
  return resolveTasks([{ name: "test", exported }]);
}

/** Commits one row with each id. */
export async function insert(
  pool: Pool,
  ids: readonly string[],
  topic = "orders",
  key: string | null = "k",
): Promise<void> {
  const query = "INSERT INTO vouch_outbox (topic, payload, key, id) SELECT $1, '1', $2, unnest($3::text[])";
  await pool.query(query, [topic, key, ids]);
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

let databases = 0;

/** Creates a database with the tables of Vouch, and those of the manual's examples. */
export async function newDatabase(stack: AsyncDisposableStack, serverUrl: string) {
  const name = `outbox${++databases}`;
  const server = new Pool({ connectionString: serverUrl });
  await server.query(`CREATE DATABASE ${name}`);
  await server.end();
  const url = serverUrl.replace(/\w+$/, name);
  const pool = openPool(stack, url, { idleTimeoutMillis: 0 });
  await pool.query(`${OUTBOX_SQL} ${TABLE_SQL} CREATE TABLE orders (id int PRIMARY KEY, email text);
    CREATE TABLE accounts (id int PRIMARY KEY, cents int); INSERT INTO accounts VALUES (1, 0)`);
  const column = async (query: string): Promise<unknown[]> =>
    (await pool.query({ text: query, rowMode: "array" })).rows.map(([first]) => first);
  return { url, pool, column, left: () => column("SELECT id FROM vouch_outbox ORDER BY position") };
}

export function openPool(stack: AsyncDisposableStack, connectionString: string, more: PoolConfig = {}): Pool {
  return stack.adopt(new Pool({ connectionString, ...more }), (pool) => pool.end());
}

export function startRelay(
  pool: Pool,
  types: readonly TaskType[],
  producer: () => TaskProducer,
  more: Partial<RelayHost<TaskType>> = {},
): Relay & AsyncDisposable {
  const cellTopics = (): string[] => types.map(({ topic }) => topic);
  const cell = { uuid: "uuid-test", group: "test", isOnKafka: false };
  const relay = new Relay(
    { cell, cellTopics, nodeCount: () => 1, types: () => types, producer, log() {}, ...more },
    () => pool,
  );
  return Object.assign(relay, { [Symbol.asyncDispose]: () => relay.stop() });
}

/** Starts the relay of a cell whose group is `name`, and collects what it sends and says. */
export function watchRelay(stack: AsyncDisposableStack, pool: Pool, name: string, isOnKafka = true) {
  const sent: string[] = [];
  const logged: string[] = [];
  const types = resolved(
    ["orders", "mails"].map((topic) => ({ topic, onUnknown: "park", onError: "retry", execute() {} })),
  );
  const producer = producerInto((ids) => sent.push(...ids));
  const cell = { uuid: `uuid-${name}`, group: name, isOnKafka };
  const relay = stack.use(
    startRelay(pool, types, producer, { cell, log: (level, text) => logged.push(`${level}: ${text}`) }),
  );
  /** Waits for a log line or an alarm, and returns the pattern's first group. */
  const says = async (pattern: RegExp): Promise<string> => {
    const find = () => pattern.exec([...logged, ...relay.problems().map(([, text]) => `alarm: ${text}`)].join("\n"));
    await until(`${name} to say ${pattern}`, () => find() !== null);
    return find()![1] ?? "";
  };
  return { relay, sent, logged, says };
}

/** Creates a user with the grants that the manual names for a relay, and returns its URL. */
export async function newRelayUser(pool: Pool, url: string): Promise<string> {
  const user = `relay_${new URL(url).pathname.slice(1)}`;
  await pool.query(`CREATE USER ${user}; GRANT SELECT, UPDATE, DELETE ON vouch_outbox TO ${user}`);
  return url.replace("vouch@", `${user}@`);
}

/** Gives each write to `take`, as task ids. For the tests that are about the database alone. */
export function producerInto(take: (ids: string[]) => unknown): () => TaskProducer {
  return () => ({
    send: async (_, records) => {
      await take(records.map((record) => String(Reflect.get(record, "id"))));
    },
    close: async () => undefined,
  });
}
