/** Prints the first long stall of its event loop. The first argument names the cause, and the second its length. */
import { Watchdog } from "../../../src/node/handlers/watchdog/watchdog.ts";
import { detectLoopStalls } from "../../../src/node/lifecycle/loop-stalls.ts";

const mode = process.argv[2];
const stallMs = Number(process.argv[3]);
await using watchdog = await new Watchdog({}).start();
const detect = detectLoopStalls(watchdog);
detect(performance.now());
console.log("ready");
if (mode === "waits") Bun.sleepSync(stallMs);
if (mode === "computes") for (const end = performance.now() + stallMs; performance.now() < end;);
for (; ; await Bun.sleep(10)) {
  const stall = detect(performance.now());
  if (stall?.type !== "loop-stalled" || stall.ms < 0.9 * stallMs) continue;
  console.log(JSON.stringify(stall));
  break;
}
