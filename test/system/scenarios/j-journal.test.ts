/** Section J of docs/internals/failure-matrix.md: the cell remembers how tasks ended, even long after their commit. */
import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { JournalRows } from "../../../src/core/protocol/rows.ts";
import { ClaimVerdict } from "../../../src/core/protocol/messages.ts";
import { offsetAt } from "../../../src/core/protocol/offsets.ts";
import type { Cell } from "../../support/cell.ts";
import {
  anotherLeads,
  crashProven,
  ended,
  entryAt,
  hangs,
  hangsNoMore,
  loses,
  losesNothing,
  onlyRun,
  ownerCommits,
  parks,
  stage,
  stateAt,
  untilState,
} from "./stage.ts";

const ID = "payment-7";

function finishes(cell: Cell, id = ID): void {
  cell.produce(0, id);
  cell.drain();
}

function logOf(cell: Cell): string {
  return [...cell.nodes.values()].flatMap(({ logs }) => logs).join("\n");
}

/** Returns the rows of the journal about this task id, in order. Example: "0:1 duplicate" for partition 0, offset 1. */
function rowsOf(cell: Cell, id = ID): string[] {
  const names = Object.keys(JournalOutcome) as (keyof typeof JournalOutcome)[];
  const endOf = ({ ends }: JournalRows, i: number) =>
    names.find((name) => JournalOutcome[name] === (ends[i] ?? JournalOutcome.executed))!;
  return cell.journal
    .rows()
    .flatMap((rows) =>
      rows.ids.flatMap((each, i) =>
        each === id ? [`${rows.partitionId}:${offsetAt(rows.offsets, i)} ${endOf(rows, i)}`] : [],
      ),
    );
}

for (const onUnknown of ["park", "drop", "execute"] as const) {
  test(`J5: a task comes again 3 s after it was executed (no check, policy ${onUnknown}): it is dropped, and the log names the original record`, () => {
    const cell = stage({ hasCheck: false, onUnknown });
    finishes(cell);
    cell.advance(3_000);
    finishes(cell);
    ended(cell, { runs: 1, checks: 0 });
    expect(cell.sideTopicWrites).toEqual([]);
    expect(rowsOf(cell)).toEqual(["0:0 executed", "0:1 duplicate"]);
    expect(logOf(cell)).toMatch(
      /another record with the same task id was executed .*"tasks:0:1".*"first":"tasks:0:0@1970/,
    );
  });
}

test("J5: one task comes again hundreds of times: the cell forgets no other task for it", () => {
  const filter = { remember: 40, generations: 5, capacityPerGeneration: 13, falsePositiveRate: 1e-6, seed: 7 };
  const cell = stage({ settings: { filter } });
  finishes(cell);
  for (let i = 0; i < 200; i++) finishes(cell, "payment-8");
  finishes(cell);
  ended(cell, { runs: 2, checks: 0 });
});

function crashAll(cell: Cell): void {
  const names = [...cell.nodes.keys()];
  for (const name of names) crashProven(cell, name);
  for (const name of names) cell.start(name);
}

