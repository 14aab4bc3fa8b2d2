/** Six poison tasks in one partition, on three nodes with one slot each, which restart after a second (R23g, R35). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { parseWaitingSince } from "../../../../src/tasks/records/later.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { Workshop } from "./workshop.ts";

beforeAll(loadKeyHash);

const POISON_TASKS = 6;
const RESTART_MS = 1_000;
const STEP_MS = 100;

const PLANS = {
  "without a check": {},
  "with a check": { hasCheck: true },
  'with onUnknown: "execute"': { definition: { onUnknown: "execute" } },
};

function hasQuorum(cell: Simulation): boolean {
  const working = cell.nodes.values().filter(({ name, core, process }) => {
    const state = core?.member.state;
    return cell.isAlive(name) && state?.admitted === true && state.lease.valid(process.monotonicMs());
  });
  return working.toArray().length >= 2;
}

/** Returns for how long the cell had no quorum until all poison tasks were parked. */
function measureOutageMs(shop: Workshop): number {
  const { cell } = shop;
  const diedAt = new Map<string, number>();
  let outageMs = 0;
  const step = (): boolean => {
    for (const name of cell.names) {
      if (cell.isAlive(name) || cell.now < diedAt.getOrInsert(name, cell.now) + RESTART_MS) continue;
      cell.start(name);
      diedAt.delete(name);
    }
    if (hasQuorum(cell)) return new Set(shop.idsIn("parked")).size === POISON_TASKS;
    outageMs += STEP_MS;
    return false;
  };
  expect(cell.until(step, 900_000, STEP_MS)).toBe(true);
  return outageMs;
}

// The limit is the longest outage of six runs in a cell whose tasks never leave their partition, plus 15 %.
test.each([
  ["without a check", 100, 42],
  ["without a check", 1_000, 36],
  ["with a check", 100, 45],
  ["with a check", 1_000, 52],
  ["with a check", 5_000, 52],
  ['with onUnknown: "execute"', 100, 127],
  ['with onUnknown: "execute"', 1_000, 118],
  ['with onUnknown: "execute"', 5_000, 58],
] as const)(
  "%s, poison tasks that kill after %d ms take the quorum for under %d s [long]",
  (plan, ms, seconds) => {
    for (const successes of [0, 6])
      Workshop.run({ partitions: 1, slots: 1, world: { oneHost: true }, ...PLANS[plan] }, (shop) => {
        for (let i = 0; i < successes + POISON_TASKS; i++) shop.send(0, i < successes ? 500 : -ms);
        expect(measureOutageMs(shop)).toBeLessThan(seconds * 1_000);
      });
  },
  120_000,
);

// These move to the idle nodes before the first kills. The limit is the mean of the same seeds in a cell without moves.
test.each([
  [0, 15.5],
  [6, 16.5],
])(
  "after %d successes, poison tasks that kill after 5 s without a check take the quorum for under %p s on average [long]",
  (successes, seconds) => {
    const outagesMs = [1, 2, 3, 4].map((seed) =>
      Workshop.run({ partitions: 1, slots: 1, world: { oneHost: true }, seed }, (shop) => {
        for (let i = 0; i < successes + POISON_TASKS; i++) shop.send(0, i < successes ? 500 : -5_000);
        return measureOutageMs(shop);
      }),
    );
    expect(outagesMs.reduce((a, b) => a + b) / outagesMs.length).toBeLessThan(seconds * 1_000);
  },
);

test("poison tasks that have moved to idle nodes return from their first crash through one due partition", () => {
  Workshop.run({ partitions: 1, slots: 1, world: { oneHost: true }, ...PLANS['with onUnknown: "execute"'] }, (shop) => {
    const { cell } = shop;
    for (let i = 0; i < 3; i++) shop.send(0, -5_000);
    const due = cell.kafka.brokers.topics.partitions(`${FIRST_TOPIC}.later`).slice(1);
    const returned = () =>
      due.map(
        ({ records }) =>
          records.filter(({ headers, value }) => value !== null && parseWaitingSince(headers) === null).length,
      );
    const restart = (): boolean => {
      for (const name of cell.names) if (!cell.isAlive(name)) cell.start(name);
      return returned().reduce((a, b) => a + b) >= 3;
    };
    cell.until(restart, 120_000, RESTART_MS);
    expect(shop.moves).toHaveLength(2);
    expect(returned()).toEqual([3, 0, 0]);
  });
});
