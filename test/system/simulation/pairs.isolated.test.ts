/** Two nodes with `--min-in-sync 1` and otherwise the default options, under load and in virtual time. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { cutFromPeers, deploy, freeze, kill, type LoadedCell, underLoad } from "./failover.ts";
import { PAIR } from "./pairs.ts";

beforeAll(loadKeyHash);

const ROLES = ["leader", "member"] as const;
const UNCHECKED = { ...PAIR, hasCheck: false, onUnknown: "park" } as const;

function expectEachEffectOnce(loaded: LoadedCell): void {
  loaded.finish();
  expect([...loaded.sentAt.keys()].filter((taskId) => loaded.cell.effects(taskId) !== 1)).toEqual([]);
}

describe.each(["zookeeper", "kafka"] as const)("two nodes with %s as the coordinator", (coordinator) => {
  const tag = coordinator === "kafka" ? " [long]" : "";

  firstInGate([...ROLES])(`R4: every new task starts within 1 s after the %s is killed${tag}`, (role) => {
    underLoad({ coordinator, settings: PAIR }, (loaded) => {
      const since = loaded.cell.now;
      kill(loaded, loaded[role]);
      loaded.work(2_000);
      expectEachEffectOnce(loaded);
      expect(loaded.longestWaitMs(since)).toBeLessThan(1_000);
    });
  });

  test.each([...ROLES])("R4: every new task starts within 5 s after the %s has frozen [long]", (role) => {
    underLoad({ coordinator, settings: PAIR }, (loaded) => {
      const since = loaded.cell.now;
      freeze(loaded, loaded[role]);
      loaded.work(5_500);
      expectEachEffectOnce(loaded);
      expect(loaded.longestWaitMs(since)).toBeLessThan(5_000);
    });
  });

  test.each([
    ["closed", 1_000],
    ["silent", 4_000],
  ] as const)(
    "R4: their link is %s for 60 s: the leader goes on within %d ms, with no election [long]",
    (how, limitMs) => {
      underLoad({ coordinator, settings: UNCHECKED }, (loaded) => {
        const { cell } = loaded;
        const { now, epoch, groupGeneration } = cell;
        cutFromPeers(loaded, loaded.member, how);
        loaded.work(5_000);
        cell.advance(55_000);
        expectEachEffectOnce(loaded);
        expect([cell.epoch, cell.groupGeneration, loaded.events("set-aside")]).toEqual([
          epoch,
          groupGeneration + 1,
          [],
        ]);
        expect(loaded.longestWaitMs(now)).toBeLessThan(limitMs);
      });
    },
  );

  test(`R15: the survivor dies too, and the first node returns alone: every task has its effect once${tag}`, () => {
    underLoad({ coordinator, hasUnnamedTasks: true, settings: PAIR }, (loaded) => {
      const { leader, member } = loaded;
      kill(loaded, leader);
      loaded.work(2_000);
      kill(loaded, member);
      loaded.cell.start(leader);
      loaded.work(1_000);
      expectEachEffectOnce(loaded);
    });
  });

  test("R22: during a rolling restart every new task starts within 0.5 s, and none is parked [long]", () => {
    underLoad({ coordinator, settings: UNCHECKED }, (loaded) => {
      const since = loaded.cell.now;
      deploy(loaded, loaded.member);
      deploy(loaded, loaded.leader);
      expectEachEffectOnce(loaded);
      expect(loaded.events("set-aside")).toEqual([]);
      expect(loaded.longestWaitMs(since)).toBeLessThan(500);
    });
  });
});

test("R16: a leader that loses its link and the coordinator releases its reservations, so nothing is parked [long]", () => {
  // Only in a backlog do reserved tasks wait for a slot.
  underLoad({ perSecond: 100, settings: { ...UNCHECKED, concurrency: 10 } }, (loaded) => {
    const { cell, leader } = loaded;
    cell.fault("cut-coordinator", leader);
    cell.setReach(leader, "coordinator", false);
    cutFromPeers(loaded, leader, "closed");
    loaded.work(1_000);
    expectEachEffectOnce(loaded);
    expect(loaded.events("set-aside")).toEqual([]);
  });
});

test("R15: the leader dies after it has evicted the other node, which lives: every task has its effect once", () => {
  underLoad({ handlerMs: 8_000, perSecond: 10, hasUnnamedTasks: true, settings: PAIR }, (loaded) => {
    cutFromPeers(loaded, loaded.member, "silent");
    loaded.work(5_000);
    expect(loaded.cell.inSync).toHaveLength(1);
    kill(loaded, loaded.leader);
    expectEachEffectOnce(loaded);
  });
});

firstInGate([...ROLES])("R19: the %s returns with minInSync 2, and stays out while the other works", (role) => {
  underLoad({ perSecond: 10, settings: PAIR }, (loaded) => {
    const { cell, [role]: name } = loaded;
    kill(loaded, name);
    cell.configure(name, { minInSync: 2 });
    cell.start(name);
    loaded.work(10_000);
    expectEachEffectOnce(loaded);
    expect(cell.owner).not.toContain(name);
  });
});

test.each([...ROLES])(
  "R19: a rolling change from 2 to 1 begins at the %s: every task has its effect once [long]",
  (role) => {
    underLoad({ perSecond: 10, settings: PAIR }, (loaded) => {
      const { cell } = loaded;
      const restart = (names: readonly string[], minInSync: number): void => {
        for (const name of names) {
          cell.fault("drain", name);
          cell.drain(name);
        }
        expect(cell.until(() => !names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
        for (const name of names) {
          cell.configure(name, { minInSync });
          cell.start(name);
        }
        loaded.work(10_000);
      };
      restart(cell.names, 2);
      const order = role === "leader" ? [loaded.leader, loaded.member] : [loaded.member, loaded.leader];
      for (const name of order) restart([name], 1);
      expectEachEffectOnce(loaded);
    });
  },
);
