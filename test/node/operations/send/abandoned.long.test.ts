/** A send waits in the socket of a frozen node, until the client gives it to another node of the cell. */
import { expect, test } from "bun:test";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { NODEJS_COMMAND } from "../../../support/nodejs/program.ts";
import { VOUCH } from "../../../support/program.ts";
import { addressOf, namesOf } from "../../../system/releases/cell.ts";
import { openLedgerCell, paymentsOf, startNodes } from "../actions/replay/ledger-cell.ts";

test("10 payments that were repeated at another node, and cancelled, are not paid when the node wakes", () =>
  play("abandoned-bun", VOUCH));
test("so it is on Node.js", () => play("abandoned-nodejs", NODEJS_COMMAND));

async function play(topic: string, command: readonly string[]): Promise<void> {
  await using cell = await openLedgerCell(topic, await sharedServers());
  cell.vouch = command;
  const nodes = await startNodes(cell, ["n1", "n2", "n3"]);
  const clientOf = (some: typeof nodes) =>
    createClient({ node: some.map((node) => `http://${addressOf(node)}`), timeoutMs: 90_000 });
  const client = clientOf(nodes);
  // The client picks a node by chance, and stays with it. A refusal names that node.
  const refusal = await client.send("no-such-topic", 1).then(() => "", String);
  const frozen = nodes.find((node) => refusal.includes(`${addressOf(node)} answered`))!;
  const operator = clientOf(nodes.filter((node) => node !== frozen));
  const ids = namesOf(paymentsOf("order", 10));
  const runAt = Date.now() + 86_400_000;

  frozen.kill("SIGSTOP");
  await client.sendMany(
    topic,
    ids.map((id) => ({ id, payload: { name: id }, runAt })),
  );
  const cancels = await Promise.all(ids.map((id) => operator.cancel(topic, id, { force: true })));
  expect(cancels.map(({ outcome }) => outcome)).toEqual(ids.map(() => "cancelled"));
  frozen.kill("SIGCONT");

  // This send is behind the abandoned one in the node's queue.
  const late = clientOf([frozen]);
  await late.send(topic, { name: "late" }, { id: "late" });
  await cell.settled(["late"]);
  expect((await cell.offsets()).reduce((sum, { logEnd }) => sum + logEnd, 0)).toBe(ids.length + 1);
  for (const id of ids) expect(await operator.wait(topic, id)).toMatchObject({ outcome: "cancelled" });
  await Promise.all([client, operator, late].map((each) => each.close()));
}
