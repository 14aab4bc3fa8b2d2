/** Follows docs/operate/changes.md on Kafka, while due, delayed and dead tasks wait. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { OUTBOX_SQL } from "../../../../src/sdk/postgres/index.ts";
import { blocks, ownCommands } from "../../../project/docs/markdown.ts";
import { namesOf, type NodeSetting, PARTITIONS, PaymentCell, TODAY } from "../../releases/cell.ts";
import { expectPaidOnce, lettersIn } from "../../releases/opens-whole.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import { adminOf, deleteGroup } from "../../../support/foreign-client.ts";

const PAGE = readFileSync(join(TODAY, "docs/operate/changes.md"), "utf8");
const NEXT_MONTH = Date.now() + 30 * 86_400_000;
const REMINDERS = Array.from({ length: 31 }, (_, i) => `reminder-${i + 1}`).map((id) => ({
  id,
  name: id,
  runAt: NEXT_MONTH,
}));
const DUE = Array.from({ length: 200 }, (_, i) => ({ name: `due-${i}` }));

async function openCell(name: string, suffixes = [""]): Promise<PaymentCell> {
  const cell = await PaymentCell.open(`${name}-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());
  cell.coordinator = "kafka";
  for (const suffix of suffixes) await cell.admin.createTopic(cell.name + suffix, PARTITIONS);
  return cell;
}

async function deploy(cell: PaymentCell, setting: NodeSetting = {}): Promise<void> {
  await cell.stop("SIGTERM");
  const node = cell.start("n1", { ...setting, options: { singleNode: true } });
  await cell.waitFor("a ready node", () => cell.isReady(node));
}

function withTopics(...topics: string[]): NodeSetting {
  return { module: join(import.meta.dir, "environments-tasks.ts"), variables: { TOPICS: topics.join() } };
}

async function waitForText(cell: PaymentCell, argv: string[], expected: string): Promise<string> {
  let text = "";
  await cell
    .waitFor(expected, async () =>
      (text = (await cell.command(argv).nothrow().text()).replace(/\s+/g, " ")).includes(expected),
    )
    .catch(() => expect(text).toContain(expected));
  return text;
}

/** Leaves a stopped cell with a dead task, and with reminders that were delayed in its last moment. */
async function leaveTasks(cell: PaymentCell): Promise<void> {
  await deploy(cell, { stage: "release" });
  await cell.send([{ name: "dead", id: "dead", fault: "dies" }]);
  await waitForText(cell, ["failed", cell.name], "no such account");
  await cell.send(REMINDERS);
  await cell.settled();
  expect(await cell.stop("SIGTERM")).toEqual([0]);
}

test("a topic that is renamed in a hurry raises an alarm, and the page's steps retire it without losing a task [long]", async () => {
  await using cell = await openCell("reminders", ["", "-new"]);
  const [old, renamed] = [cell.name, `${cell.name}-new`];
  await leaveTasks(cell);
  await deploy(cell, withTopics(renamed));
  expect(await waitForText(cell, ["status"], "which has 31 delayed tasks and 1 dead task.")).not.toContain("All well");
  expect(await waitForText(cell, ["task", "reminder-7"], `moved to ${old}.later, to wait`)).toContain(
    "no node has a handler",
  );
  await cell.send(DUE);
  await waitForText(cell, ["status"], "which has 200 unfinished records and 31 delayed tasks and 1 dead task.");

  await deploy(cell, withTopics(old, renamed));
  await cell.send([{ name: "new" }], renamed);
  const steps = /## Retiring a topic[^]*?\n## /.exec(PAGE)![0].replace(/^ +/gm, "").replaceAll("reminders", old);
  const [delayed, reschedule, cancel, rerun, unfinished, failed] = ownCommands(steps);
  await waitForText(cell, delayed!, "reminder-31");
  const ids = (await cell.command([...delayed!, "--json"]).text())
    .trim()
    .split("\n")
    .map((line): string => JSON.parse(line).id);
  expect(ids.toSorted()).toEqual(namesOf(REMINDERS).toSorted());
  const kept = ids.filter((id) => !cancel!.includes(id));
  await cell.command([...reschedule!, ...kept.filter((id) => !reschedule!.includes(id))]);
  await cell.command(cancel!);
  await cell.command(rerun!);
  await cell.waitFor("no unfinished task", async () => (await cell.command(unfinished!).text()) === "");
  await cell.waitFor("no dead task", async () => !(await cell.command(failed!).text()).includes("no such account"));

  await deploy(cell, withTopics(renamed));
  await waitForText(cell, ["status"], `${old}: no node has a handler for this topic`);
  await using admin = await adminOf(cell.servers!);
  await admin.deleteTopics({ topics: ["", ".later", ".dead", ".parked"].map((suffix) => old + suffix) });
  await cell.waitFor(
    "a status without the topic",
    async () => !(await cell.command(["status"]).text()).includes("handler for"),
  );
  await cell.settled(["new"], renamed);
  expectPaidOnce(cell, [...kept, ...namesOf(DUE), "dead", "new"]);
});

