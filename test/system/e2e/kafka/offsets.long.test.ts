/**
 * Another client changes the group's offsets or deletes records. No task runs twice, and the nodes' logs name the
 * affected partitions.
 */
import { expect, test } from "bun:test";
import { parseMetadata } from "../../../../src/core/member/partition/metadata.ts";
import { deleteGroup, deleteRecordsBelow, foreignCommit } from "../../../support/foreign-client.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

const ALL = [0, 1, 2];
const SETTING = { nodes: 2, partitions: ALL.length } as const;

/** The tasks have no ids, so only their offsets show which tasks are done. */
async function produceUnnamed(cell: LiveCell, count: number, partitions: readonly number[] = ALL): Promise<void> {
  await cell.produce(partitions.flatMap((partition) => Array.from({ length: count }, () => ({ partition }))));
}

function effects(cell: LiveCell): number[][] {
  const found = ALL.map((): number[] => []);
  for (const { kind, taskId } of cell.effects()) {
    const [partition = 0, offset = 0] = taskId.split(":").slice(-2).map(Number);
    if (kind === "effect") found[partition]!.push(offset);
  }
  return found.map((offsets) => offsets.toSorted((a, b) => a - b));
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

function expectOnlyNewChecked(cell: LiveCell): void {
  expect(cell.checks().filter(({ answer }) => answer !== "not-executed")).toEqual([]);
}

/** In partition 2, task 20 runs until the gate "head" opens, and tasks 21 to 29 are done. */
async function runAllButOne(cell: LiveCell): Promise<void> {
  await produceUnnamed(cell, 20);
  await cell.settled();
  await cell.produce([{ partition: 2, work: { gate: "head" } }]);
  await produceUnnamed(cell, 9, [2]);
  await cell.waitFor("all but the head", () => effects(cell)[2]!.length === 29);
}

/** The new node causes a rebalance, in which the nodes read the group's offsets. */
async function expectEachOnceAfterRebalance(cell: LiveCell): Promise<void> {
  await cell.startNode();
  await cell.ready();
  await cell.waitFor("partition 0 where it was", async () => (await cell.offsets())[0]?.committed === 20);
  cell.openGate("head");
  await produceUnnamed(cell, 5);
  await cell.settled();
  expect(effects(cell)).toEqual([range(0, 25), range(0, 25), range(0, 35)]);
  expect(cell.checks()).toEqual([]);
  await cell.ready();
}

async function commitBackAndAhead(cell: LiveCell): Promise<void> {
  await foreignCommit(cell, [{ partition: 0, offset: 4 }], (await cell.owner(0)).name);
  await foreignCommit(cell, [{ partition: 2, offset: 25 }], (await cell.owner(2)).name);
}

/** Whether the commits reserve only the head, and so have all outcomes and no pre-reservation (rule C3). */
async function reservesOnlyHead(cell: LiveCell): Promise<boolean> {
  const reserved = (await cell.offsets()).map(
    ({ metadata, committed }) => parseMetadata(metadata, committed ?? 0)?.mayRun,
  );
  return Bun.deepEquals(reserved.slice(0, ALL.length), [[], [], [20, 21]]);
}

test.each([
  ["drop", "throws"],
  ["park", "none"],
] as const)(
  "R7, R14: another client commits backwards and forwards while the cell works, and nothing runs twice (%s)",
  async (onUnknown, check) => {
    await withCell({ ...SETTING, tasks: { check, onUnknown }, options: { handlerTimeoutMs: 60_000 } }, async (cell) => {
      await runAllButOne(cell);
      // Until then the nodes have more to commit, and would overwrite the other client's offsets.
      await cell.waitFor("the last commits", () => reservesOnlyHead(cell));
      await commitBackAndAhead(cell);
      expect((await cell.offsets()).map(({ committed }) => committed)).toEqual([4, 20, 25]);
      await expectEachOnceAfterRebalance(cell);
      expect(cell.output()).toMatch(/\/0: committed offset 4 was not written by this cell \(watermark 20\)/);
    });
  },
);

test("R7, C3: another client commits while the cell's commits have a pre-reservation, and nothing runs twice or is parked", async () => {
  await withCell(
    { ...SETTING, tasks: { check: "throws", onUnknown: "park" }, options: { handlerTimeoutMs: 60_000 } },
    async (cell) => {
      await runAllButOne(cell);
      await commitBackAndAhead(cell);
      await expectEachOnceAfterRebalance(cell);
    },
  );
});

test("R7, R15: offsets are set while the cell is down: set back, nothing runs again; set ahead, tasks are skipped", async () => {
  await withCell(SETTING, async (cell) => {
    await produceUnnamed(cell, 20);
    await cell.settled();
    await cell.drainCleanly();
    await foreignCommit(cell, [
      { partition: 0, offset: 0 },
      { partition: 1, offset: 27 },
    ]);
    await produceUnnamed(cell, 10);
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(effects(cell)).toEqual([range(0, 30), [...range(0, 20), ...range(27, 30)], range(0, 30)]);
    expectOnlyNewChecked(cell);
    expect(cell.output()).toMatch(/\/0: committed offset 0 was not written by this cell \(watermark 20\)/);
    expect(cell.output()).toMatch(/\/1: 7 offsets were skipped by a commit that is not this cell's/);
    expect(cell.counter("skipped")).toBe(7);
  });
});

test("R15: the group's offsets are deleted while the cell is down, and nothing runs twice", async () => {
  await withCell(SETTING, async (cell) => {
    await produceUnnamed(cell, 20);
    await cell.settled();
    await cell.drainCleanly();
    await deleteGroup(cell);
    expect((await cell.offsets()).map(({ committed }) => committed)).toEqual([null, null, null]);
    await produceUnnamed(cell, 5);
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(effects(cell)).toEqual(ALL.map(() => range(0, 25)));
    expectOnlyNewChecked(cell);
    expect(cell.output()).toMatch(/\/1: the group's committed offset is gone; \[0, 20\) stays valid/);
  });
});

test("R15: all nodes are killed at work and the offsets are deleted: the check decides what runs again", async () => {
  await withCell(SETTING, async (cell) => {
    await produceUnnamed(cell, 10);
    await cell.produce(ALL.map((partition) => ({ partition, work: { gate: "never" } })));
    await produceUnnamed(cell, 10);
    await cell.waitFor("all but three", () => effects(cell).flat().length === 60);
    await cell.killAll();
    cell.openGate("never");
    // Kafka deletes only empty groups. The killed nodes are members until their sessions end.
    const isDeleted = (): Promise<boolean> =>
      deleteGroup(cell).then(
        () => true,
        () => false,
      );
    await cell.waitFor("an empty group", isDeleted);
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(effects(cell)).toEqual(ALL.map(() => range(0, 21)));
    expect(cell.checks().length).toBeGreaterThan(0);
    expect(cell.output()).toContain("the group's committed offset is gone");
  });
});

test("records are deleted before they were read: their partition stops until an operator sets its offset", async () => {
  await withCell(SETTING, async (cell) => {
    await produceUnnamed(cell, 20);
    await cell.settled();
    await cell.drainCleanly();
    await produceUnnamed(cell, 10);
    await deleteRecordsBelow(cell, 2, 26);
    await cell.restartAll();
    await cell.ready();
    await cell.waitFor("the others", () => effects(cell).slice(0, 2).flat().length === 60);
    const owner = await cell.owner(2);
    await cell.waitFor("the alarm on /readyz", async () => "partitions" in (await owner.readyz()).failing);
    const { code, failing } = await owner.readyz();
    expect(code).toBe(503);
    expect(failing["partitions"]).toContain(`${cell.topic}/2`);
    expect(failing["partitions"]).toContain("offsets 20 to 25 were deleted from the log before they were read");
    expect(failing["partitions"]).toContain("stop all nodes, set the group's offset");
    expect(effects(cell)[2]).toEqual(range(0, 20));

    await cell.drainCleanly();
    await foreignCommit(cell, [{ partition: 2, offset: 26 }]);
    await cell.restartAll();
    await cell.ready();
    await cell.settled();
    expect(effects(cell)).toEqual([range(0, 30), range(0, 30), [...range(0, 20), ...range(26, 30)]]);
    expectOnlyNewChecked(cell);
    expect(cell.output()).toMatch(/\/2: 6 offsets were skipped/);
  });
});
