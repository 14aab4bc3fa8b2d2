import { expect, test } from "bun:test";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { OTHER_CELLS, GrantPhase } from "../../src/core/protocol/messages.ts";
import { IN_TWO, OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { granted, OneMember } from "./one-member.ts";
import { claimOf, commitOf, doubtsOf, outcomeBatchOf, partitionReportOf, runningCell, watermarkOf } from "./support.ts";

function infoOf(leader: OneLeader, name: string) {
  return leader.messagesTo(name, "partitions").at(-1)?.partitions[0];
}

test("R7: a new partition begins at the group's position; its owner hears of this position when all members know it", () => {
  const leader = new OneLeader().activate("m/1", "n/1");
  leader.report("m/1", { partitions: [partitionReportOf({ position: 40 })] });
  expect(infoOf(leader, "m/1")).toBeUndefined();
  leader.acknowledgeAll();
  expect(infoOf(leader, "m/1")).toMatchObject({ from: 40, watermark: 40, stop: "" });
  leader.anchor("m/1", partitionReportOf({ position: 40 }));
  leader.watermarksWritten();
  expect(leader.claim("m/1", claimOf(1, [39, 40]))).toEqual(["refused", "granted"]);
});

test("R7: another program's commits are taken over only if an operator asks for it; another cell's never are", () => {
  const takenOver = (startAt: "earliest" | "committed", from: number) => {
    const leader = new OneLeader({ topic: { startAt } }).activate("m/1");
    leader.report("m/1", { partitions: [partitionReportOf({ position: 40, hadCommit: true, from })] });
    leader.acknowledgeAll();
    return infoOf(leader, "m/1")!;
  };
  expect(takenOver("earliest", -1).stop).toContain("takeover refused");
  expect(takenOver("committed", -1)).toMatchObject({ from: 40, stop: "" });
  expect(takenOver("committed", OTHER_CELLS).stop).toStartWith(
    "takeover refused: committed offset 40 is another cell's",
  );
});

test("R7: another tool moved the offset ahead: when no node holds a task of the partition any more, it begins again there", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0, 60]));
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [60])] });
  const told = leader.messagesTo("n/1", "partitions").length;
  leader.own("n/1", { ...IN_TWO, position: 50, hadCommit: true });
  expect(leader.messagesTo("n/1", "partitions")).toHaveLength(told);
  expect(leader.last("alarm").code).toBe("foreign-commit");
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.executed, [0])] });
  leader.acknowledgeAll();
  expect(infoOf(leader, "n/1")).toMatchObject({ from: 50, watermark: 50, stop: "" });
  expect(leader.last("alarm").message).toContain("50 offsets were skipped");
  expect(leader.entry(60)).toMatchObject({ phase: GrantPhase.executed, holder: "m/1" });
  expect(leader.claim("n/1", claimOf(2, [60], IN_TWO))).toEqual(["doubtful"]);
});

/** Asks about a redriven or requeued record whose original is at `original`. */
function askAboutRequeuedRecord(leader: OneLeader, number: number, original: number): string {
  const copy = { ...IN_TWO, ids: [`tasks@topic:0:${original}`], originals: Float64Array.of(0, original) };
  return leader.doubt("n/1", doubtsOf(number, [60 + original], copy))[0]!;
}

test("R7: another tool skips a record that may have run: its requeued record is in doubt, and others are not", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0, 1, 2, 3]));
  leader.report("m/1", {
    finished: [
      outcomeBatchOf(GrantPhase.executed, [1]),
      outcomeBatchOf(GrantPhase.dead, [2]),
      outcomeBatchOf(GrantPhase.recorded, [3]),
    ],
  });
  leader.own("n/1", { ...IN_TWO, position: 50, hadCommit: true });
  leader.detach("m/1");
  leader.pass(QUARANTINE_MS + SETTLE_MS + 1_000, "n/1");
  expect(infoOf(leader, "n/1")).toMatchObject({ from: 50 });
  const verdicts = [0, 1, 2, 3, 4].map((original) => askAboutRequeuedRecord(leader, 1 + original, original));
  expect(verdicts).toEqual(["adopted", "adopted", "granted", "granted", "granted"]);
});

test("R7: another tool skips a suspect while all nodes are down: its requeued record waits for the quarantine, in doubt", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 8 }] };
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], watermarks, topic: { partitions: 1, laterPartitions: 0 } });
  leader.activate("n/1").own("n/1", { ...IN_TWO, position: 9, hadCommit: true, logEnd: 9 });
  leader.pass(250);
  expect(infoOf(leader, "n/1")).toMatchObject({ from: 9 });
  expect([askAboutRequeuedRecord(leader, 1, 7), askAboutRequeuedRecord(leader, 2, 8)]).toEqual(["granted", "wait"]);
  leader.pass(QUARANTINE_MS + SETTLE_MS + 1_000);
  expect(askAboutRequeuedRecord(leader, 3, 8)).toBe("adopted");
});

