import { expect, test } from "bun:test";
import { withCluster } from "../support/cluster.ts";
import { ALONE, testCellSize } from "./cell-size.ts";

testCellSize(3, 1, 2_000);

test("M16: a single node is killed at work and started again, and the check decides about its tasks", async () => {
  await withCluster({ nodes: 1, partitions: 6, options: ALONE }, async (cluster) => {
    const [node] = cluster.nodes;
    const ids = Array.from({ length: 1_500 }, (_, index) => `task-${index}`);
    await cluster.produce(ids.map((id, index) => ({ partition: index % 6, id, work: { ms: index % 15 } })));
    await cluster.waitFor("work under way", () => cluster.effects().length > 800);
    await node!.kill();
    await node!.restart();
    await cluster.settled();
    expect(cluster.judgement()).toMatchObject({ tasks: 1_500, executed: 1_500, executedTwice: 0, lost: 0 });
    expect(cluster.checks().length).toBeGreaterThan(0);
    expect(cluster.counter("parked")).toBe(0);
  });
}, 240_000);
