/** Scenes for order by key. */
import type { Bench, Scene } from "./bench.ts";

function twoTasks(bench: Bench): void {
  bench.configure({ isOrdered: true });
  bench.produce("first", "second");
}

export const orderScenes: Record<string, Scene> = {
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
};
