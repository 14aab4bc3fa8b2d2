/** Scenes for what follows a failure: the promises of `retry`, refused calls (R23d), and effects that land late. */
import { LATER_FROM } from "../../../../src/core/protocol/identity.ts";
import type { Run } from "../observer.ts";
import { ASKED, type Bench, type BenchNode, executeOf, type Scene, TOPIC_FAILS } from "./bench.ts";

function failOnce(bench: Bench, attempts: number): BenchNode {
  bench.configure({ retryDelaysMs: [10_000], attempts });
  const a = bench.node("a");
  bench.produce("");
  bench.finish(bench.run(a, 0), "failure");
  return a;
}

/** A call gets `Retry-After: 1`. Later the topic counts as failing, and starts attempts without a throttle. */
function startsFastAfterRefusal(bench: Bench, { hasCheck = true, afterMs = 8_000 }): void {
  bench.configure({ hasCheck, batches: { size: 2, waitMs: 10 } });
  const a = bench.node("a");
  bench.produce("");
  bench.finish(Object.assign(bench.run(a, 0), { isCallRefused: true, retryAfterMs: 1_000 }), "failure");
  bench.pass(afterMs);
  bench.tick(a, TOPIC_FAILS);
  for (let offset = 0; offset < 10; offset++) {
    bench.tick(a, executeOf(offset, 7));
    bench.pass(200);
  }
}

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
  "I27: a failing topic is not throttled, 10 s after the pause for a refused call": (bench, isBad) =>
    startsFastAfterRefusal(bench, isBad ? { afterMs: 11_000 } : {}),
  "I27: a failing topic without a check is not throttled after a refused call": (bench, isBad) =>
    startsFastAfterRefusal(bench, { hasCheck: !isBad }),
  "R31: a new owner moves a task in doubt just after the death of its node": (bench, isBad) => {
    endInDoubt(bench, "died");
    const b = bench.node("b");
    bench.step(b, { type: "assigned", generation: 2, partitions: [] });
    bench.pass(isBad ? 1_000 : 2_000);
    const move = { kind: "later", reason: "later-unclear", attempts: 0, conflict: null } as const;
    bench.tick(b, { type: "side-topic-write", partitionId: 0, offset: 0, ...move });
  },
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
  "R31: a cancel believes the early check, and the last rewind came before the run": (bench, isBad) => {
    if (isBad) bench.fault("replay", "", "dedup epoch 1");
    bench.pass(1);
    const [a] = endInDoubt(bench);
    bench.pass(2_000);
    bench.check(a, 0, "not-executed");
    if (!isBad) bench.fault("replay", "", "dedup epoch 1");
    bench.emit({ type: "row", partition: 0, offset: 0, taskId: "t", end: "cancelled" });
  },
  "R31: a cancel of a second record believes the early check, which has not found the effect": (bench, isBad) => {
    const [a] = endInDoubt(bench);
    bench.pass(2_000);
    bench.check(a, 0, isBad ? "not-executed" : "executed");
    bench.emit({ type: "row", partition: 0, offset: 1, taskId: "t", end: "cancelled" });
  },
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
  "R31: a cancelled task has an effect, and the rerun that was ordered during the cancel was stale": (bench, isBad) => {
    const a = bench.node("a");
    bench.produce("t");
    bench.emit({ ...ASKED, action: "cancel", state: "began", ids: ["t"] });
    bench.pass(10);
    const rerun = { taskId: "t", partition: LATER_FROM + 1, offset: 0 };
    bench.emit({ type: "decision", action: "rerun", by: "bob", ...rerun });
    bench.emit({ type: "row", end: isBad ? "stale" : "decided", ...rerun });
    const run = Object.assign(bench.run(a, 0), { hasWaited: true });
    bench.pass(10);
    bench.emit({ ...ASKED, action: "cancel", state: "done", ids: ["t"] });
    bench.land(run);
  },
};
