/** ZooKeeper ends a node's session while handlers run, or loses all its data. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { CellPaths } from "../../../../src/backends/coordinator/zookeeper/connect-string.ts";
import { readNode, valueOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { sharedServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { removeLeaderNode } from "../../../support/foreign-client.ts";
import { startZooKeeper, type ZooKeeperServer } from "../../../support/servers/zookeeper.ts";
import { ZooKeeperRelay } from "../../../support/zookeeper-relay.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

const PARTITIONS = 6;
const SESSION_MS = 3_000;
const PATIENT = { handlerTimeoutMs: 60_000 };
const SETTING = { partitions: PARTITIONS, options: PATIENT };

let zookeeper: ZooKeeperServer;

beforeAll(async () => {
  zookeeper = await startZooKeeper({ tickMs: TICK_MS });
});
afterAll(() => zookeeper?.stop());

async function busy(cell: LiveCell, before: number = 0): Promise<void> {
  await cell.produceMany("long", PARTITIONS, { gate: "end" });
  await cell.produceMany("short", PARTITIONS);
  await cell.waitFor("all tasks begun, the short ones done", () => {
    const { starts, executed } = cell.judgement();
    return starts === before + 12 && executed === before + 6;
  });
}

const RECORDS = ["epoch", "in-sync", "watermarks"] as const;

async function copyOf(address: string, paths: CellPaths): Promise<ReadonlyMap<string, string>> {
  const copy = new Map<string, string>();
  for (const name of RECORDS) copy.set(paths.record(name), (await readNode(address, paths.record(name))).text);
  return copy;
}

test("R12, R17: ZooKeeper ends the sessions of all nodes one by one, and their running tasks are not started again [long]", async () => {
  const { zookeeper: shared } = await sharedServers();
  const relays = new Map<string, ZooKeeperRelay>();
  await using stack = new AsyncDisposableStack();
  await withCell({ ...SETTING, nodes: 0, tasks: { check: "throws" } }, async (cell) => {
    for (let i = 1; i <= 3; i++) {
      const relay = stack.use(await ZooKeeperRelay.start(shared.address));
      relays.set(`n${i}`, relay);
      await cell.startNode({ environment: { ZOOKEEPER_CONNECT: relay.address } });
    }
    await cell.ready();
    await busy(cell);
    const leader = await cell.leader();
    const [follower, other] = (await cell.followers()) as [TestNode, TestNode];
    const newSession = async (node: TestNode, act: () => Promise<void>): Promise<void> => {
      const relay = relays.get(node.name)!;
      const before = relay.sessions.length;
      await act();
      await cell.waitFor(`a new session of ${node.name}`, () => relay.sessions.length > before);
      await cell.ready();
    };

    await newSession(follower, () => relays.get(follower.name)!.expireSession());
    // This node hears nothing from the server. Only its own clock tells the node that its session is over.
    await newSession(other, async () => {
      const relay = relays.get(other.name)!;
      relay.hold();
      await Bun.sleep(SESSION_MS + 3 * TICK_MS);
      relay.release();
    });
    const { epoch } = (await cell.cores()).get(leader.name)!;
    await newSession(leader, () => relays.get(leader.name)!.expireSession());
    await cell.leader();
    await cell.waitFor("the former leader in another epoch", async () => {
      return ((await leader.status())?.core.epoch ?? epoch) !== epoch;
    });
    expect((await cell.cores()).get(leader.name)!.epoch).toBeGreaterThan(epoch);

    // Give the nodes enough time to start the running tasks again by mistake.
    await Bun.sleep(SESSION_MS);
    expect(cell.effects().filter(({ kind }) => kind === "start").length).toBe(12);
    cell.openGate("end");
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 12, executedTwice: 0, lost: 0 });
    expect(cell.judgement().starts).toBe(12);
    expect(cell.checks()).toEqual([]);
    expect(cell.counter("parked")).toBe(0);
  });
});

test("ZooKeeper's data is wiped: every node stops and says what to do, and that works [long]", async () => {
  const { kafka } = await sharedServers();
  const options = { ...PATIENT, drainTimeoutMs: 3_000 };
  await withCell({ ...SETTING, servers: { kafka, zookeeper }, options }, async (cell) => {
    await busy(cell);
    const paths = new CellPaths("", "/vouch", cell.name);
    const uuid = (await readNode(zookeeper.address, paths.uuid)).text;
    for (const node of cell.nodes) node.expectEnd();
    await zookeeper.restartEmpty();
    const codes = await Promise.all(cell.nodes.map((node) => node.exited));
    expect(codes).toEqual([3, 3, 3]);
    for (const node of cell.nodes) {
      expect(node.log()).toContain(`ZooKeeper ${zookeeper.address} has no records of this cell any more`);
      expect(node.log()).toContain(`${paths.uuid} is gone: its data was wiped, or set up again`);
      expect(node.log()).toContain(
        "Stop all nodes of the cell and restore ZooKeeper's data from a backup; or, if there is none",
      );
      expect(node.log()).toContain(
        `create ${paths.uuid} with the text ${uuid} and ${paths.epoch} with the text 1, and start the nodes`,
      );
    }
    const found = await withClient(zookeeper.address, (client) => client.getData(paths.uuid));
    expect(found).toMatchObject({ refusal: "no-node" });

    // The restarted nodes are a new cell. The new cell must not take over the old cell's commits.
    const starts = cell.effects().length;
    await cell.restartAll();
    for (const node of cell.nodes) node.expectEnd();
    expect(await Promise.all(cell.nodes.map((node) => node.exited))).toEqual([2, 2, 2]);
    for (const node of cell.nodes) expect(node.log()).toContain(`(UUID ${uuid}, epoch 1)`);
    expect(cell.effects().length).toBe(starts);

    await withClient(zookeeper.address, async (client) => {
      const removeAll = async (path: string): Promise<void> => {
        for (const name of valueOf(await client.getChildren(path))) await removeAll(`${path}/${name}`);
        valueOf(await client.multi([{ type: "remove", path, version: "any" }]));
      };
      await removeAll(paths.base);
      valueOf(await client.create(paths.base, "", "persistent"));
      valueOf(await client.create(paths.uuid, uuid, "persistent"));
      valueOf(await client.create(paths.epoch, "1", "persistent"));
    });
    cell.openGate("end");
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 12, executedTwice: 0, lost: 0 });
    expect([...(await cell.cores()).values()].every(({ epoch }) => epoch > 1)).toBe(true);
  });
});

test("an old copy of ZooKeeper's data is restored, and nothing runs twice [long]", async () => {
  const { kafka } = await sharedServers();
  await withCell({ ...SETTING, servers: { kafka, zookeeper } }, async (cell) => {
    const { address } = zookeeper;
    const paths = new CellPaths("", "/vouch", cell.name);
    const restore = async (copy: ReadonlyMap<string, string>): Promise<void> => {
      await withClient(address, async (client) => {
        for (const [path, text] of copy) valueOf(await client.setData(path, text, "any"));
      });
    };
    await cell.produceMany("early", 12);
    await cell.settled();
    const copy = await copyOf(address, paths);
    for (const node of cell.nodes) {
      await node.drain();
      await node.restart();
      await cell.ready();
    }
    await busy(cell, 12);
    const { epoch } = (await cell.cores()).get((await cell.leader()).name)!;
    expect(epoch).toBeGreaterThan(1);

    // Restore the copy while the cell works. The copy has an old epoch and old watermarks.
    await restore(copy);
    await removeLeaderNode(cell);
    await cell.waitFor("a leader of a later epoch", async () =>
      [...(await cell.cores()).values()].some((each) => each.epoch > epoch && each.leaderStatus?.active === true),
    );
    await cell.produceMany("later", PARTITIONS);
    await cell.waitFor("later tasks", () => cell.judgement().executed >= 12 + 6 + 6);
    expect(cell.starts("long-0").length).toBe(1);

    // Restore the copy while no node runs. The nodes learn the current epoch from the group's commits.
    const last = (await cell.cores()).get((await cell.leader()).name)!.epoch;
    await cell.killAll();
    await restore(copy);
    cell.openGate("end");
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 30, executedTwice: 0, lost: 0 });
    expect([...(await cell.cores()).values()].every((each) => each.epoch > last)).toBe(true);
  });
});
