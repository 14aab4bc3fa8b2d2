/** Scenes for the effects that land after their runs. */
import type { Run } from "../observer.ts";
import { ASKED, type Bench, type BenchNode, type Scene } from "./bench.ts";

const SETTLE_MS = 30_000;

function endInDoubt(bench: Bench, outcome: "unknown" | "died" = "unknown"): [BenchNode, Run] {
  bench.configure({ effectSettleMs: SETTLE_MS });
  const a = bench.node("a");
  bench.produce("t");
  const run = bench.run(a, 0);
  bench.pass(1);
  bench.finish(run, outcome);
  return [a, run];
}

/** All happens after the effect has settled. Only the last check can be too early. */
const afterChecks =
  (act: (bench: Bench, node: BenchNode) => void): Scene =>
  (bench, isBad) => {
    const [a] = endInDoubt(bench);
    bench.pass(2_000);
    bench.check(a, 0, "not-executed");
    bench.pass(SETTLE_MS);
    if (!isBad) bench.check(a, 0, "not-executed");
    act(bench, a);
  };

export const lateEffectScenes: Readonly<Record<string, Scene>> = {
  "I22: the early check comes at once": (bench, isBad) => {
    const [a] = endInDoubt(bench);
    bench.pass(isBad ? 1_000 : 2_000);
    bench.check(a, 0, "not-executed");
  },
  "R31: a retry believes the early check": afterChecks((bench, a) => bench.run(a, 0, null, 2)),
  "R31: a dead letter rests on the early check": afterChecks((bench) => bench.moveToSideTopic(0, "dead", "attempts")),
  "R31: a cancel believes the early check": afterChecks((bench) =>
    bench.emit({ type: "row", partition: 0, offset: 0, taskId: "t", end: "cancelled" }),
  ),
  "R31: a killed task is parked while its effect may land": (bench, isBad) => {
    endInDoubt(bench, "died");
    bench.pass(isBad ? 25_000 : SETTLE_MS);
    bench.moveToSideTopic();
  },
  'R31: an effect lands after the response "cancelled"': (bench, isBad) => {
    const [, run] = endInDoubt(bench);
    bench.emit({ ...ASKED, action: "cancel", state: "done", ids: isBad ? ["t"] : [] });
    bench.land(run);
  },
};
