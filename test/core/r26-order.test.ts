/** R26 in a cell of three nodes, and step by step on one member. */
import { expect, test } from "bun:test";
import { LATER_FROM } from "../../src/core/protocol/identity.ts";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { Cell, type CellOptions } from "../support/cell.ts";
import { metadataOf, OneMember } from "./one-member.ts";

const DUE = LATER_FROM + 1;
const ORDER = { topic: { order: "key" } } as const;

/** Each character of `keys` is one task. */
function cellWith(keys: string, options: CellOptions = {}, ids = ""): Cell {
  const cell = new Cell({ ...options, topic: { order: "key", ...options.topic } });
  for (let i = 0; i < keys.length; i++) cell.produce(0, ids[i] ?? null, 1, keys.charCodeAt(i));
  return cell;
}

function expectOrder(cell: Cell): void {
  for (const runs of Map.groupBy(cell.runs, ({ offset }) => cell.log[0]![offset]!.key).values()) {
    const early = runs.filter(
      (run, i) => i > 0 && (run.startedAt < runs[i - 1]!.endedAt || run.offset < runs[i - 1]!.offset),
    );
    expect(early).toEqual([]);
  }
}

const otherThan = (name: string): string => (name === "a" ? "b" : "a");

test.each(["away", "away and back"])(
  "a partition moves %s while a task runs: its key waits, and others go on",
  (how) => {
    const cell = cellWith("aaa");
    cell.handler = ({ offset }) => ({ ms: offset === 0 ? 5_000 : 5, outcome: "success" });
    cell.until("the first task runs", () => cell.runs.length > 0);
    const { node } = cell.runs[0]!;
    cell.move(0, otherThan(node));
    cell.advance(500);
    if (how !== "away") cell.move(0, node);
    cell.produce(0, null, 1, 1);
    cell.advance(2_000);
    expect(cell.runs.map(({ offset }) => offset)).toEqual([0, 3]);
    cell.drain();
    cell.verifyOnce();
    expectOrder(cell);
  },
);

test.each(["its node", "all nodes"])("keys keep their order when %s crashed", (who) => {
  const cell = cellWith("abc".repeat(200));
  let count = 0;
  cell.handler = () => ({ ms: 5, outcome: ++count % 50 === 0 ? "failure" : "success" });
  cell.until("half is done", () => cell.runs.length > 300);
  const names = who === "all nodes" ? ["a", "b", "c"] : [cell.runs.at(-1)!.node];
  for (const name of names) cell.crash(name);
  cell.advance(7_000);
  for (const name of names) cell.start(name);
  cell.drain();
  cell.verifyOnce();
  expectOrder(cell);
});

test("R26: a task that is behind gives its id to the first task of another key", () => {
  // The key a stands still. Its second task is claimed first, and has the id of the first task of b.
  const cell = cellWith("aabb", {}, "wxxy");
  cell.handler = ({ offset }) => ({ ms: offset === 0 ? 60_000 : 5, outcome: "success" });
  cell.until("b is done", () => cell.effects("y") > 0, 10_000);
  cell.drain();
  expect(cell.runs.map(({ offset }) => offset)).toEqual([0, 2, 3]);
});

test("R26: after an election, the retry of a task without a key does not wait for a key before it", () => {
  const topic = { order: "key", retryDelaysMs: [4_000], handlerTimeoutMs: 600_000 } as const;
  const cell = new Cell({ topic, settings: { claimBatchMax: 2, concurrency: 2 } });
  cell.until("a leader", () => cell.activeLeader() !== null && cell.assignment[0] !== null);
  const owner = otherThan(cell.leaderName()!);
  cell.mayLead = (name) => name !== owner;
  cell.move(0, owner);
  cell.advance(1_000);
  cell.handler = ({ offset, attempt }) => ({
    ms: offset === 0 ? 300_000 : 5,
    outcome: offset === 20 && attempt === 1 ? "failure" : "success",
  });
  for (let i = 0; i <= 20; i++) cell.produce(0, null, 1, i < 20 ? 7 : 0);
  cell.advance(2_000);
  expect(cell.runs).toHaveLength(2);
  cell.expireSession(cell.leaderName()!);
  cell.advance(60_000);
  expect(cell.runs.map(({ offset }) => offset)).toEqual([0, 20, 20]);
});

test("R26: after the loss of all nodes, a key does not wait for ever for the ids of suspects far behind it", () => {
  const cell = new Cell({ ...ORDER, settings: { claimBatchMax: 2, concurrency: 2 } });
  cell.handler = ({ offset }) => ({ ms: offset === 100 ? 60_000 : 5, outcome: offset === 0 ? "failure" : "success" });
  for (let i = 0; i <= 100; i++) cell.produce(0, `id${i}`, 1, i < 100 ? 1 : 2);
  cell.until("the last task runs", () => cell.runsOf(0, 100).length > 0);
  for (const name of ["a", "b", "c"]) cell.crash(name);
  cell.handler = () => ({ ms: 5, outcome: "success" });
  cell.advance(7_000);
  for (const name of ["a", "b", "c"]) cell.start(name);
  cell.drain();
  cell.verifyOnce();
  expectOrder(cell);
});

