/** A process with a watchdog and a runner. The first argument names how its handler behaves. */
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { Runner } from "../../../src/node/handlers/runner.ts";
import { Watchdog } from "../../../src/node/handlers/watchdog/watchdog.ts";
import { executeEffect, FakeProducer, record, createTracing } from "./support.ts";
import { TaskNotes } from "../../../src/node/handlers/task-notes.ts";

function block(ms: number): void {
  const from = performance.now();
  while (performance.now() - from < ms);
}

type Context = { readonly signal: AbortSignal };
const FOREVER_MS = 60_000;
const blockForever = (): void => block(FOREVER_MS);
const handlers: Record<string, (context: Context, offset: number) => unknown> = {
  "blocks-forever": () => block(FOREVER_MS),
  "blocks-past-lease": () => block(FOREVER_MS),
  "blocks-long-past-lease": () => block(20_000),
  "wake-together": () => Bun.sleep(1).then(() => block(FOREVER_MS)),
  "wake-together-past-lease": () => Bun.sleep(1).then(() => block(FOREVER_MS)),
  "last-blocks-at-once-past-lease": (_, offset) => (offset === 11 ? block(FOREVER_MS) : Bun.sleep(FOREVER_MS)),
  "last-blocks-after-await-past-lease": (_, offset) => Bun.sleep(offset === 11 ? 1 : FOREVER_MS).then(blockForever),
  "alone-after-await-past-lease": () => Bun.sleep(1).then(blockForever),
  "ignores-isolation": () => Bun.sleep(FOREVER_MS),
  "obeys-abort": (context) =>
    new Promise((_, reject) => context.signal.addEventListener("abort", () => reject(new Error("stopped")))),
  "blocks-in-turns": () => block(200),
  "lease-over-while-idle": () => undefined,
  quick: () => Bun.sleep(1),
};

const mode = process.argv[2] ?? "";
const endless = mode.endsWith("past-lease") || mode === "ignores-isolation";
const watchdog = await new Watchdog({ pollMs: 20, askMs: 50, healthyMs: FOREVER_MS }).start();
const types = resolveTasks([
  {
    name: "child",
    exported: {
      topic: "t",
      onUnknown: "park",
      onError: "retry",
      handlerTimeoutMs: endless ? FOREVER_MS : 1_000,
      abortGraceMs: endless && mode !== "ignores-isolation" ? FOREVER_MS : 1_000,
      execute: (task: { offset: number }, context: Context) => handlers[mode]?.(context, task.offset),
    },
  },
]);
const runner = new Runner({
  notes: new TaskNotes(false),
  tasks: new Map(types.entries()),
  now: () => performance.now(),
  cellMs: () => Date.now(),
  isCutOff: () => false,
  identityOf: () => "one",
  dedupEpoch: 0,
  group: "vouch",
  isPaused: () => false,
  limitedAt: () => -Infinity,
  journalEndOf: () => -1,
  topicsWithTimeRetention: new Set(),
  record: (_pid, offset) => record(offset),
  producer: new FakeProducer(),
  guard: watchdog,
  tracing: createTracing(),
  log: () => undefined,
  post: (event) => event.type === "results" && console.log(`outcomes ${event.outcomes.join(",")}`),
});

watchdog.lease(
  mode === "blocks-past-lease" || mode === "lease-over-while-idle" ? 200 : mode.endsWith("past-lease") ? 1_500 : 30_000,
);
console.log("running");
// Each handler blocks for 200 ms. Twelve of them together block longer than the time limit of one handler.
const count = /^(blocks-in-turns|wake-together|last-blocks)/.test(mode) ? 12 : 1;
runner.execute(executeEffect(Array.from({ length: count }, (_, i) => i)));
if (mode === "ignores-isolation") runner.abortAll("isolated");
if (mode === "lease-over-while-idle") await Bun.sleep(600);
await runner.close();
await watchdog[Symbol.asyncDispose]();
console.log("done");