test("J5: all nodes die, and a task comes again that was committed before: it is dropped", () => {
  const cell = stage({ hasCheck: false });
  finishes(cell);
  crashAll(cell);
  finishes(cell);
  ended(cell, { runs: 1, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:1 duplicate"]);
});

test("J5: all nodes die between the row of a task and its commit: the task counts as executed, unchecked", () => {
  const cell = stage();
  cell.commitOutcome = () => (cell.runs.length > 0 ? "lost" : "committed");
  cell.produce(0, ID);
  cell.until("it has a row", () => cell.journal.end === 1);
  crashAll(cell);
  cell.commitOutcome = () => "committed";
  ended(cell, { runs: 1, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:0 executedElsewhere"]);
});

test("J5: a task comes again in another partition while the first record runs: it waits, and is dropped", () => {
  const cell = stage({ partitions: 2 });
  hangs(cell);
  cell.produce(0, ID);
  untilState(cell, "owner", "executing");
  cell.produce(1, ID);
  cell.advance(5_000);
  expect(stateAt(cell, "other", 0, 1)).toBe("doubtful");
  cell.end(onlyRun(cell), "success");
  ended(cell, { runs: 1, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 executed", "1:0 duplicate"]);
});

test("J5: a node dies before the row of a duplicate: the next owner's row does not say that this record ran", () => {
  const cell = stage();
  finishes(cell);
  cell.journalDown = true;
  cell.produce(0, ID);
  cell.until("it counts as done", () => entryAt(cell, "leader", 1) === "alreadyDone");
  crashProven(cell, "owner");
  cell.journalDown = false;
  cell.move(0, "other");
  ended(cell, { runs: 1, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:1 duplicate"]);
});

test("J5: the answer about a duplicate is lost with its leader: the row does not say that this record ran", () => {
  const cell = stage();
  finishes(cell);
  cell.advance(3_000);
  cell.dropMessage = (_from, _to, message) =>
    message.kind === "verdicts" && message.batches.some(({ results }) => results.includes(ClaimVerdict.duplicate));
  cell.produce(0, ID);
  cell.until("it counts as done", () => entryAt(cell, "other", 1) === "alreadyDone");
  crashProven(cell, "leader");
  cell.dropMessage = () => false;
  ended(cell, { runs: 1, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:1 duplicate"]);
});

test("J5: a node dies before the commit of a task that its check had found: that record is no duplicate", () => {
  const cell = stage();
  hangs(cell);
  cell.produce(0, ID);
  untilState(cell, "owner", "executing");
  hangsNoMore(cell);
  crashProven(cell, "owner", { effect: true });
  cell.commitOutcome = () => (cell.checks.length > 0 ? "lost" : "committed");
  cell.start("owner");
  cell.move(0, "other");
  cell.until("it has a row", () => cell.journal.end === 1 && entryAt(cell, "leader").startsWith("alreadyDone"));
  crashProven(cell, "other");
  cell.move(0, "leader");
  cell.commitOutcome = () => "committed";
  ended(cell, { runs: 1, checks: 1 });
  expect(rowsOf(cell)).toEqual(["0:0 checked", "0:0 executedElsewhere"]);
});

/** The owner dies in a run of this record. The next owner's check finds the effect, but the journal takes no row. */
function isCheckedWithoutRow(cell: Cell, offset: number, payload: number): void {
  hangs(cell);
  cell.produce(0, ID, payload);
  untilState(cell, "owner", "executing", offset);
  hangsNoMore(cell);
  crashProven(cell, "owner", { effect: true });
  cell.journalDown = true;
  cell.move(0, "other");
  cell.until("it is checked", () => entryAt(cell, "leader", offset) === "alreadyDone");
}

test("J5: a record that ran is no duplicate of its duplicate, if the rows of both were lost with their node", () => {
  const cell = stage({ partitions: 2, spares: ["first", "second"] });
  isCheckedWithoutRow(cell, 0, 1);
  cell.produce(1, ID, 1);
  cell.until("it counts as done", () => entryAt(cell, "leader", 0, 1) === "alreadyDone");
  crashProven(cell, "other");
  cell.journalDown = false;
  cell.move(1, "first");
  cell.move(0, "second");
  const { ownerships } = cell.node("second");
  cell.until("it has an owner", () => ownerships.has(0));
  ownerships.get(0)!.paused = true;
  cell.advance(1_000);
  ownerships.get(0)!.paused = false;
  cell.drain();
  expect(rowsOf(cell)).toEqual(["1:0 executedElsewhere", "0:0 executedElsewhere"]);
});

test("J5: a conflict that ran after an operator's decision is no duplicate, if its row was lost with its node", () => {
  const cell = stage({ spares: ["first", "second"] });
  for (const { core } of cell.nodes.values()) {
    const step = core.step.bind(core);
    core.step = (event, now) => {
      if (event.type !== "delivered" || !event.batch.offsets.includes(2)) return step(event, now);
      return step({ ...event, batch: { ...event.batch, decisions: new Map([[2, [0, 1]]]) } }, now);
    };
  }
  for (const payload of [1, 2]) {
    cell.produce(0, ID, payload);
    cell.drain();
  }
  isCheckedWithoutRow(cell, 2, 2);
  crashProven(cell, "other");
  cell.journalDown = false;
  cell.move(0, "first");
  cell.drain();
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:1 conflict", "0:2 executedElsewhere"]);
});

test("J2: a node dies between the effect and the row: the next owner writes the row, and a later duplicate is dropped", () => {
  const cell = stage();
  cell.journalDown = true;
  cell.produce(0, ID);
  cell.until("the leader knows", () => entryAt(cell, "leader") === "executed");
  cell.advance(500);
  expect(cell.committed[0]).toBe(0);
  crashProven(cell, "owner");
  cell.journalDown = false;
  cell.move(0, "other");
  cell.drain();
  expect(rowsOf(cell)).toEqual(["0:0 executedElsewhere"]);
  finishes(cell);
  ended(cell, { runs: 1, checks: 0 });
});

test.each([
  ["dead", "failure"],
  ["parked", "unknown"],
] as const)(
  "J2: a node dies between the letter and the row of a %s task: a row still names a letter",
  (end, outcome) => {
    const cell = stage({ topic: { attemptsMax: 1, hasCheck: end === "dead", onUnknown: "park" } });
    cell.journalDown = true;
    cell.handler = () => ({ ms: 5, outcome });
    cell.produce(0, ID);
    untilState(cell, "owner", end);
    cell.advance(500);
    crashProven(cell, "owner");
    cell.journalDown = false;
    cell.move(0, "other");
    cell.drain();
    expect(rowsOf(cell)).toEqual([`0:0 ${end}`]);
  },
);

test("J2: a node dies between the row and the report of a dead task without an id: its next row has the letter's id", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  loses(cell, "outcomes", { from: "owner" });
  ownerCommits(cell, "lost");
  cell.produce(0);
  cell.until("the row is written", () => cell.journal.rows().length === 1);
  crashProven(cell, "owner");
  hangsNoMore(cell);
  cell.move(0, "other");
  cell.drain();
  // Only a row with that id takes the task off the list of unresolved tasks.
  const rows = cell.journal.rows().map(({ ends, ids }) => [ends[0] ?? JournalOutcome.executed, ids.length]);
  expect(rows).toEqual([
    [JournalOutcome.dead, 1],
    [JournalOutcome.executed, 1],
  ]);
});

test("J2: a parked task without an id stays reserved through a rebalance until it has its row", () => {
  const cell = stage({ topic: { hasCheck: false, onUnknown: "park" } });
  cell.journalDown = true;
  cell.handler = () => ({ ms: 5, outcome: "unknown" });
  cell.produce(0);
  untilState(cell, "owner", "parked");
  cell.advance(500);
  cell.move(0, "owner");
  cell.advance(8_000);
  crashProven(cell, "owner");
  cell.journalDown = false;
  cell.move(0, "other");
  cell.drain();
  expect(cell.journal.rows().map(({ ends }) => [...ends])).toEqual([[JournalOutcome.parked]]);
});

test("J2: a node dies before the row of a dead task, in a topic that drops tasks in doubt: a resend runs", () => {
  const cell = stage({ topic: { attemptsMax: 1, hasCheck: false, onUnknown: "drop" } });
  cell.journalDown = true;
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.produce(0, ID);
  untilState(cell, "owner", "dead");
  cell.advance(500);
  crashProven(cell, "owner");
  cell.journalDown = false;
  cell.move(0, "other");
  cell.drain();
  hangsNoMore(cell);
  cell.produce(0, ID);
  cell.drain();
  expect(rowsOf(cell)).toEqual(["0:0 failedElsewhere", "0:1 executed"]);
});

test("J2: a node dies as the only one that knows of an effect: the check answers, and a later duplicate is dropped", () => {
  const cell = stage();
  hangs(cell);
  cell.produce(0, ID);
  untilState(cell, "owner", "executing");
  hangsNoMore(cell);
  crashProven(cell, "owner", { effect: true });
  cell.move(0, "other");
  cell.drain();
  expect(rowsOf(cell)).toEqual(["0:0 checked"]);
  finishes(cell);
  ended(cell, { runs: 1, checks: 1 });
});

test("J6: an operator redrives a dead letter twice: its task runs once", () => {
  const cell = stage();
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  finishes(cell);
  expect(cell.sideTopicWrites).toMatchObject([{ kind: "dead", reason: "attempts" }]);
  hangsNoMore(cell);
  for (let i = 0; i < 2; i++) cell.produce(0, ID);
  ended(cell, { runs: 4, checks: 0 });
  expect(rowsOf(cell)).toEqual(["0:0 dead", "0:1 executed", "0:2 duplicate"]);
});

test("J5: a parked task comes again: it is checked before it runs", () => {
  const cell = stage();
  parks(cell, ID);
  finishes(cell);
  ended(cell, { runs: 2, checks: 1 });
  expect(cell.checks[0]!.at).toBeLessThanOrEqual(cell.runsOf(0, 1)[0]!.startedAt);
  expect(rowsOf(cell)).toEqual(["0:0 parked", "0:1 executed"]);
});

test("J2: a dead record without an id of its own is delivered again before its commit: no row says that it was executed", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  hangs(cell);
  cell.produce(0);
  untilState(cell, "owner", "executing");
  cell.handler = () => ({ ms: 5, outcome: "failure" });
  cell.produce(0);
  untilState(cell, "owner", "dead", 1);
  cell.advance(1_000);
  cell.move(0, "other");
  cell.advance(3_000);
  expect(cell.journal.rows().map(({ ends }) => [...ends])).toEqual([[JournalOutcome.dead]]);
});

test("J10: the journal takes no rows for 30 s: handlers go on, and everything is committed afterwards", () => {
  const cell = stage();
  cell.journalDown = true;
  for (let second = 0; second < 30; second++) {
    cell.produceMany(0, 5);
    cell.produce(0, `payment-${second}`);
    cell.advance(1_000);
  }
  expect(cell.runs.filter(({ outcome }) => outcome === "success")).toHaveLength(180);
  expect(cell.committed[0]).toBe(0);
  cell.journalDown = false;
  cell.drain(2_000);
  ended(cell, { runs: 180, checks: 0 });
});

/** No node reads new rows until the returned function is called. */
function readsNothing(cell: Cell): () => void {
  const { journal } = cell;
  const readFrom = journal.readFrom.bind(journal);
  journal.readFrom = (from) => ({ type: "journal-read", entries: [], next: from });
  return () => Object.assign(journal, { readFrom });
}

test("J4: a new leader has not read the journal to its end: tasks with an id wait, and the others run", () => {
  const cell = stage({ spares: ["spare"] });
  const readsAgain = readsNothing(cell);
  finishes(cell);
  cell.crash("leader");
  anotherLeads(cell);
  cell.produce(0, ID);
  cell.produce(0, "payment-8");
  cell.produceMany(0, 3);
  cell.advance(10_000);
  expect(cell.runs.slice(1).map(({ offset }) => offset)).toEqual([3, 4, 5]);
  readsAgain();
  cell.until("all are done", () => cell.committed[0] === 6, 1_000);
  ended(cell, { runs: 5, checks: 0 });
  expect(cell.runsOf(0, 1)).toEqual([]);
});

test("J7: all nodes start again and have not read the journal: tasks with an id wait, and the others run", () => {
  const cell = stage();
  finishes(cell);
  const readsAgain = readsNothing(cell);
  crashAll(cell);
  cell.produce(0, ID);
  cell.produce(0);
  cell.until("the other task ran", () => cell.runsOf(0, 2).length === 1, 20_000);
  cell.advance(5_000);
  expect(stateAt(cell, cell.assignment[0]!, 1)).toBe("doubtful");
  readsAgain();
  ended(cell, { runs: 2, checks: 0 });
});

for (const onConflict of ["park", "drop"] as const) {
  const outcome = onConflict === "park" ? "parked with the places of both records" : "dropped";
  test(`J9: a task comes again with another payload (onConflict ${onConflict}): it is ${outcome}`, () => {
    const cell = stage({ partitions: 2, topic: { onConflict } });
    finishes(cell);
    cell.advance(1_000);
    cell.produce(1, ID, 2);
    ended(cell, { runs: 1, checks: 0 });
    const parked = [{ kind: "parked", partition: 1, offset: 0, reason: "conflict", conflictsWith: [0, 0] }];
    expect(cell.sideTopicWrites).toEqual(onConflict === "park" ? parked : []);
    expect(rowsOf(cell).at(-1)).toBe(onConflict === "park" ? "1:0 conflict" : "1:0 duplicate");
  });
}

test("J3: a frozen node writes an old row when it wakes: the newer and stronger row of another node still counts", () => {
  const cell = stage({ topic: { attemptsMax: 1 } });
  cell.handler = ({ node }) => ({ ms: 5, outcome: node === "owner" ? "failure" : "success" });
  cell.journalDown = true;
  loses(cell, "outcomes", { from: "owner" });
  cell.produce(0, ID);
  untilState(cell, "owner", "dead");
  cell.pause("owner");
  cell.advance(10);
  cell.journalDown = false;
  cell.rebalanceWithout("owner");
  cell.drain();
  expect(rowsOf(cell)).toEqual(["0:0 executed"]);
  losesNothing(cell);
  cell.resume("owner");
  cell.until("the late row", () => rowsOf(cell).length === 2);
  expect(rowsOf(cell)).toEqual(["0:0 executed", "0:0 dead"]);
  finishes(cell);
  expect(cell.runs).toHaveLength(2);
  expect(rowsOf(cell).at(-1)).toBe("0:1 duplicate");
});

test("J2: the group joins again while rows are written: the last commit waits for them, and no task is delivered again", () => {
  const cell = stage();
  cell.journalDown = true;
  for (let i = 0; i < 20; i++) cell.produce(0, `payment-${i}`);
  untilState(cell, "owner", "executed", 19);
  cell.after(500, () => (cell.journalDown = false));
  cell.move(0, "other");
  ended(cell, { runs: 20, checks: 0 });
  expect(cell.node("other").core.ctx.counters.delivered).toBe(0);
});
