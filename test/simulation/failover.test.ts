/** How long tasks wait after a fault, in virtual time. `bun run bench failover` measures the same on real servers. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../native-ish/key-hash.ts";
import { type Load, type LoadedCell, underLoad } from "./failover.ts";
import { Random } from "./random.ts";

beforeAll(loadKeyHash);

const SEEDS = [1, 2];

/** The longest wait of a task that is sent after the fault has begun, over all seeds. */
function longestWaitMs(fault: (loaded: LoadedCell) => void, load: Load = {}): number {
  const waits = SEEDS.map((seed) =>
    underLoad({ seed, ...load }, (loaded) => {
      const since = loaded.cell.now;
      fault(loaded);
      loaded.cell.advance(1_000);
      return loaded.longestWaitMs(since);
    }),
  );
  return Math.max(...waits);
}

function kill(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("kill", name);
  loaded.cell.kill(name);
}

function freeze(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("stop", name);
  loaded.cell.stop(name);
}

function deploy(loaded: LoadedCell, name: string): void {
  loaded.cell.fault("drain", name);
  loaded.cell.drain(name);
  while (loaded.cell.isAlive(name)) loaded.work(500);
  loaded.cell.start(name);
  loaded.work(2_000);
  expect(loaded.cell.owner).toContain(name);
}

function cutFromPeers({ cell }: LoadedCell, name: string, how: "closed" | "silent"): void {
  cell.fault("cut-peers", name);
  if (how === "closed") cell.network.dropConnections(name);
  for (const other of cell.names) if (other !== name) cell.network.cut(name, other);
}

describe("every new task starts", () => {
  test("R16: within 1 s after a member is killed", () => {
    expect(longestWaitMs((loaded) => (kill(loaded, loaded.member), loaded.work(2_000)))).toBeLessThan(1_000);
  });

  test("R16: within 3.5 s after a member has frozen", () => {
    expect(longestWaitMs((loaded) => (freeze(loaded, loaded.member), loaded.work(4_000)))).toBeLessThan(3_500);
  });

  test.each([10, 300])("R22: within 0.3 s while a member stops and joins, with handlers of %d ms", (handlerMs) => {
    expect(longestWaitMs((loaded) => deploy(loaded, loaded.member), { handlerMs })).toBeLessThan(300);
  });

  test.each([10, 300])("R22: within 0.5 s while the leader stops and joins, with handlers of %d ms", (handlerMs) => {
    expect(longestWaitMs((loaded) => deploy(loaded, loaded.leader), { handlerMs })).toBeLessThan(500);
  });
});

test("R16: the log says who was suspected, why, and what was done", () => {
  underLoad({}, (loaded) => {
    const { member } = loaded;
    kill(loaded, member);
    loaded.work(1_000);
    const lines = loaded.events("note").flatMap(({ message }) => (message.includes("suspected") ? [message] : []));
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(new RegExp(`^suspected ${member}, because its link was closed.*from the consumer group`));
  });
});

test.each(SEEDS)("R16: stalls of up to 2.5 s on all nodes cause no election and no rebalance (seed %d)", (seed) => {
  underLoad({ seed }, (loaded) => {
    const { cell } = loaded;
    const before = { epoch: cell.epoch, generation: cell.groupGeneration };
    const random = new Random(seed);
    const turnAt = new Map(cell.names.map((name) => [name, 0]));
    for (const end = cell.now + 30_000; cell.now < end; loaded.work(1))
      for (const [name, at] of turnAt) {
        if (cell.now < at) continue;
        const isRunning = cell.processOf(name).state === "running";
        if (isRunning) freeze(loaded, name);
        else cell.continue(name);
        turnAt.set(name, cell.now + 200 + random.next() * (isRunning ? 2_280 : 800));
      }
    for (const name of cell.names) cell.continue(name);
    loaded.finish();
    expect({ epoch: cell.epoch, generation: cell.groupGeneration }).toEqual(before);
  });
});

test("R16: links that are reset every few seconds cause no rebalance, and park nothing", () => {
  underLoad({ settings: { hasCheck: false } }, (loaded) => {
    const { cell } = loaded;
    const { groupGeneration } = cell;
    for (const name of [...cell.names, ...cell.names]) {
      cell.fault("drop-links", name);
      cell.network.dropConnections(name);
      loaded.work(2_000);
    }
    loaded.finish();
    expect([cell.groupGeneration, loaded.events("set-aside")]).toEqual([groupGeneration, []]);
  });
});

test("R16: a node that cannot reach Kafka costs one rebalance", () => {
  underLoad({}, (loaded) => {
    const { cell } = loaded;
    const { groupGeneration } = cell;
    cell.fault("cut-log", loaded.member);
    cell.setReach(loaded.member, "log", false);
    loaded.work(1_000);
    cell.advance(60_000);
    expect(cell.groupGeneration).toBe(groupGeneration + 1);
  });
});

const CUTS = [
  ["member", "closed", "park", 300],
  ["member", "silent", "drop", 300],
  ["member", "closed", "drop", 8_000],
  ["member", "silent", "park", 8_000],
  ["leader", "closed", "drop", 300],
  ["leader", "silent", "park", 8_000],
] as const;

test.each(CUTS)(
  'R16: a %s whose links are %s for 60 s, under "%s", with handlers of %d ms: one rebalance, and every task runs once',
  (role, how, onUnknown, handlerMs) => {
    underLoad({ handlerMs, hasUnnamedTasks: true, settings: { hasCheck: false, onUnknown } }, (loaded) => {
      const { cell } = loaded;
      const { groupGeneration } = cell;
      cutFromPeers(loaded, loaded[role], how);
      loaded.work(6_000);
      cell.advance(54_000);
      expect(cell.groupGeneration).toBe(groupGeneration + 1);
      loaded.finish();
      expect([...loaded.sentAt.keys()].filter((taskId) => cell.effects(taskId) !== 1)).toEqual([]);
      const dropped = loaded.events("dropped").filter(({ reason }) => reason === "unknown");
      const givenUp = [...dropped, ...loaded.events("set-aside")].map(({ taskId }) => taskId);
      expect(givenUp.filter((taskId) => taskId.startsWith("task-"))).toEqual([]);
    });
  },
);

test.each([
  [0, 10],
  [30, 1_000],
  [200, 300],
  [700, 5_000],
  [2_000, 5_000],
])("R22: all nodes stop %d ms apart, with handlers of %d ms: nothing is parked", (apartMs, handlerMs) => {
  underLoad({ handlerMs, hasUnnamedTasks: true, settings: { hasCheck: false } }, (loaded) => {
    const { cell } = loaded;
    for (const name of cell.names) {
      cell.fault("drain", name);
      cell.drain(name);
      loaded.work(apartMs);
    }
    expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
    for (const name of cell.names) cell.start(name);
    loaded.finish();
    expect(loaded.events("set-aside")).toEqual([]);
  });
});
