import { expect, test } from "bun:test";
import { NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";

test.each(["rerun", "close"])(
  "the duplicate of a poison task is parked without a run; after %s, its id gets all attempts",
  async (action) => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", []);
    let runs = 0;
    const tasks = tasksOf({
      handlerTimeoutMs: 500,
      abortGraceMs: 100,
      effectSettleMs: 10,
      retry: { attempts: 12, delaysMs: [200] },
      onUnknown: "execute", // with a check, a hang while no task succeeds is an outage, and no poison
      async execute() {
        // A handler that ignores its abort hangs. That counts towards poison, and a mere timeout does not.
        if (++runs <= 3) await Bun.sleep(1_500);
        else if (runs < 14) throw new NothingHappened("not yet");
      },
    });
    const running = await cell.start(tasks, { httpListen: LOCAL, retryInPlaceMs: 1 });
    const node = `http://${running.httpAddress}`;
    const send = () => createClient({ node }).send("orders", 1, { id: "huge" });
    const counters = () => running.status()!.core.counters;
    for (const parked of [1, 2]) {
      await send();
      await waitUntil("its letter", () => counters().parked === parked, 30_000);
    }
    expect(runs).toBe(3);
    await Bun.sleep(5_000); // until the second parked record is listed
    await runHere([action, "orders", "huge", "--node", node, "--did-not-happen"]);
    if (action === "close") await send();
    await waitUntil("the success", () => counters().executed === 1, 60_000);
    expect([runs, counters().parked]).toEqual([14, 2]);
  },
);
