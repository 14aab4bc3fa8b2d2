/** `freezing-relay.ts URL WHEN`: a relay whose process freezes once, "before" or "after" its batch has arrived. */
import { Pool } from "pg";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { producerInto, startRelay } from "./support.ts";

const [connectionString, when] = process.argv.slice(2);
const pool = new Pool({ connectionString });
let hasFrozen = false;

function freeze(): void {
  hasFrozen = true;
  console.log("freezes");
  process.kill(process.pid, "SIGSTOP");
}

pool.on("connect", (client) => {
  const query = client.query.bind(client);
  client.query = ((text: string, values: unknown[]) => {
    const result = query(text, values);
    if (hasFrozen || !text.includes("bytes_before")) return result;
    if (when === "after") return result.finally(freeze);
    freeze();
    return result;
  }) as typeof query;
});

startRelay(
  pool,
  resolveTasks([{ name: "test", exported: { topic: "orders", onUnknown: "park", onError: "retry", execute() {} } }]),
  producerInto((ids) => console.log(`sends ${ids.join()}`)),
);
