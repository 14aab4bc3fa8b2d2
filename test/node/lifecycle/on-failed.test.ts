/** `onFailed` through restarts and reruns, with whole nodes on the embedded log. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/sdk/client/index.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { FailedForGood, type TaskDefinition, type TaskFailure } from "../../../src/definitions.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { listHeaders } from "../../../src/tasks/records/dead-letter.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

function sellOut(): never {
  throw new FailedForGood("sold out", { cause: new RangeError("0 left") });
}

function start(cell: EmbeddedCell, definitions: Partial<TaskDefinition>[], more: Partial<NodeConfig> = {}) {
  const options = { httpListen: LOCAL, retryInPlaceMs: 1, ...more };
  const exported = definitions.map((each) => ({
    topic: "orders",
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 5, delaysMs: [20] },
    execute: sellOut,
    ...each,
  }));
  return cell.start(resolveTasks([{ name: "test", exported }], cell.config(options)), options);
}

function recorder() {
  const failures: TaskFailure[] = [];
  return {
    failures,
    onFailed: (failure: TaskFailure) => void failures.push(failure),
    ids: () => failures.map(({ id }) => id),
  };
}

const order = (id: string, headers = {}) => ({ key: "anna", value: "7", headers: { "task-id": id, ...headers } });
const command = (node: RunningNode, ...argv: string[]) => runHere([...argv, "--node", `http://${node.httpAddress}`]);
const listed = (node: RunningNode, topic: string, text: string) =>
  until(async () => (await command(node, "failed", topic)).out.includes(text), { everyMs: 100 });
const committed = (cell: EmbeddedCell, topic: string, offset: number) =>
  until(async () => (await cell.offsets(topic))[0]?.committed === offset, { everyMs: 20 });

test("adding onFailed replays no old failure, nor does a higher dedup epoch", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  await cell.produce("orders", [order("old")]);
  const before = await start(cell, [{}]);
  await committed(cell, "orders", 1);
  await before.stop();
  const added = await start(cell, [{ onFailed }]);
  await committed(cell, "orders.dead", 1);
  await added.stop();
  await cell.produce("orders", [order("new")]);
  await start(cell, [{ onFailed }], { dedupEpoch: 1 });
  await committed(cell, "orders.dead", 2);
  expect(ids()).toEqual(["new"]);
});

test("a failure gets its call although the first node with onFailed was stopped right after its start", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  await cell.produce("orders", []);
  await (await start(cell, [{ onFailed }])).stop();
  await cell.produce("orders", [order("a")]);
  const rolledBack = await start(cell, [{}]);
  await committed(cell, "orders", 1);
  await rolledBack.stop();
  await start(cell, [{ onFailed }]);
  await committed(cell, "orders.dead", 1);
  expect(ids()).toEqual(["a"]);
});

test("another group's dead letters get no call", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  await cell.produce("orders", [order("ours"), order("theirs")]);
  await start(cell, [{ onFailed, execute: ({ id }) => (id === "ours" ? sellOut() : undefined) }]);
  await start(cell, [{ onFailed() {} }], { cell: "audit", kafkaGroupId: "audit" });
  await committed(cell, "orders.dead", 3);
  expect(ids()).toEqual(["ours"]);
});

test("the task stays unresolved, its failed rerun gets a second call, and the overview has the calls' topic", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  await cell.produce("orders", [order("a")]);
  const node = await start(cell, [{ onFailed }]);
  await committed(cell, "orders.dead", 1);
  await listed(node, "orders", "RangeError");
  await command(node, "rerun", "orders", "a");
  await committed(cell, "orders.dead", 2);
  // A call that snoozes is committed before it is made.
  await until(() => ids().length > 1);
  expect(ids()).toEqual(["a", "a"]);
  expect(await (await fetch(`http://${node.httpAddress}/overview`)).text()).toContain('"orders.dead"');
});

test("the story and the history show a close by onFailed, and the task leaves the metric of the alert", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [order("a"), order("kept")]);
  const node = await start(cell, [{ onFailed: ({ id }) => id === "a" && "close" }]);
  await until(async () => (await command(node, "history", "orders")).out.includes("closed by onFailed"), {
    everyMs: 100,
  });
  await committed(cell, "orders.dead", 2);
  // Two entries, and a tombstone.
  await until(async () => (await cell.offsets("orders.later"))[0]!.logEnd === 3, { everyMs: 100 });
  await until(() => node.status().openLetters?.["orders"]?.dead === 1);
  const { out } = await command(node, "task", "a");
  expect(out).toContain("closed by onFailed");
  expect(out).not.toContain("vouch rerun");
});

test("a call keeps its failure through .later, its own death and its rerun", async () => {
  await using cell = await EmbeddedCell.open();
  const failures: TaskFailure[] = [];
  const onFailed = (failure: TaskFailure): void => {
    failures.push(failure);
    if (failures.length === 1) throw new Error("not now");
    if (failures.length === 2) throw new FailedForGood("no such table");
  };
  await cell.produce("orders", [order("a")]);
  const node = await start(cell, [{ onFailed }]);
  await listed(node, "orders.dead", "no such table");
  expect((await command(node, "rerun", "orders.dead", "--all")).code).toBe(0);
  expect(failures).toHaveLength(3);
  for (const { error, ...rest } of failures) {
    expect(rest).toEqual({
      id: "a",
      key: Buffer.from("anna"),
      payload: 7,
      outcome: "dead",
      reason: "failed-for-good",
      headers: { "task-id": Buffer.from("a") },
    });
    expect([String(error), error.cause]).toEqual(["FailedForGood: sold out: 0 left", "RangeError: 0 left"]);
    expect(error.stack).toContain("at sellOut");
  }
});

test("the call for an old task has not waited since that task was sent, and decode gets the task's time", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, failures } = recorder();
  await cell.produce("orders", [{ ...order("a"), timestampMs: 1_000 }]);
  const node = await start(cell, [{ onFailed, decode: ({ timestampMs }) => timestampMs }]);
  await committed(cell, "orders.dead", 1);
  const metrics = await (await fetch(`http://${node.httpAddress}/metrics`)).text();
  expect(failures).toMatchObject([{ payload: 1_000 }]);
  expect(Number(/wait_seconds_sum\{.*"orders.dead".*\} (.*)/.exec(metrics)![1])).toBeLessThan(86_400);
});

test("a client cannot send to the topic of the calls", async () => {
  await using cell = await EmbeddedCell.open();
  const node = await start(cell, [{ onFailed() {} }]);
  const client = createClient({ node: `http://${node.httpAddress}` });
  expect(await client.send("orders.dead", 1).catch(String)).toContain("orders.dead");
  await client.close();
});

test("what made a record invalid neither stops nor delays its call", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, failures } = recorder();
  await cell.produce("orders", [
    order("undefined"),
    order("no-time", { "run-at": "soon" }),
    order("ordered", { "run-at": "2999-01-01T00:00:00Z" }),
    { ...order("no-value"), value: null },
    { ...order("filter-throws"), key: null },
  ]);
  await start(cell, [{ onFailed, order: "key", filter: ({ key }) => key!.length > 0 }]);
  await committed(cell, "orders.dead", 5);
  expect(failures.map(({ id, payload }) => `${id} ${JSON.stringify(payload)}`).sort()).toEqual([
    "filter-throws 7",
    "no-time 7",
    "no-value undefined",
    "ordered 7",
    "orders:0:0 7",
  ]);
});

test("a node that lacks the onFailed of a topic with a shared dead-letter topic leaves the call to one that has it", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  const [orders, mails] = [
    { onFailed, deadTopic: "dead" },
    { topic: "mails", onFailed() {}, deadTopic: "dead" },
  ];
  for (const topic of ["orders", "mails"]) await cell.produce(topic, []);
  const first = await start(cell, [orders, mails]);
  await until(async () => (await command(first, "pause", "dead", "--why", "a deploy")).code === 0, { everyMs: 100 });
  await cell.produce("orders", [order("a")]);
  await committed(cell, "orders", 1);
  await first.stop();
  const refusals = () =>
    cell.logged.filter(({ message }) => message!.includes("expected an onFailed for topic orders"));
  const lacking = await start(cell, [mails]);
  await until(async () => (await command(lacking, "resume", "dead")).code === 0, { everyMs: 100 });
  await until(() => refusals().length >= 2);
  expect(new Set(refusals().map(({ attempt }) => Number(attempt)))).toEqual(new Set([1]));
  await lacking.stop();
  await start(cell, [orders, mails]);
  await until(() => ids().includes("a"));
});

test("a rerun and a dead letter that is written twice repeat no follow-up, and one of 0.6.0 keeps its position's id", async () => {
  await using cell = await EmbeddedCell.open();
  const sent: string[] = [];
  const onFailed: TaskDefinition["onFailed"] = async ({ id }, context) =>
    void sent.push((await context.send("refunds", id)).id);
  await cell.produce("refunds", []);
  await cell.produce("orders", [order("a")]);
  const node = await start(cell, [{ onFailed }]);
  await listed(node, "orders", "RangeError");
  await command(node, "rerun", "orders", "a");
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const headers = listHeaders((await log.journal("orders.dead").read(0, 0)).records[0]!);
  await log.close();
  await cell.produce("orders.dead", [{ value: "7", headers }]);
  await until(() => sent.length === 3);
  await cell.produce("orders.dead", [{ value: "7", headers: headers.filter(([name]) => name !== "vouch-follow-ups") }]);
  await until(() => sent.length === 4);
  expect([...new Set(sent)]).toEqual([expect.stringMatching(/^a~/), expect.stringMatching(/^orders\.dead@/)]);
});

test("[long] calls with keys find the one of two nodes that has their onFailed", async () => {
  await using cell = await EmbeddedCell.open();
  const { onFailed, ids } = recorder();
  const mails = { topic: "mails", onFailed() {}, deadTopic: "dead" };
  for (const topic of ["orders", "mails"]) await cell.produce(topic, [], 4);
  const nodes = await Promise.all([
    start(cell, [mails, { onFailed, deadTopic: "dead" }], { singleNode: false }),
    start(cell, [mails], { singleNode: false, nodeId: "b" }),
  ]);
  await until(() => nodes.every((node) => node.status()!.core.partitions.length > 0), { everyMs: 100 });
  await cell.produce(
    "orders",
    Array.from({ length: 24 }, (_, i) => ({ ...order(`order-${i}`), key: `buyer-${i}` })),
  );
  await until(() => new Set(ids()).size === 24, { everyMs: 100 });
  expect(cell.logged.map(({ message }) => message).join()).toContain("the call waits for another");
});

test("`task` says that a dead id's planned record waits, with a node and from the data folder", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [order("a", { "run-at": "2999-01-01T00:00:00Z" })]);
  const node = await start(cell, [{ onFailed() {} }]);
  await committed(cell, "orders", 1);
  await cell.produce("orders", [order("a")]);
  await listed(node, "orders", "RangeError");
  expect((await command(node, "task", "a")).out).toStartWith("a: delayed");
  expect(JSON.parse((await command(node, "task", "a", "--json")).out).state).toBe("later");
  await node.stop();
  expect((await runHere(["task", "a", "--data-dir", cell.path])).out).toStartWith("a: delayed");
});
