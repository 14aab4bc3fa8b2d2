import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { DIRTY_FLAG, FREE_FLAG, GrantPhase } from "../../src/core/protocol/messages.ts";
import { IN_TWO, OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { granted, metadataOf, OneMember } from "./one-member.ts";
import { claimOf, doubtsOf, outcomeBatchOf, listOf, runningCell } from "./support.ts";
import { putEntry } from "../support/entries.ts";

const NAMED = { mayRun: Float64Array.of(0, 1) };

function silentHolder(): { leader: OneLeader; at: number } {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0]));
  const at = leader.now;
  leader.detach("m/1");
  leader.pass(3_500);
  leader.moveTo("n/1", 2, NAMED);
  return { leader, at };
}

let number = 100;
const ask = (leader: OneLeader) => leader.doubt("n/1", doubtsOf(number++, [0], IN_TWO))[0];

function expectGivenAt(leader: OneLeader, at: number): void {
  leader.pass(at - 1 - leader.now);
  expect(ask(leader)).toBe("wait");
  leader.now += 1;
  expect(ask(leader)).toBe("adopted");
}

test("R12: a silent node's task is given away after the quarantine, even if the node is no longer registered", () => {
  const { leader, at } = silentHolder();
  leader.members("n/1");
  expectGivenAt(leader, at + QUARANTINE_MS + SETTLE_MS);
  expect(leader.entry(0)).toMatchObject({ dirty: true });
});

test("R12: a node's task is given away effectSettleMs after the proof that the node is dead", () => {
  const { leader } = silentHolder();
  leader.step({ type: "death-proven", incarnation: "m/1" });
  expectGivenAt(leader, leader.now + SETTLE_MS);
});

test.each([
  [0, "counts", SETTLE_MS],
  [1_000, "is void", QUARANTINE_MS + SETTLE_MS],
])("R12: if the process is heard %d ms after the proof of its death, the proof %s", (afterMs, _, waitMs) => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.step({ type: "death-proven", incarnation: "m/1" });
  leader.pass(afterMs);
  leader.claim("m/1", claimOf(1, [0]));
  const at = leader.now;
  leader.step({ type: "death-proven", incarnation: "m/1" });
  leader.detach("m/1");
  leader.pass(1_000);
  leader.moveTo("n/1", 2, NAMED);
  expectGivenAt(leader, at + waitMs);
});

test("R12: the quarantine of a node that the new leader never heard counts from when the leader became active", () => {
  const leader = new OneLeader({ inSync: ["n/1"] });
  leader.members("n/1");
  leader.attach("n/1", { appliedEpoch: 4 });
  leader.tick();
  leader.sendState("n/1", { entries: [[0, GrantPhase.granted, "z/1"]] });
  leader.tick();
  leader.acknowledge("n/1");
  leader.tick(5_000);
  leader.setWritten();
  leader.moveTo("n/1", 2, NAMED);
  expectGivenAt(leader, leader.leader.state.activatedAt + QUARANTINE_MS + SETTLE_MS);
});

test("R12: a silent holder outside the set loses its task after the quarantine, even if its link stays open", () => {
  const { leader } = silentHolder();
  leader.attach("m/1");
  leader.pass(QUARANTINE_MS + SETTLE_MS - 1, "n/1");
  expect(ask(leader)).toBe("wait");
  leader.now += 1;
  expect(ask(leader)).toBe("adopted");
});

test("R12: a holder that comes back is asked, however long it was silent", () => {
  const { leader } = silentHolder();
  leader.pass(QUARANTINE_MS);
  leader.attach("m/1");
  leader.report("m/1");
  leader.now += SETTLE_MS;
  expect(ask(leader)).toBe("wait");
  expect(leader.question("m/1")).toMatchObject([{ offset: 0, revoke: true }]);
});

