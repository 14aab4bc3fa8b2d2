/**
 * S10: a new node gets the leader's state before it takes tasks. If a node without the state wins an election, the node
 * first gets the state from the other nodes, or resigns.
 */
import { expect, test } from "bun:test";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { nodeIdOf } from "../../../../src/core/protocol/identity.ts";
import { groupMembers, removeLeaderNode } from "../../../support/foreign-client.ts";
import type { PassingFrame } from "../../../support/proxy.ts";
import { type LiveCell, type TestNode, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const BATCH = 30;

function load(cell: LiveCell): { stop(): Promise<void> } & AsyncDisposable {
  let stopped = false;
  let produced = 0;
  const running = (async () => {
    while (!stopped) {
      const tasks = Array.from({ length: BATCH }, () => ({ partition: produced % 6, id: `load-${produced++}` }));
      await cell.produce(tasks);
      await Bun.sleep(10);
    }
  })();
  const stop = async (): Promise<void> => {
    stopped = true;
    await running;
  };
  return { stop, [Symbol.asyncDispose]: stop };
}

const fromNode = (peer: string, kind: string) => (frame: PassingFrame) =>
  frame.direction === "from-node" && frame.peer === peer && frame.message?.kind === kind;

test("S10: a new node takes no tasks before it has the leader's state", async () => {
  await withCell({ proxies: true, options: STEADY_TIMING }, async (cell) => {
    const leader = await cell.leader();
    const frames: PassingFrame[] = [];
    leader.proxy.onFrame = (frame) => {
      if (frame.peer === "n4") frames.push(frame);
    };
    await using work = load(cell);
    await cell.waitFor("tasks on their way", () => cell.effects().length > 500);

    const sync = leader.proxy.hold(fromNode("n4", "state-chunk"));
    const joiner = await cell.startNode();
    await sync.begun;
    await cell.waitFor("the new node waits", async () => (await joiner.status())?.core.role === "learner");
    const before = cell.judgement().executed;
    await cell.waitFor("the others go on meanwhile", () => cell.judgement().executed > before + 500);
    // The hold silences the link. On a slow machine it has timed out by now, and the new node must first dial again.
    await cell.waitFor("both ends still see a learner", async () => {
      const [learning, seen] = [await joiner.status(), (await leader.status())?.core.leaderStatus];
      expect(learning).toMatchObject({ groupJoined: false, core: { member: false, partitions: [] } });
      expect(learning?.core.waitingFor).not.toBe("");
      expect(seen?.inSync.map(nodeIdOf).toSorted()).toEqual(["n1", "n2", "n3"]);
      const peer = seen?.peers.find(({ incarnation }) => nodeIdOf(incarnation) === "n4");
      return learning?.core.role === "learner" && peer?.standing === "learner";
    });
    expect((await groupMembers(cell)).members).toBe(3);

    sync.release();
    await cell.ready();
    await cell.waitFor("it works", () => cell.effects().some((line) => line.node === "n4"));
    await work.stop();
    await cell.settled();
    expect(cell.judgement()).toMatchObject({ lost: 0, executedTwice: 0, tokensFell: 0 });
    orderOfJoining(frames);
  });
});

/** The messages must come in this order: the whole state, its acknowledgement, the admission, the first claim. */
function orderOfJoining(frames: readonly PassingFrame[]): void {
  const find = (matches: (message: NonNullable<PassingFrame["message"]>) => boolean): number =>
    frames.findIndex(({ message }) => message !== null && matches(message));
  const whole = find((message) => message.kind === "state-chunk" && message.last);
  const chunk = frames[whole]?.message;
  const seq = chunk?.kind === "state-chunk" ? chunk.seq : Infinity;
  const acknowledged = find(
    (message) => message.kind === "report" && message.appliedEpoch > 0 && message.appliedSeq >= seq,
  );
  const admitted = find((message) => message.kind === "admitted");
  const claimed = find((message) => message.kind === "report" && message.claims.length > 0);
  const order = [whole, acknowledged, admitted, claimed];
  expect(order.every((index) => index >= 0)).toBe(true);
  expect(order).toEqual(order.toSorted((a, b) => a - b));
}

/** The long handlers must outlast two elections, each of which waits `syncMaxMs`, also on a busy machine. */
const PATIENT: Partial<NodeConfig> = {
  syncMaxMs: 2_000,
  handlerTimeoutMs: 120_000,
  isolationGraceMs: 14_500,
  isolateAfterMs: 16_000,
  uncleanStartAfterMs: 17_000,
  kafkaSessionMs: 17_000,
  kafkaRebalanceMs: 17_000,
};
/** The others must wake, perhaps open new sessions, and send their state before the winner stops waiting. */
const WAITS_FOR_STATE: Partial<NodeConfig> = { ...PATIENT, syncMaxMs: 11_000 };
const TASKS = 60;

/**
 * A fourth node joins and gets no state. Then the leader is killed while its followers are paused. So only the fourth
 * node can win the election.
 */
async function observerWins(cell: LiveCell): Promise<{ usurper: TestNode; informed: TestNode[] }> {
  const leader = await cell.leader();
  const informed = await cell.followers();
  await cell.produceMany("task", TASKS);
  await cell.settled();
  const owners = await cell.owners();
  const longTask = ({ name }: TestNode) => ({
    partition: owners.get(name)![0]!,
    id: `long-${name}`,
    work: { gate: "long" },
  });
  await cell.produce(informed.map(longTask));
  await cell.waitFor("long handlers at work", () =>
    informed.every(({ name }) => cell.starts(`long-${name}`).length === 1),
  );
  const sync = leader.proxy.hold(fromNode("n4", "state-chunk"));
  const usurper = await cell.startNode();
  await sync.begun;
  expect((await usurper.status())?.core).toMatchObject({ member: false });

  for (const node of informed) node.pause();
  await leader.kill();
  await removeLeaderNode(cell);
  const won = async (): Promise<boolean> => (await usurper.status())?.core.counters.elections === 1;
  await cell.waitFor("the fourth node to win the election", won);
  return { usurper, informed };
}

async function nothingWasForgotten(cell: LiveCell): Promise<void> {
  cell.openGate("long");
  await cell.ready();
  const ids = await cell.produceMany("task", TASKS); // the same ids: a leader without the state would run them again
  await cell.settled();
  expect(cell.judgement()).toMatchObject({ tasks: TASKS + 2, lost: 0, executedTwice: 0, tokensFell: 0 });
  for (const id of ids) expect(cell.starts(id)).toHaveLength(1);
  expect(cell.effects().filter((line) => line.kind === "start" && line.taskId.startsWith("long-"))).toHaveLength(2);
  const checked = new Set(cell.checks().map((line) => line.taskId));
  expect([...checked].filter((id) => id.startsWith("long-"))).toEqual([]);
}

test("S10: a node without the state wins an election, and leads with the state of the others [long]", async () => {
  await withCell({ proxies: true, options: WAITS_FOR_STATE }, async (cell) => {
    const { usurper, informed } = await observerWins(cell);
    expect((await usurper.status())?.core.role).toBe("activating"); // a node in this role grants nothing
    for (const node of informed) node.continue();
    expect((await cell.leader()).name).toBe(usurper.name);
    await nothingWasForgotten(cell);
    expect((await cell.leader()).name).toBe(usurper.name);
  });
});

test("S10: a node without the state wins an election, cannot reach the others, and leaves the leadership to them [long]", async () => {
  await withCell({ proxies: true, options: PATIENT }, async (cell) => {
    const { usurper, informed } = await observerWins(cell);
    usurper.proxy.refuse(true);
    for (const node of informed) node.continue();
    const leader = await cell.leader();
    expect(informed.map(({ name }) => name)).toContain(leader.name);
    await nothingWasForgotten(cell);
    expect(usurper.log()).not.toContain('"now leader"');
    expect((await usurper.status())?.core.counters.elections).toBe(1);
    expect((await usurper.status())?.core).toMatchObject({ member: true });
  });
});
