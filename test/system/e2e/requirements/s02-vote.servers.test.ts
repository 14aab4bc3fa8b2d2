/**
 * S2: before a node runs a task, the node asks the leader. The leader looks into its Bloom filter and tells the other
 * nodes before it answers. A node that stops answering is disconnected.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { ROOT } from "../../../support/cluster-node.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";
import { BIT_IS_PUT, SEEN_ID_ENVIRONMENT } from "./seen-bit-node.ts";

/** Much longer than the nodes need to answer, and too short for an eviction. */
const NOTHING_HAPPENS_MS = 600;

async function partitionOf(cell: LiveCell, node: TestNode): Promise<number> {
  const [partition] = (await cell.owners()).get(node.name) ?? [];
  if (partition === undefined) throw new Error(`${node.name} has no partition`);
  return partition;
}

test("S2: a task waits for the answer of every node, and the leader disconnects a node that stops answering", async () => {
  await withCell({ proxies: true }, async (cell) => {
    const { proxy } = await cell.leader();
    const [asker, other] = (await cell.followers()) as [TestNode, TestNode];
    const partition = await partitionOf(cell, asker);

    // Hold back one node's acknowledgements. The task must not start without them.
    const held = proxy.stall("to-node", other.name);
    const notified = Promise.withResolvers<void>();
    proxy.onFrame = ({ direction, peer, message }) => {
      const tells = message?.kind === "delta" && message.delta.entries.length > 0;
      if (tells && direction === "from-node" && peer === other.name) notified.resolve();
    };
    await cell.produce([{ partition, id: "voted" }]);
    await notified.promise;
    await Bun.sleep(NOTHING_HAPPENS_MS);
    expect(cell.starts("voted")).toEqual([]);
    held.release();
    await cell.waitFor("the task's effect", () => cell.effectsOf("voted").length === 1);
    expect(cell.effectsOf("voted")[0]?.node).toBe(asker.name);

    // A paused process closes no link. So if the link ends, the leader has closed it.
    other.pause();
    await cell.produce([{ partition, id: "voted-without-it" }]);
    await cell.waitFor("the vote without it", () => cell.effectsOf("voted-without-it").length === 1);
    await cell.waitFor("the end of its link", () => !proxy.peers.includes(other.name));
    expect(proxy.peers).toEqual([asker.name]);
    const status = (await (await cell.leader()).status())?.core.leaderStatus;
    expect(status?.inSync.map(nodeIdOf)).not.toContain(other.name);

    other.continue();
    await cell.ready();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ executed: 2, executedTwice: 0, lost: 0 });
  });
});

test("S2: a task id that only one node's filter knows is looked up in the journal before the task runs", async () => {
  await withCell({ nodes: 2, options: STEADY_TIMING }, async (cell) => {
    const leader = await cell.leader();
    const third = await cell.addNode({
      entry: join(ROOT, "test/system/e2e/requirements/seen-bit-node.ts"),
      environment: { [SEEN_ID_ENVIRONMENT]: "seen-by-one" },
    });
    await cell.waitFor("the bit in one filter", () => third.log().includes(BIT_IS_PUT));
    const [asker] = (await cell.followers()).filter((node) => node !== third);
    expect(await cell.leader()).toBe(leader);
    const partition = await partitionOf(cell, asker!);
    await cell.produce([
      { partition, id: "seen-by-nobody" },
      { partition, id: "seen-by-one" },
    ]);
    await cell.settled();

    expect(cell.counter("unexpectedSeen")).toBe(1);
    expect(cell.counter("doubts")).toBe(1);
    expect(cell.doubtsSettled("falsePositive")).toBe(1);
    expect(cell.judgement()).toMatchObject({ executed: 2, executedTwice: 0, lost: 0 });
    expect(cell.effects().every((line) => line.node === asker!.name)).toBe(true);
  });
});