test("staging beside production runs only its own tasks and follow-ups", async () => {
  await using production = await openCell("production", [".orders", ".mails"]);
  await using staging = await openCell("staging", [".orders", ".mails"]);
  const cells = [production, staging];
  const module = join(production.folder, "shop.ts");
  writeFileSync(module, blocks(PAGE, "ts")[0]!);
  await Promise.all(cells.map((cell) => deploy(cell, { module, variables: { STAGE: cell.name } })));
  for (const cell of cells) await cell.send([{ name: "order", id: cell.name }], `${cell.name}.orders`);
  for (const cell of cells) for (const topic of ["orders", "mails"]) await cell.settled([], `${cell.name}.${topic}`);
  for (const cell of cells) expect(cell.output().match(/a mail about .*/g)).toEqual([`a mail about ${cell.name}`]);
});

test("staging runs none of the tasks in a copy of production's database, and then its own [long]", async () => {
  await using production = await openCell("production", ["", "-outbox"]);
  await using staging = await openCell("staging", ["", "-outbox"]);
  const relay = { module: join(TODAY, "test/system/releases/format-5-tasks.ts") };
  const enqueue = (cell: PaymentCell, name: string) =>
    cell.query(`INSERT INTO vouch_outbox (topic, payload) VALUES ('${cell.name}-outbox', '{"name":"${name}"}')`);
  await production.startDatabase(OUTBOX_SQL);
  await deploy(production, relay);
  await enqueue(production, "first");
  await production.waitForPayments([{ name: "first" }]);
  await production.stop("SIGTERM");
  await enqueue(production, "waiting");
  const url = new URL(production.database!);
  await production.query(`CREATE DATABASE copy TEMPLATE ${url.pathname.slice(1)}`);
  staging.database = new URL("/copy", url).href;

  await Promise.all([deploy(production, relay), deploy(staging, relay)]);
  await waitForText(staging, ["status"], "belongs to another cell");
  expect(await staging.query("SELECT error FROM vouch_outbox")).toEqual([{ error: null }]);
  await staging.stop("SIGTERM");
  await staging.query(blocks(PAGE.replace(/^ +/gm, ""), "sql")[0]!);
  await deploy(staging, relay);
  await enqueue(staging, "own");
  await staging.waitForPayments([{ name: "own" }]);
  await production.waitForPayments([{ name: "waiting" }]);
  expectPaidOnce(staging, ["own"]);
  expectPaidOnce(production, ["first", "waiting"]);
});

test("after a stop that outlasts the group's offsets, the due, delayed and dead tasks run once [long]", async () => {
  await using cell = await openCell("holidays");
  await leaveTasks(cell);
  await deleteGroup({ servers: cell.servers!, name: cell.name, topic: cell.name, partitions: PARTITIONS });
  await cell.send(DUE);
  await deploy(cell, withTopics(cell.name));
  await waitForText(cell, ["failed"], "no such account");
  await cell.command(["reschedule", cell.name, ...namesOf(REMINDERS), "--now"]);
  await cell.command(["rerun", cell.name, "--all"]);
  const names = [...namesOf([...DUE, ...REMINDERS]), "dead"];
  await cell.settled(names);
  expectPaidOnce(cell, names);
  expect(await lettersIn(cell, "parked")).toEqual([]);
});
