/**
 * Two records with the same task id are one task. If the filter takes a new id for a known one, the task still runs
 * once.
 */
import { expect, test } from "bun:test";
import { type LiveCell, withCell } from "../harness/cell.ts";

const HANDLER_MS = 500;
const APART_MS = 10;

async function threePositions(cell: LiveCell): Promise<{ here: number; alsoHere: number; elsewhere: number }> {
  const [[here, alsoHere], [elsewhere]] = [...(await cell.owners()).values()] as [[number, number], [number]];
  return { here, alsoHere, elsewhere };
}

test("S3, S5: a second record comes while the first one runs, and only one of them runs [long]", async () => {
  await withCell({}, async (cell) => {
    const { here, alsoHere, elsewhere } = await threePositions(cell);
    const work = { ms: HANDLER_MS };
    const later = async (id: string, partition: number): Promise<void> => {
      await cell.produce([{ partition: here, id, work }]);
      await Bun.sleep(APART_MS);
      await cell.produce([{ partition, id, work }]);
    };
    await later("same-partition", here);
    await later("same-node", alsoHere);
    await later("other-node", elsewhere);
    await cell.produce([
      { partition: here, id: "one-batch", work },
      { partition: here, id: "one-batch", work },
      { partition: here, id: "three-places", work },
      { partition: alsoHere, id: "three-places", work },
      { partition: elsewhere, id: "three-places", work },
    ]);
    await cell.settled();

    expect(cell.judgement()).toMatchObject({ executed: 5, executedTwice: 0, lost: 0, starts: 5 });
    expect(cell.counter("dropped")).toBe(6);
    expect(cell.counter("parked")).toBe(0);
  });
});

test("S5: a second record of an executed task is dropped without a check, also after all nodes were killed", async () => {
  await withCell({}, async (cell) => {
    const { here, elsewhere } = await threePositions(cell);
    await cell.produce([{ partition: here, id: "paid" }]);
    await cell.settled();
    const again = [
      { partition: here, id: "paid" },
      { partition: elsewhere, id: "paid" },
    ];
    await cell.produce(again);
    await cell.settled();
    expect(cell.counter("dropped")).toBe(2);

    await cell.killAll();
    await cell.restartAll();
    await cell.ready();
    await cell.produce(again);
    await cell.settled();
    expect(cell.counter("dropped")).toBe(4);
    expect(cell.starts("paid").length).toBe(1);
    expect(cell.checks()).toEqual([]);
  });
});

/** For each `onUnknown`: what happens to a task whose node is killed while the handler runs. */
const POLICIES = [
  { onUnknown: "execute", starts: 2, parked: 0, dropped: 0, tag: " [long]" },
  { onUnknown: "drop", starts: 1, parked: 0, dropped: 1, tag: "" },
  { onUnknown: "park", starts: 1, parked: 1, dropped: 0, tag: " [long]" },
] as const;

for (const { onUnknown, starts, parked, dropped, tag } of POLICIES) {
  test(`S13: without a check, onUnknown "${onUnknown}" decides about an interrupted task, but not about a duplicate [long]${tag}`, async () => {
    await withCell({ tasks: { check: "none", onUnknown }, options: { handlerTimeoutMs: 60_000 } }, async (cell) => {
      const { here, elsewhere } = await threePositions(cell);
      await cell.produce([{ partition: here, id: "seen" }]);
      await cell.settled();
      await cell.produce([{ partition: elsewhere, id: "seen" }]);
      await cell.settled();
      expect(cell.starts("seen").length).toBe(1);
      expect(cell.counter("dropped")).toBe(1);
      expect(cell.doubtsSettled("byPolicy")).toBe(0);

      const [victim] = await cell.followers();
      const [partition] = (await cell.owners()).get(victim!.name) ?? [];
      await cell.produce([{ partition: partition!, id: "interrupted", work: { gate: "end" } }]);
      await cell.waitFor("its run", () => cell.starts("interrupted").length === 1);
      await cell.cores(); // reads the node's counters, which are lost when the node dies
      await victim!.kill();
      cell.openGate("end");
      await cell.settled();
      expect(cell.starts("interrupted").length).toBe(starts);
      expect(cell.effectsOf("interrupted").length).toBe(starts - 1);
      expect(cell.counter("parked")).toBe(parked);
      expect(cell.counter("dropped")).toBe(1 + dropped);
      expect(cell.doubtsSettled("byPolicy")).toBe(1);
      expect(await cell.written("parked")).toBe(parked);
    });
  });
}

/** These options make the filter so small that it soon takes many new ids for known ones. */
const SMALL_MEMORY = { filterFalsePositiveRate: 0.49, remember: 300 } as const;
const NEW_TASKS = 1_200;

test("S5: a false positive of the filter runs its task once, and neither check nor onUnknown is asked [long]", async () => {
  await withCell({ tasks: { onUnknown: "drop" }, options: SMALL_MEMORY }, async (cell) => {
    // The rows of the earlier parts fill the filters.
    for (let part = 0; part < 10; part++) {
      await cell.produceMany(`part-${part}`, NEW_TASKS / 10);
      await cell.settled();
    }
    expect(cell.judgement()).toMatchObject({ executed: NEW_TASKS, executedTwice: 0, lost: 0, starts: NEW_TASKS });
    expect(cell.doubtsSettled("falsePositive")).toBeGreaterThan(NEW_TASKS / 20);
    expect(cell.checks()).toEqual([]);
    expect(cell.counter("dropped") + cell.counter("parked")).toBe(0);
  });
});
