import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { freePorts, waitUntil } from "../../support/servers/processes.ts";
import { Network } from "./network.ts";

async function openLink() {
  const [port = 0, target = 0] = await freePorts(2);
  const network = new Network();
  const server = createServer().listen(target, "127.0.0.1");
  await network.proxy({ service: "kafka", host: "127.0.0.1", port, target, ends: () => ({ client: "node1" }) });
  const node = connect({ host: "127.0.0.1", port }).on("error", () => undefined);
  node.write("hello");
  const [broker] = (await once(server, "connection")) as [Socket];
  await once(broker, "data");
  server.close();
  const arrived: string[] = [];
  for (const socket of [node, broker]) socket.on("data", (bytes) => arrived.push(String(bytes)));
  return { network, node, broker, arrived, [Symbol.dispose]: () => network[Symbol.dispose]() };
}

test.each([
  ["stalled", []],
  ["mute", ["to the node"]],
  ["deaf", ["from the node"]],
] as const)("a %s link passes %j, and the rest when it is repaired", async (how, passing) => {
  using link = await openLink();
  const impaired = link.network.impair({ service: "kafka", node: "node1", how });
  link.node.write("from the node");
  link.broker.write("to the node");
  await waitUntil("the open direction", () => link.arrived.length >= passing.length, 10_000);
  await Bun.sleep(50);
  expect(link.arrived).toEqual([...passing]);
  impaired[Symbol.dispose]();
  await waitUntil("both directions", () => link.arrived.length === 2, 10_000);
});

test("a cut closes both ends of the node's link, and no link of another node or service", async () => {
  using link = await openLink();
  link.network.impair({ service: "kafka", node: "node2", how: "cut" });
  link.network.impair({ service: "peers", node: "node1", how: "cut" });
  link.node.write("still open");
  await waitUntil("the bytes", () => link.arrived.length === 1, 10_000);
  link.network.impair({ service: "kafka", node: "node1", how: "cut" });
  await waitUntil("both ends to close", () => link.node.destroyed && link.broker.destroyed, 10_000);
});
