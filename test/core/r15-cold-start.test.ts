import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  bitAt,
  bitsEnd,
  BITMAP_BYTES_MAX,
  type FullCommitMetadata,
  formatMetadata,
  RESERVED_RANGES_MAX,
  METADATA_BYTES_MAX,
  BITMAP_OFFSETS_MAX,
  parseMetadata,
} from "../../src/core/member/partition/metadata.ts";
import { NO_ROWS } from "../../src/core/protocol/rows.ts";
import { LocalTaskState } from "../../src/core/member/partition/task-life.ts";
import { DIRTY_FLAG, FREE_FLAG, GrantPhase, type StateChunkMessage } from "../../src/core/protocol/messages.ts";
import { Cell } from "../support/cell.ts";
import { OneLeader, QUARANTINE_MS, SETTLE_MS } from "./one-leader.ts";
import { granted, metadataOf, OneMember, syncChunk } from "./one-member.ts";
import {
  claimOf,
  commitOf,
  doubtsOf,
  outcomeBatchOf,
  hashesOf,
  listOf,
  partitionReportOf,
  runningCell,
} from "./support.ts";
import { putEntry } from "../support/entries.ts";

const SUSPECT = GrantPhase.executing | FREE_FLAG | DIRTY_FLAG;
const ONE_PARTITION = { topic: { partitions: 1 } };

test("R15: a node claims nothing before its anchor is committed and its leader has answered the partition report", () => {
  const member = new OneMember().own({ anchor: false }).deliver(0, 10, [], { claim: false });
  member.tick(500);
  expect(member.claimed).toEqual([]);
  member.commitDone();
  member.tick(5);
  expect(member.claimed).toHaveLength(10);
  member.followNext();
  member.deliver(10, 10);
  expect(member.partitionReports).toHaveLength(2);
  member.tick(600);
  expect(member.claimed).toHaveLength(10);
  member.inform();
  member.tick(600);
  expect(new Set(member.claimed).size).toBe(20);
});

test("R15: a commit that only shows who owns the partition is no anchor, and reserves the same tasks as before", () => {
  const member = new OneMember();
  member.assign({ committed: 0, metadata: metadataOf({ position: 0, mayRun: [7, 9] }), logEnd: 50 });
  member.deliver(0, 10, [], { claim: false });
  member.followNext();
  member.tick();
  expect(member.lastCommit).toMatchObject({ from: 0, mayRun: [7, 9] });
  member.commitDone("unknown");
  member.acknowledge(); // with a lease, the node could start tasks
  member.tick(100);
  expect(member.all("commit")).toHaveLength(2);
  expect(member.lastCommit).toMatchObject({ from: 0, mayRun: [7, 9] });
  member.commitDone();
  member.tick(600);
  member.inform();
  member.tick(600);
  expect(member.claimed).toEqual([]);
  member.commitDone();
  member.tick(600);
  expect(member.claimed).toHaveLength(10);
});

test("R15: a node reports its partition to a new leader only after a commit has shown that the node still owns it", () => {
  const member = granted(1);
  member.end(0, "success");
  member.tick(200);
  member.followNext();
  member.commitDone();
  member.tick(500);
  expect(member.partitionReports).toHaveLength(1);
  member.commitDone();
  member.tick(500);
  expect(member.partitionReports).toHaveLength(2);
});

function rangesAbove(position: number, steps: readonly number[]): number[] {
  let at = position;
  return steps.map((step) => (at += step));
}

const LONGEST: FullCommitMetadata = {
  position: 0,
  readTo: 20_000,
  dedupEpoch: Number.MAX_SAFE_INTEGER,
  topicGeneration: Number.MAX_SAFE_INTEGER,
  clusterUuid: "01234567-89ab-cdef-0123-456789abcdef",
  epoch: Number.MAX_SAFE_INTEGER,
  from: Number.MAX_SAFE_INTEGER,
  logEpoch: 2 ** 31 - 1,
  journal: { end: Number.MAX_SAFE_INTEGER, atMs: Number.MAX_SAFE_INTEGER },
  mayRun: [],
  attempts: [],
  finals: new Uint8Array(0),
};

