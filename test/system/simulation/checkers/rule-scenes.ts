/** Scenes for the invariants that are named after a rule. checkers.isolated.test.ts plays them. */
import type { CoreEffect } from "../../../../src/core/protocol/effects.ts";
import { AttemptResult, type CoreEvent } from "../../../../src/core/protocol/events.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import type { JournalRows } from "../../../../src/core/protocol/rows.ts";
import { LocalTaskState } from "../../../../src/core/member/partition/task-life.ts";
import {
  DIRTY_FLAG,
  FREE_FLAG,
  HAS_ID_FLAG,
  type AnswerItem,
  type ReportMessage,
} from "../../../../src/core/protocol/messages.ts";
import type { Ranges } from "../../../../src/core/collections/ranges.ts";
import type { LeaderState } from "../../../../src/core/leader/leader-state.ts";
import { metadataOf } from "../../../core/one-member.ts";
import { offsetsOf, ONE_ROW } from "../../../core/support.ts";
import {
  answerOf,
  type Bench,
  type BenchNode,
  commitOf,
  deltaTo,
  electionOf,
  entryOf,
  executeOf,
  resultOf,
  type Scene,
} from "./bench.ts";
import { putEntry } from "../../../support/entries.ts";
import { partialFake, type PartsOf } from "../../../support/typed.ts";

export function reportOf(number: number, more: Partial<ReportMessage> = {}): ReportMessage {
  return partialFake<ReportMessage>({ kind: "report", epoch: 1, number, claims: [], doubts: [], ...more });
}

function sends(message: ReportMessage | { kind: "ack"; epoch: number; number: number; leaseMs: number }): CoreEffect {
  return { type: "send", connection: 1, to: "x/1", message };
}

function writes(version: number): CoreEffect {
  return { type: "write-in-sync", epoch: 2, incarnations: [], evicted: [], version };
}

function elected(bench: Bench): BenchNode {
  const a = bench.node("a");
  bench.step(a, electionOf(2, 5));
  return a;
}

function reports(bench: Bench): BenchNode {
  const a = bench.node("a");
  a.core.member.state.lease.until = 10;
  bench.tick(a);
  bench.tick(a, sends(reportOf(1)));
  return a;
}

function leader(bench: Bench, more: PartsOf<LeaderState> = {}): BenchNode {
  const a = bench.node("a");
  bench.leads(a, 1, { connected: () => true, deadline: 500, ...more });
  bench.tick(a);
  return a;
}

function replace(bench: Bench, { incarnation }: BenchNode): void {
  bench.leader = { incarnation, epoch: 1 };
  bench.afterEvent();
  bench.leader = { incarnation: "b/1", epoch: 2 };
  bench.afterEvent();
}

function released(bench: Bench, status: AnswerItem["status"], flags: number, attempts: number): void {
  const a = leader(bench);
  const { table } = a.core.replica;
  table.partition(0).restartAt(0);
  putEntry(table.partition(0), 0, { grantNumber: 9, phaseByte: FREE_FLAG | flags, attempts });
  bench.message(a, answerOf(status, 2));
}

function rowOf(id: string, end: JournalOutcome): JournalRows {
  const none = new Uint32Array(0);
  const rest = { attempts: new Uint8Array(0), runMs: none, agoMs: none, payloads: none, firsts: new Float64Array(0) };
  return {
    ...rest,
    partitionId: 0,
    offsets: offsetsOf(0),
    ends: Uint8Array.of(end),
    hashes: Uint32Array.of(0, 1),
    ids: [id],
  };
}

function startsAfter(bench: Bench, outcome: "committed" | "unknown", later: Ranges | null): void {
  const a = bench.node("a");
  bench.partition(a, 1, LocalTaskState.executing);
  const commit = (number: number, mayRun: Ranges): CoreEffect => ({
    ...commitOf(0, 0, metadataOf({ position: 0, mayRun })),
    number,
  });
  bench.tick(a, commit(1, [0, 1]));
  bench.step(a, { type: "commit-result", number: 1, outcome, reason: "" });
  if (later !== null) bench.tick(a, commit(2, later));
  bench.tick(a, executeOf(0, 7));
}

const sideTopicWriteFailed: CoreEvent = { type: "side-topic-result", partitionId: 0, offset: 0, acknowledged: false };
const ack = { kind: "ack", epoch: 1, number: 1, leaseMs: 100 } as const;

/** The leader reads a row of the task "x", and then grants the task's second record. */
export function givenAfterRow(
  bench: Bench,
  end: JournalOutcome,
  flags = 0,
  meanwhile?: (leader: BenchNode, holder: BenchNode) => void,
): void {
  const [a, b] = bench.cell();
  bench.produce("x", "x");
  bench.tick(a, { type: "write-rows", number: 1, rows: [rowOf("x", end)] });
  bench.step(a, { type: "rows-written", number: 1, rows: { end: 1, atMs: 0 } });
  bench.step(a, { type: "journal-read", entries: [], next: 1 });
  a.core.replica.ids.read([], 1);
  bench.tick(a);
  meanwhile?.(a, b);
  bench.pass(10);
  putEntry(a.core.replica.table.partition(0), 1, { holder: a.incarnation, grantNumber: 8, phaseByte: flags });
  bench.tick(a, deltaTo(b, 2, [entryOf(1, b, 8)]));
}

