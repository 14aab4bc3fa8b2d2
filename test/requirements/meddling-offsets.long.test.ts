/**
 * Another client changes the group's offsets or deletes records. No task runs twice, and the nodes' logs name the
 * affected partitions.
 */
import { expect, test } from "bun:test";
import { type Cluster, withCluster } from "../support/cluster.ts";
import { deleteGroup, deleteRecordsBelow, foreignCommit } from "../support/foreign-client.ts";

const ALL = [0, 1, 2];
const SETTING = { nodes: 2, partitions: ALL.length } as const;

/** The tasks have no ids, so only their offsets show which tasks are done. */
async function produceUnnamed(cluster: Cluster, count: number, partitions: readonly number[] = ALL): Promise<void> {
  await cluster.produce(partitions.flatMap((partition) => Array.from({ length: count }, () => ({ partition }))));
}

function effects(cluster: Cluster): number[][] {
  const found = ALL.map((): number[] => []);
  for (const { kind, taskId } of cluster.effects()) {
    const [partition = 0, offset = 0] = taskId.split(":").slice(-2).map(Number);
    if (kind === "effect") found[partition]!.push(offset);
  }
  return found.map((offsets) => offsets.toSorted((a, b) => a - b));
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

function expectOnlyNewChecked(cluster: Cluster): void {
  expect(cluster.checks().filter(({ answer }) => answer !== "not-executed")).toEqual([]);
}

const logs = (cluster: Cluster): string => cluster.nodes.map((node) => node.log()).join("\n");

test("E8: R7, R14: another client commits backwards and forwards while the cell works, and nothing runs twice", async () => {
  await withCluster({ ...SETTING, check: "throws", options: { handlerTimeoutMs: 60_000 } }, async (cluster) => {
    await produceUnnamed(cluster, 20);
    await cluster.settled();
    // In partition 2, task 20 runs and tasks 21 to 29 are done. The other client commits offset 25.
    await cluster.produce([{ partition: 2, work: { gate: "head" } }]);
    await produceUnnamed(cluster, 9, [2]);
    await cluster.waitFor("all but the head", () => effects(cluster)[2]!.length === 29);
    await cluster.waitFor("its bitmap", async () => ((await cluster.offsets())[2]?.metadata ?? "").length > 0);

    await foreignCommit(cluster, [{ partition: 0, offset: 4 }], (await cluster.owner(0)).name);
    await foreignCommit(cluster, [{ partition: 2, offset: 25 }], (await cluster.owner(2)).name);
    expect((await cluster.offsets()).map(({ committed }) => committed)).toEqual([4, 20, 25]);
    await cluster.addNode({ waitUntilReady: false }); // causes a rebalance, in which the nodes read the changed offsets
    await cluster.ready();
    await cluster.waitFor("partition 0 where it was", async () => (await cluster.offsets())[0]?.committed === 20);
    cluster.openGate("head");
    await produceUnnamed(cluster, 5);
    await cluster.settled();
    expect(effects(cluster)).toEqual([range(0, 25), range(0, 25), range(0, 35)]);
    expect(cluster.checks()).toEqual([]);
    expect(logs(cluster)).toMatch(/\/0: committed offset 4 was not written by this cell \(watermark 20\)/);
    await cluster.ready();
  });
}, 240_000);

test("E16: R7, R15: offsets are set while the cell is down: set back, nothing runs again; set ahead, tasks are skipped", async () => {
  await withCluster(SETTING, async (cluster) => {
    await produceUnnamed(cluster, 20);
    await cluster.settled();
    await cluster.drainAll();
    await foreignCommit(cluster, [
      { partition: 0, offset: 0 },
      { partition: 1, offset: 27 },
    ]);
    await produceUnnamed(cluster, 10);
    await cluster.restartAll();
    await cluster.settled();
    expect(effects(cluster)).toEqual([range(0, 30), [...range(0, 20), ...range(27, 30)], range(0, 30)]);
    expectOnlyNewChecked(cluster);
    expect(logs(cluster)).toMatch(/\/0: committed offset 0 was not written by this cell \(watermark 20\)/);
    expect(logs(cluster)).toMatch(/\/1: 7 offsets were skipped by a commit that is not this cell's/);
    expect(cluster.counter("skipped")).toBe(7);
  });
}, 240_000);

test("E15: R15: the group's offsets are deleted while the cell is down, and nothing runs twice", async () => {
  await withCluster(SETTING, async (cluster) => {
    await produceUnnamed(cluster, 20);
    await cluster.settled();
    await cluster.drainAll();
    await deleteGroup(cluster);
    expect((await cluster.offsets()).map(({ committed }) => committed)).toEqual([null, null, null]);
    await produceUnnamed(cluster, 5);
    await cluster.restartAll();
    await cluster.settled();
    expect(effects(cluster)).toEqual(ALL.map(() => range(0, 25)));
    expectOnlyNewChecked(cluster);
    expect(logs(cluster)).toMatch(/\/1: the group's committed offset is gone; \[0, 20\) stays valid/);
  });
}, 240_000);

test("E15: R15: all nodes are killed at work and the offsets are deleted: the check decides what runs again", async () => {
  await withCluster(SETTING, async (cluster) => {
    await produceUnnamed(cluster, 10);
    await cluster.produce(ALL.map((partition) => ({ partition, work: { gate: "never" } })));
    await produceUnnamed(cluster, 10);
    await cluster.waitFor("all but three", () => effects(cluster).flat().length === 60);
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    cluster.openGate("never");
    // Kafka deletes only empty groups. The killed nodes are members until their sessions end.
    const isDeleted = (): Promise<boolean> =>
      deleteGroup(cluster).then(
        () => true,
        () => false,
      );
    await cluster.waitFor("an empty group", isDeleted);
    await cluster.restartAll();
    await cluster.settled();
    expect(effects(cluster)).toEqual(ALL.map(() => range(0, 21)));
    expect(cluster.checks().length).toBeGreaterThan(0);
    expect(logs(cluster)).toContain("the group's committed offset is gone");
  });
}, 240_000);

test("E18: records are deleted before they were read: their partition stops until a person sets its offset", async () => {
  await withCluster(SETTING, async (cluster) => {
    await produceUnnamed(cluster, 20);
    await cluster.settled();
    await cluster.drainAll();
    await produceUnnamed(cluster, 10);
    await deleteRecordsBelow(cluster, 2, 26);
    await cluster.restartAll();
    await cluster.waitFor("the others", () => effects(cluster).slice(0, 2).flat().length === 60);
    const owner = await cluster.owner(2);
    await cluster.waitFor("the alarm on /readyz", async () => "partitions" in (await owner.readyz()).failing);
    const { code, failing } = await owner.readyz();
    expect(code).toBe(503);
    expect(failing["partitions"]).toContain(`${cluster.topic}/2`);
    expect(failing["partitions"]).toContain("offsets 20 to 25 were deleted from the log before they were read");
    expect(failing["partitions"]).toContain("stop all nodes, set the group's offset");
    expect(effects(cluster)[2]).toEqual(range(0, 20));

    await cluster.drainAll();
    await foreignCommit(cluster, [{ partition: 2, offset: 26 }]);
    await cluster.restartAll();
    await cluster.settled();
    expect(effects(cluster)).toEqual([range(0, 30), range(0, 30), [...range(0, 20), ...range(26, 30)]]);
    expectOnlyNewChecked(cluster);
    expect(logs(cluster)).toMatch(/\/2: 6 offsets were skipped/);
  });
}, 240_000);
