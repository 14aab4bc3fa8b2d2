import { expect, test } from "bun:test";
import { setOffsets } from "../../../support/foreign-client.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

const PARTITIONS = 4;
const EACH = 50;

const idOf = (partition: number, offset: number): string => `${partition}-${offset}`;

async function fill(cell: LiveCell): Promise<void> {
  for (let partition = 0; partition < PARTITIONS; partition++) {
    await cell.produce(Array.from({ length: EACH }, (_, offset) => ({ partition, id: idOf(partition, offset) })));
  }
}

function idsFrom(offsets: readonly number[]): string[] {
  return offsets.flatMap((offset, partition) =>
    Array.from({ length: EACH - offset }, (_, index) => idOf(partition, offset + index)),
  );
}

test("R15: another program's group is refused, and taken over with --start-at committed", async () => {
  const committed = [10, 0, 50, 23];
  await withCell({ nodes: 0, partitions: PARTITIONS }, async (cell) => {
    await fill(cell);
    await setOffsets(cell, committed);

    await cell.addNodes(2);
    await cell.waitFor("the refusal of every partition", () =>
      [0, 1, 2, 3].every((partition) => cell.output().includes(`${cell.topic}/${partition} stopped: takeover refused`)),
    );
    expect(cell.output()).toContain("all nodes stopped and started with --start-at committed to take the group over");
    expect(cell.effects()).toEqual([]);
    await cell.drainCleanly();

    await cell.addNodes(2, { options: { startAt: "committed" } });
    await cell.settled();
    expect(cell.executed().toSorted()).toEqual(idsFrom(committed).toSorted());
    expect(cell.checks()).toEqual([]);
  });
});

test("a group is set back and --dedup-epoch is raised: only the records behind the new offsets run again [long]", async () => {
  const backTo = [0, 45, 50, 20];
  await withCell({ nodes: 2, partitions: PARTITIONS }, async (cell) => {
    await fill(cell);
    await cell.settled();
    const before = cell.executed().length;
    expect(cell.executed().length).toBe(PARTITIONS * EACH);
    await cell.drainCleanly();

    await setOffsets(cell, backTo);
    await cell.addNodes(2, { options: { dedupEpoch: 1 } });
    await cell.settled();
    expect(cell.executed().slice(before).toSorted()).toEqual(idsFrom(backTo).toSorted());
    expect(cell.checks()).toEqual([]);
    await cell.drainCleanly();

    const forgotten = await cell.startNode();
    forgotten.expectEnd();
    expect(await forgotten.exited).toBe(2);
    expect(forgotten.log()).toContain("dedup epoch 1");
  });
});
