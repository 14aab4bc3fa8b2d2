import { expect, test } from "bun:test";
import { readFirstRun } from "../../src/core/protocol/rows.ts";
import { LastRunEnd, GrantPhase } from "../../src/core/protocol/messages.ts";
import { hashOf } from "../support/cell.ts";
import { IN_TWO, OneLeader, SETTLE_MS } from "./one-leader.ts";
import { OneMember } from "./one-member.ts";
import { claimOf, commitOf, doubtsOf, outcomeBatchOf, hashesOf } from "./support.ts";

const PAY_7 = { ids: ["pay-7"] };
const TWO_IDS = { ids: ["pay-7", "pay-8"] };
const ENDED_UNKNOWN = { openRuns: Uint8Array.of(LastRunEnd.unknown) };

function voting(): OneLeader {
  return new OneLeader().activate("m/1", "n/1").own("m/1");
}

function moved(ids: readonly (string | null)[] = []): OneLeader {
  const leader = voting();
  expect(leader.claim("m/1", claimOf(1, [0], { ids }))).toEqual(["granted"]);
  leader.moveTo("n/1", 2);
  return leader;
}

function executed(): OneLeader {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0], PAY_7));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  return leader;
}

test("R6: step 1: a committed offset is answered as committed", () => {
  const leader = voting();
  leader.report("m/1", commitOf(5));
  leader.acknowledgeAll();
  expect(leader.claim("m/1", claimOf(1, [4, 5]))).toEqual(["committed", "granted"]);
  expect(leader.doubt("m/1", doubtsOf(2, [4]))).toEqual(["committed"]);
});

test("R6: step 2: an executed task is answered as executed", () => {
  const leader = moved();
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  expect(leader.doubt("n/1", doubtsOf(2, [0], IN_TWO))).toEqual(["executed"]);
});

test("R6: step 3: a node that asks again for a task that it did not start gets a new grant with a higher stamp", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0]));
  expect(leader.doubt("m/1", doubtsOf(2, [0]))).toEqual(["granted"]);
  expect(leader.claim("m/1", claimOf(3, [0]))).toEqual(["granted"]);
  const grantNumbers = [1, 2, 3].map((number) => leader.verdicts("m/1", number)!.grantNumbers[0]!);
  expect(new Set(grantNumbers).size).toBe(3);
  expect(grantNumbers).toEqual(grantNumbers.toSorted((a, b) => a - b));
});

test("R6: step 3: a node whose own run ended unknown gets the task back to check it, after effectSettleMs", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0]));
  const ask = (number: number) => leader.doubt("m/1", doubtsOf(number, [0], ENDED_UNKNOWN));
  expect(ask(2)).toEqual(["wait"]);
  leader.tick(SETTLE_MS - 1);
  expect(ask(3)).toEqual(["wait"]);
  leader.tick(1);
  expect(ask(4)).toEqual(["adopted"]);
  expect(leader.entry(0)).toMatchObject({ dirty: true, unknownRuns: 1, holder: "m/1" });
});

test("R6: step 3: a node that had to check a task first, and asks for it again, must check it again", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0]));
  leader.doubt("m/1", doubtsOf(2, [0], ENDED_UNKNOWN));
  leader.tick(SETTLE_MS);
  leader.doubt("m/1", doubtsOf(3, [0], ENDED_UNKNOWN));
  expect(leader.doubt("m/1", doubtsOf(4, [0]))).toEqual(["adopted"]);
  expect(leader.claim("m/1", claimOf(5, [0]))).toEqual(["doubtful"]);
});

test("R6: step 3: a task that another node holds is given away only when that node has given it back", () => {
  const leader = moved();
  expect(leader.doubt("n/1", doubtsOf(2, [0], IN_TWO))).toEqual(["wait"]);
  expect(leader.question("m/1")).toMatchObject([{ partitionId: 0, offset: 0, revoke: true }]);
  expect(leader.entry(0)!.holder).toBe("m/1");
  leader.answer("m/1", "refused");
  expect(leader.entry(0)!.holder).toBe("");
  expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["granted"]);
});

