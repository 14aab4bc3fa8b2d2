/**
 * S1: every node takes tasks from Kafka. Only the leader, elected through ZooKeeper, decides which node runs a task.
 * The followers have a copy of the leader's decisions.
 */
import { expect, test } from "bun:test";
import { decodeInSync, decodeLeader } from "../../../../src/backends/coordinator/records.ts";
import { CellPaths } from "../../../../src/backends/coordinator/zookeeper/connect-string.ts";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { connectedSessions, readNode } from "../../../backends/conformance/zookeeper-client.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const TASKS = 600;

const paths = (cell: LiveCell): CellPaths => new CellPaths("", "/vouch", cell.name);

test("S1: every node runs tasks, and only the leader grants them", async () => {
  await withCell({ proxies: true, options: STEADY_TIMING }, async (cell) => {
    const leader = await cell.leader();
    const speakers = new Set<string>();
    const verdictsFrom = new Set<string>();
    for (const node of cell.nodes) {
      node.proxy.onFrame = ({ peer, direction, message }) => {
        const speaker = direction === "from-node" ? node.name : peer;
        speakers.add(speaker);
        if (message?.kind === "verdicts") verdictsFrom.add(speaker);
      };
    }
    await cell.produceMany("task", TASKS, { ms: 2 });
    await cell.settled();

    expect(cell.judgement()).toMatchObject({ executed: TASKS, executedTwice: 0, lost: 0 });
    const workers = new Set(cell.effects().map((line) => line.node));
    expect([...workers].toSorted()).toEqual(["n1", "n2", "n3"]);
    expect(workers).toContain(leader.name);
    expect([...speakers].toSorted()).toEqual(["n1", "n2", "n3"]);
    expect([...verdictsFrom]).toEqual([leader.name]);
  });
});

test("S1: the leader dies, and its followers know everything that it decided [long]", async () => {
  await withCell({}, async (cell) => {
    const { zookeeper } = cell.servers;
    const first = await cell.leader();
    const node = await readNode(zookeeper.address, paths(cell).leader);
    expect(decodeLeader(node.text)?.nodeId).toBe(first.name);
    expect(node.owner).not.toBeNull(); // the leader's record is ephemeral
    expect(await connectedSessions(zookeeper.port)).toContain(node.owner ?? "");

    const inSync = decodeInSync((await readNode(zookeeper.address, paths(cell).record("in-sync"))).text);
    expect(inSync?.incarnations.map(nodeIdOf).toSorted()).toEqual(["n1", "n2", "n3"]);
    await cell.produceMany("a", 60);
    await cell.settled();

    await first.kill();
    const second = await cell.leader();
    expect(second.name).not.toBe(first.name);
    const next = await readNode(zookeeper.address, paths(cell).leader);
    expect(decodeLeader(next.text)?.nodeId).toBe(second.name);
    expect(decodeLeader(next.text)?.epoch).toBeGreaterThan(decodeLeader(node.text)?.epoch ?? Infinity);
    expect(next.owner).not.toBe(node.owner);

    await cell.produceMany("b", 60);
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 120, executedTwice: 0, lost: 0 });
  });
});
