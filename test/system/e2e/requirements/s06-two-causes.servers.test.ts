/**
 * S6: Kafka delivers a task twice if the partition moved or the node failed. After a move, the old owner finishes the
 * task. After a failure, the check decides whether the task runs again.
 */
import { expect, test } from "bun:test";
import { type TestNode, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const TASKS = 240;
const PARTITIONS = 6;

test("S6: a node is added: the former owners finish their tasks, the new one commits them, and nothing is checked", async () => {
  const options = { ...STEADY_TIMING, concurrency: 8 };
  await withCell({ tasks: { check: "throws" }, options }, async (cell) => {
    await cell.produce(
      Array.from({ length: TASKS }, (_, index) => ({
        partition: index % PARTITIONS,
        id: `task-${index}`,
        // In each partition one task still runs when the partitions move.
        work: index < PARTITIONS ? { gate: "moved" } : { ms: 200 },
      })),
    );
    const partitionOf = (taskId: string): number => Number(taskId.slice(5)) % PARTITIONS;
    await cell.waitFor(
      "work under way in every partition",
      () => new Set(cell.effects().map((line) => partitionOf(line.taskId))).size === PARTITIONS,
    );
    const before = await cell.owners();
    const added = await cell.addNode();
    const moved = (await cell.owners()).get(added.name) ?? [];
    cell.openGate("moved");
    await cell.settled();

    expect(cell.checks()).toEqual([]);
    expect(cell.counter("parked")).toBe(0);
    expect(cell.judgement()).toMatchObject({ executed: TASKS, executedTwice: 0, lost: 0 });
    const byAttestation = cell.doubtsSettled("attestedExecuted") + cell.doubtsSettled("waitedForHolder");
    expect(byAttestation).toBeGreaterThan(0);
    expect(moved.length).toBeGreaterThan(0);
    const status = (await added.status())?.core;
    for (const partition of moved) {
      expect(status?.partitions.find((each) => each.pid === partition)?.position).toBe(TASKS / PARTITIONS);
      const inPartition = cell.effects().filter((line) => partitionOf(line.taskId) === partition);
      const earlier = inPartition.filter((line) => before.get(line.node)?.includes(partition) === true);
      expect(earlier.length).toBeGreaterThan(0);
    }
  });
});

test("S6: a node dies: the check is asked about the tasks that it was running, and about no others [long]", async () => {
  await withCell({}, async (cell) => {
    const [victim] = (await cell.followers()) as [TestNode];
    const partitions = (await cell.owners()).get(victim.name) ?? [];
    await cell.produceMany("x", PARTITIONS, { gate: "end" });
    await cell.waitFor("all tasks running", () => cell.effects().length === PARTITIONS);
    await victim.kill();
    const theirs = partitions.map((partition) => `x-${partition}`);
    await cell.waitFor("the check of its tasks", () => cell.checks().length >= theirs.length);
    cell.openGate("end");
    await cell.settled();

    const checked = cell.checks().map((line) => line.taskId);
    expect(checked.toSorted()).toEqual(theirs.toSorted());
    expect(cell.doubtsSettled("checkedNotExecuted")).toBe(theirs.length);
    for (const task of theirs) expect(cell.effectsOf(task)[0]?.node).not.toBe(victim.name);
    expect(cell.judgement()).toMatchObject({ executed: PARTITIONS, executedTwice: 0, lost: 0 });
  });
});
