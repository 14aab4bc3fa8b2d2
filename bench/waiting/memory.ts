/** Measures the memory of a node with many waiting tasks, for `bench waiting`. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { BENCH_TOPIC } from "../harness/topic.ts";
import { megabytesOf, statusOf, VouchProcesses } from "../harness/vouch-process.ts";

const TASKS = join(import.meta.dir, "../harness/noop-tasks.ts");
const READY_MS = 900_000;

export interface Megabytes {
  readonly atRest: number;
  /** Includes the garbage of reading, which Bun gives back after some idle seconds. */
  readonly peak: number;
}

/** Returns the resident memory of a freshly started node on the embedded log, `restMs` after it has read all tasks. */
export async function megabytesWith(tasks: number, restMs: number): Promise<Megabytes> {
  const folder = mkdtempSync(join(tmpdir(), "vouch-waiting-"));
  const vouch = new VouchProcesses(folder);
  const data = ["--data-dir", join(folder, "data")];
  const run = async (thenMs: number): Promise<Megabytes> => {
    const { flags, url } = freeListeners();
    await using node = vouch.start(["run", TASKS, "--single-node", ...flags, ...data]);
    const waits = async (): Promise<boolean> => {
      const status = await statusOf(url);
      const count = Object.values(status?.waitingTasks ?? {}).reduce((sum, each) => sum + each, 0);
      return status?.groupJoined === true && count >= tasks && status.core.inFlight === 0;
    };
    for (const end = performance.now() + READY_MS; !(await waits()); await sleep(500))
      if (performance.now() > end) throw new Error(`${tasks} tasks do not wait after ${READY_MS} ms`);
    await sleep(thenMs);
    return { atRest: megabytesOf(node.process.pid), peak: megabytesOf(node.process.pid, "VmHWM") };
  };
  try {
    await vouch.run(["produce", BENCH_TOPIC, "--count", String(tasks), "--at", "7d", ...data]);
    await run(0); // this node moves the tasks to `<topic>.later`
    return await run(restMs);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
