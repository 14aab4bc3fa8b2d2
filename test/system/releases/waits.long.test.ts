/** `client.wait` on real Kafka during a deploy: today's client and the last release's, on nodes of both. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/client.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { addressOf, LAST_RELEASE, PARTITIONS, PaymentCell, TODAY } from "./cell.ts";

test("waits outlast a deploy from the last release and a kill, and no node gets a frame that it refuses", async () => {
  await using cell = await PaymentCell.open("waits", await sharedServers());
  await cell.admin.createTopic(cell.name, PARTITIONS);
  const old = await cell.checkOut(LAST_RELEASE);
  const ofLastRelease = (await import(join(old, "src/sdk/client/client.ts"))) as { createClient: typeof createClient };
  const nodes = ["n1", "n2", "n3"].map((nodeId) => cell.start(nodeId, { root: old }));
  for (const node of nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  const addresses = nodes.map((node) => addressOf(node)!);
  const urls = addresses.map((address) => `http://${address}`);
  const creators = [createClient, ofLastRelease.createClient];
  // Each client begins with a random node, so several are needed to have a wait on each.
  const clients = creators.flatMap((create) => Array.from({ length: 8 }, () => create({ node: urls })));
  const endings = clients.map((client, n) => client.wait(cell.name, `last-${n}`, { timeoutMs: 400_000 }));

  let sent = 0;
  async function payThroughEach(): Promise<void> {
    const direct = creators.flatMap((create) => urls.map((node) => create({ node })));
    const payments = direct.flatMap((client) =>
      [0, 1].map(() => ({ client, id: `payment-${sent}`, name: `payment-${sent++}` })),
    );
    const ends = Promise.all(payments.map(({ client, id }) => client.wait(cell.name, id, { timeoutMs: 90_000 })));
    await cell.send(payments);
    expect((await ends).map(({ outcome }) => outcome)).toEqual(payments.map(() => "executed"));
    await Promise.all(direct.map((client) => client.close()));
  }

  await payThroughEach();
  for (const [step, signal] of (["SIGTERM", "SIGTERM", "SIGTERM", "SIGKILL"] as const).entries()) {
    const index = step % nodes.length;
    nodes[index]!.kill(signal);
    await nodes[index]!.exited;
    const node = (nodes[index] = cell.start(`n${index + 1}`, {
      root: TODAY,
      options: { httpListen: addresses[index] },
    }));
    await cell.waitFor("the new node", () => cell.isReady(node));
    await payThroughEach();
  }
  await cell.send(clients.map((_, n) => ({ id: `last-${n}`, name: `last-${n}` })));
  expect((await Promise.all(endings)).map(({ outcome }) => outcome)).toEqual(clients.map(() => "executed"));
  await Promise.all(clients.map((client) => client.close()));
  expect(cell.paid()).toHaveLength(sent + clients.length);
  expect(cell.output()).not.toMatch(/a frame of kind/);
}, 600_000);
