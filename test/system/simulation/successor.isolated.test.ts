/** A node restarts from its lock file, on a host where no other node sees it die. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { type LoadedCell, underLoad } from "./failover.ts";
import { Random } from "./random.ts";
import { startClone } from "./clone.ts";

beforeAll(loadKeyHash);

const WITH_FOLDER = { settings: { hasDataDir: true } };

function kill({ cell }: LoadedCell, name: string): void {
  cell.fault("kill", name);
  cell.kill(name);
}

function expectEachOnce(loaded: LoadedCell): void {
  loaded.finish();
  expect([...loaded.sentAt.keys()].filter((taskId) => loaded.cell.effects(taskId) !== 1)).toEqual([]);
}

test.each([
  ["member", " [long]"],
  ["leader", ""],
] as const)("R12: the doubts of a %s that restarts after 1 s are checked within 5 s%s", (role) => {
  underLoad(WITH_FOLDER, (loaded) => {
    const { cell } = loaded;
    const name = loaded[role];
    const killedAt = cell.now;
    kill(loaded, name);
    loaded.work(1_000);
    cell.start(name);
    loaded.work(4_000);
    expectEachOnce(loaded);
    const checkedAfterMs = loaded.events("check-start", killedAt).map(({ at }) => at - killedAt);
    expect(Math.min(...checkedAfterMs)).toBeWithin(1_000 + cell.settings.effectSettleMs, 5_000);
    expect(Math.max(...checkedAfterMs)).toBeLessThan(5_000);
    const proofs = loaded.events("note").filter(({ message }) => message.includes(`${name} is proven dead`));
    expect(proofs.map(({ node }) => node).sort()).toEqual([...cell.names]);
    const listsProof = (each: string): boolean =>
      cell.nodes.get(each)!.core!.ctx.suspicions.some(({ action }) => action.startsWith("proved that process dead"));
    expect(cell.names.filter(listsProof)).toEqual([name]);
  });
});

test("R25: if nobody replaces a dead leader, its successor ends its session after one lease, and no sooner", () => {
  underLoad(WITH_FOLDER, (loaded) => {
    const { cell } = loaded;
    const { leader, now: killedAt } = cell;
    const { leaseMs } = cell.settings.timing;
    for (const name of cell.names) kill(loaded, name);
    for (const name of cell.names) cell.start(name);
    cell.until(() => cell.leader?.incarnation !== leader!.incarnation, 2 * leaseMs, 10);
    expect(cell.now - killedAt).toBeWithin(leaseMs, leaseMs + 500);
    expectEachOnce(loaded);
  });
});

test.each(["file", "disk"] as const)(
  "R12: a second process from a copied %s neither ends the first's session nor proves it dead",
  (how) => {
    underLoad(WITH_FOLDER, (loaded) => {
      startClone(loaded.cell, loaded.member, how, new Random(1));
      const since = loaded.cell.now;
      loaded.work(1_000);
      expect(loaded.events("note", since).filter(({ message }) => /session|proven/.test(message))).toEqual([]);
    });
  },
);
