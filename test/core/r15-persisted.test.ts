/**
 * A partition without a record at the coordinator counts as new. So the leader writes the record before it grants the
 * partition's first task.
 */
import { expect, test } from "bun:test";
import { RECREATED_OFFSET_STEP } from "../../src/core/protocol/identity.ts";
import { OneLeader } from "./one-leader.ts";
import { claimOf, doubtsOf, partitionReportOf, runningCell } from "./support.ts";

const REPORT = partitionReportOf();

function begun(): OneLeader {
  const leader = new OneLeader().activate("m/1", "n/1");
  leader.report("m/1", { partitions: [REPORT] });
  leader.acknowledgeAll();
  return leader;
}

test("R15: the leader records a partition after its first commit; verdicts about it wait for that write", () => {
  const leader = begun();
  const writes = leader.all("write-watermarks").length;
  leader.tick(100);
  expect(leader.all("write-watermarks")).toHaveLength(writes);
  leader.anchor("m/1", REPORT);
  expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
  expect(leader.last("write-watermarks")).toMatchObject({ partitions: [{ partitionId: 0, from: 0, watermark: 0 }] });
  expect(leader.claim("m/1", claimOf(1, [0, 1]))).toEqual([]);
  expect(leader.doubt("m/1", doubtsOf(2, [2]))).toEqual([]);
  expect(leader.entry(1)).toMatchObject({ holder: "m/1" });
  leader.watermarksWritten();
  expect([...leader.verdictNames("m/1", 1), ...leader.verdictNames("m/1", 2)]).toEqual([
    "granted",
    "granted",
    "granted",
  ]);
  expect(leader.claim("m/1", claimOf(3, [3]))).toEqual(["granted"]);
  leader.tick(1_000);
  expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
});

test("R15: a partition that is not recorded yet does not hold up the others", () => {
  const leader = begun();
  leader.anchor("m/1", REPORT);
  expect(leader.claim("m/1", claimOf(1, [0]))).toEqual([]);
  leader.report("n/1", { partitions: [{ ...REPORT, partitionId: 1 }] });
  leader.acknowledgeAll();
  leader.anchor("n/1", { ...REPORT, partitionId: 1 });
  leader.watermarksWritten();
  leader.acknowledgeAll();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted"]);
  expect(leader.claim("n/1", claimOf(2, [7], { partitionId: 1 }))).toEqual([]);
  expect(leader.last("write-watermarks").partitions.map(({ partitionId }) => partitionId)).toEqual([0, 1]);
  leader.watermarksWritten();
  expect(leader.verdictNames("n/1", 2)).toEqual(["granted"]);
});

test("R15: when the write of the record ends unknown it is repeated, and verdicts wait for it", () => {
  const leader = begun();
  leader.anchor("m/1", REPORT);
  const writes = leader.all("write-watermarks").length;
  leader.claim("m/1", claimOf(1, [0]));
  leader.watermarksWritten("unknown");
  expect(leader.verdictNames("m/1", 1)).toEqual([]);
  expect(leader.all("write-watermarks")).toHaveLength(writes);
  leader.tick(250);
  expect(leader.all("write-watermarks")).toHaveLength(writes + 1);
  leader.watermarksWritten();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted"]);
});

test("R15: the next leader records a partition that its members know and the coordinator does not", () => {
  const leader = new OneLeader({ inSync: ["m/1"] }).takeOver("m/1");
  leader.report("m/1", { partitions: [{ ...REPORT, ours: true, hadCommit: true, from: 0 }] });
  leader.acknowledgeAll();
  expect(leader.claim("m/1", claimOf(1, [0]))).toEqual([]);
  leader.watermarksWritten();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted"]);
});

test("R15: a verdict that waited for the record is not sent to a node that has reconnected since", () => {
  const leader = begun();
  leader.anchor("m/1", REPORT);
  leader.claim("m/1", claimOf(1, [0]));
  const { epoch } = leader;
  leader.attach("m/1", { epoch, appliedEpoch: epoch, appliedSeq: leader.leader.state.replication.seq });
  leader.acknowledgeAll();
  leader.watermarksWritten();
  leader.acknowledgeAll();
  expect(leader.sent("verdicts")).toEqual([]);
});

