/**
 * S2: before a node runs a task, the node asks the leader. The leader looks into its Bloom filter and tells the other
 * nodes before it answers. A node that stops answering is disconnected.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { nodeIdOf } from "../../src/core/protocol/identity.ts";
import { type Cluster, type TestNode, withCluster } from "../support/cluster.ts";
import { ROOT } from "../support/cluster-node.ts";
import { BIT_IS_PUT, SEEN_ID_ENVIRONMENT } from "../support/seen-bit-node.ts";

/** Much longer than the nodes need to answer, and too short for an eviction. */
const NOTHING_HAPPENS_MS = 600;

async function partitionOf(cluster: Cluster, node: TestNode): Promise<number> {
  const [partition] = (await cluster.owners()).get(node.name) ?? [];
  if (partition === undefined) throw new Error(`${node.name} has no partition`);
  return partition;
}

test("S2: a task waits for the answer of every node, and the leader disconnects a node that stops answering", async () => {
  await withCluster({ proxies: true }, async (cluster) => {
    const { proxy } = await cluster.leader();
    const [asker, other] = (await cluster.followers()) as [TestNode, TestNode];
    const partition = await partitionOf(cluster, asker);

    // Hold back one node's acknowledgements. The task must not start without them.
    const held = proxy.stall("to-node", other.name);
    const notified = Promise.withResolvers<void>();
    proxy.onFrame = ({ direction, peer, message }) => {
      const tells = message?.kind === "delta" && message.delta.entries.length > 0;
      if (tells && direction === "from-node" && peer === other.name) notified.resolve();
    };
    await cluster.produce([{ partition, id: "voted" }]);
    await notified.promise;
    await Bun.sleep(NOTHING_HAPPENS_MS);
    expect(cluster.starts("voted")).toEqual([]);
    held.release();
    await cluster.waitFor("the task's effect", () => cluster.effectsOf("voted").length === 1);
    expect(cluster.effectsOf("voted")[0]?.node).toBe(asker.name);

    // A paused process closes no link. So if the link ends, the leader has closed it.
    other.pause();
    await cluster.produce([{ partition, id: "voted-without-it" }]);
    await cluster.waitFor("the vote without it", () => cluster.effectsOf("voted-without-it").length === 1);
    await cluster.waitFor("the end of its link", () => !proxy.peers.includes(other.name));
    expect(proxy.peers).toEqual([asker.name]);
    const status = (await (await cluster.leader()).status())?.core.leaderStatus;
    expect(status?.inSync.map(nodeIdOf)).not.toContain(other.name);

    other.continue();
    await cluster.ready();
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ executed: 2, executedTwice: 0, lost: 0 });
  });
}, 240_000);

test("S2: a task id that only one node's filter knows is looked up in the journal before the task runs", async () => {
  await withCluster({ nodes: 2 }, async (cluster) => {
    const leader = await cluster.leader();
    const third = await cluster.addNode({
      entry: join(ROOT, "test/support/seen-bit-node.ts"),
      environment: { [SEEN_ID_ENVIRONMENT]: "seen-by-one" },
    });
    await cluster.waitFor("the bit in one filter", () => third.log().includes(BIT_IS_PUT));
    const [asker] = (await cluster.followers()).filter((node) => node !== third);
    expect(await cluster.leader()).toBe(leader);
    const partition = await partitionOf(cluster, asker!);
    await cluster.produce([
      { partition, id: "seen-by-nobody" },
      { partition, id: "seen-by-one" },
    ]);
    await cluster.settled();

    expect(cluster.counter("unexpectedSeen")).toBe(1);
    expect(cluster.counter("doubts")).toBe(1);
    expect(cluster.doubtsSettled("falsePositive")).toBe(1);
    expect(cluster.judgement()).toMatchObject({ executed: 2, executedTwice: 0, lost: 0 });
    expect(cluster.effects().every((line) => line.node === asker!.name)).toBe(true);
  });
}, 240_000);
