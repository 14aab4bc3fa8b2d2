/** Plays each scene twice: with the invariant broken, which the checker must report, and with the invariant kept. */
import { expect, test } from "bun:test";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { AttemptResult, type CoreEvent } from "../../../../src/core/protocol/events.ts";
import { LATER_FROM, toPartitionId } from "../../../../src/core/protocol/identity.ts";
import { Flag, LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { PartitionState } from "../../../../src/core/member/partition/partition-state.ts";
import { DIRTY_FLAG, FREE_FLAG } from "../../../../src/core/protocol/messages.ts";
import { SNAPSHOT_LIMITS } from "../../../../src/node/delay/snapshot-writer.ts";
import { NO_PROGRESS } from "../../../../src/node/unresolved/reconciler.ts";
import { metadataOf } from "../../../core/one-member.ts";
import { ONE_ROW } from "../../../core/support.ts";
import { allowanceScenes } from "./allowance-scenes.ts";
import {
  answerOf,
  Bench,
  type BenchNode,
  CHECK,
  commitOf,
  COMMITTED,
  deltaTo,
  entryOf,
  executeOf,
  resultOf,
  type Scene,
} from "./bench.ts";
import { invariants } from "./index.ts";
import { cellStepScenes } from "./cell-step-scenes.ts";
import { keyScenes } from "./key-scenes.ts";
import { sampleScenes } from "./sample-scenes.ts";
import { limitScenes } from "./limit-scenes.ts";
import { operatorScenes } from "./operator-scenes.ts";
import { endsOf } from "./outcome.ts";
import { poisonScenes } from "./poison-scenes.ts";
import { retryScenes } from "./retry-scenes.ts";
import { ruleScenes } from "./rule-scenes.ts";
import { schedulerScenes } from "./scheduler-scenes.ts";
import { tickScenes } from "./tick-scenes.ts";
import { trimScenes } from "./trim-scenes.ts";
import { putEntry } from "../../../support/entries.ts";

/** The node reads the row of an executed task whose id has the hash `id`. The tasks of `delivered` have the hash 1. */
function readsRow({ core }: BenchNode, id: number): void {
  const { ids } = core.replica;
  const rows = [{ ...ONE_ROW, hashes: Uint32Array.of(0, id), ids: [`${id}`] }];
  ids.read([{ offset: ids.readTo, atMs: 0, rows }], ids.readTo + 1);
}

function delivered(offsets: readonly number[], end: number, ids: string[] | null = null): CoreEvent {
  const range = { fetchedFrom: 0, nextPosition: end, logEnd: end };
  const hashes = Uint32Array.from({ length: 2 * offsets.length }, (_, word) => (ids === null ? 0 : word & 1));
  const rest = { partitionId: 0, ownership: 1, hashes, ids, payloads: null, logEpoch: 0 };
  return { type: "delivered", batch: { ...range, ...rest, offsets: Float64Array.from(offsets) } };
}

function commitAt(position: number, generation = 1): CoreEffect {
  return { ...commitOf(0, position, metadataOf({ position })), generation };
}

/** One node ends a task and commits it. Then another node runs the task, and the watermark passes it. */
function runsBelowWatermark(bench: Bench, first: "success" | "failure", areOffsetsLost: boolean): void {
  const [a, b] = bench.cell();
  bench.produce("");
  bench.finish(bench.run(b, 0), first);
  bench.commit(b, 1);
  if (areOffsetsLost) bench.fault("offsets-lost");
  bench.partition(a, 1, LocalTaskState.granted).set(0, LocalTaskState.executing);
  bench.run(a, 0);
  for (const { core } of [a, b]) core.replica.table.partition(0).advanceWatermark(1);
  bench.afterEvent();
}

function writesSet(bench: Bench, ...nodes: readonly BenchNode[]): CoreEffect {
  const incarnations = nodes.map(({ incarnation }) => incarnation);
  return { type: "write-in-sync", epoch: 1, incarnations, evicted: [], version: bench.inSyncVersion };
}

function released(bench: Bench): [BenchNode, BenchNode] {
  const [a, b] = bench.cell();
  bench.tick(a, { type: "log", level: "info", message: "" });
  bench.tick(a, deltaTo(b, 1, [entryOf(0, a, 1)]));
  (a.core.leader!.state.replication as { released: number }).released = 1;
  bench.tick(a);
  return [a, b];
}

function leaves(bench: Bench, count: number, how: "killed" | "drained"): void {
  const a = bench.node("a");
  for (let i = 0; i < count; i++) bench.produce("");
  bench.commit(a, 0, metadataOf({ position: 0, mayRun: [0, count] }));
  bench.process(a, how === "drained" ? "exited" : how, how);
  for (let i = 0; i < count; i++) bench.moveToSideTopic(i);
}

const scenes: Readonly<Record<string, Scene>> = {
  "I1: a commit passes a record that no node executed": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("", "", "");
    if (!isBad) bench.executed(a, 0);
    bench.commit(a, 1);
    bench.commit(null, 2);
    bench.check(a, 2, "executed");
    bench.commit(a, 3);
  },
  "I2: two runs of one record have an effect": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    const run = bench.run(a, 0);
    bench.land(run);
    bench.finish(run, isBad ? "success" : "failure");
    bench.executed(b, 0);
  },
  "I2: a task runs again because a check that should be truthful missed its effect": (bench, isBad) => {
    bench.configure({ onUnknown: "execute" });
    const [a, b] = bench.pair();
    bench.produce("");
    const run = bench.run(a, 0);
    bench.land(run);
    bench.finish(run, "died");
    bench.check(b, 0, isBad ? "not-executed" : "unknown");
    bench.executed(b, 0);
  },
  "I2: a duplicate runs although its id is among the newest of the journal": (bench, isBad) => {
    bench.produce("x", "x");
    const a = bench.node("a");
    bench.executed(a, 0);
    bench.writeRows("x", "y", isBad ? "y" : "z");
    bench.executed(a, 1);
  },
  "I2: onUnknown is execute, and the duplicate of a task that has succeeded runs": (bench, isBad) => {
    bench.configure({ onUnknown: "execute", hasCheck: false });
    bench.produce("x", "x");
    const a = bench.node("a");
    const run = bench.run(a, 0);
    bench.land(run);
    bench.finish(run, isBad ? "success" : "unknown");
    bench.executed(a, 1);
  },
  "J13: a task that was produced once runs again from a requeued record, after the index has forgotten its id": (
    bench,
    isBad,
  ) => {
    bench.produce(...(isBad ? ["x"] : ["x", "x"]));
    const a = bench.node("a");
    bench.executed(a, 0);
    bench.writeRows("x", "y", "z");
    bench.land(Object.assign(bench.run(a, 0), { hasWaited: true }));
  },
  "J13: the stored progress points to a snapshot with an entry that no round has compared": (bench, isBad) => {
    const offsets = { first: 0, beginAt: 4, from: 5, endAt: 9 };
    const snapshot = { ...offsets, id: "s", keySet: 0, label: "", lengths: [], digest: "" };
    bench.settings = { ...bench.settings, laterSnapshots: SNAPSHOT_LIMITS };
    bench.laterProgress = { ...NO_PROGRESS, checkedBelow: isBad ? 4 : 5, snapshot };
    bench.afterEvent();
  },
  "I2: a process was stopped past its quarantine, and its run adds a second effect": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    const first = bench.run(a, 0);
    bench.process(a, "stopped");
    bench.executed(b, 0);
    a.core.member.state.lease.lastUntil = -1e9;
    bench.process(a, "continued");
    if (isBad) bench.land(first);
    bench.finish(first, "unknown");
  },
  "J2: a node commits a task before the journal has its row": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("");
    bench.tick(a, { type: "write-rows", number: 1, rows: [ONE_ROW] });
    bench.step(a, { type: "rows-written", number: 1, rows: isBad ? null : { end: 1, atMs: 0 } });
    bench.commit(a, 1);
  },
  "I42: the only row of a dead task says that it failed elsewhere": (bench, isBad) => {
    const task = { partition: 0, offset: 0, taskId: "t" };
    bench.produce("t");
    bench.emit({ type: "set-aside", kind: "dead", dueAt: 0, reason: "attempts", node: "a", pid: 1, ...task });
    if (!isBad) bench.emit({ type: "row", end: "dead", ...task });
    bench.emit({ type: "row", end: "failedElsewhere", ...task });
  },
  "J4: the watermark passes a task whose row the leader's index has not read": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("x");
    bench.step(a, delivered([0], 1, ["x"]));
    bench.tick(a);
    if (!isBad) readsRow(a, 1);
    a.core.replica.table.partition(0).advanceWatermark(1);
    bench.tick(a);
  },
  "I3: two handlers of one task id run on two nodes": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("x", "x");
    if (isBad) bench.run(a, 0);
    else bench.executed(a, 0);
    bench.run(b, 1);
  },
  "I3: a process was stopped for a moment, and goes on with a task that another node runs by now": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    bench.run(a, 0);
    bench.process(a, "stopped");
    bench.run(b, 0);
    if (!isBad) a.core.member.state.lease.lastUntil = -1e9;
    bench.process(a, "continued");
  },
  "I4: the fetch position moves past a record that was not delivered": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("", "", "");
    if (!isBad) (bench.log[0]![1] as { isGap: boolean }).isGap = true;
    const partition = bench.partition(a, 0);
    bench.step(a, { type: "assigned", generation: 1, partitions: [] });
    partition.fetchedTo(3);
    bench.step(a, delivered([0, 2], 3));
  },
  "I5: at rest a record is neither executed nor moved to a side topic": (bench, isBad) => {
    bench.produce("");
    if (!isBad) bench.moveToSideTopic();
    bench.rest();
  },
  "I5: a task that was never produced has an effect": (bench, isBad) => {
    if (!isBad) bench.produce("");
    bench.executed(bench.node("a"), 0);
  },
  "I6: two nodes act as leaders of one epoch": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.leads(a, 2);
    bench.tick(a);
    bench.leads(b, isBad ? 2 : 3);
    bench.tick(b);
    bench.leads(a, 2, { mayAct: () => false });
    bench.tick(a);
  },
  "I6: an epoch falls": (bench, isBad) => {
    const a = bench.node("a");
    a.core.epoch = 3;
    bench.tick(a);
    if (isBad) a.core.epoch = 2;
    bench.tick(a);
  },
  "I7: a message of a lower epoch changes the replicated state": (bench, isBad) => {
    const a = bench.node("a");
    a.core.epoch = 3;
    bench.tick(a);
    if (isBad) a.core.replica.appliedSeq = 5;
    bench.message(a, { kind: "admitted", epoch: 2 });
  },
  "I8: a task starts while another node may start it too": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    bench.partition(b, 1, LocalTaskState.granted);
    if (!isBad) b.core.member.state.lease.until = 0;
    bench.tick(a, executeOf(0, 2));
  },
  "I8: the token of a task does not rise": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    bench.tick(a, executeOf(0, 5));
    bench.tick(a, executeOf(0, 5, 2));
    bench.tick(b, executeOf(0, isBad ? 4 : 6));
  },
  "I9: a node starts a task that the table gives to another node": (bench, isBad) => {
    const [a, b] = bench.cell();
    bench.partition(a, 1, LocalTaskState.executing);
    bench.given(0, isBad ? b : a);
    bench.tick(a, executeOf(0, 7));
  },
  "I9: a task starts after the lease has ended": (bench, isBad) => {
    const [a] = bench.cell();
    bench.partition(a, 1, LocalTaskState.executing);
    bench.given(0, a);
    bench.pass(10);
    a.core.member.state.lease.until = isBad ? 9 : 11;
    bench.tick(a, executeOf(0, 7));
  },
  "I10: a delta is released before a member has it": (bench, isBad) => {
    const [a, b] = bench.cell();
    a.core.replica.appliedSeq = 2;
    b.core.replica.appliedSeq = isBad ? 1 : 2;
    bench.leads(a, 1, { replication: { released: 2 } });
    bench.tick(a);
  },
  "I10: a leader releases deltas without waiting for a member of the set in the coordinator": (bench, isBad) => {
    const [a, b] = bench.cell();
    const c = bench.node("c");
    if (isBad) bench.set(a, b, c);
    bench.tick(a);
  },
  "I11: a node without the leader's state is written into the set": (bench, isBad) => {
    const [a, b] = bench.cell();
    const c = bench.node("c");
    if (isBad) c.core.replica.appliedEpoch = 0;
    bench.tick(a, writesSet(bench, a, b, c));
  },
  "I11: the set changes although no leader asked for it": (bench, isBad) => {
    const [a, b] = bench.cell();
    const c = bench.node("c");
    bench.afterEvent();
    if (!isBad) bench.tick(a, writesSet(bench, a, b, c));
    bench.set(a, b, c);
    bench.afterEvent();
  },
  "I12: a new leader does not know a released entry": (bench, isBad) => {
    const [a, b] = released(bench);
    if (!isBad) bench.given(0, a);
    bench.leads(b, 2);
    bench.tick(b);
  },
  "I13: a leader of an older epoch changes the set": (bench, isBad) => {
    const [a, b] = bench.cell();
    const c = bench.node("c");
    bench.afterEvent();
    bench.tick(a, writesSet(bench, a, b, c));
    if (isBad) bench.epoch = 2;
    bench.set(a, b, c);
    bench.afterEvent();
  },
  "I14: the filter of a replica does not know an id of the index": (bench, isBad) => {
    const [, b] = released(bench);
    const { ids } = b.core.replica;
    if (isBad) Object.defineProperty(ids, "has", { value: () => false });
    ids.read([{ offset: 0, atMs: 0, rows: [{ ...ONE_ROW, hashes: Uint32Array.of(1, 1), ids: ["x"] }] }], 1);
    bench.rest();
  },
  "I15: two replicas of the table at the same sequence differ in an entry": (bench, isBad) => {
    const [a, b] = bench.cell();
    bench.given(0, a);
    const { table } = b.core.replica;
    if (isBad) putEntry(table.partition(0), 0, { holder: b.incarnation, grantNumber: 7 });
    bench.rest();
  },
  "I16: a member holds a grant that the table gives to another node": (bench, isBad) => {
    const [a, b] = bench.cell();
    bench.partition(a, 1, LocalTaskState.granted);
    bench.given(0, isBad ? b : a);
    bench.afterEvent();
  },
  "I16: a lost commit passes a task that runs, and its first run had failed": (bench, isBad) =>
    runsBelowWatermark(bench, isBad ? "failure" : "success", true),
  "I16: the watermark passes a task that runs again, and no commit was lost": (bench, isBad) =>
    runsBelowWatermark(bench, "success", !isBad),
  "I17: a node forgets a task that it executed, and the table does not know of the run yet": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("");
    bench.partition(a, 1, isBad ? LocalTaskState.alreadyDone : LocalTaskState.executed);
    bench.executed(a, 0);
    bench.afterEvent();
  },
  "I18: the watermark is above every commit": (bench, isBad) => {
    const [a] = bench.cell();
    bench.commit(a, isBad ? 2 : 3);
    a.core.replica.table.partition(0).advanceWatermark(3);
    bench.tick(a);
  },
  "I18: the watermark falls": (bench, isBad) => {
    const [a] = bench.cell();
    bench.commit(a, 3);
    const table = a.core.replica.table.partition(0);
    table.advanceWatermark(3);
    bench.tick(a);
    if (isBad) Object.assign(table, { watermark: 1 });
    bench.tick(a);
  },
  "I19: a node commits in another group generation than the one that it joined": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1, LocalTaskState.executed).advanceCommittable();
    bench.tick(a, commitAt(1, isBad ? 2 : 1));
  },
  "I19: a commit passes the first unfinished record": (bench, isBad) => {
    const a = bench.node("a");
    Object.assign(bench.partition(a, 2, LocalTaskState.executed), { committable: isBad ? 1 : 2 });
    bench.tick(a, commitAt(2));
  },
  "I21: a node reports that it will run a task, although the task is in doubt": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1, LocalTaskState.doubtful);
    const message = answerOf(isBad ? "pending" : "refused");
    bench.tick(a, { type: "send", connection: 1, to: "x/1", message });
  },
  "I21: an entry is freed although the node only answered that it does not have the task": (bench, isBad) => {
    const [a] = bench.cell();
    bench.tick(a);
    bench.given(0, a, isBad ? FREE_FLAG : 0);
    bench.message(a, answerOf("absent"));
  },
  "I21: an entry is freed although neither of two answers gives the task back": (bench, isBad) => {
    const [a] = bench.cell();
    bench.tick(a);
    bench.given(0, a, FREE_FLAG);
    const first = answerOf(isBad ? "running" : "refused");
    bench.message(a, { ...first, items: [...first.items, ...answerOf("absent").items] });
  },
  "I22: a task is checked while it runs": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    if (isBad) bench.run(a, 0);
    else bench.executed(a, 0);
    bench.check(b, 0, "unknown");
  },
  "I22: a process died with a running task, and the check comes before the effect has settled": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    bench.finish(bench.run(a, 0), "died");
    bench.pass(isBad ? 300 : 400);
    bench.check(b, 0, "unknown");
  },
  "I23: a task is parked although no fault gave a reason to doubt it": (bench, isBad) => {
    bench.configure({ hasCheck: false });
    const a = bench.node("a");
    bench.produce("");
    if (!isBad) bench.process(a, "killed");
    bench.moveToSideTopic();
  },
  "I24: a record without a task id is checked although nothing suggests an earlier run": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("");
    bench.given(0, a, isBad ? 0 : DIRTY_FLAG);
    bench.tick(a, CHECK);
  },
  "I25: a task runs, and the stored commit does not reserve it": (bench, isBad) => {
    const [a] = bench.cell();
    bench.metadata[0] = metadataOf({ position: 0, mayRun: [0, isBad ? 2 : 3] });
    bench.run(a, 2);
    bench.tick(a);
  },
  "I25: the owner's next commit does not reserve a task that still runs": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("", "", "", "");
    bench.partition(a, 3, LocalTaskState.executing);
    bench.metadata[0] = metadataOf({ position: 0, mayRun: [2, 3] });
    bench.commit(a, 0);
    bench.run(a, 2);
    bench.tick(a);
    bench.metadata[0] = metadataOf({ position: 0 });
    bench.commit(isBad ? a : b, 0);
  },
  "I25: a leader that lost its table has no entry for a task that ran": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("", "", "", "");
    bench.metadata[0] = metadataOf({ position: 0, mayRun: [2, 3] });
    bench.run(a, 2);
    bench.tick(a);
    if (!isBad) bench.given(2, a);
    bench.leads(b, 2, { coldStart: { isUnclean: true, storedRows: [], partitions: [0] } });
    bench.tick(b);
  },
  "I25: a task with a dirty entry starts without a check": (bench, isBad) => {
    const [a] = bench.cell();
    bench.partition(a, 1, LocalTaskState.executing).flags[0] = isBad ? 0 : Flag.checked;
    bench.given(0, a, DIRTY_FLAG);
    bench.tick(a, CHECK, executeOf(0, 7));
  },
  "I26: a task that never started is parked, and no node was lost": (bench, isBad) => {
    leaves(bench, 1, isBad ? "drained" : "killed");
  },
  "I26: a task that never started is parked, and the lost node had not reserved it": (bench, isBad) => {
    leaves(bench, 1, "killed");
    bench.produce("");
    if (isBad) bench.moveToSideTopic(1, "parked", "unknown");
  },
  "I26: more tasks are parked than can have been next in line": (bench, isBad) =>
    leaves(bench, isBad ? 6 : 5, "killed"),
  "I26: a task is parked although its run reported failure": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("");
    bench.tick(a, executeOf(0, 7));
    bench.step(a, resultOf(isBad ? AttemptResult.failure : AttemptResult.unknown));
    bench.process(a, "exited", "drained");
    bench.moveToSideTopic();
  },
  "I26: a delayed task that never started is parked": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("");
    bench.moveToSideTopic(0, "later", "later");
    if (!isBad) bench.tick(a, executeOf(0, 7));
    bench.moveToSideTopic();
  },
  "I26: a rerun that never started is parked, and the lost node had not reserved it": (bench, isBad) => {
    const a = bench.node("a");
    const taskId = bench.taskIdOf(LATER_FROM, 0);
    bench.produce(taskId);
    bench.emit({ type: "decision", action: "rerun", by: "person", taskId, partition: LATER_FROM, offset: 0 });
    const metadata = metadataOf({ position: 0, mayRun: isBad ? [1, 2] : [0, 1] });
    bench.tick(a, commitOf(LATER_FROM, 0, metadata));
    bench.process(a, "killed");
    bench.moveToSideTopic();
  },
  "I26: a policy drops a task that never started": (bench, isBad) => {
    bench.node("a");
    bench.produce("");
    bench.drop(0, isBad ? "unknown" : "duplicate");
  },
  "I26: a task that never started is checked": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("");
    if (!isBad) bench.tick(a, executeOf(0, 7));
    bench.partition(a, 1, LocalTaskState.adopted).doubts.get(0)!.adopt();
    bench.tick(a, CHECK);
  },
  "I26: a task is dead although it never started": (bench, isBad) => {
    bench.produce("");
    if (!isBad) bench.tick(bench.node("a"), executeOf(0, 7));
    bench.moveToSideTopic(0, "dead", "attempts");
  },
  "I28: a node runs two tasks of a topic that allows one": (bench, isBad) => {
    bench.configure({ topicConcurrency: 1 });
    const a = bench.node("a");
    bench.tick(a, executeOf(0, 7));
    if (!isBad) bench.step(a, resultOf(AttemptResult.success));
    bench.tick(a, executeOf(1, 8));
  },
  "I28: the tasks of one topic take all slots of a node": (bench, isBad) => {
    bench.configure({ topicConcurrency: 2, concurrency: 2 });
    const a = bench.node("a");
    bench.partition(a, 2);
    const other = new PartitionState(toPartitionId(1, 0), 1, 1, { position: 0 });
    if (isBad) a.core.member.state.partitions.set(other.partitionId, other);
    bench.tick(a, executeOf(0, 7));
    bench.tick(a, executeOf(1, 8));
  },
  "V1: at rest a live node is not in the set": (bench, isBad) => {
    bench.cell();
    if (isBad) bench.node("c");
    bench.rest();
  },
  "V2: at rest a record is not committed": (bench, isBad) => {
    bench.produce("");
    if (!isBad) bench.commit(bench.node("a"), 1);
    bench.rest();
  },
  "V3: a partition stands still in a healthy cell": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("");
    bench.pass(1_000_000);
    if (!isBad) bench.commit(a, 1);
    bench.afterEvent();
  },
  "V4: a request is answered twice": (bench, isBad) => {
    const a = bench.node("a");
    bench.tick(a, commitAt(0));
    for (let i = 0; i < (isBad ? 2 : 1); i++) bench.step(a, COMMITTED);
  },
  "V4: a request is never answered": (bench, isBad) => {
    const a = bench.node("a");
    bench.tick(a, commitAt(0));
    if (!isBad) bench.step(a, COMMITTED);
    bench.rest();
  },
  "V5: a leader is elected again and again without a reason": (bench, isBad) => {
    const { pid } = bench.node("a").process;
    for (let epoch = 1; epoch < (isBad ? 10 : 2); epoch++) bench.emit({ type: "leads", node: "a", pid, epoch });
    bench.end();
  },
  "X1: more handlers run than allowed": (bench, isBad) => {
    const a = bench.node("a");
    const offsets = Array.from({ length: a.core.ctx.settings.concurrency + (isBad ? 1 : 0) }, (_, offset) => offset);
    a.core.member.state.slots.handlersBegin(0, offsets, "untried");
    bench.tick(a);
  },
  "X2: at rest an entry is left in the table": (bench, isBad) => {
    const [a] = bench.cell();
    if (isBad) bench.given(0, a);
    bench.rest();
  },
  "X3: a leader sends thousands of messages without work": (bench, isBad) => {
    const [a, b] = bench.cell();
    for (let i = 0; i < (isBad ? 3_000 : 500); i++) bench.tick(a, deltaTo(b, i, []));
    bench.pass(1_001);
    bench.tick(a);
  },
};