test("R6: step 3: a node waits for a task that runs elsewhere, and is nudged when it ends", () => {
  const leader = moved();
  leader.doubt("n/1", doubtsOf(2, [0], IN_TWO));
  leader.answer("m/1", "running");
  expect(leader.entry(0)!.holder).toBe("m/1");
  expect(leader.doubt("n/1", doubtsOf(3, [0], IN_TWO))).toEqual(["wait"]);
  const nudges = leader.messagesTo("n/1", "nudge").length;
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  expect(leader.messagesTo("n/1", "nudge")).toHaveLength(nudges + 1);
  expect(leader.doubt("n/1", doubtsOf(4, [0], IN_TWO))).toEqual(["executed"]);
});

test("R6: step 3: a task that ended unknown on another node is given away to be checked, after effectSettleMs", () => {
  const leader = moved();
  leader.doubt("n/1", doubtsOf(2, [0], IN_TWO));
  leader.answer("m/1", "unknown");
  expect(leader.entry(0)!.holder).toBe("m/1");
  leader.tick(SETTLE_MS);
  leader.doubt("n/1", doubtsOf(3, [0], IN_TWO));
  leader.answer("m/1", "unknown");
  expect(leader.doubt("n/1", doubtsOf(4, [0], IN_TWO))).toEqual(["adopted"]);
});

test("R6: step 3: when a task is committed, the leader forgets the time of its unknown end", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0, 1]));
  leader.doubt("m/1", doubtsOf(2, [0, 1], { openRuns: Uint8Array.of(LastRunEnd.unknown, LastRunEnd.unknown) }));
  leader.report("m/1", commitOf(1));
  const { grants } = leader.core.leader!.state;
  expect([0, 1].map((offset) => grants.unknownSince(0, offset) !== undefined)).toEqual([false, true]);
  expect(grants.unknownEnds).toBe(1);
});

test("R6: step 4: a record is dropped when another with the same full id was executed; the table gets the hash of the dropped one", () => {
  const leader = executed();
  expect(leader.claim("m/1", claimOf(2, [1], PAY_7))).toEqual(["doubtful"]);
  expect(leader.doubt("m/1", doubtsOf(3, [1], PAY_7))).toEqual(["wait"]);
  leader.answer("m/1", "executed", { taskId: "pay-7" });
  expect(leader.doubt("m/1", doubtsOf(4, [1], PAY_7))).toEqual(["duplicate"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.alreadyDone, [1])] });
  const [hashHi, hashLo] = hashesOf([1], PAY_7.ids);
  expect(leader.entry(1)).toMatchObject({ phase: GrantPhase.alreadyDone, holder: "m/1", hashHi, hashLo });
});

test("R6: step 4: a record with an equal hash and another id is not dropped", () => {
  const leader = executed();
  leader.doubt("m/1", doubtsOf(2, [1], PAY_7));
  leader.answer("m/1", "executed", { taskId: "another id with that hash" });
  expect(leader.doubt("m/1", doubtsOf(3, [1], PAY_7))).toEqual(["granted"]);
});

