/**
 * S8: a node waits while another node runs its doubtful task. If that other node dies, the check decides whether the
 * task runs again.
 *
 * The quarantine is longer than these tests wait. So another node takes over only if the cell notices the death.
 */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { TEST_TIMING } from "../../../support/cluster-servers.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

const PARTITIONS = 12;
const MINUTE_LONG_QUARANTINE: Partial<NodeConfig> = {
  isolationGraceMs: 60_000,
  isolateAfterMs: 62_000,
  uncleanStartAfterMs: 70_000,
  quarantineMarginMs: 2_000,
  kafkaSessionMs: 65_000,
  kafkaRebalanceMs: 65_000,
  handlerTimeoutMs: 120_000,
};

/** Two tasks run in each partition. One has had no effect yet, and the other already had its effect. */
async function everyPartitionExecutes(cell: LiveCell): Promise<void> {
  const all = Array.from({ length: PARTITIONS }, (_, partition) => partition);
  await cell.produce(
    all.flatMap((partition) => [
      { partition, id: `before-${partition}`, work: { gate: `before-${partition}` } },
      { partition, id: `after-${partition}`, work: { linger: `after-${partition}` } },
    ]),
  );
  await cell.waitFor("all handlers at work", () =>
    all.every((partition) => cell.starts(`before-${partition}`).length === 1 && effects(cell, partition) === 1),
  );
}

const effects = (cell: LiveCell, partition: number): number => cell.effectsOf(`after-${partition}`).length;

/** `moved` maps the name of each old owner to the partition that moved to the new node. */
async function fourthNodeWaits(cell: LiveCell): Promise<{ waiting: TestNode; moved: Map<string, number> }> {
  const waiting = await cell.addNode();
  const mine = (await cell.owners()).get(waiting.name) ?? [];
  const moved = new Map(mine.map((partition) => [cell.starts(`before-${partition}`)[0]?.node ?? "", partition]));
  // The sticky assigner takes one partition from each of the three old nodes.
  expect([...moved.keys()].toSorted()).toEqual(["n1", "n2", "n3"]);
  await cell.waitFor(
    "the new node in doubt about all tasks that came with its partitions",
    async () => (await waiting.status())?.core.doubtful === 2 * mine.length,
  );
  await Bun.sleep(4 * (TEST_TIMING.doubtIntervalMs ?? 0)); // time to ask about the doubtful tasks several times
  expect(cell.effects().filter((line) => line.kind === "start")).toHaveLength(2 * PARTITIONS);
  expect(cell.checks()).toEqual([]);
  return { waiting, moved };
}

/**
 * The partitions that the dead node still owned move too. Only its tasks are checked, and each once. But the tasks of
 * `awaited` had another owner already. Their checks can begin before the rebalance that removes the dead node, which
 * voids an answer that has not been acted on. So those can be checked a second time.
 */
function expectOnlyChecksOf(cell: LiveCell, executor: TestNode, awaited: number): void {
  const checked = cell.checks().map(({ taskId }) => taskId);
  const checksMax = (taskId: string): number => (taskId.endsWith(`-${awaited}`) ? 2 : 1);
  expect(checked.filter((taskId) => checked.filter((each) => each === taskId).length > checksMax(taskId))).toEqual([]);
  expect(checked.filter((taskId) => cell.starts(taskId)[0]?.node !== executor.name)).toEqual([]);
}

async function killAndTakeOver(cell: LiveCell, executor: TestNode): Promise<void> {
  await everyPartitionExecutes(cell);
  const { waiting, moved } = await fourthNodeWaits(cell);
  const partition = moved.get(executor.name) ?? -1;
  const others = [...moved.values()].filter((each) => each !== partition);

  await executor.kill();
  await cell.waitFor("the waiting node runs the task", () => cell.starts(`before-${partition}`).length === 2);
  const [first, second] = cell.starts(`before-${partition}`);
  expect([first?.node, second?.node]).toEqual([executor.name, waiting.name]);
  expect((second?.token ?? "") > (first?.token ?? "")).toBe(true);

  cell.openGate(`before-${partition}`);
  await cell.waitFor(
    "both tasks committed by the waiting node",
    async () => (await cell.offsets()).find((each) => each.partition === partition)?.committed === 2,
  );
  expect(cell.effectsOf(`before-${partition}`).map((line) => line.node)).toEqual([waiting.name]);
  expect(cell.starts(`after-${partition}`).map((line) => line.node)).toEqual([executor.name]);
  expect(effects(cell, partition)).toBe(1);
  expect(cell.checks()).toEqual(
    expect.arrayContaining([
      { taskId: `before-${partition}`, node: waiting.name, answer: "not-executed" },
      { taskId: `after-${partition}`, node: waiting.name, answer: "executed" },
    ]),
  );
  expectOnlyChecksOf(cell, executor, partition);

  for (const each of others) {
    expect(cell.starts(`before-${each}`)).toHaveLength(1);
    cell.openGate(`before-${each}`);
    cell.openGate(`after-${each}`);
  }
  await cell.waitFor("the other moved partitions committed", async () => {
    const offsets = await cell.offsets();
    return others.every((each) => offsets.find(({ partition: at }) => at === each)?.committed === 2);
  });
  for (const each of others) {
    expect(cell.starts(`before-${each}`)).toHaveLength(1);
    expect(cell.effectsOf(`before-${each}`)).toHaveLength(1);
    expect(cell.starts(`after-${each}`)).toHaveLength(1);
  }
  expectOnlyChecksOf(cell, executor, partition);
  expect(cell.judgement()).toMatchObject({ executedTwice: 0, tokensFell: 0, withoutStart: 0 });
}

for (const [role, tag] of [
  ["leader", ""],
  ["follower", " [long]"],
]) {
  test(`S8: a ${role} dies while it runs a task, and the node that waits for the task takes it over${tag}`, async () => {
    await withCell({ partitions: PARTITIONS, options: MINUTE_LONG_QUARANTINE }, async (cell) => {
      const [follower] = await cell.followers();
      await killAndTakeOver(cell, role === "leader" ? await cell.leader() : follower!);
    });
  });
}
