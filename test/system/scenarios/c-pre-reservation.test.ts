/**
 * The pre-reservation (rules C1 to C4): a commit reserves offsets that have no record yet, so that a new task can start
 * without waiting for a commit.
 */
import { expect, test } from "bun:test";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import type { Cell } from "../../support/cell.ts";
import {
  crashProven,
  ended,
  hangs,
  hangsNoMore,
  isReserved,
  loses,
  losesNothing,
  rewritesCommit,
  stage,
  type StageOptions,
  stateAt,
  untilState,
} from "./stage.ts";

const END = 10;

/** The owner has executed and committed `END` tasks, one after the other. */
function steady(options: StageOptions = {}): Cell {
  const cell = stage({ partitions: 1, onUnknown: "park", ...options });
  for (let i = 0; i < END; i++) {
    cell.produce(0, `order-${i}`);
    cell.advance(50);
  }
  cell.until("all are committed", () => cell.committed[0] === END);
  return cell;
}

function quiet(options: StageOptions = {}): Cell {
  const cell = steady(options);
  cell.advance(4_000);
  return cell;
}

function restartAll(cell: Cell): void {
  for (const name of cell.nodes.keys()) crashProven(cell, name, { effect: true });
  for (const name of cell.nodes.keys()) cell.start(name);
}

test.each([
  ["execute", false, true],
  ["execute", true, true],
  ["park", true, true],
  ["park", false, false],
  ["drop", true, false],
  ["drop", false, false],
] as const)(
  "rule C3: onUnknown %s, check %p: a new task starts without a commit: %p",
  (onUnknown, hasCheck, starts) => {
    const cell = steady({ onUnknown, hasCheck });
    expect(isReserved(cell, END)).toBe(starts);
    cell.commitOutcome = () => "lost";
    cell.produce(0);
    cell.advance(50);
    expect(cell.runsOf(0, END)).toHaveLength(Number(starts));
  },
);

test.each<[string, number, (cell: Cell) => void]>([
  ["all nodes drain", 200, (cell) => cell.nodes.keys().forEach((name) => cell.drainNode(name))],
  [
    "the topic is paused",
    600,
    (cell) =>
      cell.tell("owner", {
        type: "paused-topics",
        paused: new Set([0]),
        resumedAgoMs: new Map(),
        registeredUntil: Infinity,
      }),
  ],
])("rule C3: the pre-reservation is taken back when %s, and no commit follows", (_, withinMs, act) => {
  for (const cell of [steady(), quiet()]) {
    act(cell);
    cell.advance(withinMs);
    expect(isReserved(cell, END)).toBe(false);
    const { counters } = cell.node("owner").core.ctx;
    const { commits } = counters;
    cell.advance(5_000);
    expect(counters.commits).toBe(commits);
  }
});

test("rule C3: a quiet partition keeps one offset without any further work, and its next task needs no commit", () => {
  const cell = quiet();
  expect([isReserved(cell, END), isReserved(cell, END + 1)]).toEqual([true, false]);
  const { scheduler } = cell.node("owner").core.member.state;
  const plan = scheduler.plan.bind(scheduler);
  let plans = 0;
  scheduler.plan = () => (plans++, plan());
  cell.advance(5_000);
  expect(plans).toBe(0);
  cell.commitOutcome = () => "lost";
  cell.produce(0);
  cell.advance(50);
  expect(cell.runsOf(0, END)).toHaveLength(1);
});

test("rule C3: a pre-reservation is renewed at once when it is used up, also right after another commit", () => {
  const cell = quiet();
  for (let offset = END; offset < END + 12; offset++) {
    expect(isReserved(cell, offset)).toBe(true);
    cell.produce(0);
    cell.advance(20);
  }
});

test.each([
  ["back", "lives", 4],
  ["back", "dies", 4],
  ["past it", "lives", END + 1],
  ["past it", "dies", END + 1],
])(
  "R7: a task runs in the pre-reservation, another program moves the offset %s, and the owner %s: nothing runs twice or is parked",
  (_, fate, position) => {
    const cell = steady();
    hangs(cell);
    cell.produce(0, "runs");
    untilState(cell, "owner", "executing", END);
    hangsNoMore(cell);
    expect(isReserved(cell, END + 1)).toBe(true);
    if (fate === "dies") crashProven(cell, "owner", { effect: true });
    cell.assignment[0] = "other";
    rewritesCommit(cell, position, "somebody else's");
    cell.produce(0, "comes next");
    cell.advance(1_000);
    if (fate === "lives") cell.end(cell.runsOf(0, END)[0]!, "success");
    cell.drain(60_000);
    expect(cell.runs.map(({ offset }) => offset)).toEqual(Array.from({ length: END + 2 }, (_, offset) => offset));
    expect(cell.nodes.values().every(({ core }) => core.ctx.totals.parked === 0)).toBe(true);
    expect(cell.node("leader").alarms.join()).toContain("foreign-commit");
  },
);

test("rule C4: after the loss of all nodes, only the records that the log has by then are checked", () => {
  const cell = steady();
  hangs(cell);
  cell.produce(0, "ran");
  untilState(cell, "owner", "executing", END);
  hangsNoMore(cell);
  expect(isReserved(cell, END + 3)).toBe(true);
  restartAll(cell);
  cell.produce(0, "came in the outage");
  cell.drain();
  cell.produce(0, "came afterwards");
  ended(cell, { runs: END + 3, checks: 2 });
});

test("rule C1: all nodes die, and a deposed broker hides the record of a running task: the task is checked", () => {
  const cell = steady();
  hangs(cell);
  cell.leaderEpoch++;
  cell.produce(0, "after the election");
  untilState(cell, "owner", "executing", END);
  hangsNoMore(cell);
  cell.staleLogEnd = END;
  restartAll(cell);
  ended(cell, { runs: END + 1, checks: 1 });
});

