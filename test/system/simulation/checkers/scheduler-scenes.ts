/** Scenes for the invariants about which task starts when. */
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import { PartitionState } from "../../../../src/core/member/partition/partition-state.ts";
import { MISSED_WAKE_UP } from "../../../../src/core/member/sweep.ts";
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { AttemptResult } from "../../../../src/core/protocol/events.ts";
import { LATER_FROM } from "../../../../src/core/protocol/identity.ts";
import { metadataOf } from "../../../core/one-member.ts";
import type { FaultKind } from "../history.ts";
import type { Trouble } from "../observer.ts";
import { BEFORE_NEW } from "../partition-numbers.ts";
import { ASKED, type Bench, type BenchNode, commitOf, executeOf, resultOf, type Scene, TOPIC_FAILS } from "./bench.ts";

const TROUBLE: Trouble = { scope: "key", kind: "error", ms: 1_000, tasks: 1 };

function fails(bench: Bench, node: BenchNode, trouble: Trouble["kind"], offset = 0): void {
  const run = bench.run(node, offset);
  run.trouble = trouble;
  bench.pass(1_000);
  bench.finish(run, "failure");
}

/** Returns the owner of partition 0, when the cell has had the time to start. */
function owner(bench: Bench): BenchNode {
  bench.configure({ concurrency: 100, topicConcurrency: 3 });
  const [a] = bench.cell();
  bench.owner[0] = a.name;
  bench.pass(10_000);
  return a;
}

function watch(bench: Bench): void {
  bench.leader = { incarnation: bench.inSync[0]!, epoch: 1 };
  for (let second = 0; second < 30; second++) bench.lookAfter(1_000);
}

export function names(count: number, partitionId = 0): CoreEffect {
  return commitOf(partitionId, 0, metadataOf({ position: 0, mayRun: [0, count] }));
}

/** Partition 1 stands at a duplicate. By default, the task's other record has its grant behind an open circuit breaker. */
export function duplicateWaits(
  bench: Bench,
  {
    taskId = "pay",
    state = LocalTaskState.granted as LocalTaskState,
    isHolder = true,
    isOpen = true,
    hasFailed = true,
  },
): void {
  const [a, b] = bench.cell();
  bench.produce("pay");
  bench.log.push([{ taskId, payload: 1, isGap: false }]);
  bench.emit({ type: "produced", partition: 1, offset: 0, taskId, payload: 1, runAt: 0, isTroubled: false });
  bench.configure({ hasCheck: false });
  if (hasFailed) bench.finish(bench.run(a, 9), "unknown");
  bench.partition(a, 1, state);
  bench.given(0, isHolder ? a : b);
  a.core.member.state.slots.of(0).health.breaker.isOpen = isOpen;
  bench.produce("");
  bench.pass(1_000_000);
  bench.moveToSideTopic(1); // partition 0 does not stand still
  bench.afterEvent();
}

/** A healthy task waits behind troubled ones. By default, first attempts and checks take turns in a failing topic's one slot. */
function checksTakeTurns(
  bench: Bench,
  { topicConcurrency = 1, isFailing = true, checksPerTurn = 1, hasHandler = false },
): void {
  const a = owner(bench);
  bench.configure({ topicConcurrency });
  bench.tick(a, { ...TOPIC_FAILS, isOver: !isFailing });
  for (let i = 0; i < 21; i++) bench.produceOne({ isTroubled: true });
  bench.produce("");
  for (let offset = 0; offset < 20; offset++) {
    fails(bench, a, "error", offset);
    for (let i = 0; i < checksPerTurn; i++) {
      bench.check(a, hasHandler ? offset + 1 : offset, "not-executed");
      bench.pass(1_000);
    }
  }
  bench.afterEvent();
}

/** The first forty tasks start, and all fail but `successful`. */
function runForty(bench: Bench, node: BenchNode, successful: number | null): void {
  const offsets = Float64Array.from({ length: 40 }, (_, offset) => offset);
  for (const offset of offsets) bench.tick(node, executeOf(offset, 7));
  const outcomes = new Uint8Array(40).fill(AttemptResult.failure);
  if (successful !== null) outcomes[successful] = AttemptResult.success;
  bench.step(node, { type: "results", partitionId: 0, offsets, outcomes, runMs: new Uint32Array(40), handlerMs: 0 });
}

/** After this fault, the owner reports that a partition of `<topic>.later` has stopped. */
function duePartitionStops(bench: Bench, fault: FaultKind): void {
  const { name: node, process, core } = owner(bench);
  const partition = new PartitionState(LATER_FROM + 1, 1, 1, { position: 0 });
  partition.stopped = "the task log refuses commits";
  bench.fault(fault);
  bench.emit({ type: "alarm", code: "commit-fatal", message: "", partition: LATER_FROM + 1, node, pid: process.pid });
  core.member.state.partitions.set(partition.partitionId, partition);
}

