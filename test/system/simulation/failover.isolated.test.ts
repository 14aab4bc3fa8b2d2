/** How long tasks wait after a fault, in virtual time. `bun run bench failover` measures the same on real servers. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { cutFromPeers, deploy, freeze, kill, type Load, type LoadedCell, RESET_MS, underLoad } from "./failover.ts";
import { Random } from "./random.ts";

beforeAll(loadKeyHash);

const HANDLER_TIMES = [
  [10, " [long]"],
  [300, ""],
] as const;
const COORDINATORS = ["zookeeper", "kafka"] as const;

describe.each([
  ["zookeeper", 1, ""],
  ["zookeeper", 2, " [long]"],
  ["kafka", 1, " [long]"],
] as const)("with %s as the coordinator and seed %d%s, every new task starts", (coordinator, seed) => {
  /** The longest wait of a task that is sent after the fault has begun. */
  function longestWaitMs(fault: (loaded: LoadedCell) => void, load: Load = {}): number {
    return underLoad({ seed, coordinator, ...load }, (loaded) => {
      const since = loaded.cell.now;
      fault(loaded);
      loaded.cell.advance(1_000);
      return loaded.longestWaitMs(since);
    });
  }

  test("R16: within 1 s after a member is killed", () => {
    expect(longestWaitMs((loaded) => (kill(loaded, loaded.member), loaded.work(2_000)))).toBeLessThan(1_000);
  });

  test("R16: within 3.5 s after a member has frozen [long]", () => {
    expect(longestWaitMs((loaded) => (freeze(loaded, loaded.member), loaded.work(4_000)))).toBeLessThan(3_500);
  });

  test("R4: within 1 s after the leader is killed", () => {
    expect(longestWaitMs((loaded) => (kill(loaded, loaded.leader), loaded.work(2_000)))).toBeLessThan(1_000);
  });

  test("R4: within 5 s after the leader has frozen", () => {
    expect(longestWaitMs((loaded) => (freeze(loaded, loaded.leader), loaded.work(5_500)))).toBeLessThan(5_000);
  });

  test.each([10, 300])(
    "R22: within 0.3 s while a member stops and joins, with handlers of %d ms [long]",
    (handlerMs) => {
      expect(longestWaitMs((loaded) => deploy(loaded, loaded.member), { handlerMs })).toBeLessThan(300);
    },
  );

  test.each(HANDLER_TIMES)(
    "R22: within 0.5 s while the leader stops and joins, with handlers of %d ms%s",
    (handlerMs) => {
      expect(longestWaitMs((loaded) => deploy(loaded, loaded.leader), { handlerMs })).toBeLessThan(500);
    },
  );
});

test("R16: the log says who was suspected, why, and what was done [long]", () => {
  underLoad({}, (loaded) => {
    const { member } = loaded;
    kill(loaded, member);
    loaded.work(1_000);
    const lines = loaded.events("note").flatMap(({ message }) => (message.includes("suspected") ? [message] : []));
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(new RegExp(`^suspected ${member}, because its link was closed.*from the consumer group`));
  });
});

test.each([1, 2])(
  "R16: stalls of up to 2.5 s on all nodes cause no election and no rebalance (seed %d) [long]",
  (seed) => {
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
  },
);

test("R16: links that are reset every few seconds cause no rebalance, and park nothing [long]", () => {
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

test("R16: a node that cannot reach Kafka costs one rebalance [long]", () => {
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
  ["member", "closed", "park", 300, ""],
  ["member", "silent", "drop", 300, " [long]"],
  ["member", "closed", "drop", 8_000, " [long]"],
  ["member", "silent", "park", 8_000, " [long]"],
  ["leader", "closed", "drop", 300, " [long]"],
  ["leader", "silent", "park", 8_000, " [long]"],
] as const;

test.each(CUTS)(
  'R16: a %s whose links are %s for 60 s, under "%s", with handlers of %d ms: one rebalance, and every task runs once%s',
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
  [0, 10, ""],
  [30, 1_000, " [long]"],
  [200, 300, " [long]"],
  [700, 5_000, " [long]"],
  [2_000, 5_000, " [long]"],
])("R22: all nodes stop %d ms apart, with handlers of %d ms: nothing is parked%s", (apartMs, handlerMs) => {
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
    // The nodes that still run get more tasks than they have slots, so one may move some to another (R35).
    expect(loaded.events("set-aside").filter(({ isMove }) => isMove !== true)).toEqual([]);
  });
});

test("R4: the doubts of a frozen leader are checked within 23.5 s, but not before its quarantine is over [long]", () => {
  underLoad({}, (loaded) => {
    const { cell } = loaded;
    const since = cell.now;
    freeze(loaded, loaded.leader);
    loaded.work(1_000);
    loaded.finish();
    const checkedAfterMs = loaded.events("check-start").map(({ at }) => at - since);
    expect(Math.min(...checkedAfterMs)).toBeWithin(4_000 + 18_500 - 500, 23_500);
    expect(Math.max(...checkedAfterMs)).toBeLessThan(23_500);
  });
});