test("R6: step 4: the node that executed a record is gone: another with its id waits until the new owner reports the id", () => {
  const leader = executed();
  leader.moveTo("n/1", 2);
  leader.detach("m/1");
  leader.tick(3_100);
  leader.setWritten();
  expect(leader.doubt("n/1", doubtsOf(2, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["wait"]);
  expect(leader.doubt("n/1", doubtsOf(3, [0], { ...IN_TWO, ...PAY_7 }))).toEqual(["executed"]);
  expect(leader.doubt("n/1", doubtsOf(4, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["duplicate"]);
});

test("R6: step 4: when the node that executed a record is gone, the leader asks the new owner for the record's id", () => {
  const leader = executed();
  leader.moveTo("n/1", 2);
  leader.detach("m/1");
  leader.tick(3_100);
  leader.setWritten();
  expect(leader.doubt("n/1", doubtsOf(2, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["wait"]);
  expect(leader.question("n/1")).toMatchObject([{ offset: 0, revoke: false }]);
  leader.answer("n/1", "recorded", { taskId: "pay-7" });
  expect(leader.doubt("n/1", doubtsOf(3, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["duplicate"]);
});

test("R6: step 4: a record waits while a node holds another with its id; after a rebalance that grant is revoked", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0], PAY_7));
  expect(leader.doubt("m/1", doubtsOf(2, [1], PAY_7))).toEqual(["wait"]);
  leader.answer("m/1", "pending", { taskId: "pay-7" });
  expect(leader.doubt("m/1", doubtsOf(3, [1], PAY_7))).toEqual(["wait"]);
  expect(leader.question("m/1")).toMatchObject([{ offset: 0, revoke: false }]);
  leader.moveTo("n/1", 2);
  expect(leader.doubt("n/1", doubtsOf(4, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["wait"]);
  expect(leader.question("m/1")).toMatchObject([{ offset: 0, revoke: true }]);
});

test("R6: step 4: a record with the same id and another payload is a conflict", () => {
  const leader = executed();
  const ask = (number: number, low: number) =>
    leader.doubt("m/1", doubtsOf(number, [1], { ...PAY_7, payloads: Uint32Array.of(1, low) }));
  ask(2, 3);
  leader.answer("m/1", "executed", { taskId: "pay-7", payloadHi: 1, payloadLo: 2 });
  expect(ask(3, 3)).toEqual(["conflict"]);
  const first = { partition: 0, offset: 0, atMs: 0, payloadHi: 1, payloadLo: 2 };
  expect(readFirstRun(leader.verdicts("m/1", 3)!.firsts, 0)).toEqual(first);
  expect(ask(4, 2)).toEqual(["duplicate"]);
  expect(readFirstRun(leader.verdicts("m/1", 4)!.firsts, 0)).toEqual(first);
});

/**
 * Record 1 was parked as a conflict with record 0. Its entry is still in the table, and the window has no row of the
 * id.
 */
function conflictOutlivesFirstRecord(): OneLeader {
  const leader = executed();
  const other = { ...PAY_7, payloads: Uint32Array.of(1, 3) };
  leader.doubt("m/1", doubtsOf(2, [1], other));
  leader.answer("m/1", "executed", { taskId: "pay-7", payloadHi: 1, payloadLo: 2 });
  expect(leader.doubt("m/1", doubtsOf(3, [1], other))).toEqual(["conflict"]);
  leader.report("m/1", commitOf(1));
  expect(leader.entry(0)).toBeNull();
  return leader;
}

test.each([2, 3, 4])("J9: a record that was parked as a conflict puts no other in doubt (payload %i)", (payload) => {
  const leader = conflictOutlivesFirstRecord();
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.parked, [1])] });
  const third = { ...PAY_7, payloads: Uint32Array.of(1, payload) };
  expect(leader.doubt("m/1", doubtsOf(4, [2], third))).toEqual(["granted"]);
});

test("J9: a conflict that was granted after all, and was parked after its run, puts other records in doubt", () => {
  const leader = conflictOutlivesFirstRecord();
  const other = { ...PAY_7, payloads: Uint32Array.of(1, 3) };
  expect(leader.doubt("m/1", doubtsOf(4, [1], other))).toEqual(["granted"]);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.parked, [1])] });
  expect(leader.doubt("m/1", doubtsOf(5, [2], other))).toEqual(["adopted"]);
});

test("R6: step 5: a task that only the filter knows is asked about once more, and is then new", () => {
  const leader = voting();
  const { ids } = leader.core.replica;
  ids.testAndAddGrant(...hashOf("k:0"));
  ids.testAndAddGrant(...hashOf("t:pay-7"));
  expect(leader.claim("m/1", claimOf(1, [0, 1], { ids: [null, "pay-7"] }))).toEqual(["granted", "doubtful"]);
  expect(leader.doubt("m/1", doubtsOf(2, [1], PAY_7))).toEqual(["granted"]);
});

