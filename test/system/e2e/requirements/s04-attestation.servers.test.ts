/**
 * S4: the leader asks the other nodes about a doubtful task. If a node has executed the task, the task is committed. If
 * a node runs the task, the asking node waits. If a node has not started the task, it gives the task back.
 *
 * The check always throws in these tests, so only the nodes' answers can settle a task.
 */
import { expect, test } from "bun:test";
import { isLater } from "../../../../src/core/protocol/identity.ts";
import type { Attestation } from "../../../../src/core/protocol/messages.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const PARTITIONS = 6;
/** Within this time a node asks about its doubtful tasks several times. */
const HELD_MS = 700;
const NO_CHECK_HELPS = {
  tasks: { check: "throws" },
  proxies: true,
  options: STEADY_TIMING,
} as const;

function attestations(cell: LiveCell): { of(partition: number): Attestation[] } {
  const seen: { readonly partitionId: number; readonly status: Attestation }[] = [];
  for (const node of cell.nodes) {
    node.proxy.onFrame = ({ message }) => {
      if (message?.kind === "answer") seen.push(...message.items);
    };
  }
  return { of: (partition) => seen.filter((item) => item.partitionId === partition).map((item) => item.status) };
}

test("S4: a node waits while another runs its doubtful task, then drops and commits it", async () => {
  await withCell(NO_CHECK_HELPS, async (cell) => {
    const leader = await cell.leader();
    const answers = attestations(cell);
    await cell.produceMany("x", PARTITIONS, { gate: "end" });
    await cell.waitFor("all tasks running", () => cell.effects().length === PARTITIONS);
    const before = await cell.owners();
    // Two new nodes take a partition from at least one follower. The test needs a follower, because it cannot see the
    // leader's own answers.
    const added = [await cell.addNode(), await cell.addNode()];
    const after = await cell.owners();
    const moved = added.flatMap((node) => after.get(node.name) ?? []);
    const fromFollowers = moved.filter((partition) => before.get(leader.name)?.includes(partition) !== true);
    expect(fromFollowers.length).toBeGreaterThan(0);
    await cell.waitFor("the attestations that they are executing", () =>
      fromFollowers.every((partition) => answers.of(partition).includes("running")),
    );
    const doubtful = async (): Promise<number> => {
      const statuses = await Promise.all(added.map((node) => node.status()));
      return statuses.reduce((sum, status) => sum + (status?.core.doubtful ?? 0), 0);
    };
    await cell.waitFor("the doubts", async () => (await doubtful()) === moved.length);
    await Bun.sleep(HELD_MS);
    expect(await doubtful()).toBe(moved.length);
    expect(cell.effects().length).toBe(PARTITIONS);

    cell.openGate("end");
    await cell.settled();
    expect(cell.doubtsSettled("waitedForHolder")).toBe(moved.length);
    expect(cell.counter("dropped")).toBe(moved.length);
    for (const node of added) {
      const status = (await node.status())?.core;
      expect(status?.counters).toMatchObject({ started: 0, parked: 0 });
      for (const { pid, position } of status?.partitions ?? []) {
        if (isLater(pid)) continue;
        expect(before.get(cell.effectsOf(`x-${pid}`)[0]?.node ?? "")).toContain(pid);
        expect(position).toBe(1);
      }
    }
    expect(cell.checks()).toEqual([]);
    expect(cell.judgement()).toMatchObject({ executed: PARTITIONS, executedTwice: 0, lost: 0 });
  });
});

test("S4: a partition moves, and the new owner runs the tasks that the old one had not started [long]", async () => {
  const options = { ...NO_CHECK_HELPS.options, concurrency: 2 };
  await withCell({ ...NO_CHECK_HELPS, options }, async (cell) => {
    await cell.produceMany("running", PARTITIONS, { gate: "end" });
    await cell.waitFor("all handlers busy", () => cell.effects().length === PARTITIONS);
    await cell.produceMany("about-to", PARTITIONS);
    await cell.waitFor("grants that wait for a handler", async () => {
      await cell.cores();
      return cell.counter("granted") === 2 * PARTITIONS;
    });

    const added = await cell.addNode();
    const moved = (await cell.owners()).get(added.name) ?? [];
    expect(moved.length).toBeGreaterThan(0);
    await cell.waitFor("the tasks that were about to run", () =>
      moved.every((partition) => cell.effectsOf(`about-to-${partition}`).length === 1),
    );
    for (const partition of moved) expect(cell.effectsOf(`about-to-${partition}`)[0]?.node).toBe(added.name);
    for (const partition of moved) expect(cell.effectsOf(`running-${partition}`)).toEqual([]);
    // The full nodes also move tasks to the new one, which are in doubt for a moment (R35).
    const hasOnlyThoseDoubts = async () => (await added.status())?.core.doubtful === moved.length;
    await cell.waitFor("a doubt for each task that still runs", hasOnlyThoseDoubts);

    cell.openGate("end");
    await cell.settled();
    expect(cell.checks()).toEqual([]);
    expect(cell.counter("parked")).toBe(0);
    const tasks = 2 * PARTITIONS;
    expect(cell.judgement()).toMatchObject({ executed: tasks, executedTwice: 0, lost: 0, starts: tasks });
  });
});
