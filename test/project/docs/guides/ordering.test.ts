import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened, type Task, type TaskDefinition } from "../../../../src/definitions.ts";
import { startTestCell, type TestCell } from "../../../../src/sdk/testing/index.ts";
import { until } from "../../../support/until.ts";
import { example, keysOf, run } from "./examples.ts";
import { startGuideNode } from "./shell.ts";

const MINUTE_MS = 60_000;
const PARKS = { onError: "unknown", onUnknown: "park" } as const;

function startCell(topic: string, keys: object): Promise<TestCell<TaskDefinition>> {
  const definition: TaskDefinition = { topic, ...PARKS, execute() {}, ...keys };
  return startTestCell(definition, { timeoutMs: 120_000 });
}

function tasks(count: number, key?: string): { payload: number; key?: string }[] {
  return Array.from({ length: count }, (_, payload) => ({ payload, ...(key && { key }) }));
}

/** Handlers that run until `open` is called. It counts them by key, with "" for none. */
class Gate {
  readonly running = new Map<string, number>();
  readonly peaks = new Map<string, number>();
  readonly #opened = Promise.withResolvers<void>();
  readonly open = this.#opened.resolve;

  readonly execute = async (task: Task<unknown>): Promise<void> => {
    const key = String(task.key ?? "");
    this.running.set(key, (this.running.get(key) ?? 0) + 1);
    this.peaks.set(key, Math.max(this.peaks.get(key) ?? 0, this.running.get(key)!));
    await this.#opened.promise;
    await Bun.sleep(1);
    this.running.set(key, this.running.get(key)! - 1);
  };

  /** Opens the gate when these numbers of handlers run, and 100 ms have given others the chance to start. */
  async openAt(counts: Record<string, number>): Promise<void> {
    await until(() => Object.entries(counts).every(([key, count]) => (this.running.get(key) ?? 0) >= count));
    await Bun.sleep(100);
    this.open();
  }
}

test.each([
  ["is retried", new NothingHappened(), [500, 500, -200]],
  ["is dead", new FailedForGood(), [500, -200]],
])("the second entry of an account runs after the first, which %s", async (_, error, expected) => {
  const calls: number[] = [];
  const execute = ({ payload }: Task<{ cents: number }>): void => {
    if (calls.push(payload.cents) === 1) throw error;
  };
  await using client = await startCell("entries", { ...(await keysOf(example("ordering", "order:"))), execute });
  await run(example("ordering", "cents: -200"), { client, account: "ann" });
  await client.settle();
  expect(calls).toEqual(expected);
});

test("ten handlers run at once, and fifty start in a second", async () => {
  const gate = new Gate();
  await using cell = await startCell("mails", {
    ...(await keysOf(example("ordering", "perSecond: 50"))),
    execute: gate.execute,
  });
  await cell.sendMany("mails", tasks(70));
  await gate.openAt({ "": 10 });
  const outcomes = await cell.settle();
  expect(gate.peaks.get("")).toBe(10);
  expect(outcomes.at(-1)!.elapsedMs).toBeGreaterThanOrEqual(((70 - 2 * 11) / 50) * 1_000);
});

test("five tasks start at once after five idle minutes, and then one a minute", async () => {
  await using cell = await startCell("mails", await keysOf(example("ordering", "burst: 5")));
  await cell.skip(5 * MINUTE_MS + 5_000);
  await cell.sendMany("mails", tasks(8));
  expect(await cell.skip(10_000)).toHaveLength(5);
  expect(await cell.skip(MINUTE_MS)).toHaveLength(6);
});

test("each tenant has two handlers, and tasks without a key have no limit", async () => {
  const gate = new Gate();
  await using cell = await startCell("mails", {
    ...(await keysOf(example("ordering", "perKey"))),
    execute: gate.execute,
  });
  await cell.sendMany("mails", [...tasks(6, "ann"), ...tasks(3, "bo"), ...tasks(4)]);
  await gate.openAt({ ann: 2, bo: 2, "": 4 });
  await cell.settle();
  expect(Object.fromEntries(gate.peaks)).toEqual({ ann: 2, bo: 2, "": 4 });
});

test("vouch limit slows a topic whose definition has no limits", async () => {
  const gate = new Gate();
  await using node = await startGuideNode({ topic: "mails", ...PARKS, execute: gate.execute });
  await node.shell(example("ordering", "vouch limit"));
  const sent = await node.client.sendMany("mails", tasks(6));
  await gate.openAt({ "": 2 });
  await node.client.wait("mails", sent.at(-1)!.id);
  expect(gate.peaks.get("")).toBe(2);
});

test("an urgent task overtakes those that wait", async () => {
  const calls: unknown[] = [];
  const execute = ({ payload }: Task<unknown>): void => void calls.push(payload);
  await using client = await startCell("quotes", { limits: { perSecond: 1 / 600 }, execute });
  await client.sendMany("quotes", tasks(4));
  await client.skip(1_000);
  const started = calls.length;
  await run(example("ordering", "payload, { urgent: true }"), { client, payload: "urgent" });
  await client.settle();
  expect([calls.indexOf("urgent"), calls.length]).toEqual([started, 5]);
});

test("a promoted task overtakes the backlog, and runs once", async () => {
  const calls: unknown[] = [];
  const execute = ({ payload }: Task<unknown>): void => void calls.push(payload);
  await using client = await startCell("quotes", { limits: { perSecond: 1 / 600 }, execute });
  await client.sendMany("quotes", tasks(4));
  await client.skip(1_000);
  const started = calls.length;
  await run(example("ordering", "{ id, urgent: true }"), { client, payload: "promoted", id: "quote-1" });
  const outcomes = await client.settle();
  expect([calls.indexOf("promoted"), calls.length]).toEqual([started, 5]);
  expect(outcomes.filter(({ result }) => result === "duplicate")).toMatchObject([{ id: "quote-1", attempts: 0 }]);
});

const sendProfile = (client: unknown) => run(example("ordering", "key: user"), { client, user: "ann" });

test("the sends during a run share the next run", async () => {
  const synced: string[] = [];
  const firstRun = Promise.withResolvers<void>();
  const syncProfile = (user: string): Promise<void> => (synced.push(user), firstRun.promise);
  await using cell = await startCell("profiles", await keysOf(example("ordering", "coalesce: true"), { syncProfile }));
  await sendProfile(cell);
  await until(() => synced.length === 1);
  for (let i = 0; i < 3; i++) await sendProfile(cell);
  await Bun.sleep(100);
  firstRun.resolve();
  const outcomes = await cell.settle();
  expect(synced).toEqual(["ann", "ann"]);
  expect(outcomes.filter(({ coalesced }) => coalesced)).toHaveLength(2);
});

test("the sends of a minute share one run", async () => {
  await using cell = await startCell("profiles", await keysOf(example("ordering", "gatherMs")));
  for (let i = 0; i < 3; i++) {
    await sendProfile(cell);
    expect(await cell.skip(10_000)).toEqual([]);
  }
  expect((await cell.settle()).map(({ result }) => result)).toEqual(["executed", "duplicate", "duplicate"]);
});
