/** A node in Node.js whose handler does what the second argument says. The first is its data directory. */
import { setTimeout as sleep } from "node:timers/promises";
import { startNode } from "vouch";
import { createClient } from "vouch/client";

const [dataDir, ...payloads] = process.argv.slice(2);
const HANDLERS = {
  blocks: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
  "throws in a timer": () => setTimeout(() => JSON.parse("{")),
  "leaves a rejection": () => void Promise.reject(new Error("nobody waits")),
};

const ports = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" };
const node = await startNode(
  { singleNode: true, dataDir, ...ports, handlerTimeoutMs: payloads[0] === "blocks" ? 200 : 60_000 },
  {
    topic: "jobs",
    onUnknown: "park",
    onError: "unknown",
    async execute({ payload }, { signal }) {
      HANDLERS[payload]();
      await sleep(60_000, undefined, { signal });
    },
  },
);
process.on("uncaughtException", (error) => console.log(`blamed: ${node.blame(error)}`));
while (node.status().core.role !== "leader") await sleep(20);
const client = createClient({ node: `http://${node.httpAddress}` });
for (const id of payloads) {
  await client.send("jobs", id, { id });
  console.log(`outcome: ${(await client.wait("jobs", id)).outcome}`);
}
// The process must end by itself.
await Promise.all([client.close(), node.stop()]);
