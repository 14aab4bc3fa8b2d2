/** The `<topic>.later` that 0.6.0 made, in a cell that has outgrown it. Needs the history of the repository. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { addPartitions } from "../../support/foreign-client.ts";
import { namesOf, PaymentCell, TODAY, vouchIn } from "./cell.ts";

const DEFAULT_TIMES = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
const options = { ...DEFAULT_TIMES, startAt: "earliest", retryInPlaceMs: 1_000 };
const COMMAND = /--alter --topic (\S+) --partitions (\d+), and restart the nodes/;

test("it works as before, and growing it as the warning says, while tasks wait and fall due, costs no task", async () => {
  const servers = await sharedServers();
  await using cell = await PaymentCell.open("small-later", servers);
  await cell.admin.createTopic(cell.name, 12);
  const sent = [];
  const send = (count, delayMs) => {
    const names = Array.from({ length: count }, (_, i) => `p${sent.length + i}`);
    const payments = names.map((name, i) => ({ name, id: name, runAt: Date.now() + delayMs(i) }));
    sent.push(...payments);
    return cell.send(payments);
  };
  const start = async (nodeIds, root = TODAY) => {
    for (const node of nodeIds.map((nodeId) => cell.start(nodeId, { root, options })))
      await cell.waitFor("the node", () => cell.isReady(node));
  };
  const usedPartitions = async () =>
    (await cell.offsets("small-later.later")).filter(({ logEnd }) => logEnd > 0).length;
  const doctor = () =>
    $`${vouchIn(TODAY)} doctor ${join(import.meta.dir, "payments.ts")} --config ${join(cell.folder, "n0.json")}`
      .env({ ...process.env, TOPIC: cell.name })
      .nothrow()
      .text();
  const nodeIds = ["n0", "n1", "n2", "n3", "n4", "n5"];

  await start(nodeIds.slice(0, 2), await cell.checkOut("97e5ecfb"));
  await send(1_200, (i) => 5_000 + 50 * i);
  await cell.send(nodeIds.map((id) => ({ name: id, id, runAt: Date.now() + 3_600_000 })));
  await cell.settled();
  await cell.stop("SIGTERM");

  await start(nodeIds.slice(0, 3));
  const paidBefore = cell.paid().length;
  await send(60, () => 3_000);
  await cell.waitFor("due tasks", () => cell.paid().length >= paidBefore + 60);
  expect(await usedPartitions()).toBe(4);
  expect(cell.output() + (await doctor())).not.toMatch(COMMAND);

  await start(nodeIds.slice(3));
  await cell.waitFor("the warning", () => COMMAND.test(cell.output()));
  await cell.waitFor("the doctor's warning", async () => COMMAND.test(await doctor()));
  const [, topic, partitions] = COMMAND.exec(cell.output());
  await addPartitions({ servers, topic }, Number(partitions));
  for (const nodeId of nodeIds) {
    await send(400, (i) => 2_000 + 40 * i);
    const node = cell.nodes.shift();
    node.kill(nodeId === "n2" ? "SIGKILL" : "SIGTERM");
    await node.exited;
    await start([nodeId]);
    // The oldest node writes this decision, to a partition that did not exist at its start.
    cell.nodes.reverse();
    expect(await cell.command(["cancel", cell.name, nodeId]).text()).toContain("cancelled");
    cell.nodes.reverse();
  }
  await send(120, () => 5_000);
  await cell.settled(namesOf(sent));
  await cell.waitFor("the due partitions", async () =>
    (await cell.offsets(topic)).slice(1).every(({ committed, logEnd }) => committed === logEnd),
  );
  expect(namesOf(cell.paid()).sort()).toEqual(namesOf(sent).sort());
  expect(await usedPartitions()).toBe(14);
  expect(cell.output() + (await doctor())).not.toMatch(COMMAND);
}, 600_000);
