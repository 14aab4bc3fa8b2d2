import { join } from "node:path";
import { VouchProcesses } from "../../bench/harness/vouch-process.ts";
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { waitUntil } from "./servers/processes.ts";

const TASKS = join(import.meta.dir, "../../bench/harness/steady-tasks.ts");

/** Starts the node "a" as a process on the embedded cell in `dataDir`, and kills it as soon as it has started. */
export async function crashNode(dataDir: string, ...more: readonly string[]): Promise<void> {
  const { flags, url } = freeListeners();
  const argv = ["run", TASKS, "--data-dir", dataDir, "--single-node", "--node-id", "a", ...flags, ...more];
  const { process } = new VouchProcesses(dataDir).start(argv);
  try {
    const hasStarted = async (): Promise<boolean> => (await fetch(`${url}/status`).catch(() => null))?.ok === true;
    await waitUntil("its start", hasStarted, 90_000, 100);
  } finally {
    process.kill("SIGKILL");
    await process.exited;
  }
}