test("R15: a commit's metadata is read as it was written", async () => {
  const counter = fc.nat(Number.MAX_SAFE_INTEGER);
  const position = fc.nat(Number.MAX_SAFE_INTEGER - 2 * BITMAP_OFFSETS_MAX);
  const step = fc.integer({ min: 1, max: Math.floor(BITMAP_OFFSETS_MAX / (2 * RESERVED_RANGES_MAX)) });
  const steps = fc
    .array(step, { maxLength: 2 * RESERVED_RANGES_MAX })
    .map((list) => list.slice(0, 2 * (list.length >> 1)));
  const tried = fc.array(fc.tuple(step, fc.integer({ min: 1, max: 255 })), { maxLength: 100 });
  const others = fc.record({
    dedupEpoch: counter,
    topicGeneration: counter,
    epoch: counter,
    from: fc.integer({ min: -1, max: Number.MAX_SAFE_INTEGER }),
    logEpoch: fc.integer({ min: -1, max: 2 ** 31 - 1 }),
    journal: fc.record({ end: counter, atMs: counter }),
    clusterUuid: fc.uuid(),
    finals: fc
      .uint8Array({ maxLength: BITMAP_BYTES_MAX - 500 })
      .map((bits) => bits.slice(0, Math.ceil(bitsEnd(bits) / 8))),
    hasUnlistedSideRecords: fc.constantFrom(true, undefined),
  });
  await fc.assert(
    fc.property(others, position, steps, tried, (said, at, named, retries) => {
      const gaps = retries.map(([gap]) => gap);
      const attempts = rangesAbove(at, gaps).flatMap((offset, i) => [offset, retries[i]![1]]);
      const readTo = at + 200 * retries.length;
      const metadata: FullCommitMetadata = { ...said, position: at, readTo, mayRun: rangesAbove(at, named), attempts };
      const text = formatMetadata(metadata);
      expect(Buffer.byteLength(text)).toBeLessThanOrEqual(METADATA_BYTES_MAX);
      expect(parseMetadata(text, at)).toEqual(metadata);
    }),
    { numRuns: 100 },
  );
});

test("J6: a commit that has no room for all tasks with a record in a side topic has a marker that there are more", () => {
  const attempts = (count: number) => Array.from({ length: count }, (_, offset) => [offset, 1]).flat();
  const read = (count: number) => parseMetadata(formatMetadata({ ...LONGEST, attempts: attempts(count) }), 0)!;
  expect([read(1_000).hasUnlistedSideRecords, read(2_000).hasUnlistedSideRecords]).toEqual([undefined, true]);
});

test("metadata that is damaged or of another program is ignored", async () => {
  await fc.assert(
    fc.property(fc.string(), (text) => {
      expect(parseMetadata(text, 0)).toBeNull();
    }),
    { numRuns: 50 },
  );
  const cut = formatMetadata({ ...LONGEST, mayRun: [5, 300] }).slice(0, -4);
  const others = ["v2|1|1|u|1|0|0|###", "v2|1|1|u|x|0|0|AAA=", "v3|1|1|u|1|0|0|AAA=", "v4|1|1|u|1|0|0|0|AAA="];
  const old = ["v1|1|1|u|1|0|0|0|###", "v1|1|1|u|x|0|0|0|", "v1|1|1|u|1|0|0|0"];
  for (const text of [cut, ...others, ...old]) expect(parseMetadata(text, 0)).toBeNull();
});

test("R15: metadata fits into 4,096 bytes; only the attempt counts of the later tasks may be left out", () => {
  const mayRun = rangesAbove(
    0,
    Array.from({ length: 2 * RESERVED_RANGES_MAX }, () => 150),
  );
  const attempts = Array.from({ length: 900 }, (_, i) => [20 * i, 1 + (i % 200)]).flat();
  const finals = new Uint8Array(20_000 / 8).fill(255);
  const text = formatMetadata({ ...LONGEST, mayRun, attempts, finals });
  expect(Buffer.byteLength(text)).toBeLessThanOrEqual(METADATA_BYTES_MAX);
  const read = parseMetadata(text, 0)!;
  expect(read).toMatchObject({ mayRun, finals });
  expect(read.attempts.length).toBeGreaterThan(0);
  expect(attempts.slice(0, read.attempts.length)).toEqual([...read.attempts]);
  expect(BITMAP_OFFSETS_MAX).toBeGreaterThanOrEqual(20_000);
});

