/**
 * S11: a former leader that comes back first gets the state of the cell. If a leader dies before it sends its verdicts,
 * the next leader grants the tasks again without a check.
 */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import type { PassingFrame } from "../../../support/proxy.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";

const clean = { lost: 0, executedTwice: 0, tokensFell: 0, foreign: 0 };

/** With these times a process can be paused until it loses the leadership, and its handlers still go on afterwards. */
const LONG_GRACE: Partial<NodeConfig> = {
  handlerTimeoutMs: 120_000,
  isolationGraceMs: 18_000,
  isolateAfterMs: 19_500,
  uncleanStartAfterMs: 20_500,
  kafkaSessionMs: 20_500,
  kafkaRebalanceMs: 20_500,
};

test("S11: a leader is stopped until it is replaced, comes back, and its tasks still run once", async () => {
  await withCell({ options: LONG_GRACE, proxies: true }, async (cell) => {
    const former = await cell.leader();
    const others = await cell.followers();
    const epoch = (await former.status())?.core.epoch ?? 0;
    const mine = (await cell.owners()).get(former.name) ?? [];
    await cell.produce(mine.map((partition) => ({ partition, id: `long-${partition}`, work: { gate: "long" } })));
    await cell.produceMany("before", 60);
    const longOnes = (): number => startedBy(cell, former).filter((id) => id.startsWith("long-")).length;
    await cell.waitFor("its long handlers at work", () => longOnes() === mine.length);
    await cell.waitFor("the rest done", () => cell.judgement().executed === 60);
    await cell.produceMany("during", 600);
    await cell.waitFor("the next tasks begun", () => cell.judgement().executed > 100);
    former.pause();

    await cell.waitFor("another leader", async () => (await activeLeader(others)) !== null);
    const next = (await activeLeader(others))!;
    await cell.produceMany("after", 60);
    const [third] = others.filter((node) => node !== next);
    await cell.waitFor("the others at work without it", () =>
      [next, third!].every((node) => startedBy(cell, node).some((id) => id.startsWith("after-"))),
    );

    const said: PassingFrame[] = [];
    next.proxy.onFrame = (frame) => {
      if (frame.peer === former.name) said.push(frame);
    };
    former.continue();
    await cell.waitFor("it is a member again", async () => {
      const core = (await former.status())?.core;
      return core?.role === "member" && core.epoch > epoch;
    });
    cell.openGate("long");
    await cell.settled();

    const core = (await former.status())?.core;
    expect(core).toMatchObject({ member: true, leaderStatus: null });
    expect(nodeIdOf(core?.leader ?? "")).toBe(next.name);
    expect(core?.counters.syncs).toBeGreaterThan(0);
    const kinds = said.map((frame) => frame.message?.kind);
    expect(kinds.indexOf("state-chunk")).toBeGreaterThanOrEqual(0);
    expect(kinds.indexOf("admitted")).toBeGreaterThan(kinds.indexOf("state-chunk"));
    const old = said.filter(({ message }) => message !== null && message.epoch <= epoch && message.kind !== "attach");
    expect(old).toEqual([]);

    expect(cell.judgement()).toMatchObject({ ...clean, tasks: mine.length + 720 });
    for (const partition of mine)
      expect(cell.starts(`long-${partition}`).map((line) => line.node)).toEqual([former.name]);
    expect(cell.checks()).toEqual([]);
  });
});

async function activeLeader(among: readonly TestNode[]): Promise<TestNode | null> {
  const statuses = await Promise.all(among.map((node) => node.status()));
  const at = statuses.findIndex((status) => status?.core.leaderStatus?.active === true);
  return at < 0 ? null : among[at]!;
}

const startedBy = (cell: LiveCell, node: TestNode): string[] =>
  cell.effects().flatMap((line) => (line.kind === "start" && line.node === node.name ? [line.taskId] : []));

/** No node may be evicted while the test holds back acknowledgements. */
const PATIENT: Partial<NodeConfig> = { inSyncEvictionMs: 20_000 };
const TASKS = 60;

test("S11: a leader dies before it sends its verdicts, and the next one grants the tasks without a check [long]", async () => {
  await withCell({ options: PATIENT, proxies: true }, async (cell) => {
    const leader = await cell.leader();
    const followers = await cell.followers();
    const [holder] = followers;
    const seq = (await leader.status())?.core.leaderStatus?.deltaSeq ?? Infinity;
    // Hold back one member's acknowledgements, so that the leader sends no verdict to any node.
    const hold = leader.proxy.hold(
      ({ direction, peer, message }) =>
        direction === "to-node" && peer === holder?.name && message?.kind === "report" && message.appliedSeq > seq,
    );
    const ids = await cell.produceMany("vote", TASKS);
    await hold.begun;
    const claimed = async (): Promise<number> =>
      [...(await cell.cores()).values()].reduce((sum, { counters }) => sum + counters.claimed, 0);
    await cell.waitFor("all tasks asked for, and those of the other two decided", async () => {
      const decided = (await leader.status())?.core.leaderStatus?.tableEntries ?? 0;
      return (await claimed()) === TASKS && decided >= (TASKS * 2) / 3;
    });
    expect(cell.effects()).toEqual([]);
    const owners = await cell.owners();
    const ofFollowers = new Set(followers.flatMap((node) => owners.get(node.name) ?? []));
    await leader.kill();

    await cell.waitFor("the followers' tasks in doubt", async () => {
      const statuses = await cell.cores();
      return followers.every(({ name }) => (statuses.get(name)?.counters.verdictsLost ?? 0) >= TASKS / 3);
    });
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ ...clean, tasks: TASKS });
    for (const id of ids) expect(cell.starts(id)).toHaveLength(1);

    const lost = cell.counter("verdictsLost");
    expect(lost).toBeGreaterThanOrEqual((TASKS * 2) / 3);
    // These count doubtful tasks that the next leader granted without a check. A task counts as having waited if its
    // node asked before that leader had read the journal (J4).
    const grantedAgain =
      cell.doubtsSettled("regranted") + cell.doubtsSettled("falsePositive") + cell.doubtsSettled("waitedForHolder");
    // The rebalance follows within a second. It drops the doubts that are still open, and their tasks are claimed anew.
    const claimedAgain = cell.counter("claimed") - TASKS;
    expect(grantedAgain + claimedAgain).toBeGreaterThanOrEqual((TASKS * 2) / 3);
    const unchecked = ids.filter((_, index) => ofFollowers.has(index % 6));
    expect(unchecked).toHaveLength((TASKS * 2) / 3);
    const checked = cell.checks().map((line) => line.taskId);
    expect(checked.filter((id) => unchecked.includes(id))).toEqual([]);
    for (const id of checked) expect(ids).toContain(id);
  });
});
