/** Urgent tasks on real nodes with Kafka, through a kill and a rollback to the last release. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { LAST_RELEASE, namesOf, PaymentCell, TODAY } from "./cell.ts";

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
