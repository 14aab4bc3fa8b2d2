/** Ordering by key (R26), on whole nodes with the embedded log. */
import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { outgoingTask } from "../../../src/tasks/sending/outgoing-task.ts";
import { idByRule } from "../../../src/tasks/sending/rule-id.ts";
import { EVENT_SHOWN_MS } from "../../../src/node/operations/alarms/core-alarms.ts";
import { BLOCKED_MS, KeyOrderMonitor } from "../../../src/node/operations/alarms/key-order-monitor.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { BusyNode } from "../../core/scheduler/busy-node.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { createCoreQueries } from "../../../src/node/inspect/core-queries.ts";

const RECORDS = { record: () => ({ key: Buffer.from("acme") }) };

const step = (key: string, number: number, headers = {}) => ({
  key,
  value: String(number),
  headers: { "task-id": `${key}-${number}`, ...headers },
});

test("the steps of 20 orders keep their order through retries and dead letters", async () => {
  await using cell = await EmbeddedCell.open();
  const keys = Array.from({ length: 20 }, (_, i) => `order${i}`);
  await cell.produce(
    "orders",
    keys.flatMap((key) => [1, 2, 3, 4].map((number) => step(key, number))),
  );
  const seen = new Map(keys.map((key) => [key, ""]));
  const tasks = tasksOf({
    order: "key",
    retry: { attempts: 5, delaysMs: [20] },
    async execute({ key, payload }) {
      // Not by `attempt`: 20 failures in a row are an outage, and use none (R23d).
      const isFirstRun = seen.get(String(key)) === "";
      const note = (text: string) => seen.set(String(key), seen.get(String(key)) + text);
      note(`(${String(payload)}`);
      await Bun.sleep(8 - 2 * Number(payload));
      note(")");
      if (isFirstRun) throw new NothingHappened("not yet");
      if (payload === 3) throw new FailedForGood("never");
    },
  });
  await cell.start(tasks, { retryInPlaceMs: 1 });
  await waitUntil("all last steps", () => [...seen.values()].every((text) => text.includes("(4)")), 50_000);
  expect([...new Set(seen.values())]).toEqual(["(1)(1)(2)(3)(4)"]);
});

test("a record with a key and run-at is dead at once, its key goes on, and one without a key waits", async () => {
  await using cell = await EmbeddedCell.open();
  const later = (ms: number) => ({ "run-at": String(Date.now() + ms) });
  await cell.produce("orders", [step("a", 1, later(86_400_000)), step("a", 2), { value: "3", headers: later(200) }]);
  const ran: unknown[] = [];
  await cell.start(tasksOf({ order: "key", execute: ({ payload }) => ran.push(payload) }));
  await waitUntil("the others", () => ran.length === 2, 50_000);
  expect(new Set(ran)).toEqual(new Set([2, 3]));
  expect(JSON.stringify(cell.logged)).toContain("it has a key and the header run-at, but its topic has order");
});

test("a node refuses to send a task with a key and runAt to a topic with an order", () => {
  const [ordered] = tasksOf({ order: "key" });
  const send = (options: object) => () => idByRule(outgoingTask(1, { id: "x", ...options }), ordered);
  expect(send({ key: "a", runAt: new Date() })).toThrow('has order: "key": expected a key or runAt, got both');
  expect([send({ key: "a" })(), send({ runAt: new Date() })()]).toEqual(["x", "x"]);
});

test("vouch task names the task that comes before", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [step("order", 7), step("order", 8)]);
  const [began, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const node = await cell.start(tasksOf({ order: "key", execute: () => (began.resolve(), end.promise) }));
  await began.promise;
  const answer = JSON.stringify(await node.task({ id: "order-8", topic: "" }));
  end.resolve();
  expect(answer).toContain("order-7, which comes before it");
});

test("a task that blocks its key raises the alarm while other keys still go on", () => {
  const [task] = tasksOf({ order: "key" });
  const watch = new KeyOrderMonitor([{ task: task! }], new PartitionNames([task!]), RECORDS);
  const node = new BusyNode([{ order: "key" }], { uncommittedSpanMax: 100 });
  const messages = () => [...watch.poll(createCoreQueries(node.member.core), [], node.now).values()];
  node.send(1, () => ({ ms: 40_000 }), { keyOf: () => 1 });
  node.send(40, undefined, { keyOf: () => 2 });
  node.run(BLOCKED_MS + 100);
  expect(messages()).toEqual([]);
  node.send(19, undefined, { keyOf: () => 2 });
  expect(messages()).toEqual([
    expect.stringMatching(
      /^the task at offset 0 has kept its key in .*: it runs on node\. Other keys go on for 40 more records/,
    ),
  ]);
  node.run(10_000);
  expect(messages()).toEqual([]);
});

test.each([
  [1, [expect.stringMatching(/^the backlog of the key acme fills .* 50 later records wait/)]],
  [20, []],
])("a backlog beyond the read-ahead raises the alarm only if it consists of few keys: %d", (keys, expected) => {
  const [task] = tasksOf({ order: "key" });
  const watch = new KeyOrderMonitor([{ task: task! }], new PartitionNames([task!]), RECORDS);
  const node = new BusyNode([{ order: "key" }], { uncommittedSpanMax: 400 });
  const messages = () => [...watch.poll(createCoreQueries(node.member.core), [], node.now).values()];
  node.send(400, () => ({ ms: 5_000 }), { keyOf: (i) => 1 + (i % keys) });
  node.state.partitions.get(0)!.log.extendTo(450);
  node.run(100);
  expect(messages()).toEqual([]);
  node.run(BLOCKED_MS);
  expect(messages()).toEqual(expected);
  node.pause(0);
  expect(messages()).toEqual([]);
});

test.each([{ order: "key" }, { coalesce: true }])("a new partition raises the alarm for a while with %j", (more) => {
  const tasks = tasksOf(more, { topic: "plain" });
  const names = new PartitionNames(tasks);
  const watch = new KeyOrderMonitor(
    tasks.map((task) => ({ task })),
    names,
    RECORDS,
  );
  const core = createCoreQueries(new BusyNode().member.core);
  const gained = [names.idOf("orders", 6)!, names.idOf("plain", 6)!];
  expect([...watch.poll(core, gained, 0).values()]).toEqual([
    expect.stringContaining("topic orders has gained partition 6, so producers move keys."),
  ]);
  expect(watch.poll(core, gained, EVENT_SHOWN_MS).size).toBe(0);
});
