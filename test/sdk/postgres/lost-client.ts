/**
 * Runs in a network namespace of its own. Three runs of `postgresTasks` lose their address in the middle of their
 * transactions, so they can neither answer nor close. Prints after how many milliseconds the check answers for each.
 */
import { $ } from "bun";
import { Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { Pool } from "pg";
import { postgresTasks, TABLE_SQL } from "../../../src/sdk/postgres/index.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { ask, run } from "./support.ts";

const LOST_ADDRESS = "10.9.0.2";
const GIVE_UP_MS = 40_000;
/** An answer just before the probes give up is the worst case, because the wait for its acknowledgement begins anew. */
const QUERY_SECONDS: Readonly<Record<string, number>> = { idle: 0, answering: 8.5, querying: 100 };

if (Object.keys(networkInterfaces()).length > 0) throw new Error("expected a new network namespace");
await $`ip link set lo up && ip address add ${LOST_ADDRESS}/32 dev lo`;
const connectionString = await startPostgres(new AsyncDisposableStack());
const pool = new Pool({ connectionString });
await pool.query(TABLE_SQL);
const { hba_file } = (await pool.query("SHOW hba_file")).rows[0];
await Bun.write(hba_file, "host all all all trust\n");
await pool.query("SELECT pg_reload_conf(), pg_sleep(0.5)");

function stream(): Socket {
  const socket = new Socket();
  const connect = socket.connect.bind(socket);
  return Object.assign(socket, {
    connect: (port: number, host: string) => connect({ port, host, localAddress: LOST_ADDRESS }),
  });
}

const ids = Object.keys(QUERY_SECONDS);
const lostPool = new Pool({ connectionString, stream });
for (const id of ids) {
  const began = Promise.withResolvers<void>();
  const tasks = postgresTasks({
    topic: "orders",
    pool: lostPool,
    async execute(_, tx) {
      began.resolve();
      await Promise.all([tx.query("SELECT pg_sleep($1)", [QUERY_SECONDS[id]]), Bun.sleep(2 * GIVE_UP_MS)]);
    },
  });
  void run(tasks, { id }).then(began.reject);
  await began.promise;
}
await Bun.sleep(100);
await $`ip address del ${LOST_ADDRESS}/32 dev lo`;
const lostAtMs = performance.now();
const checker = postgresTasks({ topic: "orders", pool, execute() {} });

async function untilChecked(id: string): Promise<[string, number]> {
  while ((await ask(checker, { id })) !== "not-executed" && performance.now() < lostAtMs + GIVE_UP_MS);
  return [id, Math.round(performance.now() - lostAtMs)];
}

console.log(JSON.stringify(Object.fromEntries(await Promise.all(ids.map(untilChecked)))));
process.exit(0);
