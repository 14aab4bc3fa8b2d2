/** Scenes for `coalesce`. */
import { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import type { Run } from "../observer.ts";
import type { Bench, BenchNode } from "./bench.ts";
import type { Scene } from "./rule-scenes.ts";

/** Without an id, unless one is given. */
function send(bench: Bench, taskId = ""): void {
  const offset = bench.log[0]!.push({ taskId, payload: 1, key: Buffer.from("k"), isGap: false }) - 1;
  const task = { partition: 0, offset, taskId: bench.taskIdOf(0, offset) };
  bench.emit({ type: "produced", ...task, payload: 1, runAt: 0, isTroubled: false });
}

function start(bench: Bench, node: BenchNode, payload = 1): Run {
  bench.pass(10);
  const run = Object.assign(bench.run(node, 0, "k"), { payload });
  bench.pass(10);
  return run;
}

function coalesceSecond(bench: Bench, { name, process }: BenchNode): void {
  const task = { partition: 0, offset: 1, taskId: bench.taskIdOf(0, 1) };
  bench.emit({ type: "dropped", reason: "coalesced", node: name, pid: process.pid, ...task });
}

export const coalescingScenes: Record<string, Scene> = {
  "R30: a run with another payload covers a task": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    send(bench);
    bench.finish(start(bench, a, isBad ? 2 : 1), "success");
    coalesceSecond(bench, a);
  },
  "R30: a task with a chosen id is covered": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    send(bench, isBad ? "payment-7" : "");
    bench.finish(start(bench, a), "success");
    coalesceSecond(bench, a);
  },
  "R30: a run covers a task that was sent after a remembered run of another record with its id": (bench, isBad) => {
    bench.configure({ remember: isBad ? 2 : 1 });
    const a = bench.node("a");
    send(bench);
    const first = start(bench, a);
    bench.finish(first, "success");
    for (const taskId of [first.taskId, "other"])
      bench.rows.push({ at: bench.now, topic: "tasks", taskId, end: JournalOutcome.executed });
    send(bench);
    send(bench, first.taskId);
    bench.pass(10);
    bench.finish(Object.assign(bench.run(a, 2, "k"), { payload: 1 }), "success");
    coalesceSecond(bench, a);
  },
  "R30: a task in doubt is covered by a run that began before its effect": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    send(bench);
    const doubtful = Object.assign(bench.run(a, 1, "k"), { payload: 1 });
    bench.finish(doubtful, "unknown");
    const covering = start(bench, a);
    doubtful.effectAt = covering.startedAt + (isBad ? 1 : -1);
    bench.finish(covering, "success");
    coalesceSecond(bench, a);
  },
  "R30: a retry covers a task that was sent after the first attempt": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    if (!isBad) send(bench);
    bench.finish(start(bench, a), "failure");
    if (isBad) send(bench);
    bench.finish(start(bench, a), "success");
    coalesceSecond(bench, a);
  },
};