test("R4: the log says who suspected the leader, why, and who took over [long]", () => {
  underLoad({}, (loaded) => {
    const { leader } = loaded;
    kill(loaded, leader);
    loaded.work(1_000);
    const because = `suspected ${leader}, because its link was closed, and could not be opened again: `;
    const notes = loaded.events("note").filter(({ message }) => message.startsWith(because));
    const voted = "voted to replace it as the leader";
    expect(notes.map(({ message }) => message.slice(because.length))).toEqual([
      voted,
      voted,
      "took over as the leader",
    ]);
    expect(notes.at(-1)!.node).toBe(loaded.leader);
  });
});

test("R4: a node whose link to the leader is cut causes no election [long]", () => {
  underLoad({}, (loaded) => {
    const { cell, leader, member } = loaded;
    const { epoch } = cell;
    cell.fault("cut-peers", member);
    cell.network.cut(leader, member);
    loaded.work(1_000);
    cell.advance(30_000);
    expect(cell.nodes.get(member)!.core!.waitingFor).toEndWith("(1 of 3 nodes suspect it, and 2 can replace it)");
    cell.network.heal(leader, member);
    loaded.finish();
    expect(cell.epoch).toBe(epoch);
  });
});

test.each([
  ["at once", 0, true, [false]],
  ["at once, in a topic with a check", 0, true, [true]],
  ["after 600 ms", 600, false, [true, false]],
])(
  "R4: a proxy resets all links every 3 s, and they can be opened again %s: no check, nothing parked [long]",
  (_, downMs, keepsLeader, checks) => {
    for (const hasCheck of checks)
      underLoad({ hasUnnamedTasks: true, settings: { hasCheck } }, (loaded) => {
        const { cell } = loaded;
        const { epoch } = cell;
        const pairs = cell.names.flatMap((a, i) => cell.names.slice(0, i).map((b) => [a, b] as const));
        for (let round = 0; round < 4; round++) {
          cell.fault("drop-links", "");
          for (const name of cell.names) cell.network.dropConnections(name);
          cell.advance(RESET_MS);
          for (const pair of pairs) cell.network.cut(...pair);
          loaded.work(downMs);
          for (const pair of pairs) cell.network.heal(...pair);
          loaded.work(3_000 - downMs);
        }
        loaded.finish();
        expect([loaded.events("check-start"), loaded.events("set-aside")]).toEqual([[], []]);
        if (keepsLeader) expect(cell.epoch).toBe(epoch);
      });
  },
);

test("R17: a replaced leader that reaches only Kafka goes on for a lease: the limits hold, and every task runs once [long]", () => {
  underLoad({ handlerMs: 1_500, settings: { cellLimits: [{ concurrency: 90, perSecond: 50 }] } }, (loaded) => {
    const { cell, leader } = loaded;
    const { core } = cell.nodes.get(leader)!;
    cutFromPeers(loaded, leader, "closed");
    cell.fault("cut-coordinator", leader);
    cell.setReach(leader, "coordinator", false);
    loaded.work(1_500);
    const acting = [...cell.nodes.values()].filter((node) => node.core!.leader?.state.mayAct());
    expect(acting).toHaveLength(2);
    cell.advance(1_500);
    expect(core!.leader?.state.mayAct()).not.toBe(true);
    loaded.finish();
    expect([...loaded.sentAt.keys()].filter((taskId) => cell.effects(taskId) !== 1)).toEqual([]);
  });
});

describe.each([...COORDINATORS])("R4: with %s as the coordinator, the first task starts", (coordinator) => {
  const tag = coordinator === "kafka" ? " [long]" : "";

  function firstStartMs(stop: (loaded: LoadedCell, name: string) => void, load: Load = {}): number {
    return underLoad({ coordinator, ...load }, (loaded) => {
      const { cell } = loaded;
      for (const name of cell.names) stop(loaded, name);
      expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
      loaded.work(100);
      const since = cell.now;
      for (const name of cell.names) cell.start(name);
      while (loaded.events("handler-start", since).length === 0) loaded.work(500);
      loaded.finish();
      return loaded.events("handler-start", since)[0]!.at - since;
    });
  }

  test("within 4 s after all nodes were stopped [long]", () => {
    expect(firstStartMs(({ cell }, name) => (cell.fault("drain", name), cell.drain(name)))).toBeLessThan(4_000);
  });

  test(`within 6 s after all nodes were killed, if each proves the death of its predecessor${tag}`, () => {
    expect(firstStartMs(kill, { settings: { hasDataDir: true } })).toBeLessThan(6_000);
  });
});
