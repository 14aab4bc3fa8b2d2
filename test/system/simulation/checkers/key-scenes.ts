/** Scenes for keys: their order, their limits, and `coalesce`. */
import type { Run } from "../observer.ts";
import type { Bench, BenchNode, Scene } from "./bench.ts";

function twoTasks(bench: Bench): void {
  bench.configure({ isOrdered: true });
  bench.produce("first", "second");
}

function threeTasks(bench: Bench): void {
  for (const taskId of ["first", "second", "third"]) bench.produceOne({ taskId, key: "k" });
}

/** Without an id, unless one is given. */
function send(bench: Bench, taskId = ""): void {
  bench.produceOne({ taskId, key: "k" });
}

function start(bench: Bench, node: BenchNode, payload = 1): Run {
  bench.pass(10);
  const run = Object.assign(bench.run(node, 0, "k"), { payload });
  bench.pass(10);
  return run;
}

export const keyScenes: Readonly<Record<string, Scene>> = {
  "R26: a task starts while the one before it runs": (bench, isBad) => {
    twoTasks(bench);
    bench.run(bench.node("a"), 0, "k");
    bench.run(bench.node("b"), 1, isBad ? "k" : "other");
  },
  "R26: a task starts after the next one": (bench, isBad) => {
    twoTasks(bench);
    const a = bench.node("a");
    bench.finish(bench.run(a, 1, "k"), "failure");
    bench.run(a, isBad ? 0 : 1, "k");
  },
  "R26: a key goes on after a failed task that no commit has ended": (bench, isBad) => {
    twoTasks(bench);
    const a = bench.node("a");
    bench.finish(bench.run(a, 0, "k"), "failure");
    if (!isBad) bench.committed[0] = 1;
    bench.run(a, 1, "k");
  },
  "R28: two nodes together run more tasks of a key than its limit": (bench, isBad) => {
    bench.configure({ perKey: { concurrency: isBad ? 1 : 2 } });
    threeTasks(bench);
    bench.run(bench.node("a"), 0, "k");
    bench.run(bench.node("b"), 1, "k");
  },
  "R28: a key starts more tasks than its rate has saved up": (bench, isBad) => {
    bench.configure({ perKey: { perSecond: isBad ? 10 : 20 } });
    threeTasks(bench);
    const a = bench.node("a");
    for (const offset of [0, 1, 2]) bench.run(a, offset, "k");
  },
  "R30: a run with another payload covers a task": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    send(bench);
    bench.finish(start(bench, a, isBad ? 2 : 1), "success");
    bench.drop(1, "coalesced");
  },
  "R30: a task with a chosen id is covered": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    send(bench, isBad ? "payment-7" : "");
    bench.finish(start(bench, a), "success");
    bench.drop(1, "coalesced");
  },
  "R30: a run covers a task that was sent after a remembered run of another record with its id": (bench, isBad) => {
    bench.configure({ remember: isBad ? 2 : 1 });
    const a = bench.node("a");
    send(bench);
    const first = start(bench, a);
    bench.finish(first, "success");
    bench.writeRows(first.taskId, "other");
    send(bench);
    send(bench, first.taskId);
    bench.pass(10);
    bench.finish(Object.assign(bench.run(a, 2, "k"), { payload: 1 }), "success");
    bench.drop(1, "coalesced");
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
    bench.drop(1, "coalesced");
  },
  "R30: a retry covers a task that was sent after the first attempt": (bench, isBad) => {
    const a = bench.node("a");
    send(bench);
    if (!isBad) send(bench);
    bench.finish(start(bench, a), "failure");
    if (isBad) send(bench);
    bench.finish(start(bench, a), "success");
    bench.drop(1, "coalesced");
  },
};
