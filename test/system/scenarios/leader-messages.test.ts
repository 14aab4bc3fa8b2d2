/** Messages reach a leader in an unusual order. The test sends the members' messages. */
import { expect, test } from "bun:test";
import { NO_ROWS } from "../../../src/core/protocol/rows.ts";
import { GrantPhase } from "../../../src/core/protocol/messages.ts";
import { LIMITS } from "../../../src/core/protocol/settings.ts";
import { OneLeader } from "../../core/one-leader.ts";
import { claimOf, doubtsOf, outcomeBatchOf } from "../../core/support.ts";

test("R3: a member of the set missed too many changes: it gets the state again, and may then claim", () => {
  const leader = new OneLeader({ settings: { deltaLogMax: 2 } }).activate("A/1", "B/1");
  leader.own("A/1");
  leader.own("B/1", { partitionId: 1 });
  leader.claim("B/1", claimOf(1, [0], { partitionId: 1 }));
  const { seq } = leader.leader.state.replication;
  leader.detach("A/1");
  for (let n = 1; n < 6; n++) leader.report("B/1", { claims: [claimOf(1 + n, [n], { partitionId: 1 })] });
  leader.attach("A/1", { appliedEpoch: leader.epoch, appliedSeq: seq });
  expect(leader.messagesTo("A/1", "state-chunk").at(0)).toMatchObject({ first: true, replace: false });
  expect(leader.messagesTo("A/1", "admitted")).toHaveLength(0);
  leader.acknowledge("A/1");
  expect(leader.messagesTo("A/1", "admitted")).toHaveLength(1);
  leader.own("A/1");
  expect(leader.claim("A/1", claimOf(2, [50]))).toEqual(["granted"]);
});

test("R3: an evicted member returns with all of the leader's state: it gets no state, and joins the set", () => {
  const leader = new OneLeader().activate("A/1", "B/1");
  leader.own("A/1");
  leader.detach("A/1");
  leader.acknowledgeAll();
  for (let i = 0; i < 8; i++) {
    leader.tick(500);
    leader.acknowledge("B/1");
  }
  leader.setWritten();
  expect(leader.leader.state.inSync.members).not.toContain("A/1");
  const before = leader.all("write-in-sync").length;
  leader.attach("A/1", { appliedEpoch: leader.epoch, appliedSeq: leader.leader.state.replication.seq });
  expect(leader.messagesTo("A/1", "welcome").at(-1)).toMatchObject({ member: false });
  expect(leader.messagesTo("A/1", "state-chunk")).toEqual([]);
  leader.acknowledge("A/1");
  leader.tick();
  expect(leader.all("write-in-sync").length).toBe(before + 1);
  leader.setWritten();
  expect(leader.messagesTo("A/1", "admitted")).toHaveLength(1);
});

test("R4: another member of the last set answers while a leader activates: the entries that it adds are sent to all members", () => {
  const leader = new OneLeader({ inSync: ["m/1", "n/1"] });
  leader.members("m/1");
  leader.attach("m/1", { appliedEpoch: 4, appliedSeq: 3 });
  leader.tick();
  leader.sendState("m/1", { entries: [[0, GrantPhase.executed, "z/1"]] });
  leader.tick();
  leader.acknowledge("m/1");
  leader.tick();
  expect(leader.last("write-in-sync").incarnations).toEqual(["L/1", "m/1"]);
  leader.members("m/1", "n/1");
  leader.attach("n/1", { appliedEpoch: 4, appliedSeq: 3 });
  leader.setWritten("unknown");
  leader.step({ type: "in-sync-read", epoch: leader.epoch, inSync: { incarnations: ["m/1", "n/1"], version: 1 } });
  const before = leader.messagesTo("m/1", "state-chunk").length;
  leader.sendState("n/1", { entries: [[1, GrantPhase.granted, "z/1"]] });
  leader.tick();
  const again = leader.messagesTo("m/1", "state-chunk").slice(before);
  expect(again.flatMap(({ rows }) => rows.flatMap(({ offsets }) => [...offsets]))).toEqual([0, 1]);
  leader.report("m/1", { appliedEpoch: leader.epoch, appliedSeq: 0 });
  leader.acknowledge("n/1");
  leader.tick();
  expect(leader.all("write-in-sync")).toHaveLength(1);
  leader.acknowledge("m/1");
  leader.tick();
  leader.setWritten();
  expect(leader.leader.state.active).toBe(true);
  leader.own("m/1");
  expect(leader.claim("m/1", claimOf(1, [5]))).toEqual(["granted"]);
});

