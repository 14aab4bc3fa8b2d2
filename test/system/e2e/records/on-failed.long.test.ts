/** The life of an `onFailed` on Kafka: a rolling deploy adds it, nodes are killed, and a deploy removes it. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { namesOf, PARTITIONS, PaymentCell } from "../../releases/cell.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import type { ChildProcess } from "../../../support/servers/processes.ts";
import { vouch } from "../../../support/vouch-command.ts";

const module = join(import.meta.dir, "on-failed-tasks.ts");
/** Every third task has no id. */
const tasksNamed = (prefix: string) =>
  Array.from({ length: 12 }, (_, i) => ({ name: `${prefix}-${i}`, ...(i % 3 > 0 && { id: `${prefix}-${i}` }) }));

test("onFailed gets each failure from its rolling deploy to its removal, and no other", async () => {
  await using cell = await PaymentCell.open(`failed-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());
  const [topic, second] = [cell.name, `${cell.name}-more`];
  for (const name of [topic, second]) await cell.admin.createTopic(name, PARTITIONS);
  const nodes = new Map<string, ChildProcess>();
  async function deploy(nodeIds: string[], hasOnFailed: boolean, options = {}): Promise<void> {
    for (const nodeId of nodeIds) nodes.get(nodeId)?.kill("SIGTERM");
    for (const nodeId of nodeIds) await nodes.get(nodeId)?.exited;
    const variables = { ON_FAILED: String(hasOnFailed) };
    for (const nodeId of nodeIds) nodes.set(nodeId, cell.start(nodeId, { module, variables, options }));
    for (const nodeId of nodeIds) await cell.waitFor("a ready node", () => cell.isReady(nodes.get(nodeId)!));
  }
  const calls = () => namesOf(cell.paid()).sort();
  const lettersRead = (count: number) =>
    cell.waitFor(`${count} dead letters are read`, async () => {
      return (await cell.offsets(`${topic}.dead`)).reduce((sum, { committed }) => sum + (committed ?? 0), 0) === count;
    });

  await deploy(["n1", "n2"], false);
  await cell.send(tasksNamed("old"));
  await cell.settled();
  await deploy(["n1"], true);
  await cell.send(tasksNamed("mixed"));
  await cell.send(tasksNamed("second"), second);
  const expected = namesOf([...tasksNamed("mixed"), ...tasksNamed("second")]);
  await cell.settled(expected);
  expect(nodes.get("n2")!.output()).toContain("a task is dead");
  await deploy(["n2"], true);
  const idWithoutHeader = cell.paid().find(({ name }) => name === "mixed-0")!.id;
  await cell.waitFor("24 listed tasks", async () =>
    /\b24\b/.test(await cell.command(["failed", topic]).nothrow().text()),
  );
  await cell.command(["rerun", topic, "old-1", "mixed-1", idWithoutHeader]).nothrow();
  await deploy(["audit"], false, { singleNode: true, cell: `${topic}-audit`, kafkaGroupId: `${topic}-audit` });
  await lettersRead(24 + 3 + 24);
  nodes.get("audit")!.kill("SIGKILL");
  nodes.delete("audit");
  expect(calls()).toEqual([...expected, "old-1", "mixed-1", "mixed-0"].sort());

  for (const [name, outcome] of [
    ["kills-task", "parked"],
    ["kills-call", "dead"],
  ] as const) {
    await cell.send([{ name, id: name }]);
    await deploy([await Promise.race([...nodes].map(([nodeId, node]) => node.exited.then(() => nodeId)))], true);
    await cell.settled([name]);
    expect(cell.paid()).toContainEqual(expect.objectContaining({ id: name, outcome }));
  }

  await deploy(["n1", "n2"], false);
  await cell.send(tasksNamed("unwatched"));
  await cell.settled();
  const status = () => cell.command(["status"]).nothrow().text();
  await cell.waitFor("a note", async () => (await status()).includes(`${topic}.dead: no node has a handler`));
  expect(cell.output()).not.toContain("no-handler");
  expect(calls()).not.toContain("unwatched-1");
  await deploy(["n1"], true);
  await cell.waitForPayments(tasksNamed("unwatched"));
});

test("doctor finds no problem before the first start, and names the topics that onFailed needs", async () => {
  await using cell = await PaymentCell.open(`failed-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());
  await cell.admin.createTopic(cell.name, PARTITIONS);
  const tasks = join(cell.folder, "tasks.ts");
  await Bun.write(
    tasks,
    `export default { topic: "${cell.name}", onUnknown: "park", onError: "retry", execute() {}, onFailed() {} };`,
  );
  const argv = [
    "doctor",
    tasks,
    "--kafka-brokers",
    cell.servers!.kafka.brokers,
    "--coordinator",
    "kafka",
    "--kafka-group-id",
    cell.name,
    "--single-node",
  ];
  const [report, script] = [await vouch(argv), await vouch([...argv, "--print"])];
  expect(report).toMatchObject({ code: 0, out: expect.stringContaining(`${cell.name}.dead.later`) });
  expect(script.out).toContain(`${cell.name}.parked.failed --partitions 1`);
  expect(script.out).not.toContain("could not be seen");
});

test("a definition for the dead letters in a cell of its own still gets each one beside onFailed", async () => {
  await using cell = await PaymentCell.open(`failed-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());
  for (const suffix of ["", "-more", ".dead"]) await cell.admin.createTopic(cell.name + suffix, PARTITIONS);
  const reader = join(cell.folder, "reader.ts");
  const execute = 'execute: (task) => console.log("read", task.header("vouch-reason"))';
  await Bun.write(
    reader,
    `export default { topic: "${cell.name}.dead", startAt: "earliest", onUnknown: "park", onError: "retry", ${execute} };`,
  );
  const name = `${cell.name}-reader`;
  cell.start("reader", { module: reader, options: { singleNode: true, cell: name, kafkaGroupId: name } });
  cell.start("n1", { module, variables: { ON_FAILED: "true" }, options: { singleNode: true } });
  await cell.send(tasksNamed("both"));
  await cell.waitForPayments(tasksNamed("both"));
  await cell.waitFor("12 read letters", () => cell.output().match(/read failed-for-good/g)?.length === 12);
});
