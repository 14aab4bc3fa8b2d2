/** Nodes with little CPU, as under a container's limit of 200m. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { cpuMs } from "../../../../bench/harness/vouch-process.ts";
import { runHere } from "../../../cli/run-here.ts";
import type { TestNode } from "../../../support/cluster-node.ts";
import { expectFasterThan } from "../../../support/speed.ts";
import { withCell } from "../harness/cell.ts";

const WAITING = 200_000;
const CORES = 0.2;
const PERIOD_MS = 100;
const POLL_MS = 10;

/** Stops the process whenever its threads have used their share. Unlike a control group, that needs no privileges. */
function limitCpu(node: TestNode): Disposable {
  let allowedMs = cpuMs(node.pid);
  let lastAt = performance.now();
  const timer = setInterval(() => {
    const [now, used] = [performance.now(), cpuMs(node.pid)];
    allowedMs = Math.min(allowedMs + CORES * (now - lastAt), used + CORES * PERIOD_MS);
    lastAt = now;
    process.kill(node.pid, used > allowedMs ? "SIGSTOP" : "SIGCONT");
  }, POLL_MS);
  return { [Symbol.dispose]: () => (clearInterval(timer), node.continue()) };
}

test.each([
  [3, 12],
  [1, 12],
])(
  "200,000 tasks are cancelled on a fifth of a core: no election, and no long block (%d nodes, %d partitions)",
  async (nodes, partitions) => {
    const environment = { BUN_OPTIONS: `--preload=${join(import.meta.dir, "log-blocks.ts")}` };
    const options = { minInSync: Math.min(2, nodes) };
    await withCell({ nodes, partitions, defaultTiming: true, environment, options }, async (cell) => {
      await cell.ask("pause", cell.topic, "--why", "a wrong import");
      await cell.produceMany("wrong", WAITING);
      const countElections = (): number => cell.output().split("; last in-sync set").length;
      const before = { elections: countElections(), logs: cell.nodes.map((node) => node.log().length) };
      using limits = new DisposableStack();
      for (const node of cell.nodes) limits.use(limitCpu(node));

      // `cell.ask` would end the command after 30 s.
      const whom = ["--zookeeper", cell.servers.zookeeper.address, "--cell", cell.name];
      const { code, out, err } = await runHere(["cancel", cell.topic, "--waiting", ...whom], {});
      const answer = code === 0 ? out : err;
      await cell.committed(300_000);

      const logs = cell.nodes.map((node, i) => node.log().slice(before.logs[i])).join();
      const blockMs = Math.max(...logs.matchAll(/"blockMs":(\d+)/g).map(([, ms]) => Number(ms)));
      const elections = countElections() - before.elections;
      console.log(`${elections} elections; the longest block took ${blockMs} ms of CPU; ${answer}`);
      expect([answer, elections, cell.effects()]).toEqual([expect.stringContaining("200,000 cancelled"), 0, []]);
      expect(blockMs).toBeGreaterThan(0);
      expectFasterThan(blockMs, 250);
    });
  },
  900_000,
);
