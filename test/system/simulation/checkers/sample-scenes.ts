/** Scenes for the samples that test a check. */
import type { Bench, BenchNode, Scene } from "./bench.ts";

function sample(bench: Bench, node: BenchNode, check: number): void {
  const { taskId, epoch, grantNumber } = bench.runs[0]!;
  const place = { node: node.name, pid: node.process.pid, partition: 0, offset: 0 };
  bench.emit({ type: "sample-start", check, taskId, epoch, grantNumber, ...place });
}

export const sampleScenes: Readonly<Record<string, Scene>> = {
  "R33: a task that has failed is a sample": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("first");
    bench.finish(bench.run(a, 0), isBad ? "failure" : "success");
    sample(bench, a, 1);
  },
  "R33: a second sample begins before the first has answered": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("first");
    bench.executed(a, 0);
    sample(bench, a, 1);
    if (!isBad) bench.emit({ type: "sample-end", check: 1, answer: "unknown" });
    sample(bench, a, 2);
  },
};
