/** Today's nodes and the last release's ask each other about tasks, on real Kafka. Each client asks each node. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/client.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { addressOf, LAST_RELEASE, PARTITIONS, PaymentCell, TODAY } from "./cell.ts";

const HOUR_MS = 3_600_000;

test("status, wait, stories, cancels and reschedules agree in a cell of both releases", async () => {
  await using cell = await PaymentCell.open("look-ups", await sharedServers());
  const topic = cell.name;
  await cell.admin.createTopic(topic, PARTITIONS);
  const old = await cell.checkOut(LAST_RELEASE);
  const ofLastRelease = (await import(join(old, "src/sdk/client/client.ts"))) as { createClient: typeof createClient };
  const nodes = [old, TODAY].map((root, n) => cell.start(`n${n + 1}`, { root, stage: "release" }));
  for (const node of nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  await using stack = new AsyncDisposableStack();
  const clients = [createClient, ofLastRelease.createClient].flatMap((create) =>
    nodes.map((node) => stack.adopt(create({ node: `http://${addressOf(node)}` }), (client) => client.close())),
  );
  const ask = async (client: (typeof clients)[number], id: string): Promise<unknown> => {
    const { state, troubles = [] } = await client.status(topic, id);
    return [state, (await client.task(id, { topic })).state, ...troubles];
  };
  const expectAll = async (id: string, status: string, story: string = status): Promise<void> => {
    for (const client of clients) {
      await cell.waitFor(`${id} to be ${status}`, async () => Bun.deepEquals(await ask(client, id), [status, story]));
      expect([id, await ask(client, id)]).toEqual([id, [status, story]]);
    }
  };

  // Each kind has a task in each partition, and so on each node.
  const both = (id: string, more: object = {}) => [0, 1].map((n) => ({ id: `${id}-${n}`, name: id, ...more }));
  const delayed = clients.flatMap((_, n) => both(`delayed-${n}`, { runAt: Date.now() + HOUR_MS }));
  await cell.send([
    ...both("paid"),
    ...both("dead", { fault: "dies" }),
    ...both("running", { fault: "hangs-before" }),
    ...delayed,
  ]);
  for (const n of [0, 1]) {
    await expectAll(`paid-${n}`, "executed");
    await expectAll(`dead-${n}`, "dead");
    await expectAll(`running-${n}`, "running", "in-flight");
    for (const node of nodes) {
      const body = JSON.stringify({ action: "cancel", topic, ids: [`running-${n}`], by: "ann" });
      const request = { method: "POST", headers: { "content-type": "application/json" }, body };
      const lines = await (await fetch(`http://${addressOf(node)}/actions?waitMs=500`, request)).text();
      const { sent, tasks } = JSON.parse(lines.trimEnd().split("\n").at(-1)!);
      expect([sent, tasks]).toMatchObject([0, [{ outcome: "too-late", isRunning: true }]]);
    }
    const ends = await Promise.all(clients.map((client) => client.wait(topic, `dead-${n}`, { withError: true })));
    expect(ends).toMatchObject(clients.map(() => ({ outcome: "dead", error: "FailedForGood: no such account" })));
  }
  await expectAll("nobody", "unknown");
  for (const [index, { id }] of delayed.entries()) {
    const client = clients[index >> 1]!;
    await expectAll(id, "delayed", "later");
    expect((await client.reschedule(topic, id, Date.now() + 2 * HOUR_MS)).outcome).toBe("rescheduled");
    expect((await client.cancel(topic, id)).outcome).toBe("cancelled");
    await expectAll(id, "cancelled");
  }
  for (const root of [old, TODAY]) {
    const told = await cell.command(["task", "dead-0", "--json"], root).json();
    expect(told).toMatchObject({ state: "dead", complete: true });
    expect(await cell.command(["status", "--partitions"], root).nothrow().text()).toMatch(/^n2 +(leader|member) /m);
  }
  await cell.stop("SIGKILL");
}, 300_000);
