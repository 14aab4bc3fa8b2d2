/**
 * S9: a node loses only its link to the leader. The node stops its handlers and leaves the consumer group, and the
 * other nodes take over its tasks. When the link is back, the node joins the group again.
 */
import { expect, test } from "bun:test";
import { nodeIdOf } from "../../src/core/protocol/identity.ts";
import { type Cluster, type TestNode, withCluster } from "../support/cluster.ts";
import { groupMembers } from "../support/foreign-client.ts";

const TASKS = 20; // per partition

const startsOf = (cluster: Cluster, node: TestNode): number =>
  cluster.effects().filter((line) => line.kind === "start" && line.node === node.name).length;

/** Cuts the link between the leader and a node. Both still reach Kafka and ZooKeeper. */
function cutOff(leader: TestNode, node: TestNode): { heal(): void } {
  const holds = [leader.proxy.stall("to-node", node.name), leader.proxy.stall("from-node", node.name)];
  leader.proxy.refuse(true);
  return {
    heal() {
      for (const hold of holds) hold.release();
      leader.proxy.refuse(false);
    },
  };
}

test("S9: a node loses its leader: after its lease it starts nothing, aborts its handlers and leaves the group", async () => {
  await withCluster({ proxies: true }, async (cluster) => {
    const leader = await cluster.leader();
    const [lonely] = (await cluster.followers()) as [TestNode];
    const partitions = (await cluster.owners()).get(lonely.name) ?? [];
    const [first = -1] = partitions;
    await cluster.produce([
      { partition: first, id: "long", work: { gate: "long" } },
      ...partitions.map((partition) => ({ partition, id: `quick-${partition}` })),
    ]);
    await cluster.waitFor("the long handler at work", () => cluster.starts("long").length === 1);
    expect(cluster.starts("long")[0]?.node).toBe(lonely.name);
    await cluster.waitFor("the quick ones done", () =>
      partitions.every((partition) => cluster.effectsOf(`quick-${partition}`).length === 1),
    );

    const cut = cutOff(leader, lonely);
    await cluster.waitFor("the end of its lease", async () => {
      const core = (await lonely.status())?.core;
      return core?.leaseRemainingMs === 0 && core.member === false;
    });
    const started = startsOf(cluster, lonely);
    await cluster.produce(
      partitions.flatMap((partition) =>
        Array.from({ length: TASKS }, (_, index) => ({ partition, id: `cut-${partition}-${index}` })),
      ),
    );
    // The long handler may run until the isolation grace is over.
    expect(cluster.journal("long").map((line) => line.what)).toEqual(["start"]);

    await cluster.waitFor("the long handler aborted", () =>
      cluster.journal("long").some((each) => each.what === "abort"),
    );
    // The node stays in the group while its handlers may still run.
    expect(await groupMembers(cluster)).toEqual({ state: "Stable", members: 3 });
    await cluster.waitFor("it left the group", async () => (await lonely.status())?.groupJoined === false);
    await cluster.waitFor("the group goes on without it", async () => {
      const { state, members } = await groupMembers(cluster);
      return state === "Stable" && members === 2;
    });
    const isolated = { role: "isolated", member: false, partitions: [], running: 0 };
    expect((await lonely.status())?.core).toMatchObject(isolated);

    cluster.openGate("long");
    await cluster.waitFor("the others did all of its work", () => cluster.judgement().lost === 0);
    expect(startsOf(cluster, lonely)).toBe(started);
    expect(cluster.effects().filter((line) => line.taskId.startsWith("cut-") && line.node === lonely.name)).toEqual([]);
    const [, , again] = cluster.journal("long");
    expect(cluster.journal("long")).toEqual([
      { what: "start", taskId: "long", node: lonely.name },
      { what: "abort", taskId: "long", node: lonely.name },
      { what: "start", taskId: "long", node: again?.node ?? "" },
    ]);
    expect(again?.node).not.toBe(lonely.name);
    expect(cluster.checks()).toContainEqual({ taskId: "long", node: again?.node ?? "", answer: "not-executed" });
    const { leaderStatus } = (await leader.status())?.core ?? {};
    expect(leaderStatus?.inSync.map(nodeIdOf)).not.toContain(lonely.name);

    cut.heal();
    await cluster.ready();
    expect((await cluster.leader()).name).toBe(leader.name);
    await cluster.produceMany("healed", 60);
    await cluster.settled();
    expect(startsOf(cluster, lonely)).toBeGreaterThan(started);
    expect(cluster.judgement()).toMatchObject({ lost: 0, executedTwice: 0, tokensFell: 0, foreign: 0 });
  });
}, 240_000);
