/**
 * Two records with the same task id are one task. If the filter takes a new id for a known one, the task still runs
 * once.
 */
import { expect, test } from "bun:test";
import { type Cluster, withCluster } from "../support/cluster.ts";

const HANDLER_MS = 500;
const APART_MS = 10;

async function threePlaces(cluster: Cluster): Promise<{ here: number; alsoHere: number; elsewhere: number }> {
  const [[here, alsoHere], [elsewhere]] = [...(await cluster.owners()).values()] as [[number, number], [number]];
  return { here, alsoHere, elsewhere };
}

test("S3, S5: a second record comes while the first one runs, and only one of them runs", async () => {
  await withCluster({}, async (cluster) => {
    const { here, alsoHere, elsewhere } = await threePlaces(cluster);
    const work = { ms: HANDLER_MS };
    const later = async (id: string, partition: number): Promise<void> => {
      await cluster.produce([{ partition: here, id, work }]);
      await Bun.sleep(APART_MS);
      await cluster.produce([{ partition, id, work }]);
    };
    await later("same-partition", here);
    await later("same-node", alsoHere);
    await later("other-node", elsewhere);
    await cluster.produce([
      { partition: here, id: "one-batch", work },
      { partition: here, id: "one-batch", work },
      { partition: here, id: "three-places", work },
      { partition: alsoHere, id: "three-places", work },
      { partition: elsewhere, id: "three-places", work },
    ]);
    await cluster.settled();

    expect(cluster.judgement()).toMatchObject({ executed: 5, executedTwice: 0, lost: 0, starts: 5 });
    expect(cluster.counter("dropped")).toBe(6);
    expect(cluster.counter("parked")).toBe(0);
  });
}, 240_000);

test("S5: a second record of an executed task is dropped without a check, also after all nodes were killed", async () => {
  await withCluster({}, async (cluster) => {
    const { here, elsewhere } = await threePlaces(cluster);
    await cluster.produce([{ partition: here, id: "paid" }]);
    await cluster.settled();
    const again = [
      { partition: here, id: "paid" },
      { partition: elsewhere, id: "paid" },
    ];
    await cluster.produce(again);
    await cluster.settled();
    expect(cluster.counter("dropped")).toBe(2);

    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await cluster.restartAll();
    await cluster.produce(again);
    await cluster.settled();
    expect(cluster.counter("dropped")).toBe(4);
    expect(cluster.starts("paid").length).toBe(1);
    expect(cluster.checks()).toEqual([]);
  });
}, 240_000);

interface Expected {
  readonly starts: number;
  readonly parked: number;
  readonly dropped: number;
}

/** For each `onUnknown`: what happens to a task whose node is killed while the handler runs. */
const policies: Readonly<Record<"execute" | "drop" | "park", Expected>> = {
  execute: { starts: 2, parked: 0, dropped: 0 },
  drop: { starts: 1, parked: 0, dropped: 1 },
  park: { starts: 1, parked: 1, dropped: 0 },
};

test.each(Object.keys(policies) as (keyof typeof policies)[])(
  'S13: without a check, onUnknown "%s" decides about an interrupted task, but not about a duplicate',
  async (onUnknown) => {
    const { starts, parked, dropped } = policies[onUnknown];
    await withCluster({ check: "none", onUnknown, options: { handlerTimeoutMs: 60_000 } }, async (cluster) => {
      const { here, elsewhere } = await threePlaces(cluster);
      await cluster.produce([{ partition: here, id: "seen" }]);
      await cluster.settled();
      await cluster.produce([{ partition: elsewhere, id: "seen" }]);
      await cluster.settled();
      expect(cluster.starts("seen").length).toBe(1);
      expect(cluster.counter("dropped")).toBe(1);
      expect(cluster.doubtsSettled("byPolicy")).toBe(0);

      const [victim] = await cluster.followers();
      const [partition] = (await cluster.owners()).get(victim!.name) ?? [];
      await cluster.produce([{ partition: partition!, id: "interrupted", work: { gate: "end" } }]);
      await cluster.waitFor("its run", () => cluster.starts("interrupted").length === 1);
      await cluster.statuses(); // reads the node's counters, which are lost when the node dies
      await victim!.kill();
      cluster.openGate("end");
      await cluster.settled();
      expect(cluster.starts("interrupted").length).toBe(starts);
      expect(cluster.effectsOf("interrupted").length).toBe(starts - 1);
      expect(cluster.counter("parked")).toBe(parked);
      expect(cluster.counter("dropped")).toBe(1 + dropped);
      expect(cluster.doubtsSettled("byPolicy")).toBe(1);
      expect(await cluster.recordsIn(`${cluster.topic}.parked`)).toBe(parked);
    });
  },
  90_000,
);

/** These options make the filter so small that it soon takes many new ids for known ones. */
const SMALL_MEMORY = { filterFalsePositiveRate: 0.49, remember: 300 } as const;
const NEW_TASKS = 1_200;

test("S5: a false positive of the filter runs its task once, and neither check nor onUnknown is asked", async () => {
  await withCluster({ onUnknown: "drop", options: SMALL_MEMORY }, async (cluster) => {
    // The rows of the earlier parts fill the filters.
    for (let part = 0; part < 10; part++) {
      await cluster.produceMany(`part-${part}`, NEW_TASKS / 10);
      await cluster.settled();
    }
    expect(cluster.judgement()).toMatchObject({ executed: NEW_TASKS, executedTwice: 0, lost: 0, starts: NEW_TASKS });
    expect(cluster.doubtsSettled("falsePositive")).toBeGreaterThan(NEW_TASKS / 20);
    expect(cluster.checks()).toEqual([]);
    expect(cluster.counter("dropped") + cluster.counter("parked")).toBe(0);
  });
}, 240_000);
