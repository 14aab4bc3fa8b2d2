/** Handlers that do not end, although their time is over and their signal is aborted. */
import { expect, test } from "bun:test";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import { HANG_KEPT_MS } from "../../src/core/journal/hanging-handlers.ts";
import { LastRunEnd, GrantPhase } from "../../src/core/protocol/messages.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { quarantineMs } from "../../src/core/protocol/settings.ts";
import { OneLeader, SETTLE_MS } from "./one-leader.ts";
import { granted, type OneMember } from "./one-member.ts";
import { claimOf, doubtsOf, ONE_ROW } from "./support.ts";

function hangs(member: OneMember, offset = 0): void {
  member.step({ type: "handler-hangs", partitionId: 0, offset, runMs: 61_000 });
}

function endsIn(member: OneMember): number[] {
  return member.all("write-rows").flatMap(({ rows }) => rows.flatMap(({ ends }) => [...ends]));
}

test("R23f: a handler that hangs does not hold up commits, and its task still counts as running", () => {
  const member = granted(2);
  member.end(1, "success");
  hangs(member);
  expect(member.last("side-topic-write")).toMatchObject({ kind: "later", reason: "hangs", attempts: 1 });
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(200);
  member.commitAll();
  expect(member.lastCommit.position).toBe(2);
  expect(endsIn(member)).toEqual([JournalOutcome.hanging]);
  expect(member.stateOf(0)).toBe(LocalTaskState.hanging);
  expect(member.ask(0, 1, true)).toBe("running");
  expect(member.finished.filter(({ phase }) => phase !== GrantPhase.executed)).toEqual([]);
});

test("R23f: the cell knows a hanging handler longer than its task id, and its row is written again every five minutes", () => {
  const filter = { remember: 40, generations: 5, capacityPerGeneration: 10, falsePositiveRate: 1e-3, seed: 7 };
  const member = granted(0, { settings: { filter } }).deliver(0, 1, ["pay-7"]);
  member.answerAll();
  const { hashHi, hashLo } = member.partition.taskAt(0);
  const { ids } = member.core.replica;
  hangs(member);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(200);
  for (let from = 1; from < 200; from += 20) {
    const hashes = Uint32Array.from({ length: 20 }, (_, word) => from + word);
    member.journal.take({ type: "write-rows", number: 0, rows: [{ ...ONE_ROW, hashes }] }, member.now, "");
    member.step(member.journal.readFrom(ids.readTo));
    member.tick(200);
  }
  expect(ids.find(hashHi, hashLo)).toEqual([]);
  expect(ids.hangs.findForTask(0, hashHi, hashLo, "pay-7")).toHaveLength(1);
  expect(ids.neededFrom).toBe(0);
  const told = endsIn(member).length;
  expect(told).toBe(1);
  member.tick(300_000);
  member.tick(200);
  expect(endsIn(member).length).toBe(told + 1);
});

test("R23f: effectSettleMs after a hanging handler has ended, its end goes to the journal and the leader", () => {
  const member = granted(1);
  hangs(member);
  member.end(0, "unknown");
  member.tick(3_000);
  expect(endsIn(member)).toEqual([]);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(5);
  member.tick(200);
  expect(endsIn(member).toSorted((a, b) => a - b)).toEqual([JournalOutcome.hanging, JournalOutcome.hangEnded]);
  expect(member.stateOf(0)).toBe(LocalTaskState.unclear);
});

test("R23f: if the partition moves while a handler hangs, the new owner waits until the handler has ended", () => {
  const member = granted(1);
  hangs(member);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.lose();
  expect(member.ask(0, 1, true)).toBe("running");
  member.end(0, "unknown");
  member.tick(SETTLE_MS);
  expect(member.ask(0, 1, true)).toBe("unknown");
  expect(member.core.member.state.revoked.get(0, 0)).toMatchObject({ openRun: LastRunEnd.unknown });
});

test("R23f: a question that comes just when the effects of a hung handler have settled is not answered with running", () => {
  const member = granted(1, { topic: { effectSettleMs: SETTLE_MS } });
  hangs(member);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.end(0, "unknown");
  member.step({ type: "drain" });
  member.lose();
  member.now += SETTLE_MS;
  expect(member.ask(0, 1, true)).toBe("unknown");
});

test("R23f: a handler begins to hang while its partition is away: the row about its end has the task id", () => {
  const member = granted(0).deliver(0, 1, ["pay-7"]);
  member.answerAll();
  member.commitAll();
  member.lose();
  hangs(member);
  member.own({ committed: 0 }).deliver(0, 1, ["pay-7"]);
  member.tick(5);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.tick(200);
  member.end(0, "unknown");
  member.tick(SETTLE_MS + 5);
  member.tick(200);
  const ended = member
    .all("write-rows")
    .flatMap(({ rows }) => rows.filter(({ ends }) => ends.includes(JournalOutcome.hangEnded)));
  expect(ended.map(({ ids }) => ids)).toEqual([["pay-7"]]);
});

