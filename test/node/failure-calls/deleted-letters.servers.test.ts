/** The calls of `onFailed` go on when Kafka loses dead letters. */
import { expect, test } from "bun:test";
import { namesOf, PARTITIONS, type PaymentCell } from "../../system/releases/cell.ts";
import { adminOf, createTopics, deleteRecordsBelow, deleteTopic } from "../../support/foreign-client.ts";
import { openRefundCell, ordersNamed, startReady } from "./refund-cell.ts";

const ALONE = { singleNode: true };
const deadTopicOf = ({ servers, name }: PaymentCell) => ({ servers: servers!, topic: `${name}.dead` });
const output = (cell: PaymentCell, ...argv: string[]) => cell.command(argv).nothrow().text();

async function refund(cell: PaymentCell, prefix: string, count: number): Promise<void> {
  await cell.send(ordersNamed(prefix, count));
  await cell.settled(namesOf(ordersNamed(prefix, count)), `${cell.name}.dead`);
}

async function recreate(cell: PaymentCell, numPartitions = PARTITIONS): Promise<void> {
  await deleteTopic(deadTopicOf(cell));
  await using admin = await adminOf(cell.servers!);
  await createTopics(admin, [{ topic: `${cell.name}.dead`, numPartitions }]);
}

async function expectOnlyWarning(cell: PaymentCell, text: string): Promise<void> {
  for (const node of cell.nodes) await cell.waitFor("a ready node", () => cell.isReady(node));
  const raised = (await cell.metrics("vouch_alarm")).filter((line) => line.endsWith(" 1")).join();
  expect(raised).toContain("calls-lost");
  expect(cell.output()).toContain(text);
  expect(cell.output()).not.toMatch(/--dedup-epoch|offsets-lost|foreign-commit|out-of-range/);
}

test("later failures get their calls after .dead is created again, and after the retention has deleted calls [long]", async () => {
  await using cell = await openRefundCell();
  await startReady(cell, ["n1"], ALONE);
  await refund(cell, "old", 10);
  await recreate(cell);
  await refund(cell, "new", 4);
  await expectOnlyWarning(cell, "deleted and created again");

  await cell.command(["pause", `${cell.name}.dead`, "--why", "a test"]);
  await cell.send(ordersNamed("expired", 6));
  await cell.settled();
  await cell.stop("SIGTERM");
  for (const { partition, logEnd } of await cell.offsets(`${cell.name}.dead`))
    await deleteRecordsBelow(deadTopicOf(cell), partition, logEnd);
  await startReady(cell, ["n1"], ALONE);
  await cell.command(["resume", `${cell.name}.dead`]);
  await refund(cell, "last", 4);
  await expectOnlyWarning(cell, "deleted 3 dead letters before onFailed was called");
  expect(cell.paid()).toHaveLength(18);
});

test("[long] after .dead is created again, the new failures can be rerun, and the old ones are refused", async () => {
  await using cell = await openRefundCell();
  await cell.admin.createTopic(`${cell.name}.dead`, 4);
  await startReady(cell, ["n1"], ALONE);
  const listed = (text: string) =>
    cell.waitFor(text, async () => (await output(cell, "failed", cell.name)).includes(text));
  await refund(cell, "old", 20);
  await listed("20 dead");
  await recreate(cell, 2);
  await refund(cell, "new", 8);
  await listed("28 dead");
  const answer = await output(cell, "rerun", cell.name, "--all");
  expect(answer).toContain("8 failed again, 20 refused");
});

test("[long] calls wait, fail, are listed and are rerun across three new .dead topics and a kill of all nodes", async () => {
  await using cell = await openRefundCell();
  cell.coordinator = "kafka";
  const dead = `${cell.name}.dead`;
  await startReady(cell, ["n1", "n2"]);
  await cell.send([...ordersNamed("call-fails-old", 2), ...ordersNamed("call-waits-old", 2)]);
  await refund(cell, "first", 10);
  await recreate(cell, 1);
  await cell.send(ordersNamed("call-fails-new", 2));
  await refund(cell, "call-waits-new", 30);
  await expectOnlyWarning(cell, "deleted and created again");
  expect(await output(cell, "list", dead, "--state", "finished")).toContain("onFailed of call-fails-new-1");
  await cell.waitFor("the new dead letters", async () => (await output(cell, "failed", cell.name)).includes("32 dead"));

  await cell.stop("SIGKILL");
  await deleteTopic(deadTopicOf(cell));
  await startReady(cell, ["n1", "n2"]);
  await refund(cell, "call-waits-after-kill", 4);
  await recreate(cell, 3);
  await refund(cell, "last", 4);
  await Bun.write(`${cell.ledger}.repaired`, "");
  await cell.command(["rerun", dead, "--all"]);
  await cell.waitFor("all refunds", () => new Set(namesOf(cell.paid())).size === 54);
  await expectOnlyWarning(cell, "deleted and created again");
  expect(cell.paid()).toHaveLength(54);
});
