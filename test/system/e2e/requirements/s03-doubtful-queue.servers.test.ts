/**
 * S3: the filter can know a task that was never executed. So such a task waits in the doubtful queue, and the tasks
 * behind it go on.
 */
import { expect, test } from "bun:test";
import { isLater } from "../../../../src/core/protocol/identity.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

/** A node that wrongly dropped or ran a held task would do so within this time. */
const HELD_MS = 1_000;

async function addNodeAndFindMoved(cell: LiveCell): Promise<{ partition: number; from: string; to: TestNode }> {
  const before = await cell.owners();
  const added = await cell.addNode();
  const [partition] = (await cell.owners()).get(added.name) ?? [];
  if (partition === undefined) throw new Error("the added node got no partition");
  const from = [...before].find(([, partitions]) => partitions.includes(partition))?.[0] ?? "";
  return { partition, from, to: added };
}

test("S3: a running task is delivered to a second node, which neither drops, runs nor commits it [long]", async () => {
  await withCell({ options: STEADY_TIMING }, async (cell) => {
    await cell.produceMany("task", 6, { gate: "end" });
    await cell.waitFor("all tasks running", () => cell.effects().length === 6);
    const { partition, from, to } = await addNodeAndFindMoved(cell);
    const task = `task-${partition}`;
    await cell.waitFor("the doubt at the new owner", async () => ((await to.status())?.core.doubtful ?? 0) > 0);
    await Bun.sleep(HELD_MS);

    const status = (await to.status())?.core;
    expect(status?.doubtful).toBe(status?.partitions.filter(({ pid }) => !isLater(pid)).length);
    expect(status?.counters).toMatchObject({ started: 0, dropped: 0, executed: 0 });
    expect(cell.starts(task).map((line) => line.node)).toEqual([from]);
    expect((await cell.offsets())[partition]).toMatchObject({ committed: 0, logEnd: 1 });

    cell.openGate("end");
    await cell.settled();
    expect(cell.starts(task).length).toBe(1);
    expect(cell.judgement()).toMatchObject({ executed: 6, executedTwice: 0, lost: 0 });
  });
});

test("S3: a second record of a running task waits in doubt, while the tasks behind it go on", async () => {
  await withCell({ options: STEADY_TIMING }, async (cell) => {
    const owners = await cell.owners();
    const [[, [first]], [holder, [second]]] = [...owners] as [[string, [number]], [string, [number]]];
    await cell.produce([{ partition: first, id: "seen", work: { gate: "end" } }]);
    await cell.waitFor("the first record's run", () => cell.starts("seen").length === 1);
    await cell.produce([
      { partition: second, id: "seen", work: { gate: "end" } },
      { partition: second, id: "behind-it" },
    ]);
    await cell.waitFor("the task behind it", () => cell.effectsOf("behind-it").length === 1);
    await cell.waitFor("the doubt", async () => (await cell.node(holder).status())?.core.doubtful === 1);
    await Bun.sleep(HELD_MS);
    expect((await cell.node(holder).status())?.core).toMatchObject({ doubtful: 1, counters: { dropped: 0 } });
    expect(cell.starts("seen").length).toBe(1);
    expect((await cell.offsets())[second]).toMatchObject({ committed: 0 });

    cell.openGate("end");
    await cell.settled();
    expect(cell.starts("seen").length).toBe(1);
    expect(cell.effectsOf("seen").length).toBe(1);
    expect((await cell.node(holder).status())?.core.counters.dropped).toBe(1);
  });
});
