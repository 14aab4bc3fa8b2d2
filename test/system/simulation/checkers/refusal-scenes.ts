/** Scenes for what the refused call of a `batched` function allows (R23d). */
import { type Bench, executeOf, type Scene, TOPIC_FAILS } from "./bench.ts";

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

export const refusalScenes: Readonly<Record<string, Scene>> = {
  "I27: a failing topic is not throttled, 10 s after the pause for a refused call": (bench, isBad) =>
    startsFastAfterRefusal(bench, isBad ? { afterMs: 11_000 } : {}),
  "I27: a failing topic without a check is not throttled after a refused call": (bench, isBad) =>
    startsFastAfterRefusal(bench, { hasCheck: !isBad }),
};
