/**
 * `bun run fuzz --minutes 10 [--from SEED] [--only TARGET]` gives each decoder mutated inputs for an equal share of the
 * time, in a process of its own. It fails on a violated guarantee, a crash, a hang, or too much memory.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { fuzz, TARGETS } from "./targets.ts";

const INPUTS_PER_SEED = 5_000;
const HANG_MS = 60_000;
/** One record batch may take 128 MiB, and several can wait for the garbage collector. */
const RESIDENT_MB_MAX = 1_024;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "1" },
    from: { type: "string", default: "1" },
    only: { type: "string" },
    worker: { type: "boolean", default: false },
  },
});

async function work(name: string): Promise<void> {
  const end = performance.now() + 60_000 * Number(values.minutes);
  let seeds = 0;
  let accepted = 0;
  do {
    accepted += await fuzz(name, Number(values.from) + seeds++, INPUTS_PER_SEED);
    // After an error, node:zlib frees its buffers only in the next turn of the event loop.
    await Bun.sleep(0);
  } while (performance.now() < end);
  console.log(`${seeds * INPUTS_PER_SEED} inputs, ${accepted} accepted`);
}

/** 0 if the process has ended, or the system does not report its memory. */
function residentMb(pid: number): number {
  try {
    return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) / 1024;
  } catch {
    return 0;
  }
}

async function watch(name: string, minutes: number): Promise<boolean> {
  const flags = ["--worker", "--only", name, "--from", values.from, "--minutes", String(minutes)];
  const timeout = Math.ceil(60_000 * minutes) + HANG_MS;
  const worker = Bun.spawn([process.execPath, import.meta.path, ...flags], { timeout, killSignal: "SIGKILL" });
  const guard = setInterval(() => residentMb(worker.pid) > RESIDENT_MB_MAX && worker.kill("SIGKILL"), 50);
  const [said, code] = await Promise.all([worker.stdout.text(), worker.exited]);
  clearInterval(guard);
  const megabytes = Math.round(worker.resourceUsage()!.maxRSS / 2 ** 20);
  const isClean = code === 0 && megabytes <= RESIDENT_MB_MAX;
  const result = said.trim() || `ended by ${worker.signalCode ?? "an error"}`;
  console.log(`${isClean ? "ok    " : "FAILED"} ${name}: ${result}, at most ${megabytes} MB`);
  return isClean;
}

const names = values.only === undefined ? Object.keys(TARGETS) : [values.only];
if (!(Number(values.minutes) >= 0 && names[0]! in TARGETS && Number.isInteger(Number(values.from)))) {
  console.error(`expected numbers for --minutes and --from, and --only ${Object.keys(TARGETS).join(" | ")}`);
  process.exit(2);
}
if (values.worker) await work(names[0]!);
else for (const name of names) if (!(await watch(name, Number(values.minutes) / names.length))) process.exitCode = 1;
