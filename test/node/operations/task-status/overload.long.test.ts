import { expect, test } from "bun:test";
import { join } from "node:path";
import { ROOT, untilReady, VouchProcesses } from "../../../../bench/harness/vouch-process.ts";
import { BENCH_TOPIC as topic } from "../../../../bench/harness/topic.ts";
import { freeListeners } from "../../../../src/cli/demo/cell.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";

test("200 callers that ask for 1,000 ids each without a pause get 429, and both nodes keep their leases", async () => {
  await using folder = await temporaryFolder("vouch-status");
  await using stack = new AsyncDisposableStack();
  const vouch = new VouchProcesses(folder.path);
  await vouch.run(["produce", topic, "--count", "20000", "--data-dir", "data"]);
  const urls = ["n1", "n2"].map((nodeId) => {
    const { flags, url } = freeListeners();
    const tasks = join(ROOT, "bench/harness/steady-tasks.ts");
    const node = stack.use(vouch.start(["run", tasks, "--node-id", nodeId, "--data-dir", "data", ...flags]));
    stack.defer(() => node.process.kill("SIGKILL"));
    return url;
  });
  for (const url of urls) await untilReady(url);

  const endsAt = performance.now() + 15_000;
  const codes = new Set<number>();
  const callers = Array.from({ length: 200 }, async (_, caller) => {
    const body = JSON.stringify({ topic, ids: Array.from({ length: 1_000 }, (__, i) => `${caller}-${i}`) });
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    while (performance.now() < endsAt) {
      const response = await fetch(`${urls[caller % 2]}/tasks/status`, request);
      await response.bytes();
      codes.add(response.status);
    }
  });
  const leases: number[] = [];
  for (; performance.now() < endsAt; await Bun.sleep(250))
    for (const url of urls) {
      const metrics = await (await fetch(`${url}/metrics`)).text();
      leases.push(Number(/^vouch_lease_remaining_seconds\S* (.+)/m.exec(metrics)![1]));
    }
  await Promise.all(callers);
  expect(codes).toEqual(new Set([200, 429]));
  expect(Math.min(...leases)).toBeGreaterThan(0);
});
