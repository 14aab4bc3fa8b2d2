/** What a person finds in a node's log. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import packageJson from "../../../package.json" with { type: "json" };
import type { TaskContext } from "../../../src/tasks/definition/define.ts";
import { hashedTaskId } from "../../../src/tasks/records/task-id.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { ROOT } from "../../support/cluster-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

function order(id: string, value = "{}"): OutgoingRecord {
  return { key: null, value: Buffer.from(value), headers: id === "" ? {} : { "task-id": id } };
}

async function lineWith(cell: EmbeddedCell, text: string): Promise<Record<string, unknown>> {
  const find = () => cell.logged.find(({ message }) => message!.includes(text));
  await waitUntil(`a line with "${text}"`, () => find() !== undefined, 60_000);
  return find()!;
}

test.each([
  ["readable", " [long]"],
  ["hashed", ""],
] as const)("each line about a task has its id, which is %s%s", async (journalIds) => {
  await using cell = await EmbeddedCell.open();
  const shown = (id: string): string => (journalIds === "hashed" ? hashedTaskId(id) : id);
  await cell.produce("orders", [order("ada-1"), order("ada-1")]);
  await cell.produce("fails", [order("ada-2")]);
  await cell.produce("invalid", [order("ada-3", "{")]);
  await cell.produce("slow", [order("ada-4")]);
  let ended: TaskContext | undefined;
  let checks = 0;
  const tasks = tasksOf(
    { execute: (_, context) => (ended = context).log.info("charging") },
    { topic: "fails", retry: { attempts: 1, delaysMs: [] }, execute: () => Promise.reject(new Error("refused")) },
    { topic: "invalid" },
    {
      topic: "slow",
      handlerTimeoutMs: 50,
      abortGraceMs: 50,
      effectSettleMs: 0,
      execute: async () => {
        await lineWith(cell, "nor obeyed");
      },
      check: () => (checks++ === 0 ? Promise.reject(new Error("down")) : "unknown"),
    },
  );
  // A task whose handler hangs waits for `retryInPlaceMs` before its check.
  await cell.start(tasks, { journalIds, retryInPlaceMs: 1_000 });

  expect(await lineWith(cell, "charging")).toMatchObject({ task: "orders:0:0", taskId: shown("ada-1") });
  expect(await lineWith(cell, "was done already")).toMatchObject({ taskIds: [shown("ada-1")] });
  ended!.log.info("after the run");
  for (const [text, id] of [
    ["after the run", "ada-1"],
    ["an attempt failed", "ada-2"],
    ["fails.dead", "ada-2"],
    ["invalid.dead", "ada-3"],
    ["ran longer than", "ada-4"],
    ["nor obeyed", "ada-4"],
    ["a check gave no answer", "ada-4"],
    ["a task is parked", "ada-4"],
  ] as const)
    expect(await lineWith(cell, text)).toMatchObject({ taskId: shown(id) });
  expect(cell.logged.filter((line) => "task" in line && !("taskId" in line))).toEqual([]);
  expect(JSON.stringify(cell.logged).includes("ada-")).toBe(journalIds === "readable");
});

test("a record without an id is logged with `task.id`, and a handler's own field taskId is kept", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [order("")]);
  const tasks = tasksOf({
    execute({ id }, { log }) {
      log.info("charging", { id });
      log.info("charged", { taskId: 17 });
    },
  });
  await cell.start(tasks);
  const line = await lineWith(cell, "charging");
  expect(line["taskId"]).toBe(line["id"]);
  expect(await lineWith(cell, "charged")).toMatchObject({ taskId: 17 });
});

test("the lines about a failing key and about the restart for a hang have the task's id", async () => {
  await using cell = await EmbeddedCell.open();
  const ofOneKey = Array.from({ length: 30 }, (_, i) => ({ ...order(`ada-${i}`), key: Buffer.from("ada") }));
  await cell.produce("orders", ofOneKey);
  await cell.produce("slow", []);
  const tasks = tasksOf(
    { execute: () => Promise.reject(new Error("refused")) },
    {
      topic: "slow",
      concurrency: 1,
      handlerTimeoutMs: 50,
      abortGraceMs: 50,
      execute: async () => {
        await lineWith(cell, "must be restarted");
      },
    },
  );
  await cell.start(tasks);
  const slowed = await lineWith(cell, "that key is slowed");
  expect(slowed["taskId"]).toBe(`ada-${/orders\/0:(\d+)/.exec(String(slowed["message"]))![1]}`);
  await cell.produce("slow", [order("bob-1")]);
  expect(await lineWith(cell, "must be restarted")).toMatchObject({ taskIds: ["bob-1"] });
});

test("a handler that calls process.exit leaves a line with its task's id", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [order("ada-1")]);
  const module = join(cell.path, "tasks.ts");
  await Bun.write(
    module,
    'export default { topic: "orders", onUnknown: "park", onError: "retry", execute: () => process.exit(0) };',
  );
  const command = [process.execPath, join(ROOT, "node.ts"), "run", module, "--single-node", "--data-dir", cell.path];
  const ports = ["--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"];
  await using child = Bun.spawn([...command, ...ports], { stderr: "pipe" });
  expect(await child.stderr.text()).toMatch(/"taskId":"ada-1".*called process\.exit/);
});

test("a node first logs its version and its topics, and says that it is ready only once it can run tasks", async () => {
  await using cell = await EmbeddedCell.open();
  for (const topic of ["mails", "orders"]) await cell.produce(topic, [order("1")]);
  const tasks = tasksOf({}, { topic: "mails" });
  const { httpAddress } = await cell.start(tasks, { singleNode: false, httpListen: LOCAL });
  const said = (start: string): string[] =>
    cell.logged.flatMap(({ node, message }) => (node === "a" && message!.startsWith(start) ? message! : []));
  expect(said("")[0]).toBe(`vouch ${packageJson.version} starts node a of cell default, for mails, orders`);
  await lineWith(cell, "waiting for 1 more node");
  expect(said("ready")).toEqual([]);

  await cell.start(tasks, { singleNode: false, nodeId: "b" });
  await lineWith(cell, "the dashboard is at");
  expect(said("ready")).toEqual([`ready for the tasks of mails, orders; the dashboard is at http://${httpAddress}`]);
  expect(said("now ")[0]).toMatch(/^now (leader|member)$/);
});

test("a node that joins a --single-node is told the flag, and is ready once the advice is followed", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [order("1")]);
  const single = await cell.start(tasksOf());
  await lineWith(cell, "ready for");
  await cell.start(tasksOf(), { singleNode: false, nodeId: "b" });
  const advice =
    "a runs with --single-node or --min-in-sync 1: restart it without that flag, or give all nodes --min-in-sync 1";
  expect((await lineWith(cell, "different parameters"))["message"]).toEndWith(advice);
  expect((await lineWith(cell, "was not accepted"))["detail"]).toEndWith(advice);

  await single.stop();
  await cell.start(tasksOf(), { singleNode: false });
  const isReady = () => cell.logged.some(({ node, message }) => node === "b" && message!.startsWith("ready for"));
  await waitUntil("the second node", isReady, 60_000);
});