/** Two tasks of one key are granted, and the first runs. */
function twoOfAKey(): OneMember {
  const member = new OneMember(ORDER).own();
  member.fetched(0, [0, 1], 2, { keys: [7, 7] });
  member.claim();
  member.answerAll();
  member.commitAll();
  expect(member.started).toEqual([0]);
  return member;
}

function kill(member: OneMember): void {
  member.end(0, "failedForGood");
  member.step({ type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: true });
}

/** Answers `count` commits, each when it is sent. */
function answerCommits(member: OneMember, count: number, outcome: "committed" | "unknown" = "committed"): void {
  for (let i = 0; i < count; i++) {
    member.tick(110);
    member.acknowledge();
    member.commitDone(outcome);
  }
}

test("R26: after a dead task, the key goes on when a commit that says so is acknowledged", () => {
  const member = twoOfAKey();
  kill(member);
  member.tick(110);
  expect([member.lastCommit.position, member.partition.keys!.isBehind(1)]).toEqual([1, true]);
  member.commitDone();
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
});

test("R26: a commit without an answer can still replace the one that ends a dead task", () => {
  const member = twoOfAKey();
  kill(member);
  answerCommits(member, 1, "unknown");
  answerCommits(member, 1);
  expect(member.partition.keys!.isBehind(1)).toBe(true);
  answerCommits(member, 1);
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
});

test("R26: a handler that hangs stays in place, and its key waits for its check", () => {
  const member = twoOfAKey();
  member.step({ type: "handler-hangs", partitionId: 0, offset: 0, runMs: 61_000 });
  member.claim();
  expect([member.all("side-topic-write"), member.ask(0, 1, true)]).toEqual([[], "running"]);
  member.end(0, "unknown");
  member.claim();
  member.answerDoubts(ClaimVerdict.adopted);
  member.commitAll();
  expect(member.started).toEqual([0]);
  member.answerCheck("executed");
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
});

test("R26: a task that gave its grant back is asked for again only when it holds its key", () => {
  const member = twoOfAKey();
  const asked = (): number => member.reports.flatMap(({ doubts }) => doubts).length;
  expect(member.ask(1, 2, false)).toBe("refused");
  member.say({ kind: "nudge", epoch: member.epoch, partitionIds: [0] });
  member.claim();
  expect(asked()).toBe(0);
  member.end(0, "success");
  member.claim();
  expect(asked()).toBe(1);
});

test("R26: a task gives back a grant of an earlier epoch before it is claimed again", () => {
  const member = new OneMember(ORDER).own();
  member.fetched(0, [0, 1], 2, { keys: [7, 7] });
  expect([member.ask(0, 0, false), member.ask(1, 0, false)]).toEqual(["refused", "refused"]);
  member.claim();
  member.answerAll();
  member.commitAll();
  member.end(0, "success");
  member.commitAll();
  expect(member.started).toEqual([0, 1]);
});

test("R26: a new owner waits for a rerun of the key that may run on the former one", () => {
  const member = new OneMember(ORDER);
  const partition = { committed: 0, logStart: 0, logEnd: 1 };
  const partitions = [
    { ...partition, partitionId: 0, metadata: metadataOf({ position: 0 }) },
    { ...partition, partitionId: DUE, metadata: metadataOf({ position: 0, mayRun: [0, 1] }) },
  ];
  member.step({ type: "assigned", generation: ++member.group, partitions });
  member.tick();
  member.acknowledge();
  member.inform({}, [0, DUE]);
  member.commitDone();
  member.fetched(0, [0, 1], 2, { keys: [7, 8] });
  member.claim();
  member.answerAll();
  member.commitAll();
  expect(member.started).toEqual([]);

  member.fetched(0, [0], 1, {
    partitionId: DUE,
    keys: [7],
    dueRecords: new Map([[0, { origin: [1, 0], checkedTo: 0 }]]),
  });
  member.claim();
  member.answerDoubts(ClaimVerdict.wait);
  member.answerClaim();
  member.commitAll();
  expect(member.started).toEqual([1]);
  member.tick(300);
  member.claim();
  member.answerDoubts(ClaimVerdict.executed);
  member.commitAll();
  expect(member.started).toEqual([1, 0]);
});

test("R26: a requeued record whose original is still unfinished leaves the key to that original", () => {
  const member = new OneMember(ORDER).own({ partitionIds: [0, DUE] });
  member.fetched(0, [0], 1, {
    partitionId: DUE,
    keys: [7],
    dueRecords: new Map([[0, { origin: [0, 0], checkedTo: 0 }]]),
  });
  member.claim();
  member.answerDoubts(ClaimVerdict.wait);
  member.fetched(0, [0], 1, { keys: [7] });
  member.claim();
  member.answerClaim();
  member.commitAll();
  expect(member.all("execute").map(({ partitionId }) => partitionId)).toEqual([0]);
});