test("R23f: the handler ends while its record is being written, and the partition moves: the new owner can go on", () => {
  const member = granted(1);
  hangs(member);
  member.end(0, "unknown");
  member.lose();
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  for (let i = 0; i < 4; i++) {
    member.tick(1_000);
    member.acknowledge();
  }
  expect(member.ask(0, 1, true)).toBe("unknown");
});

test("R23f: if another node has waited for the task for a while, this process must be restarted", () => {
  const member = granted(1);
  hangs(member);
  member.ask(0, 1, true);
  expect(member.all("hang-blocks")).toEqual([]);
  member.tick(member.core.ctx.settings.retryInPlaceMs);
  member.ask(0, 1, false);
  expect(member.all("hang-blocks")).toEqual([]);
  member.ask(0, 1, true);
  member.ask(0, 1, true);
  expect(member.all("hang-blocks")).toEqual([{ type: "hang-blocks", partitionId: 0, offset: 0 }]);
});

test("R23f: a node that drains does not wait for handlers that hang", () => {
  const member = granted(1);
  hangs(member);
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  member.step({ type: "drain" });
  for (let i = 0; i < 5; i++) {
    member.tick(200);
    if (member.core.member.commits.busy) member.commitDone();
  }
  expect(member.all("leave-group")).toHaveLength(1);
});

const PAY_7 = { ids: ["pay-7"] };

test("J5: the same record hangs again on another node: the end of the first handler says nothing about the second", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("n/1");
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "m/1" });
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hangEnded, writer: "m/1" });
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "n/1" });
  expect(leader.doubt("n/1", doubtsOf(1, [9], PAY_7))).toEqual(["wait"]);
});

test("J5: a task whose handler hangs on another node waits until that handler has ended, or its process is gone", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("n/1");
  const ask = (number: number) => leader.doubt("n/1", doubtsOf(number, [9], PAY_7))[0];
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "m/1" });
  expect(ask(1)).toBe("wait");
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hangEnded });
  expect(ask(2)).toBe("adopted");

  const other = new OneLeader().activate("m/1", "n/1").own("n/1");
  other.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "gone/1" });
  expect(other.doubt("n/1", doubtsOf(1, [9], PAY_7))).toEqual(["wait"]);
  other.pass(quarantineMs(other.core.ctx.settings) + SETTLE_MS);
  expect(other.doubt("n/1", doubtsOf(2, [9], PAY_7))).toEqual(["adopted"]);
});

const HANGS = [JournalOutcome.hanging, JournalOutcome.hangEnded];
const THROWS = [JournalOutcome.postponedUnclear];

for (const [name, attempts] of [
  ["hangs three times", [HANGS, HANGS, HANGS]],
  ["throws, throws, hangs and throws", [THROWS, THROWS, HANGS, THROWS]],
] as const) {
  test(`J5: a task ${name}: it waits while a handler runs, and then goes on`, () => {
    const leader = new OneLeader().activate("m/1", "n/1").own("n/1");
    for (const [offset, ends] of [...attempts, THROWS].entries())
      for (const end of ends) {
        leader.recorded([offset], ["pay-7"], { end, writer: "m/1" });
        const number = leader.journal.end;
        if (end === JournalOutcome.hanging) expect(leader.doubt("n/1", doubtsOf(number, [9], PAY_7))).toEqual(["wait"]);
      }
    expect(leader.doubt("n/1", doubtsOf(99, [9], PAY_7))).toEqual(["adopted"]);
  });
}

test("J5: the dedup window has forgotten the id of a task that hangs: another record of it still waits", () => {
  const filter = { remember: 8, generations: 5, capacityPerGeneration: 3, falsePositiveRate: 1e-6, seed: 7 };
  const leader = new OneLeader({ settings: { filter } }).activate("m/1", "n/1").own("n/1");
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "m/1" });
  for (let i = 0; i < 20; i++) leader.recorded([1], [`other-${i}`]);
  expect(leader.claim("n/1", claimOf(1, [9], PAY_7))).toEqual(["doubtful"]);
  expect(leader.doubt("n/1", doubtsOf(2, [9], PAY_7))).toEqual(["wait"]);
});

test("R23f: a hang whose row has not come again for a day is forgotten", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("n/1");
  const { ids } = leader.core.replica;
  leader.recorded([0], ["pay-7"], { end: JournalOutcome.hanging, writer: "gone/1" });
  ids.hangs.advance(leader.now + HANG_KEPT_MS / 2);
  expect(ids.hangs.from).toBe(0);
  ids.hangs.advance(leader.now + HANG_KEPT_MS);
  expect(ids.hangs.from).toBe(Infinity);
});

test("R23h: an aborted handler hangs and ends while its record is being written: the new owner hears of the abort", () => {
  const member = granted(1);
  member.step({ type: "handler-hangs", partitionId: 0, offset: 0, runMs: 61_000, isAborted: true });
  member.end(0, "aborted");
  member.lose();
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
  for (let i = 0; i < 4; i++) {
    member.tick(1_000);
    member.acknowledge();
  }
  expect(member.ask(0, 1, true)).toBe("aborted");
});
