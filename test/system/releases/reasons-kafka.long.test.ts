/** Operators' reasons and triggered ticks beside 0.7.0, and after a rollback to it. Needs the repository's history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { WHY_LENGTH_MAX } from "../../../src/admin/api/actions.ts";
import { sharedServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "scheduled-payments.ts");
const options = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
const LONGEST = "語".repeat(WHY_LENGTH_MAX);
const timeIn = (year: number): string => `${year}-02-29T03:00:00Z`;

test("a reason is refused beside 0.7.0, which reads the rows with one, and runs each triggered tick once", async () => {
  const servers = await sharedServers();
  await using cell = await PaymentCell.open("reasons", servers);
  await cell.admin.createTopic(cell.name, 2);
  const old = await cell.checkOut("fb77264e");
  /** Commands go to the last node. */
  const start = async (...roots: string[]): Promise<void> => {
    await cell.stop("SIGTERM");
    for (const [i, root] of roots.entries()) cell.start(`n${i}`, { root, module, options, stage: "release" });
    for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  };
  const act = async (command: string, ...argv: string[]): Promise<string> => {
    const { stdout, stderr } = await cell.command([command, cell.name, ...argv]).nothrow();
    return `${stdout.toString()}${stderr.toString()}`;
  };
  const story = async (id: string): Promise<string> => JSON.stringify(await cell.ask(`/task/story?id=${id}`));
  const trigger = (year: number, ...flags: string[]) => act("trigger", "leap", "--at", timeIn(year), ...flags);
  const hasRun = (year: number) =>
    cell.waitFor("the tick", async () => (await story(`leap:${timeIn(year)}`)).includes('"end":"executed"'));

  await start(TODAY, TODAY);
  await cell.send(Array.from({ length: 1_000 }, (_, i) => ({ id: `dead-${i}`, name: "dead", fault: "dies" })));
  await cell.settled();
  expect(await act("close", "--all", "--happened", "--why", LONGEST)).toContain("1,000 closed");
  await trigger(2024, "--why", "a\tmissed night");
  await hasRun(2024);
  await act("pause", "--why", "a rollback");
  await cell.send([
    { id: "unwanted", name: "unwanted" },
    { id: "wanted", name: "wanted" },
  ]);
  expect(await act("cancel", "unwanted", "--why", "a mistake")).toContain("1 cancelled");
  expect(await trigger(2020, "--why", "it waits")).toContain("1 triggered");

  const expectOldReads = async (): Promise<void> => {
    expect(await story("dead-7")).toContain("closed by operator");
    expect(await story("unwanted")).toContain("cancelled by operator");
    await hasRun(2024);
  };
  await start(old, TODAY);
  expect(await act("cancel", "wanted", "--why", "x")).toContain("(--why) needs this version of Vouch on all nodes");
  expect(await trigger(2020)).toContain("1 triggered");
  cell.nodes.reverse();
  expect(await act("cancel", "wanted", "--why", "x")).toContain("needs this version of Vouch on all nodes");
  expect(await trigger(2016)).toContain("needs this version of Vouch on all nodes");
  await expectOldReads();

  await start(old, old);
  await act("resume");
  await hasRun(2020);
  await cell.settled(["wanted"]);
  await expectOldReads();

  await start(TODAY, TODAY);
  expect(await trigger(2020)).toContain("1 done already");
  expect(await story("dead-999")).toContain(LONGEST);
  expect(
    cell
      .paid()
      .map(({ id }) => id)
      .sort(),
  ).toEqual([`leap:${timeIn(2020)}`, `leap:${timeIn(2024)}`, "wanted"]);
  const audit = await $`${process.execPath} ${join(TODAY, "examples/audit/audit.ts")} reasons.journal`
    .env({ ...process.env, KAFKA_BROKERS: servers.kafka.brokers })
    .text();
  expect(audit.match(new RegExp(`\thappened\t.*\t"operator"\t"${LONGEST}"`, "g"))).toHaveLength(1_000);
  expect(audit).toContain('\t"operator"\t"a\\tmissed night"');
});
