/** How long the tasks of a lost node wait with Kafka as the coordinator and the default times, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { type LoadedCell, underLoad } from "../failover.ts";
import { NODE_NAMES } from "../partition-numbers.ts";

beforeAll(loadKeyHash);

const LOAD = { coordinator: "kafka", perSecond: 6, handlerMs: 2_000 } as const;
const ROLES = ["member", "leader"] as const;

/** Kills a node for good. Its tasks in doubt must be checked after the quarantine and the settling, and by `toMs`. */
function expectChecks(loaded: LoadedCell, name: string, fromMs: number, toMs: number): void {
  const { cell } = loaded;
  const since = cell.now;
  cell.fault("kill", name);
  cell.kill(name);
  loaded.finish();
  const checks = loaded.events("check-start", since);
  expect(checks.length).toBeGreaterThan(0);
  for (const { at } of checks) expect(at - since).toBeWithin(fromMs, toMs);
  expect([...loaded.sentAt.keys()].filter((taskId) => cell.effects(taskId) !== 1)).toEqual([]);
}

test.each([...ROLES])("R12: the last task in doubt of a killed %s is checked within 21 s", (role) => {
  underLoad(LOAD, (loaded) => expectChecks(loaded, loaded[role], 18_300, 21_000));
});

test.each([...ROLES])("R27: the slots of a killed %s are in use again within 21 s", (role) => {
  underLoad({ ...LOAD, handlerMs: 5_000, settings: { cellLimits: [{ concurrency: 6 }] } }, (loaded) => {
    const { cell } = loaded;
    const running = (): number => cell.runs.filter(({ endedAt }) => endedAt === Infinity).length;
    loaded.work(6_000);
    cell.fault("kill", loaded[role]);
    cell.kill(loaded[role]);
    expect(cell.until(() => running() === 6, 18_000)).toBe(false);
    expect(cell.until(() => running() === 6, 3_000)).toBe(true);
  });
});

test.each([
  [0, 48_300, 51_000],
  [1, 48_300, 51_000],
  [2, 18_300, 21_000],
])("R12: of three nodes, only the last promises the short grace: node %d is killed", (index, fromMs, toMs) => {
  underLoad({ ...LOAD, settings: { givenGrace: NODE_NAMES.slice(0, 2) } }, (loaded) =>
    expectChecks(loaded, NODE_NAMES[index]!, fromMs, toMs),
  );
});

test("R12: the leader and Kafka are lost together: the members abort their handlers after 15 s", () => {
  underLoad({ ...LOAD, handlerMs: 50_000, handlerTimeoutMs: 60_000 }, ({ cell, leader }) => {
    const since = cell.now;
    cell.fault("kill", leader);
    cell.kill(leader);
    cell.fault("coordinator-quorum", "");
    cell.coordinator.isAvailable = false;
    cell.advance(17_000);
    const runs = cell.runs.filter(({ node }) => node !== leader);
    expect(runs.length).toBeGreaterThan(0);
    for (const { endedAt } of runs) expect(endedAt - since).toBeWithin(14_000, 16_200);
  });
});