test("R4: a node falls silent while a leader activates, and its link stays open: the leader goes on without it", () => {
  const leader = new OneLeader({ inSync: ["m/1"] });
  leader.members("m/1", "n/1");
  leader.attach("m/1", { appliedEpoch: 4, appliedSeq: 3 });
  leader.attach("n/1");
  leader.tick();
  leader.sendState("m/1");
  leader.tick();
  for (let i = 0; i < 7; i++) {
    leader.acknowledge("m/1");
    leader.tick(500);
  }
  expect(leader.last("write-in-sync").incarnations).toEqual(["L/1", "m/1"]);
});

test("R6: a node gives a grant back and no longer knows its task id: a duplicate of the task is granted", () => {
  const leader = new OneLeader().activate("A/1", "B/1");
  leader.own("A/1");
  expect(leader.claim("A/1", claimOf(1, [0], { ids: ["t"] }))).toEqual(["granted"]);
  leader.own("B/1", { generation: 2 });
  const duplicate = { ids: ["t"], generation: 2 };
  expect(leader.doubt("B/1", doubtsOf(1, [7], duplicate))).toEqual(["wait"]);
  expect(leader.question("A/1")).toMatchObject([{ offset: 0, revoke: true }]);
  leader.answer("A/1", "refused", { idKnown: false });
  leader.acknowledgeAll();
  expect(leader.doubt("B/1", doubtsOf(2, [7], duplicate))).toEqual(["granted"]);
});

test("R6: a node outside the in-sync set knows the id of a task that runs: the grant stays", () => {
  const limits = { ...LIMITS, inflightBytesMax: 4_000 }; // so small that the leader soon holds back deltas for C and D
  const leader = new OneLeader({ settings: { limits } }).activate("A/1", "B/1");
  leader.own("A/1");
  for (const name of ["C/1", "D/1"]) leader.attach(name);
  const taken = Infinity;
  for (let i = 0; i < 50; i++) leader.report("A/1", { claims: [claimOf(1 + i, [i], { ids: [`t${i}`] })], taken });
  for (const name of ["A/1", "B/1"]) leader.acknowledge(name, { taken });
  expect(leader.verdictNames("A/1", 50)).toEqual(["granted"]);
  const { seq } = leader.leader.state.replication;
  leader.report("C/1", { seen: [{ seq, batch: 0, index: 0 }] });
  expect(leader.entry(49)).toMatchObject({ holder: "A/1" });
});

test("J5: the leader reads more rows of the journal again than it keeps: it still finds the task that was asked for", () => {
  const filter = {
    remember: 200_000,
    generations: 5,
    capacityPerGeneration: 100_000,
    falsePositiveRate: 1e-3,
    seed: 7,
  };
  const leader = new OneLeader({ settings: { filter } }).activate("A/1", "B/1");
  leader.own("A/1");
  for (const name of ["old", "newer", "newest"]) {
    const offsets = Array.from({ length: 40_000 }, (_, i) => i);
    const ids = offsets.map((i) => `${name}-${i}`);
    leader.recorded(offsets, ids);
  }
  expect(leader.doubt("A/1", doubtsOf(1, [50_000], { ids: ["old-7"] }))).toEqual(["wait"]);
  expect(leader.doubt("A/1", doubtsOf(2, [50_000], { ids: ["old-7"] }))).toEqual(["duplicate"]);
});

