/** After SIGUSR2, the process freezes just before its next COMMIT, when the signal has been tested. */
import { Pool } from "pg";
import { postgresTasks } from "vouch/postgres";

const pool = new Pool({ connectionString: process.env["TRANSFERS_URL"] }).on("error", () => undefined);
let freezes = false;
process.on("SIGUSR2", () => (freezes = true));
pool.on("connect", (client) => {
  const query = client.query.bind(client);
  client.query = ((text: string, values: unknown[]) => {
    if (freezes && text === "COMMIT") {
      freezes = false;
      console.log("freezes");
      process.kill(process.pid, "SIGSTOP");
    }
    return query(text, values);
  }) as typeof query;
});

export default postgresTasks<{ from: number; to: number; cents: number }>({
  topic: "transfers",
  pool,
  concurrency: 8,
  handlerTimeoutMs: 15_000,
  async execute({ payload: { from, to, cents } }, tx) {
    await tx.query("UPDATE accounts SET cents = cents - $2 WHERE id = $1", [from, cents]);
    await tx.query("UPDATE accounts SET cents = cents + $2 WHERE id = $1", [to, cents]);
  },
});