test("R12: once a task was given away, a late report of its former holder counts only if the task was executed", () => {
  const told = (phase: GrantPhase, isGiven: boolean): OneLeader => {
    const { leader } = silentHolder();
    leader.pass(QUARANTINE_MS + SETTLE_MS);
    if (isGiven) expect(ask(leader)).toBe("adopted");
    leader.attach("m/1");
    leader.report("m/1", { finished: [outcomeBatchOf(phase, [0])] });
    return leader;
  };
  for (const phase of [GrantPhase.dead, GrantPhase.parked, GrantPhase.alreadyDone]) {
    const leader = told(phase, true);
    expect(leader.entry(0)).toMatchObject({ holder: "n/1", phase: GrantPhase.granted, dirty: true });
    leader.report("n/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
    expect(leader.entry(0)).toMatchObject({ holder: "n/1", phase: GrantPhase.executed });
  }
  expect(told(GrantPhase.executed, true).entry(0)).toMatchObject({ holder: "m/1", phase: GrantPhase.executed });
  expect(told(GrantPhase.dead, false).entry(0)).toMatchObject({ holder: "m/1", phase: GrantPhase.dead });
});

test("R8, R12: a node that moved a task to a side topic asks for it again if another node may have run it since", () => {
  const own = new OneMember().incarnation;
  const back = (holder: string, phase: number, isTableLost = false): number => {
    const member = granted(1, { topic: { attemptsMax: 1 } });
    member.end(0, "failure");
    member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
    member.step({ type: "revoked" });
    const { table } = member.core.replica;
    if (!isTableLost) table.partition(0).restartAt(0);
    putEntry(table.partition(0), 0, { holder, grantNumber: 99, phaseByte: phase });
    member.own({ committed: 0, metadata: metadataOf({ position: 0 }) }).deliver(0, 1);
    return member.stateOf(0);
  };
  expect({
    heldByAnother: back("other/1", GrantPhase.executing),
    executedByAnother: back("other/1", GrantPhase.executed),
    suspect: back("", GrantPhase.executing | FREE_FLAG | DIRTY_FLAG),
    beforeSuspectsAreKnown: back(own, GrantPhase.dead, true),
  }).toEqual({
    heldByAnother: LocalTaskState.asked,
    executedByAnother: LocalTaskState.asked,
    suspect: LocalTaskState.asked,
    beforeSuspectsAreKnown: LocalTaskState.asked,
  });
  expect([back(own, GrantPhase.executing), back(own, GrantPhase.dead)]).toEqual([
    LocalTaskState.dead,
    LocalTaskState.dead,
  ]);
});

test("R12: a node that is cut off aborts its handlers when lease and grace are over, also after an election", () => {
  const member = granted(1);
  const until = member.core.member.state.lease.lastUntil;
  member.say({ kind: "nudge", epoch: 2, partitionIds: [] });
  member.now = until + 12_000 - 1;
  member.tick();
  expect(member.all("abort-all")).toEqual([]);
  member.tick(1);
  expect(member.all("abort-all")).toHaveLength(1);
  member.tick(500);
  expect(member.all("abort-all")).toHaveLength(1);
});

test("R12: a task whose node is cut off runs again only after that node has stopped", () => {
  const cell = runningCell();
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  const owner = cell.activeLeader()!.name === "a" ? "b" : "a";
  cell.move(0, owner);
  cell.advance(100);
  cell.produce(0);
  cell.until("it runs", () => cell.runs.length === 1);
  cell.handler = () => ({ ms: 5, outcome: "success" });
  cell.cut(owner);
  cell.drain();
  cell.verifyOnce();
  const [first, second] = cell.runs;
  expect(first).toMatchObject({ node: owner, outcome: "unknown" });
  expect(second!.startedAt).toBeGreaterThan(first!.endedAt + SETTLE_MS);
  expect(cell.checks).toHaveLength(1);
});

test("R13: a node remembers an executed task until the leader's watermark has passed it, also after a rebalance", () => {
  const member = new OneMember().own().deliver(0, 2);
  const grantNumber = member.answerClaim();
  member.end(0, "success");
  member.end(1, "success");
  member.tick(200);
  member.commitDone();
  expect(member.ask(0, grantNumber, true)).toBe("executed");
  member.lose();
  expect(member.ask(0, grantNumber, true)).toBe("executed");
  member.raise(1);
  expect(member.ask(0, grantNumber, true)).toBe("refused");
  expect(member.ask(1, grantNumber + 1, true)).toBe("executed");
  member.raise(2);
  expect(member.core.member.state.revoked.partitions.size).toBe(0);
});

test("R13: a node that loses a partition keeps no executed task below the watermark", () => {
  const member = granted(3);
  member.commitAll();
  for (const offset of [0, 1]) member.end(offset, "success");
  member.tick(200);
  member.commitDone("unknown");
  member.raise(2);
  member.step({ type: "revoked" });
  member.commitDone("refused");
  member.lose();
  expect([...member.core.member.state.revoked.partitions.get(0)!.keys()]).toEqual([2]);
});

test("R13: a node reports each task that it has executed, also after it has lost the partition", () => {
  const member = granted(2, { topic: { hasCheck: false } });
  const told = () => member.finished.map(({ phase, offsets }) => [phase, listOf(offsets)]);
  member.end(1, "success");
  member.tick(5);
  expect(told()).toEqual([[GrantPhase.executed, [1]]]);
  member.lose();
  member.end(0, "success");
  member.tick(5);
  expect(told().at(-1)).toEqual([GrantPhase.executed, [0]]);
});

test("R13: a task is not run again when its commit fails and the leader dies before any member knows that it was done", () => {
  const cell = runningCell();
  const leader = cell.activeLeader()!.name;
  const [owner, other] = ["a", "b", "c"].filter((name) => name !== leader) as [string, string];
  cell.move(0, owner);
  cell.advance(100);
  cell.handler = () => ({ ms: 300, outcome: "success" });
  cell.produceMany(0, 20);
  cell.until("all run", () => cell.runs.length === 20);
  cell.commitOutcome = () => "lost";
  cell.dropMessage = (from, _to, message) => from === leader && message.kind === "delta";
  cell.advance(310);
  expect(cell.runs.every((run) => run.effect)).toBe(true);
  cell.crash(leader);
  cell.dropMessage = () => false;
  cell.move(0, other);
  cell.until("another leads", () => cell.activeLeader() !== null);
  cell.commitOutcome = () => "committed";
  cell.drain();
  cell.verifyOnce();
  expect(cell.checks).toEqual([]);
});
