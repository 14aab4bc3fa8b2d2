/** R32a: when a client with nodes and brokers writes an urgent task to Kafka, where it waits behind a backlog. */
import { expect, test } from "bun:test";
import { urgentThroughNodes } from "../../../src/sdk/client/destinations.ts";
import { clientSettings } from "../../../src/sdk/client/options.ts";
import { outgoingTask } from "../../../src/tasks/sending/outgoing-task.ts";

test.each([
  ["may have stored it", { mayBeStored: true, isAlive: true }, 0],
  ["has not stored it", { mayBeStored: false, isAlive: true }, 1],
  ["is gone, and only its gateway answers", { mayBeStored: undefined, isAlive: false }, 1],
])("Kafka gets an urgent task only if no live node may have it: the node %s", async (_, node, expected) => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => Response.json(node, { status: url.endsWith("/livez") && node.isAlive ? 200 : 503 }),
  });
  const topics: string[] = [];
  const kafka = { send: async (topic: string) => void topics.push(topic), close: async () => undefined };
  const destination = urgentThroughNodes(clientSettings({ node: server.url.href }), kafka);
  const hasFailed = await destination.send("mails", [outgoingTask(1, { urgent: true })]).then(
    () => false,
    () => true,
  );
  expect([topics.length, hasFailed]).toEqual([expected, expected === 0]);
});