test("R15: a commit of a version before 0.2 reserves every offset from its position up to a given end", () => {
  const finals = Uint8Array.of(0b101);
  const text = `v1|1|2|cell|3|4|70|5|${finals.toBase64()}`;
  const said = {
    dedupEpoch: 1,
    topicGeneration: 2,
    clusterUuid: "cell",
    epoch: 3,
    from: 4,
    logEpoch: 5,
    journal: NO_ROWS,
    finals,
  };
  expect(parseMetadata(text, 50)).toEqual({ ...said, position: 50, readTo: 53, mayRun: [50, 70], attempts: [] });
  expect(parseMetadata("v1|1|2|cell|3|4|50|5|", 50)!.mayRun).toEqual([]);
});

test("R15: a commit lists which offsets above its position are final", () => {
  const member = granted(6);
  member.commitAll();
  for (const offset of [0, 2, 5]) member.end(offset, "success");
  member.tick(200);
  const { finals, position } = member.lastCommit;
  expect(position).toBe(1);
  expect([0, 1, 2, 3, 4].map((bit) => bitAt(finals, bit))).toEqual([false, true, false, false, true]);
});

test("R15: a new owner drops the records that the last commit calls final, and its own commits call them final too", () => {
  const metadata = metadataOf({ position: 10, finals: Uint8Array.of(0b10, 0b1) });
  const member = new OneMember().own({ committed: 10, metadata });
  expect([...member.lastCommit.finals]).toEqual([0b10, 0b1]);
  member.deliver(10, 3);
  expect([10, 11, 12].map((offset) => member.stateOf(offset))).toEqual([
    LocalTaskState.asked,
    LocalTaskState.recorded,
    LocalTaskState.asked,
  ]);
  member.answerClaim();
  member.commitAll();
  member.end(10, "success");
  member.tick(200);
  expect(member.lastCommit.position).toBe(12);
  expect(bitAt(member.lastCommit.finals, 18 - 12)).toBe(true);
});

test("R15: a node reports final offsets relative to the position in the same report, also if this position has just risen", () => {
  const member = granted(4);
  for (const offset of [0, 2]) member.end(offset, "success");
  member.barrier();
  member.assign({ committed: 0, metadata: metadataOf({ position: 0, finals: Uint8Array.of(0b101) }), logEnd: 4 });
  member.deliver(0, 4);
  member.followNext();
  member.tick();
  member.commitDone();
  member.tick(600);
  const { position, finals } = member.partitionReports.at(-1)!;
  expect({ position, finals: [...finals] }).toEqual({ position: 1, finals: [0b10] });
});

test("R15, E18: a commit stores how far the log was read, and the log epoch there; the next owner relies on it", () => {
  const member = new OneMember().own();
  member.deliver(0, 4, [], { logEpoch: 2, claim: false });
  member.deliver(4, 4, [], { logEpoch: 3 });
  member.answerClaim();
  member.commitAll();
  member.tick(50);
  for (const offset of [0, 2, 3, 5, 6]) member.end(offset, "success");
  member.tick(20);
  member.commitDone();
  member.tick(79); // the handlers still count as quick, so the commit reserves records that were not read
  member.tick(1);
  const { position, metadata } = member.last("commit").commits[0]!;
  const { logEpoch, mayRun, finals } = member.lastCommit;
  expect({ position, logEpoch, finals }).toEqual({ position: 1, logEpoch: 3, finals: Uint8Array.of(0b110110) });
  expect(mayRun.at(-1)).toBeGreaterThan(8);
  member.commitDone();
  member.step({ type: "revoked" });
  member.own({ committed: position, metadata });
  expect(member.last("positions").partitions[0]).toMatchObject({ position: 1, known: { readTo: 8, logEpoch: 3 } });
  expect(bitsEnd(new Uint8Array(3))).toBe(0);
});

test("R15: the leader writes the watermarks every watermarkPersistMs", () => {
  const leader = new OneLeader().activate("m/1");
  expect(leader.all("write-watermarks")).toEqual([]);
  leader.own("m/1", { position: 3 });
  leader.acknowledge("m/1", commitOf(9));
  expect(leader.last("write-watermarks").partitions).toMatchObject([{ partitionId: 0, from: 3, watermark: 3 }]);
  leader.pass(10_000);
  expect(leader.last("write-watermarks").partitions).toMatchObject([{ partitionId: 0, from: 3, watermark: 9 }]);
});

test("R15: the coordinator keeps a partition's watermark until its owner has reported", () => {
  const partitions = [{ partitionId: 7, from: 1, watermark: 9, logEpoch: 4 }];
  const leader = new OneLeader({ inSync: ["z/1"], watermarks: { partitions } }).activate("m/1");
  leader.pass(10_000);
  expect(leader.last("write-watermarks").partitions).toMatchObject(partitions);
});

