/** R15f: a cell stops, and Kafka forgets its offsets before it starts again. */
import { expect, test } from "bun:test";
import { freeAbandonedGrants } from "../../src/core/leader/leader-drain.ts";
import { effectiveOnUnknown } from "../../src/core/member/attempts.ts";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../src/core/protocol/outcomes.ts";
import { NO_ROWS } from "../../src/core/protocol/rows.ts";
import { type Cell, type CellOptions, MANY_GRANTS } from "../support/cell.ts";
import { firstInGate } from "../support/first-in-gate.ts";
import { OneLeader } from "./one-leader.ts";
import { metadataOf, OneMember } from "./one-member.ts";
import { claimOf, partitionReportOf, runningCell, watermarkOf } from "./support.ts";

const NODES = ["a", "b", "c"];

/** Partition 0 has run ten tasks, and partition 1 has never had a record. */
function usedCell(options: CellOptions = {}): Cell {
  const cell = runningCell({ nodes: NODES, partitions: 2, hasCheck: false, onUnknown: "park", ...options });
  cell.produceMany(0, 10);
  cell.drain();
  return cell;
}

function stop(cell: Cell, names: readonly string[] = [...cell.nodes.keys()], gapMs = 0): void {
  for (const name of names) {
    cell.drainNode(name);
    cell.advance(gapMs);
  }
  cell.until("they have stopped", () => names.every((name) => !cell.node(name).alive));
}

function crashAll(cell: Cell): void {
  for (const name of cell.nodes.keys()) cell.crash(name);
}

function startAll(cell: Cell): void {
  for (const name of cell.nodes.keys()) cell.start(name);
}

/** The offsets expire, 200 tasks are sent, half of them with an id, and the nodes start. */
function returnLate(cell: Cell): void {
  cell.advance(10_000);
  cell.committed.fill(null);
  cell.produceMany(0, 100);
  for (let i = 0; i < 100; i++) cell.produce(1, `task-${cell.now}-${i}`);
  startAll(cell);
}

function parkedOf(cell: Cell): number[] {
  return cell.sideTopicWrites.filter(({ kind }) => kind === "parked").map(({ offset }) => offset);
}

function expectAllRun(cell: Cell, count: number): void {
  cell.drain();
  expect(parkedOf(cell)).toHaveLength(0);
  expect(cell.runs).toHaveLength(count);
  cell.verifyOnce();
}

test.each(["park", "drop"] as const)("R15f: 200 tasks run after each of two long stops, with %s", (onUnknown) => {
  const cell = usedCell({ onUnknown });
  for (const count of [210, 410]) {
    stop(cell);
    returnLate(cell);
    expectAllRun(cell, count);
  }
  expect(cell.activeLeader()!.alarms.join()).toContain("no task is in doubt");
});

test("R15f: 200 tasks run after the long stop of a single node", () => {
  const cell = usedCell({ nodes: ["a"], settings: { minInSync: 1 } });
  stop(cell);
  returnLate(cell);
  expectAllRun(cell, 210);
});

for (const leaderAt of [0, 1, 2])
  firstInGate([0, 600, 45_000])(
    `R15f: a backlog runs after the nodes have stopped %d ms apart, the leader as number ${leaderAt + 1}`,
    (gapMs) => {
      const cell = usedCell({ handlerMs: 1_000, settings: { concurrency: 2, limits: MANY_GRANTS } });
      cell.produceMany(0, 200);
      cell.advance(1_500);
      const leader = cell.leaderName()!;
      stop(cell, NODES.filter((name) => name !== leader).toSpliced(leaderAt, 0, leader), gapMs);
      expect(cell.runs.length).toBeLessThan(210);
      cell.handler = () => ({ ms: 1, outcome: "success" });
      returnLate(cell);
      expectAllRun(cell, 410);
    },
  );

test.each([
  ["crashes", crashAll],
  ["is stopped", stop],
])("R15f: the tasks run although a start %s before its first commit", (_, end) => {
  const cell = usedCell({ settings: { watermarkPersistMs: 100 } });
  stop(cell);
  cell.commitOutcome = () => "lost";
  returnLate(cell);
  cell.until("a leader is active", () => cell.activeLeader() !== null);
  cell.advance(1_000);
  end(cell);
  cell.commitOutcome = () => "committed";
  returnLate(cell);
  expectAllRun(cell, 410);
});

test("R15f: a task waits for its retry at the stop: it is parked with those that overtook it, and the rest run", () => {
  const cell = usedCell({ onUnknown: "drop", topic: { retryDelaysMs: [4_000] } });
  cell.handler = ({ partition, offset }) => ({
    ms: 1,
    outcome: partition === 0 && offset === 10 ? "failure" : "success",
  });
  cell.produceMany(0, 3);
  cell.until("all three have started", () => cell.runs.length === 13);
  stop(cell);
  returnLate(cell);
  cell.drain();
  expect(parkedOf(cell)).toEqual([10, 11, 12]);
  expect(cell.runs).toHaveLength(213);
});

