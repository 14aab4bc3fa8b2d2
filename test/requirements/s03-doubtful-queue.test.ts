/**
 * S3: the filter can know a task that was never executed. So such a task waits in the doubtful queue, and the tasks
 * behind it go on.
 */
import { isLater } from "../../src/core/protocol/identity.ts";
import { expect, test } from "bun:test";
import { type Cluster, type TestNode, withCluster } from "../support/cluster.ts";

/** A node that wrongly dropped or ran a held task would do so within this time. */
const HELD_MS = 1_000;

async function addNodeAndFindMoved(cluster: Cluster): Promise<{ partition: number; from: string; to: TestNode }> {
  const before = await cluster.owners();
  const added = await cluster.addNode();
  const [partition] = (await cluster.owners()).get(added.name) ?? [];
  if (partition === undefined) throw new Error("the added node got no partition");
  const from = [...before].find(([, partitions]) => partitions.includes(partition))?.[0] ?? "";
  return { partition, from, to: added };
}

test("S3: a running task is delivered to a second node, which neither drops, runs nor commits it", async () => {
  await withCluster({ options: { handlerTimeoutMs: 60_000 } }, async (cluster) => {
    await cluster.produceMany("task", 6, { gate: "end" });
    await cluster.waitFor("all tasks running", () => cluster.effects().length === 6);
    const { partition, from, to } = await addNodeAndFindMoved(cluster);
    const task = `task-${partition}`;
    await cluster.waitFor("the doubt at the new owner", async () => ((await to.status())?.core.doubtful ?? 0) > 0);
    await Bun.sleep(HELD_MS);

    const status = (await to.status())?.core;
    expect(status?.doubtful).toBe(status?.partitions.filter(({ pid }) => !isLater(pid)).length);
    expect(status?.counters).toMatchObject({ started: 0, dropped: 0, executed: 0 });
    expect(cluster.starts(task).map((line) => line.node)).toEqual([from]);
    expect((await cluster.offsets())[partition]).toMatchObject({ committed: 0, logEnd: 1 });

    cluster.openGate("end");
    await cluster.settled();
    expect(cluster.starts(task).length).toBe(1);
    expect(cluster.judgement()).toMatchObject({ executed: 6, executedTwice: 0, lost: 0 });
  });
}, 240_000);

test("S3: a second record of a running task waits in doubt, while the tasks behind it go on", async () => {
  await withCluster({ options: { handlerTimeoutMs: 60_000 } }, async (cluster) => {
    const owners = await cluster.owners();
    const [[, [first]], [holder, [second]]] = [...owners] as [[string, [number]], [string, [number]]];
    await cluster.produce([{ partition: first, id: "seen", work: { gate: "end" } }]);
    await cluster.waitFor("the first record's run", () => cluster.starts("seen").length === 1);
    await cluster.produce([
      { partition: second, id: "seen", work: { gate: "end" } },
      { partition: second, id: "behind-it" },
    ]);
    await cluster.waitFor("the task behind it", () => cluster.effectsOf("behind-it").length === 1);
    await cluster.waitFor("the doubt", async () => (await cluster.node(holder).status())?.core.doubtful === 1);
    await Bun.sleep(HELD_MS);
    expect((await cluster.node(holder).status())?.core).toMatchObject({ doubtful: 1, counters: { dropped: 0 } });
    expect(cluster.starts("seen").length).toBe(1);
    expect((await cluster.offsets())[second]).toMatchObject({ committed: 0 });

    cluster.openGate("end");
    await cluster.settled();
    expect(cluster.starts("seen").length).toBe(1);
    expect(cluster.effectsOf("seen").length).toBe(1);
    expect((await cluster.node(holder).status())?.core.counters.dropped).toBe(1);
  });
}, 240_000);
