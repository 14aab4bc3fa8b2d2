/** Scenes for the promises of `retry`. */
import type { Bench, BenchNode, Scene } from "./bench.ts";

function failOnce(bench: Bench, attempts: number): BenchNode {
  bench.configure({ retryDelaysMs: [10_000], attempts });
  const a = bench.node("a");
  bench.produce("");
  bench.finish(bench.run(a, 0), "failure");
  return a;
}

export const retryScenes: Readonly<Record<string, Scene>> = {
  "R23i: a retry comes before its delay": (bench, isBad) => {
    const a = failOnce(bench, 2);
    bench.pass(isBad ? 9_000 : 10_000);
    bench.run(a, 0, null, 2);
  },
  "R23i: a failure uses no attempt": (bench, isBad) => {
    const a = failOnce(bench, 2);
    bench.pass(10_000);
    bench.run(a, 0, null, isBad ? 1 : 2);
  },
  "R23i: a task is dead before its last attempt": (bench, isBad) => {
    failOnce(bench, isBad ? 2 : 1);
    bench.moveToSideTopic(0, "dead", "attempts");
  },
};
