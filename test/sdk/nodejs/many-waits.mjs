/** A node with twelve topics, each of which gets 49,750 waits, 1,990 at once. The argument is its data directory. */
import { startNode } from "vouch";

const topics = Array.from({ length: 12 }, (_, n) => `topic-${n}`);
const node = await startNode(
  { singleNode: true, dataDir: process.argv[2], peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" },
  topics.map((topic) => ({ topic, onUnknown: "park", onError: "unknown", execute() {} })),
);
for (const topic of topics) {
  for (let round = 0; round < 25; round++) {
    const body = JSON.stringify({ topic, ids: Array.from({ length: 1_990 }, () => crypto.randomUUID()) });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    const { results } = await (await fetch(`http://${node.httpAddress}/tasks/results`, request)).json();
    if (results.length !== 1_990) throw new Error("expected an answer for each id");
  }
  globalThis.gc();
  console.log(`heap: ${Math.round(process.memoryUsage().heapUsed / 1e6)} MB`);
}
await node.stop();