test("R7: a position below `from` stops the partition with an alarm", () => {
  const leader = new OneLeader().activate("m/1").own("m/1", { position: 40 });
  leader.own("m/1", { position: 39, generation: 2, hadCommit: true, ours: true, from: 40 });
  const { stop } = infoOf(leader, "m/1")!;
  expect(stop).toContain("start a new dedup epoch");
  const member = new OneMember().own({ info: { stop }, anchor: false });
  expect(member.last("alarm").code).toBe("position-below-from");
  member.deliver(0, 1);
  expect(member.partition.held).toBe(0);
});

test("R7: if the group's offsets are lost, a cell that began after the start of the log goes on from the watermark", () => {
  const leader = new OneLeader().activate("m/1").own("m/1", { position: 40 });
  leader.own("m/1", { position: 0, generation: 2, hadCommit: false });
  expect(infoOf(leader, "m/1")).toMatchObject({ from: 40, watermark: 40, stop: "" });
  const member = new OneMember().own({ info: { from: 40, watermark: 40 }, anchor: false });
  expect(member.partition.fetchPosition).toBe(40);
  expect(member.last("seek")).toMatchObject({ position: 40 });
});

test("R7: a new owner's position raises the watermark only if this cell committed it, with the same `from`", () => {
  const raised = (report: Parameters<typeof partitionReportOf>[0]) => {
    const leader = new OneLeader().activate("m/1", "n/1").own("m/1", { position: 10 });
    leader.claim("m/1", claimOf(1, [10]));
    leader.own("n/1", { ...IN_TWO, position: 30, hadCommit: true, ...report });
    return leader.core.replica.table.partition(0).watermark;
  };
  expect(raised({ ours: true, from: 10 })).toBe(30);
  expect(raised({ ours: true, from: 9 })).toBe(10);
  expect(raised({ ours: false })).toBe(10);
});

test("R7: the watermark never falls", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  for (const position of [9, 4]) leader.acknowledge("m/1", commitOf(position));
  leader.tick(200);
  leader.acknowledgeAll();
  expect(leader.core.replica.table.partition(0).watermark).toBe(9);
  expect(leader.messagesTo("n/1", "watermarks").flatMap(({ rows }) => rows)).toEqual([watermarkOf(9)]);
});

test("R7: records that are delivered again below the watermark are dropped, and none above it", () => {
  const member = new OneMember().own({ info: { watermark: 3 } }).deliver(0, 6, [], { claim: false });
  const states = [0, 2, 3, 5].map((offset) => member.stateOf(offset));
  expect(states).toEqual([LocalTaskState.recorded, LocalTaskState.recorded, LocalTaskState.held, LocalTaskState.held]);
  member.claim();
  expect(member.claimed).toEqual([3, 4, 5]);
  expect(member.all("commit").flatMap(({ commits }) => commits.map(({ position }) => position))).not.toContain(6);
  expect(member.partition.committable).toBe(3);
});

test("R7: nothing runs again when the group's offset goes back", () => {
  const cell = runningCell();
  cell.produceMany(0, 100);
  cell.drain();
  cell.advance(4_000);
  const before = cell.metadata[0];
  cell.rebalance();
  // The last commit takes back the pre-reservation, and would undo the change.
  cell.until("the last commit", () => cell.metadata[0] !== before);
  cell.committed[0] = 20;
  cell.produceMany(0, 30);
  cell.advance(500);
  cell.drain();
  cell.verifyOnce();
  expect(cell.settled()["committed"]).toBe(80);
  expect(cell.runs).toHaveLength(130);
  expect(cell.checks).toEqual([]);
});

test("R7: a granted task does not start when a former owner's commit has raised the watermark above it", () => {
  const member = granted(3, { settings: { concurrency: 1 } });
  member.commitAll();
  expect([member.started, member.stateOf(1)]).toEqual([[0], LocalTaskState.granted]);
  member.raise(2);
  member.end(0, "success");
  member.commitAll();
  expect(member.started).toEqual([0, 2]);
  expect(member.stateOf(1)).not.toBe(LocalTaskState.granted);
});

test("R7: if the offset is set to the start of the log, the alarm says that no replay can run what it skips", () => {
  const leader = new OneLeader().activate("m/1").own("m/1");
  leader.own("m/1", { ...IN_TWO, position: 30, logStart: 30, hadCommit: true });
  leader.acknowledgeAll();
  expect(leader.last("alarm")).toMatchObject({ code: "foreign-commit", message: expect.stringContaining("no replay") });
});
