/** R28: while starts are scarce, a small customer waits about one start for each busy key. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "./default-cell.ts";
import { playTenants, type Tenants } from "./tenants.ts";

beforeAll(loadKeyHash);

const perKey = { concurrency: 10 };
const FIVE: Tenants = {
  options: { limits: { concurrency: 10, perKey } },
  tenants: 5,
  backlog: 100,
  handlerMs: 10_000,
  runMs: 80_000,
  smallAtMs: [15_000, 37_000],
};

firstInGate<[string, Partial<Tenants>]>([
  ["a topic's limit of 10", {}],
  ["handlers that end one by one", { isUneven: true }],
  ["a topic's rate", { options: { limits: { perSecond: 1, perKey } }, handlerMs: 50 }],
  [
    "an operator's limit",
    { options: { limits: { perKey } }, prepare: (cell) => void act(cell, "a", { action: "limit", concurrency: 10 })() },
  ],
  [
    "only the node's slots [long]",
    { options: { limits: { perKey: { concurrency: 100 } } }, backlog: 300, isUneven: true, runMs: 45_000 },
  ],
  ["a rate for each key", { options: { limits: { concurrency: 10, perKey: { perSecond: 5, burst: 20 } } } }],
  ["twenty tenants", { tenants: 20, backlog: 30 }],
  ["three nodes", { nodes: 3, spread: 3, isUneven: true, runMs: 60_000 }],
  ["six nodes [long]", { nodes: 6, spread: 6, tenants: 12, isUneven: true }],
])("with %s, a small customer waits for at most two starts of each tenant in its partition", (_, change) => {
  const plan = { ...FIVE, ...change };
  const neighbours = Math.ceil(plan.tenants / (plan.spread ?? 1));
  for (const { starts } of playTenants(plan).waits) expect(starts).toBeLessThanOrEqual(2 * neighbours);
});

test("busy tenants fill all slots, and get equal parts of the starts", () => {
  const { startsByTenant } = playTenants({ ...FIVE, runMs: 105_000, smallAtMs: [], isUneven: true });
  // The first tenant has taken the first ten slots.
  expect(startsByTenant).toEqual([30, 20, 20, 20, 20]);
});

test("if handlers end together, extra turns fill all slots, and the first tenant does not get them all again", () => {
  const { starts, startsByTenant } = playTenants({ ...FIVE, runMs: 105_000, smallAtMs: [] });
  expect(starts).toBe(110);
  expect(startsByTenant[0]).toBeLessThanOrEqual(30);
  for (const count of startsByTenant.slice(1)) expect(count).toBeGreaterThanOrEqual(18);
});

test("keys that take turns finish their backlogs through a deploy, and no task runs twice", () => {
  const prepare: Tenants["prepare"] = (cell) => {
    cell.time.after(12_000, () => cell.drain("a"), null);
    cell.time.after(25_000, () => cell.start("a"), null);
  };
  const plan = { ...FIVE, nodes: 3, spread: 3, tenants: 9, backlog: 20, handlerMs: 2_000, runMs: 50_000, prepare };
  expect(playTenants(plan)).toMatchObject({ starts: 182, startsByTenant: Array(9).fill(20) });
});

test.each([1, 3])("the batches of %d tenants stay full beside small customers", (tenants) => {
  const options = { limits: { concurrency: 50, perKey: { concurrency: 100 } } };
  const plan = { ...FIVE, options, tenants, backlog: 1_200 / tenants, handlerMs: 3_000, runMs: 51_000 };
  const { starts, calls } = playTenants({ ...plan, isBatched: true });
  expect(starts).toBe(32 + 16 * 50); // the first round ends on slow start's plateau
  // Slow start has divided the slots into five groups, and each of them makes a call every 3 s.
  expect(calls).toBeLessThanOrEqual(5 * 17 + 5);
});

test("slow commits split hardly more batches than they do without limits per key [long]", () => {
  const countCalls = (limits: object, seed: number): number =>
    playTenants({
      ...FIVE,
      seed,
      options: { limits: { concurrency: 50, ...limits } },
      tenants: 12,
      spread: 3,
      handlerMs: 3_000,
      runMs: 60_000,
      isBatched: true,
      prepare: (cell) => void Object.assign(cell.kafka.settings, { latencyMs: [10, 10] }),
    }).calls;
  // The ratio of a single seed lies between 1.0 and 1.25, and is about 1.45 if split batches never join again.
  const sumCalls = (limits: object): number =>
    Array.from({ length: 40 }, (_, seed) => countCalls(limits, seed)).reduce((sum, calls) => sum + calls);
  expect(sumCalls({ perKey: { concurrency: 50 } })).toBeLessThan(1.1 * sumCalls({}));
}, 300_000);

test.each([1, 3])("%d tenants with quick handlers do not wait for commits that take 20 ms", (tenants) => {
  const { starts } = playTenants({
    options: { limits: { concurrency: 5, perKey: { concurrency: 500 } } },
    tenants,
    backlog: 1_800 / tenants,
    handlerMs: 50,
    isUneven: true,
    runMs: 15_000,
    smallAtMs: [9_000],
    prepare: (cell) => void Object.assign(cell.kafka.settings, { latencyMs: [10, 10] }),
  });
  expect(starts).toBeGreaterThan(0.96 * 1_500);
});

test("a key keeps its limit if it runs out of tasks, and gets new ones, while it waits for its turn", () => {
  let running = 0;
  const runningAtStart: number[] = [];
  const execute = async ({ id }: { id: string }): Promise<void> => {
    if (!id.startsWith("new")) return Bun.sleep(1_000);
    runningAtStart.push(++running);
    await Bun.sleep(5_000);
    running--;
  };
  const limits = { concurrency: 5, perKey: { concurrency: 1 } };
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute, limits }];
  inDefaultCell({ definitions, hasOperator: true }, (cell) => {
    for (let i = 0; i < 20; i++) cell.produce(0, `old-${i}`, 1, { key: "tenant" });
    for (let i = 0; i < 150; i++) cell.produce(0, `small-${i}`, 1, { key: `small-${i}` });
    cell.advance(10_000);
    act(cell, "a", { action: "cancel-waiting", key: "tenant" });
    cell.advance(10_000);
    for (let i = 0; i < 4; i++) cell.produce(0, `new-${i}`, 1, { key: "tenant" });
    cell.until(() => runningAtStart.length === 4, 60_000);
    expect(runningAtStart).toEqual([1, 1, 1, 1]);
  });
});