test("R15: at a first start all tasks are new", () => {
  const leader = new OneLeader().activate("m/1").own("m/1");
  expect(leader.claim("m/1", claimOf(1, [0, 1], { ids: [null, "pay-7"] }))).toEqual(["granted", "granted"]);
});

/**
 * All members of the last in-sync set are dead. The partition's last commit has position 3. According to this commit,
 * offset 5 is done, and offsets 4, 6 and 7 may have run.
 */
function unclean(more: Parameters<typeof partitionReportOf>[0] = {}, clean = false): OneLeader {
  const leader = new OneLeader({
    inSync: ["y/1", "z/1"],
    watermarks: { clean, partitions: [{ partitionId: 0, from: 0, watermark: 3 }] },
    ...ONE_PARTITION,
  }).activate("m/1");
  const said = { mayRun: Float64Array.of(4, 8), finals: Uint8Array.of(0b100) };
  return leader.own("m/1", { position: 3, hadCommit: true, ours: true, from: 0, ...said, logEnd: 20, ...more });
}

let number = 1_000;

function ask(leader: OneLeader, offset: number, id: string | null = null): string {
  return leader.doubt("m/1", doubtsOf(number++, [offset], { ids: [id] }))[0]!;
}

function expectAdoptedAt(leader: OneLeader, at: number): void {
  leader.pass(at - 1 - leader.now);
  expect(ask(leader, 4)).toBe("wait");
  leader.now++;
  expect(ask(leader, 4)).toBe("adopted");
}

test("R15: after an unclean start the suspects are what the last commit reserves and does not list as final", () => {
  const leader = unclean();
  const verdicts = leader.claim("m/1", claimOf(1, [3, 4, 5, 7, 8]));
  expect(verdicts).toEqual(["granted", "doubtful", "doubtful", "doubtful", "granted"]);
  expect(ask(leader, 5)).toBe("committed");
  expect(ask(leader, 4)).toBe("wait");
  expect(leader.entry(6)).toMatchObject({ phase: GrantPhase.executing, holder: "", dirty: true });
});

test("R15: suspects are checked when the quarantine since the activation is over", () => {
  const leader = unclean();
  expectAdoptedAt(leader, leader.leader.state.activatedAt + QUARANTINE_MS + SETTLE_MS);
});

test("R15: suspects are checked earlier when every node of the last set is proven dead", () => {
  const leader = unclean();
  leader.step({ type: "death-proven", incarnation: "y/1" });
  leader.pass(SETTLE_MS);
  expect(ask(leader, 4)).toBe("wait");
  leader.step({ type: "death-proven", incarnation: "z/1" });
  expectAdoptedAt(leader, leader.now + SETTLE_MS);
});

test("R15: suspects are checked only when every connected node has reported what it runs", () => {
  const leader = unclean();
  leader.pass(QUARANTINE_MS);
  leader.attach("n/1");
  leader.pass(SETTLE_MS, "m/1");
  expect(ask(leader, 4)).toBe("wait");
  leader.acknowledge("n/1", {
    finished: [outcomeBatchOf(GrantPhase.executing, [4], { hashes: Uint32Array.of(1, 2) })],
  });
  expect(leader.entry(4)).toMatchObject({ holder: "n/1", phase: GrantPhase.executing, dirty: true });
  expect(ask(leader, 6)).toBe("adopted");
});

test("R23g: a suspect with an id waits a while for unread suspects, which may have its count of unknown runs", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] };
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], watermarks, ...ONE_PARTITION }).activate("m/1");
  leader.pass(QUARANTINE_MS + SETTLE_MS);
  leader.own("m/1", { hadCommit: true, ours: true, from: 0, mayRun: Float64Array.of(4, 8), logEnd: 20 });
  expect([ask(leader, 4, "x"), ask(leader, 5)]).toEqual(["wait", "adopted"]);
  leader.pass(2_000);
  expect(ask(leader, 4, "x")).toBe("adopted");
});

test("R15: if no commit of this cell is as new as the watermark, everything up to the log's end is suspect", () => {
  for (const report of [
    { ours: false, from: -1, position: 2 },
    { ours: true, position: 2, mayRun: Float64Array.of(2, 4) },
  ]) {
    const leader = unclean(report);
    expect(ask(leader, 19)).toBe("wait");
    expect(leader.claim("m/1", claimOf(1, [20]))).toEqual(["granted"]);
  }
});

