/** Urgent tasks on real nodes with Kafka, through a kill and a rollback to the last release. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { addressOf, LAST_RELEASE, namesOf, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "quoting-tasks.ts");

test("a rollback runs each urgent task once, whether it waits, is delayed, has moved or promotes another", async () => {
  await using cell = await PaymentCell.open("urgent-rollback", await sharedServers());
  const old = await cell.checkOut(LAST_RELEASE);
  await cell.admin.createTopic(cell.name, 2);
  const start = async (nodeId: string, root: string, perSecond: number): Promise<void> => {
    const options = { uncommittedSpanMax: 500 };
    cell.start(nodeId, { module, root, options, variables: { PER_SECOND: String(perSecond) } });
  };
  const replaceOldest = async (signal: "SIGTERM" | "SIGKILL", root: string, perSecond: number): Promise<void> => {
    const node = cell.nodes.shift()!;
    node.kill(signal);
    await node.exited;
    await start(node.name, root, perSecond);
    await cell.waitFor("the new node", () => cell.isReady(cell.nodes.at(-1)!));
  };
  const client = createClient({ kafkaBrokers: cell.servers!.kafka.brokers });
  await using _ = { [Symbol.asyncDispose]: () => client.close() };
  const sent = new Set<string>();
  const send = async (prefix: string, from: number, count: number, more: object = {}): Promise<void> => {
    const ids = Array.from({ length: count }, (_, index) => `${prefix}-${from + index}`);
    for (const id of ids) sent.add(id);
    await client.sendMany(
      cell.name,
      ids.map((id) => ({ id, payload: id, key: "provider", ...more })),
    );
  };
  const hasRun = (id: string): boolean => namesOf(cell.paid()).includes(id);

  for (const nodeId of ["n1", "n2", "n3"]) await start(nodeId, TODAY, 10);
  await send("quote", 0, 1_400);
  await send("quote", 1_399, 1, { urgent: true });
  await cell.waitFor("the promoted task", () => hasRun("quote-1399"));
  expect(hasRun("quote-1000")).toBe(false);

  await send("urgent", 0, 700, { urgent: true });
  await send("delayed", 0, 20, { urgent: true, runAt: Date.now() + 25_000 });
  await send("quote", 1_300, 50, { urgent: true });
  await replaceOldest("SIGKILL", old, 10);
  // Old and new nodes share the cell now.
  await send("quote", 1_350, 40, { urgent: true });
  await replaceOldest("SIGTERM", old, 1_000);
  await replaceOldest("SIGTERM", old, 1_000);
  await replaceOldest("SIGTERM", old, 1_000);
  await send("urgent", 700, 20, { urgent: true });

  await cell.settled([...sent]);
  expect(namesOf(cell.paid()).sort()).toEqual([...sent].sort());
  expect(cell.output()).not.toContain("protocol");
});

test("a task that has bypassed a backlog runs once through a rollback, and the client then falls back on Kafka", async () => {
  await using cell = await PaymentCell.open("bypass-rollback", await sharedServers());
  const old = await cell.checkOut(LAST_RELEASE);
  await cell.admin.createTopic(cell.name, 1);
  const start = async (nodeId: string, root: string, perSecond: number): Promise<void> => {
    const variables = { PER_SECOND: String(perSecond), ONE_LIMIT: "true" };
    cell.start(nodeId, { module, root, options: { uncommittedSpanMax: 100, claimBatchMax: 100 }, variables });
  };
  const allReady = async (): Promise<void> => {
    for (const node of cell.nodes) await cell.waitFor("a node", () => cell.isReady(node));
  };
  for (const nodeId of ["n1", "n2"]) await start(nodeId, TODAY, 10);
  await allReady();
  const node = cell.nodes.map((each) => `http://${addressOf(each)}`);
  const client = createClient({ kafkaBrokers: cell.servers!.kafka.brokers, node });
  await using _ = { [Symbol.asyncDispose]: () => client.close() };
  const sent = Array.from({ length: 2_000 }, (_, index) => `mail-${index}`);
  await client.sendMany(
    cell.name,
    sent.map((id) => ({ id, payload: id })),
  );
  const sendUrgent = async (id: string): Promise<void> => {
    sent.push(id);
    await client.send(cell.name, id, { id, urgent: true });
  };
  await cell.waitFor("three seconds of the backlog", () => cell.paid().length > 30);

  await sendUrgent("reset");
  expect(await client.wait(cell.name, "reset")).toMatchObject({ outcome: "executed" });
  expect(cell.paid().length).toBeLessThan(1_000);
  await sendUrgent("unfinished");
  for (const each of cell.nodes) each.kill("SIGTERM");
  await Promise.all(cell.nodes.splice(0).map(({ exited }) => exited));
  await sendUrgent("without a node");

  // A node of the last release would end its link if it were told which partitions are full.
  await start("n1", old, 200);
  await start("n2", TODAY, 200);
  await allReady();
  await cell.settled(sent);
  expect(namesOf(cell.paid()).sort()).toEqual(sent.toSorted());
  expect(cell.output()).not.toContain("protocol");
});
