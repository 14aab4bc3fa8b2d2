/** Scenes for the limits per key. */
import type { Bench, Scene } from "./bench.ts";

function threeTasks(bench: Bench): void {
  for (const taskId of ["first", "second", "third"]) bench.produceOne({ taskId, key: "k" });
}

export const perKeyScenes: Record<string, Scene> = {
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
};