test("R7: the former owner's last commit raises the watermark: a lower commit of another tool does not lower it again", () => {
  const leader = new OneLeader().activate("A/1", "B/1");
  leader.own("A/1");
  expect(leader.claim("A/1", claimOf(1, [0, 1]))).toEqual(["granted", "granted"]);
  leader.own("B/1", { generation: 2, position: 100, hadCommit: true, logEnd: 1_000 });
  leader.report("A/1", {
    finished: [outcomeBatchOf(GrantPhase.executed, [0, 1, 130])],
    commits: [{ partitionId: 0, ownership: 1, generation: 1, position: 120, logEpoch: 0, journal: NO_ROWS }],
  });
  leader.acknowledgeAll();
  leader.tick(20);
  expect(leader.leader.state.replica.table.partition(0).watermark).toBe(120);
  expect(leader.entry(130)?.phase).toBe(GrantPhase.executed);
  leader.acknowledgeAll();
  expect(leader.messagesTo("B/1", "partitions").at(-1)?.partitions[0]?.watermark).toBe(120);
});

test("R12: two runs of a task end unknown, and the first wait was cut short by a proven death: the second wait has its full length", () => {
  const leader = new OneLeader().activate("A/1", "B/1");
  leader.own("A/1");
  leader.claim("A/1", claimOf(1, [0]));
  expect(leader.doubt("A/1", doubtsOf(2, [0], { openRuns: Uint8Array.of(1) }))).toEqual(["wait"]);
  leader.detach("A/1");
  leader.step({ type: "death-proven", incarnation: "A/1" });
  leader.now += 2_000;
  leader.acknowledgeAll();
  leader.tick(1_000);
  leader.setWritten();
  leader.own("B/1", { generation: 2 });
  const page = { generation: 2 };
  expect(leader.doubt("B/1", doubtsOf(1, [0], page))).toEqual(["adopted"]);
  leader.tick(1_000);
  const unknown = { ...page, openRuns: Uint8Array.of(1) };
  expect(leader.doubt("B/1", doubtsOf(2, [0], unknown))).toEqual(["wait"]);
  leader.now += 1_999;
  expect(leader.doubt("B/1", doubtsOf(3, [0], unknown))).toEqual(["wait"]);
  leader.now += 1;
  expect(leader.doubt("B/1", doubtsOf(4, [0], unknown))).toEqual(["adopted"]);
});

test("R15: the table has no room for all tasks in doubt: the rest gets entries when the watermark comes near", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 50 }] };
  const leader = new OneLeader({ inSync: ["X/1"], watermarks }).activate("A/1", "B/1");
  leader.own("A/1", { position: 50, hadCommit: true, logEnd: 200_000 });
  leader.report("A/1", {
    commits: [{ partitionId: 0, ownership: 1, generation: 1, position: 100_000, logEpoch: 0, journal: NO_ROWS }],
  });
  leader.acknowledgeAll();
  expect(leader.claim("A/1", claimOf(1, [100_000, 100_001]))).toEqual(["doubtful", "doubtful"]);
  expect(leader.doubt("A/1", doubtsOf(2, [100_000]))).toEqual(["wait"]);
  leader.now += 60_000;
  leader.acknowledgeAll();
  expect(leader.doubt("A/1", doubtsOf(3, [100_000]))).toEqual(["adopted"]);
  expect(leader.entry(100_000)?.dirty).toBe(true);
});

test("R22: a node that drains has reported its last results: it may leave when all members know them", () => {
  const leader = new OneLeader().activate("A/1", "B/1", "C/1");
  leader.own("A/1");
  leader.claim("A/1", claimOf(1, [0, 1]));
  leader.own("B/1", { generation: 2 });
  const draining = { draining: true, runsNothing: true };
  const { seq } = leader.leader.state.replication;
  const finished = [outcomeBatchOf(GrantPhase.executed, [0, 1])];
  leader.report("A/1", { appliedEpoch: leader.epoch, appliedSeq: seq, finished, ...draining });
  leader.tick(20);
  expect(leader.writeOutstanding).toBe(false);
  leader.acknowledge("A/1", draining);
  leader.acknowledge("B/1");
  leader.tick(20);
  expect(leader.writeOutstanding).toBe(false);
  leader.acknowledge("C/1");
  leader.tick(20);
  leader.tick(20);
  expect(leader.last("write-in-sync").incarnations).not.toContain("A/1");
  leader.setWritten();
  expect(leader.messagesTo("A/1", "refused").at(-1)?.reason).toBe("drained");
});