test("R15: where a version before 0.2 drained, nothing is suspect unless the position has changed since", () => {
  const drained = unclean({ finals: new Uint8Array(0) }, true);
  expect(drained.claim("m/1", claimOf(1, [3, 4]))).toEqual([]);
  drained.watermarksWritten();
  expect(drained.verdictNames("m/1", 1)).toEqual(["granted", "granted"]);
  const elsewhere = unclean({ position: 4 }, true);
  expect(elsewhere.claim("m/1", claimOf(1, [5]))).toEqual(["doubtful"]);
});

test("R15: tasks that ran after the clean stop of a version before 0.2 are checked after a crash", () => {
  const cell = new Cell({ nodes: [] });
  cell.produceMany(0, 10);
  cell.committed[0] = 3;
  cell.metadata[0] = "v1|1|1|cell|1|0|10|0|";
  cell.watermarks = { clean: true, partitions: [{ partitionId: 0, from: 0, watermark: 3 }] };
  cell.inSync = { incarnations: ["z/1"], version: 1 };
  cell.epoch = 1;
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.until("they run, unchecked", () => cell.runs.length === 7);
  expect(cell.checks).toEqual([]);
  for (const name of ["a", "b", "c"]) cell.crash(name, { effect: true });
  cell.handler = () => ({ ms: 5, outcome: "success" });
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.drain();
  expect(cell.runs).toHaveLength(7);
  expect(cell.checks).toHaveLength(7);
});

test("R15: a task with an id waits until every suspect has its hash, and longer if one of them is its duplicate", () => {
  const leader = unclean();
  expect(leader.claim("m/1", claimOf(1, [12], { ids: ["pay-7"] }))).toEqual(["doubtful"]);
  expect(ask(leader, 12, "pay-7")).toBe("wait");
  for (const offset of [4, 6]) ask(leader, offset);
  expect(ask(leader, 12, "pay-7")).toBe("wait");
  ask(leader, 7, "pay-8");
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.alreadyDone, [5], { hashes: hashesOf([5]) })] });
  expect(ask(leader, 12, "pay-7")).toBe("granted");
  expect(ask(leader, 13, "pay-8")).toBe("wait");
  leader.pass(QUARANTINE_MS + SETTLE_MS);
  expect(ask(leader, 13, "pay-8")).toBe("adopted");
});

test("R15e: a task with an id does not wait for suspects below the start of the log", () => {
  expect(ask(unclean({ logStart: 8 }), 12, "pay-7")).toBe("granted");
});

test("R15e: a task with an id waits for suspects up to the log's end, and for no offset behind it", () => {
  const leader = unclean({ position: 2, logEnd: 5 });
  expect(ask(leader, 5, "pay-7")).toBe("wait");
  for (const offset of [3, 4]) ask(leader, offset);
  expect(ask(leader, 5, "pay-7")).toBe("granted");
});

test("R15: a task with an id waits until every partition has an owner that reported it", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] };
  const leader = new OneLeader({ inSync: ["z/1"], watermarks, topic: { partitions: 2 } }).activate("m/1");
  leader.own("m/1", { ours: true, hadCommit: true, from: 0, logEnd: 20 });
  expect(leader.claim("m/1", claimOf(1, [0, 1], { ids: [null, "pay-7"] }))).toEqual(["granted", "doubtful"]);
  expect(ask(leader, 1, "pay-7")).toBe("wait");
  leader.own("m/1", { partitionId: 1 });
  expect(ask(leader, 1, "pay-7")).toBe("granted");
});

test("R15: a task with an id waits for suspects that an earlier leader found", () => {
  const leader = new OneLeader({ inSync: ["m/1"], ...ONE_PARTITION });
  leader.takeOver("m/1", { entries: [[4, SUSPECT, ""]], unnamed: true });
  leader.own("m/1", { ours: true, hadCommit: true, from: 0 });
  const claim = claimOf(1, [4, 5, 6], { ids: [null, null, "pay-7"] });
  expect(leader.claim("m/1", claim)).toEqual(["doubtful", "granted", "doubtful"]);
  expect(ask(leader, 6, "pay-7")).toBe("wait");
  expect(ask(leader, 4, "pay-7")).toBe("wait");
  leader.pass(QUARANTINE_MS + SETTLE_MS);
  expect(ask(leader, 4, "pay-7")).toBe("adopted");
});