test("R15: a recorded partition without a commit is suspect up to the log's end, and raises an alarm", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] };
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], watermarks }).activate("m/1").own("m/1", { logEnd: 6 });
  expect(leader.last("alarm")).toMatchObject({ code: "offsets-lost", partitionId: 0 });
  expect(leader.claim("m/1", claimOf(1, [0, 5, 6]))).toEqual(["doubtful", "doubtful", "granted"]);
});

test("R15: a topic that was created again has lost no commit until one of its tasks is granted", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 5 }] };
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], watermarks }).activate("m/1");
  const start = RECREATED_OFFSET_STEP;
  const report = { ...REPORT, position: start, logStart: start, logEnd: start };
  const reportWithoutCommit = (): string[] => {
    leader.report("m/1", { partitions: [report] });
    leader.tick(100);
    leader.acknowledgeAll();
    return leader.all("alarm").map(({ code }) => code);
  };
  expect(reportWithoutCommit()).not.toContain("offsets-lost");
  expect(reportWithoutCommit()).not.toContain("offsets-lost");
  expect(leader.claim("m/1", claimOf(1, [start]))).toEqual(["granted"]);
  expect(reportWithoutCommit()).toContain("offsets-lost");
});

test("R15: tasks are checked after the group's offsets and then all nodes were lost, also in a cell's first seconds", () => {
  const cell = runningCell({ partitions: 2, nodes: ["a", "b"] });
  cell.produceMany(0, 5);
  cell.drain();
  expect(cell.runs).toHaveLength(5);
  for (const partition of [0, 1]) cell.committed[partition] = null;
  for (const name of ["a", "b"]) cell.crash(name);
  for (const name of ["c", "d"]) cell.start(name);
  cell.produceMany(0, 2);
  cell.drain();
  cell.verifyOnce();
  expect(cell.runs).toHaveLength(7);
  expect(cell.checks).toHaveLength(7);
});

test("R15: no task runs again if the offsets are lost, and all nodes die right after a new owner's first commit", () => {
  // With one slot, a commit does not reserve all finished tasks as the next ones to start.
  const settings = { concurrency: 1, watermarkPersistMs: 600_000 };
  const cell = runningCell({ partitions: 1, nodes: ["a", "b"], settings });
  const leader = cell.activeLeader()!.name;
  cell.move(0, leader);
  cell.produceMany(0, 5);
  cell.drain();
  cell.committed[0] = null;
  // The new owner fetches before the leader answers its partition report.
  const { latencyMs } = cell;
  cell.latencyMs = (from, to, message) => (message.kind === "partitions" ? 100 : latencyMs(from, to, message));
  cell.move(0, leader === "a" ? "b" : "a");
  cell.until("the new owner has committed", () => cell.committed[0] !== null);
  for (const name of ["a", "b"]) cell.crash(name);
  for (const name of ["c", "d"]) cell.start(name);
  cell.produce(0);
  cell.drain();
  cell.verifyOnce();
  expect(cell.runs).toHaveLength(6);
});

test("R15: a cell that dies before its first commit has recorded no partition, and starts as a new one", () => {
  const settings = { watermarkPersistMs: 100 };
  const cell = runningCell({ partitions: 1, nodes: ["a", "b"], hasCheck: false, onUnknown: "drop", settings });
  cell.commitOutcome = () => "lost";
  cell.produceMany(0, 5);
  cell.advance(200);
  for (const name of ["a", "b"]) cell.crash(name);
  cell.commitOutcome = () => "committed";
  for (const name of ["c", "d"]) cell.start(name);
  cell.drain();
  expect(cell.watermarks.partitions).toHaveLength(1);
  expect(cell.runs).toHaveLength(5);
  expect(cell.checks).toEqual([]);
});
