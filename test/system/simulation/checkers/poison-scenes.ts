/** Scenes for tasks that kill their process. */
import { metadataOf } from "../../../core/one-member.ts";
import { KILLED_BY } from "../killers.ts";
import { type Bench, commitOf, COMMITTED, type Scene } from "./bench.ts";

function dieTogether(bench: Bench, deaths: number): void {
  bench.produce("killer", "healthy", "killer");
  for (let death = 0; death < deaths; death++) {
    const node = bench.node(`n${death}`);
    bench.run(node, 0);
    bench.run(node, 1);
    bench.fault("kill", node.name, `${KILLED_BY}killer`);
    bench.process(node, "killed");
  }
}

/** A task has killed four processes. Then it is cancelled once, and these checks kill theirs. */
function dieInChecks(bench: Bench, checks: readonly { readonly isForCancel?: true }[]): void {
  const task = { taskId: "killer", partition: 0, offset: 0 };
  dieTogether(bench, 4);
  bench.emit({ type: "decision", action: "cancel", by: "ann", ...task });
  for (const [check, purpose] of checks.entries()) {
    const node = bench.node(`c${check}`);
    bench.emit({ type: "check-start", check, node: node.name, pid: node.process.pid, ...task, ...purpose });
    bench.fault("kill", node.name, `${KILLED_BY}killer`);
    bench.process(node, "killed");
  }
}

/** Each node sends a commit with one of `counts`, and is killed when the commit has come this far. */
function dieBeforeRuns(bench: Bench, counts: readonly number[], reached: "sent" | "stored" | "answered"): void {
  bench.produce("healthy");
  counts.forEach((count, death) => {
    const node = bench.node(`n${death}`);
    const metadata = metadataOf({ position: 0, mayRun: [0, 1], unknownRuns: new Map([[0, count]]) });
    bench.tick(node, commitOf(0, 0, metadata));
    if (reached !== "sent") bench.commit(node, 0, metadata);
    if (reached === "answered") bench.step(node, COMMITTED);
    bench.process(node, "killed");
  });
  bench.moveToSideTopic(0, "parked", "poison");
}

export const poisonScenes: Record<string, Scene> = {
  "I34: a task that never began is poison, and kills prevented only two runs": (bench, isBad) =>
    dieBeforeRuns(bench, [0, 1, 2, isBad ? 2 : 3], "stored"),
  "I34: a task that never began is poison, and Kafka had stored none of its counts": (bench, isBad) =>
    dieBeforeRuns(bench, [0, 1, 2, 3], isBad ? "sent" : "stored"),
  "I34: a task that never began is poison, and one commit has counted two runs": (bench, isBad) =>
    dieBeforeRuns(bench, isBad ? [1, 3, 4] : [1, 2, 3], "stored"),
  "I34: a task is poison although it only waited after its runs were counted": (bench, isBad) =>
    dieBeforeRuns(bench, [0, 1, 2, 3], isBad ? "answered" : "stored"),
  "I34: a task kills a fifth process": (bench, isBad) => dieTogether(bench, isBad ? 5 : 4),
  "I34: the check of one cancel kills again": (bench, isBad) =>
    dieInChecks(bench, Array(isBad ? 2 : 1).fill({ isForCancel: true })),
  "I34: after a cancel, the task's own check kills a fifth process": (bench, isBad) =>
    dieInChecks(bench, [isBad ? {} : { isForCancel: true }]),
  "I34: a task is parked because it ran beside a killer": (bench, isBad) => {
    dieTogether(bench, 4);
    bench.moveToSideTopic(isBad ? 1 : 0, "parked", "poison");
  },
};
