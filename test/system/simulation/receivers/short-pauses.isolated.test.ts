/** R23d: a batched topic gets `Retry-After: 60`, from a quota or from the receiver of one key. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { playQuota } from "./quota.ts";
import { Tally } from "./tally.ts";

beforeAll(loadKeyHash);

test("three nodes share a quota: each has about one refused call a minute [long]", () => {
  const cost = playQuota({ hasCheck: true, keys: 200, nodes: 3 });
  expect(cost).toMatchObject({ dead: 0, parked: 0, waiting: 0, effects: 1 });
  // The 5,000 rows use up the quota five times, and fit into 50 full calls.
  expect(cost.refusals).toBeLessThanOrEqual(3 * 5);
  expect(cost.requests).toBeLessThan(2 * 50);
});

test.each([
  ["small: the others are done after its first pause", 5, 90],
  ["large: the node finds out that it is no quota [long]", 20, 420],
])("one receiver refuses all calls with its tasks, and calls are %s", (_, keys, seconds) => {
  const tally = new Tally();
  const execute = batched<number>(async (tasks) => {
    await Bun.sleep(20);
    if (tasks.some(({ payload }) => payload === 0)) throw new NothingHappened("busy", { retryAfterMs: 60_000 });
    tally.addEffects(tasks, { isConfirmed: true });
  });
  inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", execute, check: tally.check }] }, (cell) => {
    for (let second = 0; second < seconds; second += 5) {
      for (let key = 0; key <= keys; key++) cell.produce(key % PARTITIONS, `${second}-${key}`, key, { key: `k${key}` });
      cell.advance(5_000);
    }
  });
  expect(tally.confirmed.size).toBe((keys * seconds) / 5);
});

test.each([
  ["in a call that has not returned", [["slow", "slow"], ["busy"]]],
  ["second in a call that has returned", [["busy", "quick"]]],
])("one key is refused, and the only other one was %s: a probe ends the pause", (_, calls) => {
  const tally = new Tally();
  const execute = batched<number>(
    async (tasks) => {
      await Bun.sleep(tasks[0]!.id.startsWith("slow") ? 3_000 : 20);
      if (tasks[0]!.id === "refused") throw new NothingHappened("busy", { retryAfterMs: 60_000 });
      tally.addEffects(tasks, { isConfirmed: true });
    },
    { size: 2, waitMs: 50 },
  );
  inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", execute, check: tally.check }] }, (cell) => {
    for (const keys of calls) {
      for (const [i, key] of keys.entries()) cell.produce(0, `${key}-${i}`, i, { key });
      cell.advance(500);
    }
    cell.produce(0, "refused", 0, { key: "busy" });
    cell.advance(1_000);
    cell.produce(0, "healthy", 0, { key: "other" });
    cell.advance(6_000);
  });
  expect([...tally.confirmed]).toContain("healthy");
});