test("J5: a task with an id that was given back is asked about with its full id: another record may have run since", () => {
  const leader = moved(["pay-7"]);
  leader.doubt("n/1", doubtsOf(2, [0], { ...IN_TWO, ...PAY_7 }));
  leader.answer("m/1", "refused");
  expect(leader.claim("n/1", claimOf(3, [0], { ...IN_TWO, ...PAY_7 }))).toEqual(["doubtful"]);
  expect(leader.doubt("n/1", doubtsOf(4, [1], { ...IN_TWO, ...PAY_7 }))).toEqual(["granted"]);
  expect(leader.doubt("n/1", doubtsOf(5, [0], { ...IN_TWO, ...PAY_7 }))).toEqual(["wait"]);
  leader.report("n/1", { finished: [outcomeBatchOf(GrantPhase.executed, [1])] });
  expect(leader.doubt("n/1", doubtsOf(6, [0], { ...IN_TWO, ...PAY_7 }))).toEqual(["duplicate"]);
});

test("R6: a dirty entry that is given back stays dirty, and keeps its counts, until the task is final", () => {
  const leader = voting();
  leader.claim("m/1", claimOf(1, [0]));
  leader.doubt("m/1", doubtsOf(2, [0], ENDED_UNKNOWN));
  leader.tick(SETTLE_MS);
  leader.doubt("m/1", doubtsOf(3, [0], ENDED_UNKNOWN));
  leader.moveTo("n/1", 2);
  leader.doubt("n/1", doubtsOf(4, [0], IN_TWO));
  leader.answer("m/1", "refused", { attempts: 2 });
  expect(leader.entry(0)).toMatchObject({ holder: "", dirty: true, unknownRuns: 1, attempts: 2 });
  expect(leader.doubt("n/1", doubtsOf(5, [0], IN_TWO))).toEqual(["adopted"]);
  leader.report("n/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  expect(leader.entry(0)).toMatchObject({ phase: GrantPhase.executed, dirty: false });
});

test("R6: a grant is not sent if its entry has changed since", () => {
  const leader = voting();
  leader.report("m/1", { claims: [claimOf(1, [0, 1])] });
  leader.report("n/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  leader.acknowledgeAll();
  expect(leader.verdictNames("m/1", 1)).toEqual(["doubtful", "granted"]);
  expect([...leader.verdicts("m/1", 1)!.grantNumbers]).toEqual([leader.entry(1)!.grantNumber]);
});

test("R6: a grant becomes a doubt when the filter of another member knew the task", () => {
  const leader = voting();
  leader.report("m/1", { claims: [claimOf(1, [0, 1], TWO_IDS)] });
  const { delta } = leader.messagesTo("n/1", "delta").at(-1)!;
  leader.acknowledge("m/1");
  leader.acknowledge("n/1", { seen: [{ seq: delta.seq, batch: 0, index: 1 }] });
  leader.acknowledgeAll();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted", "doubtful"]);
  expect(leader.entry(1)).toMatchObject({ holder: "", dirty: false });
  expect(leader.core.ctx.counters.unexpectedSeen).toBe(1);
});

test("R6: a member looks up each new task in its own filter, once", () => {
  const member = new OneMember();
  const { replica } = member.core;
  replica.appliedEpoch = 1;
  replica.ids.testAndAddGrant(...hashOf("t:pay-8"));
  const leader = voting();
  leader.report("m/1", { claims: [claimOf(1, [0, 1], TWO_IDS)] });
  const { delta } = leader.messagesTo("n/1", "delta").at(-1)!;
  for (let times = 0; times < 2; times++)
    member.say({ kind: "delta", epoch: 1, delta: { ...delta, epoch: 1, seq: 1 } });
  member.tick(500);
  expect(member.reports.flatMap((report) => report.seen)).toEqual([{ seq: 1, batch: 0, index: 1 }]);
});