test("R15f: a node has left without giving its grants back: those that it never started run after the stop", () => {
  const cell = usedCell({ handlerMs: 1_000, settings: { concurrency: 2, limits: MANY_GRANTS } });
  const leader = cell.leaderName()!;
  const gone = NODES.find((name) => name !== leader)!;
  cell.move(0, gone);
  cell.produceMany(0, 200);
  cell.advance(1_500);
  cell.dropMessage = (_, to, message) => to === gone && message.kind === "question";
  // A claim of the next owner would free the grants, so it must make none.
  for (const name of NODES)
    cell.tell(name, {
      type: "paused-topics",
      paused: new Set([0]),
      resumedAgoMs: new Map(),
      registeredUntil: Infinity,
    });
  stop(cell, [gone]);
  stop(
    cell,
    NODES.filter((name) => name !== gone),
  );
  cell.dropMessage = () => false;
  cell.handler = () => ({ ms: 1, outcome: "success" });
  returnLate(cell);
  expectAllRun(cell, 410);
});

test("R15f: a partition has lost its end during the stop: it stops, and the other one runs", () => {
  const cell = usedCell();
  stop(cell);
  cell.losesEnd(0, 5);
  returnLate(cell);
  cell.advance(20_000);
  expect([...cell.nodes.values()].flatMap(({ alarms }) => alarms).join()).toContain("truncated");
  expect(cell.runs.slice(10).map(({ partition }) => partition)).toEqual(Array.from({ length: 100 }, () => 1));
});

test("R15f: a cell works after a clean stop, crashes and loses its offsets: no task runs again", () => {
  const cell = usedCell({ hasCheck: true, settings: { watermarkPersistMs: 600_000 } });
  stop(cell);
  returnLate(cell);
  cell.drain();
  crashAll(cell);
  returnLate(cell);
  expectAllRun(cell, 410);
});

test("R15f: a cell is stopped before it has settled the suspects of a crash: they stay in doubt", () => {
  const cell = usedCell({ settings: { watermarkPersistMs: 600_000 } });
  crashAll(cell);
  returnLate(cell);
  cell.until("the owners have committed", () => !cell.committed.includes(null));
  stop(cell);
  returnLate(cell);
  cell.drain();
  expect(parkedOf(cell)).toHaveLength(210);
  expect(cell.runs).toHaveLength(210);
});

test.each([
  ["at once", (): void => {}],
  ["by the next owner", (cell: Cell): void => cell.rebalance()],
  ["after another crash", (cell: Cell): void => [crashAll, startAll].forEach((act) => act(cell))],
])('R20: with "drop", tasks that only lost offsets put in doubt are parked %s', (_, disturb) => {
  const cell = usedCell({ onUnknown: "drop" });
  cell.advance(11_000);
  crashAll(cell);
  returnLate(cell);
  cell.until("the owners have committed", () => !cell.committed.includes(null));
  disturb(cell);
  cell.drain();
  expect(parkedOf(cell)).toHaveLength(200);
  expect(cell.runs).toHaveLength(10);
});

test('R20: with "execute", tasks that lost offsets put in doubt run', () => {
  const cell = usedCell({ onUnknown: "execute" });
  cell.advance(11_000);
  crashAll(cell);
  returnLate(cell);
  expectAllRun(cell, 210);
});

function leaderAfterStop(): OneLeader {
  const partitions = [0, 1].map((partitionId) => ({ partitionId, from: 0, watermark: 2, grantEnd: 4 }));
  return new OneLeader({ inSync: ["y/1", "z/1"], watermarks: { partitions } }).activate("m/1");
}

test("R15f: without a commit, the offsets below the grant end are in doubt, and the alarm names them", () => {
  const leader = leaderAfterStop().own("m/1", { logEnd: 9 });
  expect(leader.claim("m/1", claimOf(1, [1, 2, 3, 4]))).toEqual(["committed", "doubtful", "doubtful", "granted"]);
  expect(leader.last("alarm").message).toContain("the tasks in [2, 4) are in doubt");
});

test.each([
  ["another program's", { position: 2 }],
  ["older than the watermark", { position: 1, ours: true, from: 0 }],
])("R15f: the grant end does not count if the commit is %s", (_, commit) => {
  const leader = leaderAfterStop().own("m/1", { logEnd: 9, hadCommit: true, ...commit });
  expect(leader.claim("m/1", claimOf(1, [4, 8]))).toEqual(["doubtful", "doubtful"]);
});

test("R15f: a grant waits until the grant end is erased, and a partition that nobody reads keeps its own", () => {
  const leader = leaderAfterStop();
  const report = partitionReportOf({ logEnd: 9 });
  leader.report("m/1", { partitions: [report] });
  leader.anchor("m/1", report);
  expect(leader.claim("m/1", claimOf(1, [4]))).toEqual([]);
  leader.watermarksWritten("unknown");
  leader.tick(250);
  expect(leader.verdictNames("m/1", 1)).toEqual([]);
  expect(leader.last("write-watermarks").partitions.map(({ grantEnd }) => grantEnd)).toEqual([undefined, 4]);
  leader.watermarksWritten();
  expect(leader.verdictNames("m/1", 1)).toEqual(["granted"]);
});

