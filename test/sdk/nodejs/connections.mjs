/**
 * Makes each kind of connection that Vouch makes, to hosts that have a name. In Node.js, the thread pool is blocked
 * meanwhile. The argument has a folder, and the options of two nodes of one cell.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { httpTasks, startNode } from "vouch";
import { createClient } from "vouch/client";
import { blockThreadPool } from "./block-thread-pool.mjs";

const { folder, topic, options } = JSON.parse(process.argv[2]);

if (process.versions.bun === undefined) blockThreadPool(folder);

const VARYING = /^(host|idempotency-key|vouch-run|vouch-fencing-token|vouch-sent-at)$/;
const seen = {};
const service = createServer((request, response) => {
  const shown = ([name, value]) => [name, VARYING.test(name) ? "any" : value];
  const [path] = request.url.split("?");
  seen[path] ??= Object.fromEntries(Object.entries(request.headers).map(shown));
  const status = { "/pay": 504, "/check": 200 }[path] ?? 400;
  request.resume().on("end", () => response.writeHead(status).end("executed"));
});
await once(service.listen(0, "127.0.0.1"), "listening");
const url = `http://localhost:${service.address().port}`;

const tasks = httpTasks({ topic, onUnknown: "park", execute: `${url}/pay`, check: `${url}/check`, effectSettleMs: 0 });
const place = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0", advertiseHost: "localhost", minInSync: 2 };
const nodes = await Promise.all(["a", "b"].map((nodeId) => startNode({ ...options, ...place, nodeId }, tasks)));
while (!nodes.every((node) => node.status().core.member)) await sleep(20);

const { kafkaBrokers } = options;
const client = createClient({ kafkaBrokers, node: `http://${nodes[0].httpAddress.replace(/.*:/, "localhost:")}` });
await client.send(topic, 1, { id: "a" });
const { outcome } = await client.wait(topic, "a", { timeoutMs: 120_000 });
const { troubles = [] } = await client.status(topic, "never sent"); // asks the other node

const stranger = createClient({ node: url });
const login = { kafkaOauthTokenUrl: `${url}/token`, kafkaOauthClientId: "shop", kafkaOauthClientSecret: "made up" };
const withToken = createClient({ kafkaBrokers, kafkaSaslMechanism: "oauthbearer", ...login });
await Promise.allSettled([stranger.send(topic, 1), stranger.task("a"), withToken.send(topic, 1)]);

console.log(`result: ${JSON.stringify({ outcome, troubles, seen })}`);
