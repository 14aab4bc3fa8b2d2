/**
 * Scenes in which a checker must not make an allowance: only a node's own report supports it, or a fault that does not
 * concern the task. checkers.isolated.test.ts plays them.
 */
import { Flag, LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../../src/core/protocol/events.ts";
import { type PartitionId } from "../../../../src/core/protocol/identity.ts";
import { DIRTY_FLAG, GrantPhase } from "../../../../src/core/protocol/messages.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { offsetsOf } from "../../../core/support.ts";
import {
  type Bench,
  type BenchNode,
  CHECK,
  deltaTo,
  electionOf,
  entryOf,
  executeOf,
  type Scene,
  TOPIC_FAILS,
} from "./bench.ts";
import { givenAfterRow, reportOf } from "./rule-scenes.ts";
import { duplicateWaits, names } from "./scheduler-scenes.ts";

function begins(bench: Bench, node: BenchNode, offset: number): void {
  bench.tick(node, executeOf(offset, 7));
  bench.finish(bench.run(node, offset), "failure");
}

function reportsPause(bench: Bench, leader: BenchNode): void {
  const batch = { partitionId: 0, phase: GrantPhase.granted, offsets: offsetsOf(1), hashes: new Uint32Array(0) };
  bench.message(leader, reportOf(1, { finished: [batch] }));
}

/** The leader gives the node a lease of `leaseMs`. The node then says that it has never had one. */
function deniesLease(bench: Bench, node: BenchNode, leaseMs: number): void {
  const report = (number: number): CoreEffect => ({
    type: "send",
    connection: 1,
    to: "leader",
    message: reportOf(number),
  });
  bench.tick(node, report(1));
  bench.message(node, { kind: "ack", epoch: 1, number: 1, leaseMs });
  bench.tick(node, report(2));
  Object.assign(node.core.member.state.lease, { until: 0, lastUntil: -Infinity });
}

/** A node runs a task that the table gives to another node. */
function runsWithoutGrant(bench: Bench): BenchNode {
  const [b, a] = bench.cell();
  bench.partition(a, 1, LocalTaskState.executing);
  bench.given(0, b);
  bench.run(a, 0);
  return a;
}

/** The node begins a check, and its own table has no holder after that step. It says that it awaits no answer. */
function revokesOwnCheck(bench: Bench, node: BenchNode): void {
  bench.partition(node, 1, LocalTaskState.adopted);
  bench.given(0, node);
  node.core.replica.table.partition(0).holderOf = () => "";
  bench.tick(node, CHECK);
}

function delivers(bench: Bench, node: BenchNode, partitionId: PartitionId, offset: number): void {
  const range = { fetchedFrom: offset, nextPosition: offset + 1, logEnd: offset + 1, logEpoch: 0 };
  const records = { offsets: Float64Array.of(offset), hashes: Uint32Array.of(0, 1), ids: ["x"], payloads: null };
  const event: CoreEvent = { type: "delivered", batch: { partitionId, ownership: 1, ...range, ...records } };
  bench.step(node, event);
}

interface Snooze {
  readonly ms: number;
  /** When Kafka takes the node's partitions. */
  readonly moves: "while it runs" | "after it ends" | "after it is stored";
  readonly returns?: boolean;
}

/** A task snoozes, and runs again after 300 ms. */
function snoozeEndsEarly(bench: Bench, { ms, moves, returns = false }: Snooze): void {
  bench.configure({ hasCheck: false });
  const [a, b] = bench.cell();
  bench.produce("");
  bench.fault("move", "a");
  const run = Object.assign(bench.run(a, 0), { snoozeMs: ms });
  if (moves === "while it runs") bench.step(a, { type: "revoked" });
  bench.finish(run, "failure");
  bench.pass(100);
  if (moves === "after it is stored") bench.moveToSideTopic(0, "later", "later");
  bench.pass(100);
  if (moves !== "while it runs") bench.step(a, { type: "revoked" });
  bench.pass(100);
  bench.run(returns ? a : b, 0);
}

function fails(bench: Bench, node: BenchNode, count: number): void {
  for (let offset = 0; offset < count; offset++) bench.finish(bench.run(node, offset), "failure");
}

export const allowanceScenes: Readonly<Record<string, Scene>> = {
  "J3: a node reports a pause between two attempts of a record that it never began": (bench, isBad) =>
    givenAfterRow(bench, JournalOutcome.executed, 0, (leader, holder) => {
      begins(bench, holder, isBad ? 0 : 1);
      reportsPause(bench, leader);
    }),
  "J3: a node gets a record again that it has begun and given back": (bench, isBad) =>
    givenAfterRow(bench, JournalOutcome.executed, 0, (leader, holder) => {
      begins(bench, holder, 1);
      reportsPause(bench, leader);
      if (isBad) bench.tick(leader, deltaTo(holder, 1, [{ ...entryOf(1, holder, 7), holder: "" }]));
    }),
  "J3: a leader's index reports that it is full, and too few ids have followed the task's row": (bench, isBad) =>
    givenAfterRow(bench, JournalOutcome.executed, 0, ({ core }) => {
      Object.defineProperty(core.replica.ids, "count", { value: 2 });
      bench.writeRows("x", "y", isBad ? "y" : "z");
    }),
  "J4: a leader's index reports that it is full, and the journal has fewer rows": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("x");
    delivers(bench, a, 0, 0);
    Object.defineProperty(a.core.replica.ids, "count", { value: 2 });
    bench.writeRows(...(isBad ? ["x"] : ["x", "y", "z"]));
    a.core.replica.table.partition(0).advanceWatermark(1);
    bench.tick(a);
  },
  "I9: a node that was not elected checks a task whose entry it has freed": (bench, isBad) => {
    const [a, b] = bench.cell();
    bench.step(isBad ? b : a, electionOf(1, 1));
    revokesOwnCheck(bench, a);
  },
  "I9: a leader drops a task on the answer of a check that it has revoked": (bench, isBad) => {
    const [a] = bench.cell();
    bench.step(a, electionOf(1, 1));
    revokesOwnCheck(bench, a);
    const drop: CoreEffect = { type: "no-run", partitionId: 0, reason: "checked", offsets: [0], firsts: [null] };
    bench.step(a, { ...CHECK, type: "check-result", answer: "executed" }, isBad ? [drop] : []);
  },
  "I9: a member that is not admitted starts a task, and then says that it is suspended": (bench, isBad) => {
    const [a, b] = bench.cell();
    bench.step(isBad ? a : b, electionOf(1, 1));
    bench.partition(b, 1, LocalTaskState.executing);
    bench.given(0, b);
    b.core.member.state.admitted = false;
    bench.tick(b, executeOf(0, 7), { type: "role", role: "suspended", epoch: 1 });
  },
  "I31: a node reports that tasks are dropped to which nothing has happened": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce(...Array.from({ length: 10 }, () => "x"));
    bench.partition(a, 10, LocalTaskState.alreadyDone);
    if (!isBad) bench.executed(bench.node("b"), 0);
    bench.tick(a, names(10));
  },
  "I36: a snooze of more than 5 s ends early, and its partition has moved after the handler ended": (bench, isBad) =>
    snoozeEndsEarly(bench, { ms: isBad ? 6_000 : 5_000, moves: "after it ends" }),
  "I36: a snooze ends early, and its partition has moved after the wait was stored": (bench, isBad) =>
    snoozeEndsEarly(bench, { ms: 2_000, moves: isBad ? "after it is stored" : "after it ends" }),
  "I36: a snooze ends early after a rebalance that has left its partition on its node": (bench, isBad) =>
    snoozeEndsEarly(bench, { ms: 6_000, moves: "while it runs", returns: isBad }),
  "I39: a node reports that a topic is failing after a few failures": (bench, isBad) => {
    const a = bench.node("a");
    fails(bench, a, isBad ? 19 : 20);
    bench.tick(a, TOPIC_FAILS);
  },
  "I39: a node reports again that a topic is failing, and no task has succeeded in between": (bench, isBad) => {
    const a = bench.node("a");
    fails(bench, a, 20);
    bench.tick(a, TOPIC_FAILS);
    if (!isBad) bench.executed(a, 20);
    bench.tick(a, TOPIC_FAILS);
  },
  "V2: a node has stopped a partition with unfinished tasks, and no fault can have caused that": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1).stop("the task log refuses commits");
    bench.fault(isBad ? "move" : "fatal-commit");
    bench.emit({ type: "alarm", code: "commit-fatal", message: "", partition: 0, node: "a", pid: a.process.pid });
    bench.rest();
  },
  "V3: a duplicate waits for a node that says that its circuit breaker is open, and no run has failed": (
    bench,
    isBad,
  ) => duplicateWaits(bench, { hasFailed: !isBad }),
  "I16: a node says that it has no lease, and the leader's answer has given it one": (bench, isBad) => {
    deniesLease(bench, runsWithoutGrant(bench), isBad ? 1_000 : 10);
    bench.lookAfter(100);
  },
  "I16: a process says that a stop has taken it past its isolation deadline, and the stop was short": (
    bench,
    isBad,
  ) => {
    const node = runsWithoutGrant(bench);
    deniesLease(bench, node, 10);
    bench.process(node, "stopped");
    bench.pass(isBad ? 100 : 100 + node.core.ctx.settings.isolationGraceMs);
    bench.process(node, "continued");
    Object.assign(node.core.member.state.lease, { until: 1e9, lastUntil: 1e9 });
    bench.afterEvent();
  },
  "I25: a node says that it has checked a task with a dirty entry, and has asked no check": (bench, isBad) => {
    const [a] = bench.cell();
    bench.partition(a, 1, LocalTaskState.executing).setFlags(0, Flag.checked);
    bench.given(0, a, DIRTY_FLAG);
    if (!isBad) bench.tick(a, CHECK);
    bench.tick(a, executeOf(0, 7));
  },
  "R16: a node without a lease says that it reads for its last commit, and was not told to drain": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1);
    if (!isBad) bench.step(a, { type: "drain" });
    a.core.member.state.group.readAgain();
    a.core.member.state.lease.until = 0;
    for (let i = 0; i < 4; i++) bench.tick(a);
  },
  "R16: a node without a lease says that a partition is paused, and has not paused it": (bench, isBad) => {
    const a = bench.node("a");
    bench.tick(a, { type: "resume", partitionId: 0 });
    bench.partition(a, 1).fetching.setPaused(true);
    if (!isBad) bench.tick(a, { type: "pause", partitionId: 0 });
    a.core.member.state.lease.until = 0;
    for (let i = 0; i < 4; i++) bench.tick(a);
  },
};