test("R15f: the grant end lies above a commit whose journal rows the leader has not read yet", () => {
  const leader = leaderAfterStop();
  const journal = { end: 5, atMs: leader.now };
  leader.own("m/1", { ours: true, hadCommit: true, from: 0, position: 50, logEnd: 60, journal });
  const table = leader.core.replica.table.partition(0);
  expect([table.watermark, table.findGrantEnd()]).toEqual([2, 50]);
});

test("J6: after a long stop, the first commit says that the backlog may have records in side topics", () => {
  const leader = leaderAfterStop().own("m/1", { logEnd: 9 });
  const { grantedEnd } = leader.messagesTo("m/1", "partitions").at(-1)!.partitions[0]!;
  expect(grantedEnd).toBe(9);
  expect(new OneMember().own({ info: { grantedEnd } }).lastCommit.hasUnlistedSideRecords).toBe(true);
});

test("R20: the attempts that a due retry brings along do not let lost offsets drop it", () => {
  const partitionId = LATER_FROM + 1;
  const member = new OneMember({ topic: { onUnknown: "drop", hasCheck: false } });
  const { state } = member.core.member;
  state.table.partition(partitionId).markLostBelow(1);
  member.own({ partitionIds: [partitionId] });
  const waits = new Map([0, 1].map((offset) => [offset, { attempts: 2, ms: 0 }]));
  member.fetched(0, [0, 1], 2, { partitionId, waits });
  const partition = state.partitions.get(partitionId)!;
  expect([0, 1].map((offset) => effectiveOnUnknown(state, partition, offset))).toEqual(["park", "drop"]);
});

test("R15c: after a long stop, the owner's first commit is at the watermark, however long the log is", () => {
  const member = new OneMember();
  member.core.replica.setWatermark(watermarkOf(900, { lostEnd: 900 }));
  member.own({ info: { watermark: 900 }, anchor: false });
  expect(member.last("seek").position).toBe(868);
  member.tick(200);
  expect(member.all("commit")).toEqual([]);
  member.fetched(868, [899], 900);
  member.tick(100);
  expect(member.lastCommit.position).toBe(900);
});

test.each([
  [0, [JournalOutcome.unclearElsewhere]],
  [1, []],
])(
  "J2: a commit without a journal end marks offset 0 as final, and the watermark is %d: the rows are %j",
  (watermark, rows) => {
    const member = new OneMember();
    member.core.replica.setWatermark(watermarkOf(watermark));
    member.assign({ committed: 0, metadata: metadataOf({ position: 0, finals: Uint8Array.of(1), journal: NO_ROWS }) });
    member.fetched(0, [0], 1, { ids: ["reminder"] });
    member.tick(1_000);
    expect(member.all("write-rows").flatMap((write) => write.rows.flatMap(({ ends }) => [...ends]))).toEqual(rows);
  },
);

test("R15f: an abandoned grant stays below the grant end if the last commit marks its task as final", () => {
  const leader = new OneLeader().activate("m/1", "n/1").own("m/1");
  leader.claim("m/1", claimOf(1, [0, 1, 2, 3]));
  leader.detach("m/1");
  leader.moveTo("n/1", 2, { mayRun: new Float64Array(), finals: Uint8Array.of(0b10) });
  freeAbandonedGrants(leader.leader.state);
  expect(leader.core.replica.table.partition(0).findGrantEnd()).toBe(2);
});

test("R15f: a partition was added during the stop: its tasks are new, and it raises no alarm", () => {
  const partitions = [{ partitionId: 1, from: 0, watermark: 2, grantEnd: 2 }];
  const leader = new OneLeader({ inSync: ["y/1", "z/1"], watermarks: { partitions } }).activate("m/1");
  leader.own("m/1", { partitionId: 0, logEnd: 9 });
  expect(leader.claim("m/1", claimOf(1, [0, 8]))).toEqual(["granted", "granted"]);
  expect(leader.all("alarm")).toEqual([]);
  expect(leader.last("write-watermarks").partitions).toContainEqual(expect.objectContaining(partitions[0]!));
});

test.each([
  ["stop", stop],
  ["crash", crashAll],
])("R7: 30 unread tasks that the retention deletes after a %s are out-of-range, and the others run", (_, end) => {
  const cell = usedCell({ hasCheck: true });
  cell.advance(15_000); // the leader stores the watermark
  end(cell);
  cell.logStart = 40;
  returnLate(cell);
  cell.until("the tasks that are left have run", () => cell.committed[0] === 110, 120_000);
  const alarms = [...cell.nodes.values()].flatMap((node) => node.alarms);
  expect(alarms.filter((alarm) => /^(foreign-commit|out-of-range): tasks\/0/.test(alarm))).toEqual([
    "out-of-range: tasks/0: 30 offsets were skipped, because the log deleted them before a commit had passed them; continues at 40",
  ]);
  expect(cell.runs.filter(({ partition }) => partition === 0)).toHaveLength(10 + 70);
  const skipped = [...cell.nodes.values()].reduce((sum, node) => sum + node.core.ctx.counters.skipped, 0);
  expect(skipped).toBe(30 + 40); // the log of the other partition, which was never read, begins at 40 too
});
