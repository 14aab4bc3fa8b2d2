/** Scenes for the invariants about an operator's actions. */
import { LATER_FROM } from "../../../../src/core/protocol/identity.ts";
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import { FIRST_TOPIC as topic } from "../partition-numbers.ts";
import { ASKED, type Bench, executeOf, type Scene } from "./bench.ts";

const DUE = LATER_FROM + 1;

/** A row of the decision at this offset of a due partition, about the task "t" at 0:0. */
function decided(bench: Bench, offset: number, end: string, action = "happened"): void {
  const decision = { action, by: "ann", partition: 0, offset: 0 };
  bench.emit({ type: "row", partition: DUE, offset, taskId: "t", end, decision });
}

/** After a cancel, "t" is rescheduled, and gets a record in doubt that is due at once. */
function dueAtOnce(bench: Bench, { cancelledId, aheadMs }: { cancelledId: string; aheadMs: number }): void {
  bench.produce("t");
  bench.pass(5);
  bench.emit({ ...ASKED, action: "cancel", ids: [cancelledId], state: "began" });
  const asked = { ...ASKED, action: "reschedule", ids: ["t"], runAt: bench.now + aheadMs };
  bench.emit({ ...asked, state: "began" });
  bench.moveToSideTopic(0, "later", "later-unclear", bench.now);
  bench.emit({ ...asked, state: "done" });
}

export const operatorScenes: Record<string, Scene> = {
  "R25: a handler starts after a pause was confirmed, and before the resume": (bench, isBad) => {
    const a = bench.node("a");
    bench.emit({ ...ASKED, action: "pause", state: "began" });
    bench.tick(a, executeOf(0, 1));
    bench.emit({ ...ASKED, action: "pause", state: "done" });
    if (!isBad) bench.emit({ type: "pause", topic, action: "resume", by: "bob" });
    bench.tick(a, executeOf(1, 2));
  },
  "R23h: an aborted task starts without a rerun": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("t");
    bench.run(a, 0);
    bench.pass(1);
    bench.emit({ type: "row", partition: 0, offset: 0, taskId: "t", end: "poison" });
    bench.emit({ ...ASKED, action: "abort", state: "done", ids: ["t"] });
    if (!isBad) decided(bench, 0, "decided", "rerun");
    bench.run(a, 0);
  },
  "I32: a paused topic is paused again": (bench, isBad) => {
    bench.emit({ type: "pause", topic, action: "pause", by: "ann" });
    bench.emit({ type: "pause", topic, action: isBad ? "pause" : "resume", by: "bob" });
  },
  "I32: the journal has no entry of a pause": (bench, isBad) => {
    bench.emit({ type: "pause", topic, action: "pause", by: "ann" });
    if (!isBad) bench.emit({ type: "pause-entry", by: "ann" });
    bench.rest();
  },
  "I33: a cancelled task starts": (bench, isBad) => {
    bench.produce("t");
    decided(bench, 0, isBad ? "cancelled" : "tooLate", "cancel");
    bench.run(bench.node("a"), 0);
  },
  "I33: a cancelled task starts after the loss of its commit and all nodes, although the journal has its row": (
    bench,
    isBad,
  ) => {
    const who = { node: "a", pid: 1 };
    bench.produce("t");
    decided(bench, 0, "cancelled", "cancel");
    bench.pass(1);
    if (!isBad) bench.fault("journal-loss");
    bench.emit({ type: "alarm", code: "journal", message: "", partition: 0, ...who });
    bench.fault("offsets-lost");
    bench.emit({ type: "state-lost", ...who });
    bench.run(bench.node("a"), 0);
  },
  "I33: a cancelled task starts after the loss of its commit and all nodes, although its id is remembered": (
    bench,
    isBad,
  ) => {
    bench.configure({ remember: 2 });
    bench.produce("t");
    decided(bench, 0, "cancelled", "cancel");
    bench.rows.push({ at: bench.now, topic, taskId: "t", end: JournalOutcome.cancelled });
    bench.writeRows(...(isBad ? ["u"] : ["u", "v"]));
    bench.pass(1);
    bench.fault("offsets-lost");
    bench.emit({ type: "state-lost", node: "a", pid: 1 });
    bench.run(bench.node("a"), 0);
  },
  "I33: a rerun goes on that was ordered before the cancel of its dead record": (bench, isBad) => {
    const cancel = { ...ASKED, action: "cancel", ids: ["t"], state: "began" } as const;
    bench.produce("t");
    if (!isBad) bench.emit(cancel);
    bench.pass(1);
    decided(bench, 0, "decided", "rerun");
    bench.pass(1);
    if (isBad) bench.emit(cancel);
    Object.assign(bench.run(bench.node("a"), 0), { hasWaited: true });
    const decision = { action: "cancel", by: "ann", partition: 0, offset: 0 };
    bench.emit({ type: "row", partition: 0, offset: 0, taskId: "t", end: "cancelled", decision });
  },
  "I33: a cancelled task without an id starts, although the offsets were lost only after the table was built again": (
    bench,
    isBad,
  ) => {
    const who = { node: "a", pid: 1 };
    bench.produce("");
    decided(bench, 0, "cancelled", "cancel");
    bench.emit({ type: "state-lost", ...who });
    if (isBad) bench.emit({ type: "committed", partition: 0, position: 0, before: 0, metadata: "", ...who });
    bench.fault("offsets-lost");
    bench.run(bench.node("a"), 0);
  },
  "I37: a task that waited starts after the response to a cancel of all": (bench, isBad) => {
    if (isBad) bench.produce("t");
    bench.pass(5);
    for (const state of ["began", "done"] as const) bench.emit({ ...ASKED, action: "cancel-waiting", ids: [], state });
    if (!isBad) bench.produce("t");
    bench.run(bench.node("a"), 0);
  },
  "I37: another task is cancelled than the operator has named": (bench, isBad) => {
    bench.produce("t");
    bench.emit({ ...ASKED, action: "cancel", ids: [isBad ? "u" : "t"], state: "began" });
    decided(bench, 0, "cancelled", "cancel");
  },
  "I38: a task starts before its new time": (bench, isBad) => {
    bench.produce("t");
    bench.pass(5);
    const asked = { ...ASKED, action: "reschedule", ids: ["t"], runAt: bench.now + 500 };
    bench.emit({ ...asked, state: "began" });
    bench.moveToSideTopic(0, "later", "later", asked.runAt);
    bench.emit({ ...asked, state: "done" });
    bench.pass(isBad ? 100 : 500);
    bench.run(bench.nodes.get("a")!, 0);
  },
  "I38: a task in doubt is due before its new time, and no cancel has stopped it": (bench, isBad) =>
    dueAtOnce(bench, { cancelledId: isBad ? "u" : "t", aheadMs: 500 }),
  "I38: a stopped task is due at once, although its new time is over 3 s ahead": (bench, isBad) =>
    dueAtOnce(bench, { cancelledId: "t", aheadMs: isBad ? 4_000 : 2_900 }),
  "J14: two closes of one parked task count": (bench, isBad) => {
    bench.emit({ type: "row", partition: 0, offset: 0, taskId: "t", end: "parked" });
    for (const offset of [0, 1]) decided(bench, offset, "decided");
    decided(bench, 0, "happened");
    decided(bench, 1, isBad ? "notHappened" : "stale");
  },
  "V9: a decision is announced, and gets no result": (bench, isBad) => {
    bench.emit({ type: "decision", partition: DUE, offset: 0, taskId: "t", action: "happened", by: "ann" });
    decided(bench, 0, "decided");
    if (!isBad) decided(bench, 0, "happened");
    bench.rest();
  },
};
