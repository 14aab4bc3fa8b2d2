/** Aborts a signal in each way, while a listener throws. Prints the tasks that were blamed. */
import { spawn } from "node:child_process";
import { batched, NothingHappened, Snooze, type TaskDefinition } from "../../../src/definitions.ts";
import { Bench, executeEffect, PID } from "./support.ts";

let bench: Bench;
let untraced = 0;
process.on("uncaughtException", (error) => {
  if (!bench.runner.attempts.blame(error)) untraced++;
});

function listen(signal: AbortSignal): Promise<"unknown"> {
  if (process.argv[2] === "spawn") spawn("sleep", ["60"], { signal, stdio: "ignore" });
  else signal.addEventListener("abort", () => JSON.parse("no JSON"));
  return new Promise((resolve) => signal.addEventListener("abort", () => setTimeout(resolve, 1, "unknown")));
}

const blamed: Record<string, unknown[]> = {};
let now = 0;
let isCutOff = false;

async function run(name: string, definition: Partial<TaskDefinition>, abort?: () => unknown, offsets = [1]) {
  isCutOff = false;
  const execute: TaskDefinition["execute"] = (_, { signal }) => listen(signal);
  bench = new Bench({ execute, ...definition }, { now: () => now, isCutOff: () => isCutOff });
  if (definition.check === undefined) bench.runner.execute(executeEffect(offsets));
  else bench.runner.check({ type: "check", partitionId: PID, offset: 1, epoch: 7, grantNumber: 1 });
  await Bun.sleep(1);
  await abort?.();
  await bench.runner.idle();
  await bench.runner.close();
  blamed[name] = bench.lines
    .filter(({ message }) => message.includes("nobody caught"))
    .map(({ fields }) => fields["task"]);
}

const timeOut = () => (now += 60_000);
const abortAll = () => bench.runner.abortAll("the node stops");
const failing = (error: Error): Partial<TaskDefinition> => ({
  execute: (_, { signal }) => (void listen(signal), Promise.reject(error)),
});

await run("time-out", {}, timeOut);
await run("operator", {}, () => bench.runner.attempts.abort(PID, 1, { by: "anna" }));
await run("stop", {}, abortAll);
let kept: AbortSignal;
await run("lost lease", { execute: (_, { signal }) => listen((kept = signal)) }, () => {
  isCutOff = true;
  return kept.aborted;
});
await run("failure", failing(new Error("failed")));
await run("snooze", failing(new Snooze(1)));
await run("check, time-out", { check: (_, { signal }) => listen(signal) }, timeOut);
await run("check, stop", { check: (_, { signal }) => listen(signal) }, abortAll);
const waiting = batched(
  async (_, { signal }) => {
    await listen(signal);
  },
  { size: 2 },
);
await run("batch, time-out", { execute: waiting }, timeOut, [1, 2]);
const refused = batched(async (_, { signal }) => {
  void listen(signal);
  throw new NothingHappened();
});
await run("batch, failure", { execute: refused });
console.log(JSON.stringify({ untraced, blamed }));