test("rule C2: a new owner does not carry on the unused pre-reservation of a dead node", () => {
  const cell = steady();
  crashProven(cell, "owner");
  cell.move(0, "other");
  cell.until("no commit reserves it", () => !isReserved(cell, END), 20_000);
});

test("rule C2: a new owner carries on the task that a former owner has started in its pre-reservation since the rebalance", () => {
  const cell = steady();
  hangs(cell);
  loses(cell, (message) => message.kind === "report" && message.partitions.length > 0, { from: "other" });
  cell.node("owner").deaf = true;
  cell.move(0, "other");
  cell.until("the new owner has joined", () => cell.node("other").core.member.state.partitions.has(0));
  cell.produce(0, "late");
  untilState(cell, "owner", "executing", END);
  losesNothing(cell);
  hangsNoMore(cell);
  cell.advance(2_000);
  expect(isReserved(cell, END)).toBe(true);
  restartAll(cell);
  ended(cell, { runs: END + 1, checks: 1 });
});

test.each([
  [true, 2],
  [false, 20],
])(
  "rule J2: with a pre-reservation, check %p: the rows of a second take %d records, and a crash runs no task again",
  (hasCheck, records) => {
    const cell = steady({ onUnknown: "execute", hasCheck, settings: { rowDelayMs: 25 } });
    const before = cell.journal.end;
    for (let i = 0; i < 20; i++) {
      cell.produce(0, `refund-${i}`);
      cell.advance(50);
    }
    expect(cell.journal.end - before).toBe(records);
    restartAll(cell);
    cell.until("all are committed", () => cell.committed[0] === END + 20);
    for (let i = 0; i < 20; i++) expect(cell.runsOf(0, END + i)).toHaveLength(1);
  },
);

test("rule J2: with a check, the rows of a backlog share records, and a crash of all nodes runs no task again", () => {
  const cell = stage({ partitions: 1, onUnknown: "park", settings: { rowDelayMs: 25, concurrency: 4 } });
  const before = cell.journal.end;
  const tasks = 1_200;
  for (let i = 0; i < tasks; i++) cell.produce(0, `order-${i}`);
  cell.until("a third has run", () => cell.runsOf(0, tasks / 3).length > 0);
  expect(cell.journal.end - before).toBeLessThanOrEqual(3);
  restartAll(cell);
  cell.until("all are committed", () => cell.committed[0] === tasks);
  for (let i = 0; i < tasks; i++) expect(cell.runsOf(0, i)).toHaveLength(1);
});

const SENT_AFTER_THE_CRASH = 5;

/** All nodes die, tasks are sent, and the nodes start again with `onUnknown: "drop"`. */
function returnsWithDrop(cell: Cell, hasCheck = false): void {
  for (const name of cell.nodes.keys()) crashProven(cell, name);
  cell.produceMany(0, SENT_AFTER_THE_CRASH);
  expect(isReserved(cell, cell.log[0]!.length - 1)).toBe(true);
  const settings = cell.settings.bind(cell);
  cell.settings = (name) => {
    const before = settings(name);
    return { ...before, topics: before.topics.map((topic) => ({ ...topic, hasCheck, onUnknown: "drop" as const })) };
  };
  for (const name of cell.nodes.keys()) cell.start(name);
}

function untilCarriedOn(cell: Cell): void {
  const hasRead = (): boolean => parseMetadata(cell.metadata[0]!, cell.committed[0]!)!.readTo === cell.log[0]!.length;
  cell.until("a new owner has committed what it read", hasRead);
}

const parkedOffsets = (cell: Cell): number[] =>
  cell.sideTopicWrites.flatMap(({ kind, offset }) => (kind === "parked" ? [offset] : []));

test.each([false, true])(
  'R20: the cell returns with "drop", check %p: a task that only the headroom named is parked',
  (hasCheck) => {
    const cell = steady();
    cell.check = () => "unknown";
    returnsWithDrop(cell, hasCheck);
    cell.drain();
    expect(parkedOffsets(cell).toSorted((a, b) => a - b)).toEqual([10, 11, 12, 13, 14]);
  },
);

test("R20: it is parked also if all nodes die again, after a new owner has read its record", () => {
  const cell = steady();
  returnsWithDrop(cell);
  loses(cell, "doubts");
  cell.until("it is in doubt", () => cell.nodes.keys().some((name) => stateAt(cell, name, END) === "doubtful"));
  cell.rebalance(true);
  untilCarriedOn(cell);
  restartAll(cell);
  losesNothing(cell);
  cell.drain();
  expect(parkedOffsets(cell)).toHaveLength(SENT_AFTER_THE_CRASH);
});

test("R20: a task that ran before the last commit is dropped beside those of the pre-reservation", () => {
  const cell = steady();
  hangs(cell, END);
  cell.produce(0, "ran");
  for (let i = 0; i < 15; i++) {
    cell.produce(0, `refund-${i}`);
    cell.advance(50);
  }
  cell.advance(600);
  returnsWithDrop(cell);
  cell.drain();
  expect(parkedOffsets(cell).toSorted((a, b) => a - b)).toEqual([26, 27, 28, 29, 30]);
  expect(cell.runsOf(0, END)).toHaveLength(1);
});

test("R20: a task of the pre-reservation that runs after its check, and ends unknown, is dropped", () => {
  const cell = steady();
  cell.handler = () => ({ ms: 5, outcome: "unknown" });
  cell.check = () => (cell.runs.length > END + SENT_AFTER_THE_CRASH - 1 ? "unknown" : "not-executed");
  returnsWithDrop(cell, true);
  cell.drain();
  expect(parkedOffsets(cell)).toEqual([]);
});