export const schedulerScenes: Readonly<Record<string, Scene>> = {
  "I27: a slot starts many attempts in one second while all tasks fail": (bench, isBad) => {
    const a = bench.node("a");
    bench.tick(a, TOPIC_FAILS);
    for (let offset = 0; offset < 10; offset++) {
      bench.tick(a, executeOf(offset, 7));
      bench.pass(isBad ? 200 : 334);
    }
  },
  "I27: many tasks fail and none succeeds, and the node goes on as before": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 40);
    runForty(bench, a, isBad ? null : 20);
  },
  "I27: many tasks that began later than the last success fail, and the node goes on as before": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 41);
    bench.tick(a, executeOf(40, 7));
    bench.step(a, { ...resultOf(AttemptResult.success), offsets: Float64Array.of(40) });
    if (isBad) bench.pass(2);
    runForty(bench, a, null);
  },
  "I29: a task starts before its time": (bench, isBad) => {
    bench.produceOne({ runAt: 1_000 });
    bench.pass(isBad ? 900 : 1_000);
    bench.run(bench.node("a"), 0);
  },
  "I29: a task is checked before its time, and no clock was set forward": (bench, isBad) => {
    bench.produceOne({ runAt: 1_000 });
    bench.fault("clock-jump", "a", isBad ? "-5000 ms" : "5000 ms");
    bench.check(bench.node("a"), 0, "not-executed");
  },
  "I29: a task is parked although its time is so far ahead that it cannot have run": (bench, isBad) => {
    bench.produceOne({ runAt: isBad ? 70_000 : 50_000 });
    bench.moveToSideTopic();
  },
  "I36: a task runs again after `retry.attempts` failures that may have had an effect": (bench, isBad) => {
    bench.configure({ attempts: isBad ? 1 : 2, hasCheck: false });
    const a = bench.node("a");
    bench.produce("");
    bench.finish(Object.assign(bench.run(a, 0), { isGuessed: true }), "failure");
    bench.run(a, 0);
  },
  "I31: a commit reserves more tasks than the node has free slots, and no handler has ended yet": (bench, isBad) => {
    bench.produce(...Array.from({ length: 10 }, () => ""));
    bench.tick(bench.node("a"), names(isBad ? 4 : 3));
  },
  "I31: a commit reserves many tasks although handlers are slow": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce(...Array.from({ length: 30 }, () => ""));
    bench.tick(a, executeOf(0, 7));
    bench.step(a, resultOf(AttemptResult.success, isBad ? 500 : 5));
    bench.tick(a, names(30));
  },
  "V3: a task fails again and again, and its partition stands still": (bench, isBad) => {
    const [a] = bench.cell();
    bench.produce("", "");
    bench.pass(1_000_000);
    if (isBad) fails(bench, a, "error", 1);
    else bench.executed(a, 1);
    bench.afterEvent();
  },
  "V3: a partition was empty for long, and then its first record waits": (bench, isBad) => {
    bench.cell();
    bench.pass(1_000_000);
    bench.produce("");
    bench.pass(isBad ? 1_000_000 : 2_000);
    bench.produce(""); // a newer record gains the first one no time
    bench.afterEvent();
  },
  "V3: one task fails again and again in the same attempt, and not many tasks once each": (bench, isBad) => {
    const a = owner(bench);
    bench.produce(...Array.from({ length: 300 }, () => ""));
    for (let offset = 0; offset < 300; offset++) fails(bench, a, "error", isBad ? 0 : offset);
    bench.afterEvent();
  },
  "V3: a duplicate waits for a grant on a node whose circuit breaker is closed": (bench, isBad) =>
    duplicateWaits(bench, { isOpen: !isBad }),
  "V3: a duplicate waits for a record behind an open circuit breaker that has no grant": (bench, isBad) =>
    duplicateWaits(bench, { state: isBad ? LocalTaskState.held : LocalTaskState.granted }),
  "V3: a duplicate waits for a record behind an open circuit breaker, and the table has another holder": (
    bench,
    isBad,
  ) => duplicateWaits(bench, { isHolder: !isBad }),
  "V3: a task waits, and the grant behind an open circuit breaker is for another task": (bench, isBad) =>
    duplicateWaits(bench, { taskId: isBad ? "other" : "pay" }),
  "V3: the partition that has the grant stands still behind its open circuit breaker": (bench, isBad) => {
    duplicateWaits(bench, {});
    bench.pass(1_000_000);
    if (!isBad) bench.moveToSideTopic(1);
    bench.afterEvent();
  },
  "V6: a healthy task waits for the retries of another task": (bench, isBad) => {
    const a = owner(bench);
    for (let i = 0; i < 10; i++) bench.produceOne({ isTroubled: true });
    bench.produce("");
    for (let i = 0; i < 10; i++) fails(bench, a, "error", isBad ? 0 : i);
    bench.afterEvent();
  },
  "V6: a check takes a second of a topic that is not failing": (bench, isBad) =>
    checksTakeTurns(bench, { isFailing: !isBad }),
  "V6: a healthy task waits for checks, although they have slots of their own": (bench, isBad) =>
    checksTakeTurns(bench, { topicConcurrency: isBad ? 3 : 1 }),
  "V6: checks take more than every second turn of a failing topic": (bench, isBad) =>
    checksTakeTurns(bench, { checksPerTurn: isBad ? 2 : 1 }),
  "V6: a check and the handler after it take two turns of a failing topic": (bench, isBad) =>
    checksTakeTurns(bench, { hasHandler: isBad }),
  "V6: a healthy task waits on an idle node, and no fault explains it": (bench, isBad) => {
    owner(bench);
    bench.produce("");
    if (!isBad) bench.fault("move", "a");
    bench.lookAfter(5_000);
  },
  "V6: a healthy task waits, and no node has begun to drain": (bench, isBad) => {
    const { name, process } = owner(bench);
    bench.produce("");
    bench.emit({ type: "role", role: isBad ? "member" : "draining", epoch: 1, node: name, pid: process.pid });
    bench.lookAfter(5_000);
  },
  "V6: a healthy task waits long after a node's death, although `minInSync` nodes are left": (bench, isBad) => {
    owner(bench);
    if (isBad) bench.node("c");
    const b = bench.nodes.get("b")!;
    b.process.state = "dead";
    bench.process(b, "killed");
    bench.produce("");
    bench.lookAfter(1_000_000);
  },
  "V6: a task of the new topic waits, although a node has a handler for it": (bench, isBad) => {
    bench.configure({ newPartitions: 1 });
    bench.node("a", false);
    bench.node("b", isBad);
    const task = { taskId: "new", payload: 1, runAt: 0, isTroubled: false };
    bench.emit({ type: "produced", partition: BEFORE_NEW, offset: 0, ...task });
    bench.lookAfter(20_000);
  },
  "V6: a task waits for the work of another node, and has not moved there": (bench, isBad) => {
    owner(bench);
    bench.produce("", "");
    if (!isBad) bench.moveToIdleNode(0);
    bench.run(bench.nodes.get("b")!, 1);
    bench.lookAfter(6_000);
  },
  "R35: a task moves to an idle node after its run has died": (bench, isBad) => {
    bench.configure({ isOrdered: false, perKey: null });
    const a = owner(bench);
    bench.produce("", "");
    bench.finish(bench.run(a, 0), "died");
    bench.moveToIdleNode(isBad ? 0 : 1);
  },
  "R35: a task of a topic with limits per key moves to an idle node": (bench, isBad) => {
    bench.configure({ isOrdered: false, perKey: isBad ? { concurrency: 1 } : null });
    bench.produce("");
    bench.moveToIdleNode();
  },
  "V6: a delayed task does not start when its time has come": (bench, isBad) => {
    owner(bench);
    bench.produceOne({ runAt: 20_000 });
    bench.lookAfter(isBad ? 20_000 : 10_000);
  },
  "V6: a task is due in a partition of <topic>.later that has stopped without a cause": (bench, isBad) => {
    duePartitionStops(bench, isBad ? "move" : "fatal-commit");
    bench.taskIdOf = (_partition, offset) => (offset === 0 ? "delayed" : "");
    bench.produceOne({ runAt: 20_000 });
    bench.moveToSideTopic(0, "later", "later", 20_000);
    bench.lookAfter(200_000);
  },
  "V6: a moved task waits for a stopped partition of <topic>.later that has no task of its key": (bench, isBad) => {
    bench.configure({ perKey: { concurrency: 5 }, isOrdered: false });
    duePartitionStops(bench, "fatal-commit");
    bench.taskIdOf = (from, offset) => (from === 0 ? ["due", "behind"] : ["due"])[offset] ?? "";
    for (const [offset, key] of ["shop", isBad ? "bank" : "shop"].entries()) {
      bench.produceOne({ runAt: 20_000, key });
      bench.moveToSideTopic(offset, "later", "later", 20_000);
    }
    bench.lookAfter(200_000);
  },
  "V6: a task of a key with limits waits beyond the Retry-After of that key": (bench, isBad) => {
    bench.configure({ perKey: { perSecond: 10 }, isOrdered: false });
    const a = owner(bench);
    bench.produce("", "");
    for (const record of bench.log[0]!) Object.assign(record, { key: Buffer.from("shop") });
    bench.finish(Object.assign(bench.run(a, 0, "shop"), { retryAfterMs: isBad ? 1_000 : 30_000 }), "failure");
    bench.lookAfter(20_000);
  },
  "V10: a task is late, because its node has written a later time into its requeued record": (bench, isBad) => {
    owner(bench);
    bench.produceOne({ taskId: "x", runAt: isBad ? 11_000 : 71_000 });
    bench.moveToSideTopic(0, "later", "later", 71_000);
    watch(bench);
  },
  "V10: a retry waits while only one of three slots is in use": (bench, isBad) => {
    const a = owner(bench);
    bench.produce("");
    fails(bench, a, "error");
    for (let offset = 1; offset <= (isBad ? 1 : 3); offset++) bench.run(a, offset);
    watch(bench);
  },
  "V10: a task waits after a deploy, and not after a crash": (bench, isBad) => {
    owner(bench);
    const c = bench.node("c");
    bench.process(c, "exited", isBad ? "drained" : "failed");
    bench.nodes.delete("c");
    bench.produce("x");
    watch(bench);
  },
  "V10: a task in doubt waits, and no new leader has begun its `effectSettleMs` anew": (bench, isBad) => {
    bench.configure({ effectSettleMs: 60_000 });
    const a = owner(bench);
    bench.produce("x");
    bench.finish(bench.run(a, 0), "unknown");
    bench.lookAfter(1);
    bench.pass(59_000);
    if (!isBad) bench.emit({ type: "leads", epoch: 3, node: a.name, pid: a.process.pid });
    watch(bench);
  },
  "V10: a node reports that the journal lacks rows, and none were lost": (bench, isBad) => {
    const a = owner(bench);
    bench.produce("x");
    if (!isBad) bench.fault("journal-loss");
    bench.tick(a, { type: "journal-lacks", rows: { end: 1, atMs: 0 } });
    watch(bench);
  },
  "I31: a commit of <topic>.later reserves more requeued records than can start": (bench, isBad) => {
    bench.tick(owner(bench), names(isBad ? 4 : 3, LATER_FROM + 1));
  },
  "V7: a node reports that a topic has stalled": (bench, isBad) => {
    bench.tick(bench.node("a"), { type: "stalled", partitionId: 0, isOver: !isBad });
  },
  "V11: the sweep of a node finds work": (bench, isBad) => {
    const message = isBad ? `${MISSED_WAKE_UP}: a start` : "other";
    bench.tick(bench.node("a"), { type: "log", level: "warn", message });
  },
  "V8: at rest a task that always fails is parked instead of dead": (bench, isBad) => {
    bench.configure({ trouble: TROUBLE });
    bench.produceOne({ isTroubled: true });
    bench.moveToSideTopic(0, isBad ? "parked" : "dead");
    bench.rest();
  },
  "V8: a task that always times out is parked, and was sent after the only cancel": (bench, isBad) => {
    bench.configure({ trouble: { ...TROUBLE, kind: "timeout" }, hasCheck: false, onUnknown: "execute" });
    if (!isBad) bench.produceOne({ isTroubled: true });
    for (const state of ["began", "done"] as const) bench.emit({ ...ASKED, action: "cancel-waiting", state, ids: [] });
    bench.pass(1_000);
    if (isBad) bench.produceOne({ isTroubled: true });
    bench.moveToSideTopic(0, "parked");
    bench.rest();
  },
  "V8: at rest a task that always fails waits for a time that no operator has chosen": (bench, isBad) => {
    bench.configure({ trouble: TROUBLE });
    bench.produceOne({ taskId: "x", isTroubled: true });
    const dueAt = 86_400_000;
    bench.emit({ ...ASKED, action: "reschedule", state: "began", ids: ["x"], runAt: isBad ? 0 : dueAt });
    bench.moveToSideTopic(0, "later", "later", dueAt);
    bench.rest();
  },
  "V8: a dead letter that was redriven is dropped, and nobody has said that its task happened": (bench, isBad) => {
    bench.configure({ trouble: TROUBLE });
    bench.produceOne({ taskId: "x", isTroubled: true });
    bench.moveToSideTopic(0, "dead");
    bench.produceOne({ taskId: "x", isTroubled: true });
    bench.emit({
      type: "decision",
      taskId: "x",
      partition: 0,
      offset: 1,
      action: isBad ? "rerun" : "happened",
      by: "ann",
    });
    bench.drop(1, "duplicate");
    bench.rest();
  },
};
