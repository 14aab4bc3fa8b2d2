/** A service that ends cleanly at its 100th task. That task is slow, so the node keeps sending while the handler closes. */
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { createHandler } from "vouch/http";

const [secret, port] = process.argv.slice(2);
let count = 0;

async function execute() {
  if (++count !== 100) return sleep(5);
  void handler.close().then(() => process.exit(0));
  await sleep(30);
}

const handler = createHandler({ topic: "orders", onUnknown: "park", execute }, { secret });
createServer((...call) => void handler(...call)).listen(Number(port), "127.0.0.1");