const all = Object.entries({
  ...scenes,
  ...ruleScenes,
  ...schedulerScenes,
  ...keyScenes,
  ...sampleScenes,
  ...poisonScenes,
  ...retryScenes,
  ...tickScenes,
  ...operatorScenes,
  ...limitScenes,
  ...cellStepScenes,
  ...allowanceScenes,
  ...trimScenes,
});
const idOf = (title: string): string => title.slice(0, title.indexOf(":"));

test.each(all)("%s", (title, scene) => {
  const id = idOf(title);
  expect(() => scene(new Bench(id), true)).toThrow(new RegExp(`^${id}: `));
  scene(new Bench(id), false);
});

test("a delayed task is due until its requeued record has run, also if the log has lost its original record", () => {
  const bench = new Bench("I1");
  const a = bench.node("a");
  const ends = endsOf(bench);
  bench.produce("t");
  bench.moveToSideTopic(0, "later", "later");
  const run = bench.run(a, 0);
  bench.log[0]!.length = 0;
  expect(ends.anyIsDue).toBe(true);
  bench.land(run);
  expect(ends.anyIsDue).toBe(false);
});

test.each([
  [0, 1e9, true],
  [1e9, 0, false],
])("the newest reschedule (to %d) holds, also if an older one (to %d) is requeued again", (newest, older, isDue) => {
  const bench = new Bench("I1");
  const a = bench.node("a");
  const ends = endsOf(bench);
  bench.produce("t");
  const task = { partition: 0, offset: 0, taskId: "t", node: "a", pid: a.process.pid };
  bench.emit({ type: "set-aside", kind: "later", reason: "later", ...task, reschedule: 10, dueAt: newest });
  bench.emit({ type: "set-aside", kind: "later", reason: "later", ...task, reschedule: 6, dueAt: older });
  expect(ends.anyIsDue).toBe(isDue);
});

test("every invariant has a scene", () => {
  const shown = new Set(all.map(([title]) => idOf(title)));
  expect(invariants.map(([id]) => id)).toEqual([...new Set(invariants.map(([id]) => id))]);
  expect(invariants.filter(([id]) => !shown.has(id))).toEqual([]);
});
