/** One address leads to a node that works and to one that is stuck in its start, as a Kubernetes Service can. */
import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { createClient } from "../../../src/sdk/client/index.ts";
import { startNode } from "../../../src/node/lifecycle/node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { freePort } from "../../support/servers/processes.ts";
import { until } from "../../support/until.ts";
import { runInNode } from "./in-node.ts";

const stack = new AsyncDisposableStack();
afterAll(() => stack.disposeAsync());
const cell = stack.use(await EmbeddedCell.open());
await cell.produce("orders", []);
const [healthy, stuck, noBroker] = [await freePort(), await freePort(), await freePort()];
await cell.start(tasksOf(), { httpListen: { ...LOCAL, port: healthy } });

const stop = new AbortController();
const config = cell.config({
  nodeId: "stuck",
  coordinator: "kafka",
  kafkaBrokers: [`127.0.0.1:${noBroker}`],
  httpListen: { ...LOCAL, port: stuck },
});
const starting = startNode(config, tasksOf(), { logger: cell.logger, signal: stop.signal }).catch(() => null);
stack.defer(async () => {
  stop.abort();
  await starting;
});
await until(() => cell.logged.filter((line) => "httpAddress" in line && line["node"] === "stuck").length > 0);

/** Node.js takes turns on two connections, so the first two go to the stuck node. Returns the URL. */
async function openService(): Promise<string> {
  let connections = 0;
  const server = createServer((client) => {
    const node = connect(++connections <= 2 ? stuck : healthy, LOCAL.host);
    client.on("error", () => node.destroy()).pipe(node);
    node.on("error", () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, LOCAL.host), "listening");
  stack.defer(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("in Bun, a send that meets the starting node is retried on a new connection", async () => {
  const client = stack.adopt(createClient({ node: await openService() }), (each) => each.close());
  expect(await client.send("orders", 1, { id: "bun" })).toEqual({ id: "bun" });
});

test("in Node.js, a send that meets the starting node is retried on a new connection", async () => {
  const program = `const client = createClient({ node: "${await openService()}" });
    return client.send("orders", 1, { id: "node" }).finally(() => client.close());`;
  expect(await runInNode(cell.path, "cjs", program)).toEqual({ id: "node" });
});

test.each([10, 3_000_000])("a starting node says that it has stored nothing of %d bytes", async (bytes) => {
  const program = `const answers = [];
    const body = JSON.stringify({ topic: "orders", tasks: [{ text: "x".repeat(${bytes}) }] });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    while (answers.length < 10) answers.push(await (await fetch("http://127.0.0.1:${stuck}/tasks", request)).json());
    return answers.map(({ mayBeStored }) => mayBeStored);`;
  expect(await runInNode(cell.path, "cjs", program)).toEqual(Array(10).fill(false));
});

test("a node that works keeps its connections", async () => {
  expect((await fetch(`http://127.0.0.1:${healthy}/status`)).headers.get("connection")).not.toBe("close");
});

test("both nodes name their cell in their metrics, and the one that has started knows its UUID", async () => {
  const scrape = async (port: number): Promise<string> => (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  expect(await scrape(stuck)).toContain('vouch_cell_info{cell="default",group_id="vouch",cell_uuid=""} 1');
  expect(await scrape(healthy)).toMatch(/vouch_cell_info{cell="default",group_id="vouch",cell_uuid="[^"]+"} 1/);
});
