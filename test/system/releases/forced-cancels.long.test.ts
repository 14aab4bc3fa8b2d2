/** J16 with real processes: a stop outlasts the loss of all nodes, and holds or is refused beside 0.7.0. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/client.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import { addressOf, PARTITIONS, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "outage-payments.ts");
const idsOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}-${i}`);
const clientOf = (cell: PaymentCell, node = -1) => createClient({ node: `http://${addressOf(cell.nodes.at(node)!)}` });
const successes = (cell: PaymentCell): string[] =>
  cell
    .paid()
    .flatMap(({ name, id }) => (name === "success" ? id : []))
    .toSorted();

async function start(cell: PaymentCell, roots: readonly string[]): Promise<void> {
  for (const [i, root] of roots.entries()) cell.start(`n${i + 1}`, { root, module });
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
}

async function sendInOutage(cell: PaymentCell, ids: readonly string[]): Promise<void> {
  await cell.send(ids.map((id) => ({ id, name: id })));
  await cell.waitFor("the first attempts", () => cell.paid().length >= ids.length);
  await cell.settled();
}

async function expectEnds(cell: PaymentCell, ids: readonly string[], outcome: string): Promise<void> {
  const client = clientOf(cell);
  const results = await Promise.all(ids.map((id) => client.wait(cell.name, id, { timeoutMs: 150_000 })));
  await client.close();
  expect(results.filter((result) => result.outcome !== outcome)).toEqual([]);
}

test("1,000 retries in doubt are stopped while their check is down, and none starts after all nodes were killed", async () => {
  await using cell = await PaymentCell.open("forced-cancels", await sharedServers());
  await cell.admin.createTopic(cell.name, PARTITIONS);
  const [paid, lost, neighbours] = [idsOf("paid", 300), idsOf("lost", 700), idsOf("neighbour", 200)];
  await start(cell, [TODAY, TODAY, TODAY]);
  await sendInOutage(
    cell,
    [...paid, ...lost, ...neighbours].toSorted((a, b) => Bun.hash.crc32(a) - Bun.hash.crc32(b)),
  );

  const client = clientOf(cell);
  const beganAtMs = performance.now();
  const answers = await Promise.all([...paid, ...lost].map((id) => client.cancel(cell.name, id, { force: true })));
  console.log(`all were stopped after ${Math.round(performance.now() - beganAtMs)} ms`);
  await client.close();
  expect(answers.filter(({ outcome, text }) => outcome !== "too-late" || !text.includes("no further attempt"))).toEqual(
    [],
  );
  await cell.stop("SIGKILL");
  writeFileSync(`${cell.ledger}.up`, "");
  await start(cell, [TODAY, TODAY, TODAY]);

  await expectEnds(cell, [...paid, ...neighbours], "executed");
  await expectEnds(cell, lost, "cancelled");
  expect(successes(cell)).toEqual(neighbours.toSorted());
  expect(cell.paid()).toHaveLength(1_200 + neighbours.length);
}, 600_000);

test("beside 0.7.0, force holds even after a rollback, and what would not hold is refused", async () => {
  await using cell = await PaymentCell.open("mixed-cancels", null);
  await cell.admin.createTopic(cell.name, PARTITIONS);
  const old = await cell.checkOut("fb77264e");
  const lost = idsOf("lost", 10);
  const cancel = async (...argv: string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await cell.command(["cancel", cell.name, ...argv]).nothrow();
    return `exit ${exitCode}: ${stdout.toString()} ${stderr.toString()}`.replaceAll(/\s+/g, " ");
  };
  await start(cell, [old, TODAY]);
  await sendInOutage(cell, [...lost, "dead-old", "dead-new", "neighbour"]);
  await cell.command(["pause", cell.name, "--why", "an outage"]);
  await cell.command(["rerun", cell.name, "dead-new"]).nothrow();
  expect(await cancel(...lost, "--force")).toContain("10 too late");
  for (const argv of [["--reruns"], ["--waiting", "--delayed"], ["dead-new", "--force"]])
    expect(await cancel(...argv)).toMatch(/^exit [^0].*upgrade n1 first/);
  for (const client of [clientOf(cell, 0), clientOf(cell, 1)]) {
    for (const id of ["dead-new", "dead-old"])
      expect(await client.cancel(cell.name, id, { force: true }).catch(String)).toContain("upgrade");
    await client.close();
  }

  await cell.stop("SIGTERM");
  await start(cell, [old, old]);
  expect(await cancel("--reruns")).toMatch(/^exit [^0].*upgrade/);
  await cell.command(["rerun", cell.name, "dead-old"], old).nothrow();

  // A rerun that 0.7.0 has stored can be taken back, and its marker means nothing to 0.7.0.
  await cell.stop("SIGTERM");
  await start(cell, [TODAY, TODAY]);
  await cell.send([{ id: "backlog", name: "backlog" }]);
  expect(await cancel("dead-old", "--force")).toContain("dead again");

  await cell.stop("SIGTERM");
  writeFileSync(`${cell.ledger}.up`, "");
  await start(cell, [old, old]);
  await cell.command(["resume", cell.name], old);
  await expectEnds(cell, ["backlog", "dead-new", "neighbour"], "executed");
  await expectEnds(cell, lost, "cancelled");
  await expectEnds(cell, ["dead-old"], "dead");
  expect(successes(cell)).toEqual(["backlog", "dead-new", "neighbour"]);
}, 600_000);

test("beside 0.8.0, each reason and each close holds, or is refused", async () => {
  await using cell = await PaymentCell.open("mixed-reasons", null);
  await cell.admin.createTopic(cell.name, PARTITIONS);
  const old = await cell.checkOut("adf35ac9");
  await start(cell, [old, TODAY]);
  const dead = idsOf("dead", 4);
  await sendInOutage(cell, [...dead, "dead-neighbour"]);
  await cell.command(["pause", cell.name, "--why", "a deploy"]);
  const clients = [clientOf(cell, 0), clientOf(cell, 1)] as const;
  const whyOf = (id: string): string => `the customer of ${id} has left`;
  const storyOf = async (id: string): Promise<string> => (await cell.command(["task", id, "--json"], old)).text();
  for (const [i, client] of clients.entries()) {
    const ids = idsOf(`waiting-${i}`, 4);
    await cell.send(ids.map((id) => ({ id, name: id })));
    const answers = await Promise.all(ids.map((id) => client.cancel(cell.name, id, { why: whyOf(id) })));
    expect(answers.map(({ outcome }) => outcome)).toEqual(ids.map(() => "cancelled"));
    await expectEnds(cell, ids, "cancelled");
    for (const id of ids) expect(await storyOf(id)).toContain(whyOf(id));
  }
  const close = (client: (typeof clients)[number]) =>
    Promise.all(
      dead.map((id) =>
        client
          .cancel(cell.name, id, { force: true, closeDead: true, why: whyOf(id) })
          .then(({ outcome }) => outcome, String),
      ),
    );
  expect(await close(clients[0])).toEqual(dead.map(() => expect.stringContaining("closeDead needs Vouch 0.9.0")));
  expect(await close(clients[1])).toEqual(dead.map(() => "cancelled"));
  await Promise.all(clients.map((client) => client.close()));

  await cell.stop("SIGTERM");
  writeFileSync(`${cell.ledger}.up`, "");
  await start(cell, [old, old]);
  const refused = await cell.command(["cancel", cell.name, "dead-neighbour", "--force", "--close-dead"]).nothrow();
  expect(refused.stderr.toString().replaceAll(/\s+/g, " ")).toContain("needs this version of Vouch");
  await cell.command(["resume", cell.name], old);
  await cell.command(["rerun", cell.name, "--all"], old);
  expect(successes(cell)).toEqual(["dead-neighbour"]);
}, 600_000);