/** The second record of the task "x" is a decision. */
function decides(bench: Bench, action: string): void {
  bench.emit({ type: "decision", partition: 0, offset: 1, taskId: "x", action, by: "ann" });
}

function replays(bench: Bench): void {
  bench.fault("replay", "", "dedup epoch 1");
}

export const ruleScenes: Readonly<Record<string, Scene>> = {
  "R1: a candidate names a lower epoch than it knows": (bench, isBad) => {
    bench.tick(bench.node("a"), { type: "compete", highestKnownEpoch: isBad ? 0 : 1 });
  },
  "R3: a leader writes the set again before it knows the outcome of its last write": (bench, isBad) => {
    const a = elected(bench);
    bench.tick(a, writes(5));
    bench.step(a, { type: "in-sync-written", epoch: 2, outcome: "unknown", version: 0 });
    if (!isBad) bench.step(a, { type: "in-sync-read", epoch: 2, inSync: { incarnations: [], version: 6 } });
    bench.tick(a, writes(6));
  },
  "R3: a leader writes the set under a version that the coordinator never returned": (bench, isBad) => {
    bench.tick(elected(bench), writes(isBad ? 6 : 5));
  },
  "J3: a task is given to a node although the journal says that it was executed": (bench, isBad) => {
    givenAfterRow(bench, isBad ? JournalOutcome.executed : JournalOutcome.dead);
  },
  "J3: the close of an executed task is given to a node in its own dedup epoch": (bench, isBad) => {
    if (isBad) replays(bench);
    decides(bench, "did-not-happen");
    if (!isBad) replays(bench);
    givenAfterRow(bench, JournalOutcome.executed);
  },
  "J3: a rerun of an earlier dedup epoch is given to a node although its task was executed": (bench, isBad) => {
    decides(bench, isBad ? "rerun-did-not-happen" : "cancel");
    replays(bench);
    givenAfterRow(bench, JournalOutcome.executed);
  },
  "J3: a close of an earlier dedup epoch is given under the id of its executed task": (bench, isBad) => {
    decides(bench, "happened");
    replays(bench);
    givenAfterRow(bench, JournalOutcome.executed, isBad ? HAS_ID_FLAG : 0);
  },
  "J12: a node forgets the only task id of a topic": (bench, isBad) => {
    const a = bench.node("a");
    const entries = [{ offset: 0, atMs: 0, rows: [{ ...ONE_ROW, hashes: Uint32Array.of(1, 1), ids: ["x"] }] }];
    if (!isBad) a.core.replica.ids.read(entries, 1);
    bench.step(a, { type: "journal-read", entries, next: 1 });
  },
  "J5: a record is given while a node holds another record of the same task": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.leads(a, 1);
    bench.produce("x", "x");
    if (isBad) bench.given(0, b);
    putEntry(a.core.replica.table.partition(0), 1, { holder: a.incarnation, grantNumber: 8, phaseByte: DIRTY_FLAG });
    bench.tick(a, deltaTo(b, 1, [{ ...entryOf(1, a, 8), phases: Uint8Array.of(DIRTY_FLAG) }]));
  },
  "J5: beside a held record of its task, a reschedule is given that has not taken effect": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.leads(a, 1);
    bench.produce("x", "x");
    bench.given(0, b);
    bench.emit({ type: "row", end: isBad ? "cancelling" : "rescheduled", taskId: "x", partition: 0, offset: 1 });
    putEntry(a.core.replica.table.partition(0), 1, { holder: a.incarnation, grantNumber: 8 });
    bench.tick(a, deltaTo(b, 1, [entryOf(1, a, 8)]));
  },
  "R9: a lease is counted from the answer, not from the report": (bench, isBad) => {
    const a = reports(bench);
    a.core.member.state.lease.until = isBad ? 101 : 100;
    bench.message(a, ack);
  },
  "R9: a grant of the old lease can still start under the new one": (bench, isBad) => {
    const a = reports(bench);
    bench.pass(20);
    a.core.member.state.lease.until = 100;
    if (!isBad) a.core.member.state.voidUnstarted();
    bench.message(a, ack);
  },
  'R11: the answer "unknown" leaves the entry clean': (bench, isBad) => {
    released(bench, "unknown", isBad ? 0 : DIRTY_FLAG, 2);
  },
  "R11: a task is given back, and its number of attempts is lost": (bench, isBad) =>
    released(bench, "refused", 0, isBad ? 1 : 2),
  "R12: a node that may still run handlers counts as gone": (bench, isBad) => {
    const b = bench.node("b");
    if (!isBad) b.core.member.state.lease.lastUntil = -1e9;
    leader(bench, { gone: new Set([b.incarnation]) });
  },
  "R12: a node counts as gone although it has a new lease in the leader's own epoch": (bench, isBad) => {
    const b = bench.node("b");
    b.core.member.state.lease.lastUntil = -1e9;
    bench.tick(b);
    b.core.epoch = isBad ? 1 : 2;
    bench.tick(b);
    b.core.member.state.lease.lastUntil = 1e9;
    bench.tick(b);
    leader(bench, { gone: new Set([b.incarnation]) });
  },
  "R12: a dead node counts as gone before its last effects have settled": (bench, isBad) => {
    const b = bench.node("b");
    bench.process(b, "killed");
    bench.pass(isBad ? 100 : 400);
    leader(bench, { gone: new Set([b.incarnation]) });
  },
  "R14: a node seeks past the end of its last delivery": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 3);
    bench.tick(a, { type: "seek", partitionId: 0, position: isBad ? 5 : 3 });
  },
  "R15: a task starts, and only an unanswered commit reserves it": (bench, isBad) => {
    startsAfter(bench, isBad ? "unknown" : "committed", null);
  },
  "R15: a task starts, and a later commit that is under way does not reserve it": (bench, isBad) => {
    startsAfter(bench, "committed", isBad ? [] : [0, 9]);
  },
  "R16: a node without a lease goes on fetching": (bench, isBad) => {
    const a = bench.node("a");
    const partition = bench.partition(a, 1);
    if (!isBad) partition.fetching.setPaused(true);
    a.core.member.state.lease.until = 0;
    for (let i = 0; i < 4; i++) bench.tick(a);
  },
  "R16: a node that the group has dropped joins again without a lease": (bench, isBad) => {
    const a = bench.node("a");
    a.core.member.state.group.join(1);
    if (isBad) a.core.member.state.lease.until = 0;
    bench.step(a, { type: "membership-lost" });
  },
  "R16: a draining node starts another task": (bench, isBad) => {
    const a = bench.node("a");
    if (isBad) a.core.member.state.drain();
    bench.tick(a, executeOf(0, 7));
  },
  "R17: a leader gives a lease that ends after its own right to lead": (bench, isBad) => {
    bench.tick(leader(bench), sends({ ...ack, leaseMs: isBad ? 501 : 500 }));
  },
  "R17: a replaced leader may lead for more than a lease": (bench, isBad) => {
    const a = bench.node("a");
    bench.leads(a, 1, { deadline: bench.settings.timing.leaseMs + Number(isBad) });
    replace(bench, a);
    bench.tick(a);
  },
  "R4: a leader starts without state at once, although a member of the last set works": (bench, isBad) => {
    const a = elected(bench);
    const b = bench.node("b");
    bench.set(b);
    if (!isBad) bench.pass(bench.settings.timing.syncMaxMs);
    bench.tick(a, { type: "log", level: "info", message: "every member of the last in-sync set is gone" });
  },
  "R4: one suspicion replaces a living leader": (bench, isBad) => {
    const [a, b] = bench.pair();
    const c = bench.node("c");
    for (const node of isBad ? [b] : [b, c]) bench.tick(node, { type: "suspect-leader", epoch: 1 });
    bench.step(b, { type: "suspicions", epoch: 1, count: { suspecting: 2, registered: 3, inSync: [] } });
    replace(bench, a);
  },
  "R19: a member has other filter parameters than the rest": (bench, isBad) => {
    const [a, b] = bench.pair();
    if (isBad) Object.assign(b.core.ctx.settings, { filter: { ...b.core.ctx.settings.filter, seed: 1 } });
    bench.set(a, b);
    bench.afterEvent();
  },
  "R20: a process died while it ran a task, and the task runs again without a check": (bench, isBad) => {
    const [a, b] = bench.pair();
    bench.produce("");
    bench.finish(bench.run(a, 0), "died");
    bench.pass(10);
    if (!isBad) bench.check(b, 0, "unknown");
    bench.run(b, 0);
  },
  "R23: a run that ended unknown counts as failed": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1, isBad ? LocalTaskState.granted : LocalTaskState.doubtful);
    bench.step(a, resultOf(AttemptResult.unknown));
  },
  "R23: a task is dead although its record could not be written": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1, isBad ? LocalTaskState.dead : LocalTaskState.writing);
    bench.step(a, sideTopicWriteFailed);
  },
  "R23: a task is dead before its record is written": (bench, isBad) => {
    const a = bench.node("a");
    bench.partition(a, 1, isBad ? LocalTaskState.dead : LocalTaskState.writing);
    const record = { partitionId: 0, offset: 0, reason: "attempts", attempts: 1, conflict: null } as const;
    bench.tick(a, { type: "side-topic-write", kind: "dead", ...record });
  },
  "J9: a record is dropped because a run of another payload is in doubt": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("t");
    bench.log[0]!.push({ taskId: "t", payload: isBad ? 2 : 1, isGap: false });
    bench.run(a, 0);
    bench.drop(1, "checked");
  },
  "R24: a former owner is given a task": (bench, isBad) => {
    const a = leader(bench, { owners: { of: () => ({ generation: 3, incarnation: "c/1" }) } });
    bench.given(0, bench.node("b"));
    const claims = partialFake<ReportMessage["claims"]>([
      { partitionId: 0, generation: isBad ? 2 : 3, offsets: offsetsOf(0) },
    ]);
    bench.message(a, reportOf(1, { claims }));
  },
};