test("R15: a final task without a hash gets one when its record is asked for; tasks with an id wait until then", () => {
  const leader = unclean();
  for (const offset of [4, 6, 7]) ask(leader, offset);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.alreadyDone, [9])] });
  expect(ask(leader, 10, "pay-7")).toBe("wait");
  expect(ask(leader, 5)).toBe("committed");
  expect(ask(leader, 9, "pay-8")).toBe("executed");
  expect(ask(leader, 10, "pay-7")).toBe("granted");
  expect(ask(leader, 11, "pay-8")).toBe("duplicate");
});

test("R15: a partition that is in no member's table has suspects, even if the last set is not lost", () => {
  const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 3 }] };
  const leader = new OneLeader({ inSync: ["m/1"], watermarks, ...ONE_PARTITION }).takeOver("m/1", { watermarks: [] });
  leader.own("m/1", { position: 3, ours: true, hadCommit: true, from: 0, mayRun: Float64Array.of(7, 8) });
  expect(leader.claim("m/1", claimOf(1, [7, 8]))).toEqual(["doubtful", "granted"]);
});

test("R15: after a power failure every task that ran is checked, and none runs twice", () => {
  const cell = runningCell({ partitions: 2 });
  cell.handler = () => ({ ms: 2_000, outcome: "success" });
  cell.produceMany(0, 40);
  cell.produceMany(1, 40);
  cell.advance(1_000);
  expect(cell.runs).toHaveLength(80);
  for (const name of ["a", "b", "c"]) cell.crash(name, { effect: name !== "a" });
  cell.handler = () => ({ ms: 5, outcome: "success" });
  cell.produceMany(0, 10);
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.drain();
  cell.verifyOnce();
  expect(cell.checks.length).toBeGreaterThanOrEqual(80);
});

test("R15: after a clean stop of all nodes no waiting task is in doubt, and attempts go on counting", () => {
  const settings = { concurrency: 4 };
  const cell = runningCell({ hasCheck: false, settings, topic: { retryDelaysMs: [4_000] } });
  cell.handler = (run) => ({ ms: 20, outcome: run.offset % 20 === 0 && run.attempt === 1 ? "failure" : "success" });
  cell.produceMany(0, 400);
  cell.until("two have failed", () => cell.runs.filter(({ outcome }) => outcome === "failure").length === 2);
  for (const name of ["a", "b", "c"]) cell.tell(name, { type: "drain" });
  cell.until("all stopped", () => [...cell.nodes.values()].every((node) => !node.alive));
  expect(cell.runs.length).toBeLessThan(100);
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.drain();
  cell.verifyOnce();
  expect(cell.sideTopicWrites).toEqual([]);
  expect(cell.runs).toHaveLength(420);
  for (const offset of [0, 20]) expect(cell.runsOf(0, offset).map(({ attempt }) => attempt)).toEqual([1, 2]);
});

test("R15: a task with an id does not wait for offsets without a record, even if a commit reserves them", () => {
  const cell = runningCell({ partitions: 1 });
  cell.handler = () => ({ ms: 0, outcome: "hang" });
  cell.produce(0);
  cell.produceGap(0, 5);
  cell.produce(0);
  cell.until("both run", () => cell.runs.length === 2);
  expect(parseMetadata(cell.metadata[0]!, 0)!.mayRun).toEqual([0, 7]);
  for (const name of ["a", "b", "c"]) cell.crash(name);
  cell.handler = () => ({ ms: 5, outcome: "success" });
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.produce(0, "payment-7");
  cell.until("another leads", () => cell.activeLeader() !== null);
  cell.advance(3_000);
  expect(cell.runsOf(0, 7)).toHaveLength(1);
  cell.drain();
  cell.verifyOnce();
  expect(cell.checks).toHaveLength(2);
});

test("R15: a node reports to each new leader which reserved offsets have no record", () => {
  const member = new OneMember().own({
    committed: 0,
    metadata: metadataOf({ position: 0, mayRun: [1, 5] }),
    logEnd: 5,
  });
  member.deliver(0, 3, [], { claim: false });
  member.fetched(3, [], 5);
  member.tick(2);
  const gaps = () =>
    member.reports
      .filter(({ epoch }) => epoch === member.epoch)
      .flatMap(({ finished }) => finished)
      .filter(({ phase, hashes }) => phase === GrantPhase.recorded && hashes.some((word) => word !== 0))
      .flatMap(({ offsets }) => listOf(offsets));
  expect(gaps()).toEqual([3, 4]);
  member.followNext();
  member.tick();
  expect(gaps()).toEqual([3, 4]);
});

test("R15e: a node has each partition read up to the last task that may have run, by the commit or by the table", () => {
  const endsOf = (member: OneMember): number[] => member.all("must-read").map(({ end }) => end);
  expect(endsOf(new OneMember().own())).toEqual([]);
  const metadata = metadataOf({ position: 0, mayRun: [4, 8] });
  expect(endsOf(new OneMember().own({ committed: 0, metadata }))).toEqual([8]);
  const withoutCommit = new OneMember();
  putEntry(withoutCommit.core.replica.table.partition(0), 5, { phaseByte: SUSPECT, hi: 0, lo: 0 });
  expect(endsOf(withoutCommit.own())).toEqual([6]);
});

const UNSUCCESSFUL = ["dead", "parked", "unclear"] as const;

test.each(UNSUCCESSFUL.flatMap((phase) => [[phase, "before"] as const, [phase, "after"] as const]))(
  "R15d: a suspect stays one, and its duplicate waits, if a survivor calls it %s %s the commit is read",
  (phase, when) => {
    const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] };
    const leader = new OneLeader({ inSync: ["z/1"], watermarks, ...ONE_PARTITION }).activate("m/1", "s/1");
    const hashes = hashesOf([4], ["pay-1"]);
    const late = { finished: [outcomeBatchOf(GrantPhase[phase], [4], { hashes })] };
    if (when === "before") leader.report("s/1", late);
    leader.own("m/1", { ours: true, hadCommit: true, from: 0, logEnd: 20, mayRun: Float64Array.of(4, 5) });
    if (when === "after") leader.report("s/1", late);
    const entry = leader.entry(4);
    ask(leader, 4, "pay-1");
    expect(ask(leader, 9, "pay-1")).toBe("wait");
    expect(entry).toMatchObject({
      phase: GrantPhase.executing,
      holder: "",
      dirty: true,
      hashHi: hashes[0],
      hashLo: hashes[1],
    });
  },
);

test("R15d: a suspect that was parked after the quarantine is final", () => {
  const leader = unclean();
  leader.pass(QUARANTINE_MS + SETTLE_MS);
  leader.report("m/1", { finished: [outcomeBatchOf(GrantPhase.parked, [4])] });
  expect(leader.entry(4)).toMatchObject({ phase: GrantPhase.parked });
});

test.each(UNSUCCESSFUL)(
  "R5, R15d: a suspect stays one if the table of a lagging member still has it as %s",
  (phase) => {
    const watermarks = { partitions: [{ partitionId: 0, from: 0, watermark: 0 }] };
    const leader = new OneLeader({ inSync: ["z/1"], watermarks, ...ONE_PARTITION }).activate("m/1", "s/1");
    const commit = { ours: true, hadCommit: true, from: 0, logEnd: 20, mayRun: Float64Array.of(4, 5) };
    const copy = (): StateChunkMessage => {
      const { replica } = leader.core;
      const state = { watermarks: replica.watermarkRows(), rows: [replica.table.exportRows(0)!] };
      return { ...syncChunk(6, false), purpose: "merge", ...state };
    };
    leader.report("s/1", { finished: [outcomeBatchOf(GrantPhase[phase], [4], { hashes: hashesOf([4], ["pay-1"]) })] });
    const lagging = copy();
    leader.own("m/1", commit);
    const current = copy();

    const next = new OneLeader(ONE_PARTITION);
    next.step({ type: "leader", leader: null });
    next.epoch = 6;
    next.win({ incarnations: ["x/1", "m/1", "s/1"], version: 2 }, watermarks);
    next.members("m/1", "s/1");
    for (const name of ["m/1", "s/1"]) next.attach(name, { appliedEpoch: 5 });
    next.tick();
    next.receiveFrom("m/1", current);
    next.receiveFrom("s/1", lagging);
    next.tick();
    next.acknowledgeAll();
    next.tick();
    next.setWritten();
    next.own("m/1", commit);
    ask(next, 4, "pay-1");
    expect(ask(next, 9, "pay-1")).toBe("wait");
    expect(next.entry(4)).toMatchObject({ phase: GrantPhase.executing, holder: "", dirty: true });
  },
);
