import { expect, test } from "bun:test";
import { join } from "node:path";
import { VouchProcesses } from "../../../bench/vouch-process.ts";
import { freeListeners } from "../../../src/cli/demo/cell.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const TASKS = join(import.meta.dir, "../../../bench/steady-tasks.ts");

test("a node that has seen no crash itself names those of its earlier processes, and no clean stop [long]", async () => {
  await using cell = await EmbeddedCell.open();
  const vouch = new VouchProcesses(cell.path);
  for (let crash = 0; crash < 2; crash++) {
    const { flags, url } = freeListeners();
    const { process } = vouch.start([
      "run",
      TASKS,
      "--data-dir",
      cell.path,
      "--single-node",
      "--node-id",
      "a",
      ...flags,
    ]);
    await using _ = { [Symbol.asyncDispose]: async () => (process.kill("SIGKILL"), void (await process.exited)) };
    const hasStarted = async (): Promise<boolean> => (await fetch(`${url}/status`).catch(() => null))?.ok === true;
    await waitUntil("its start", hasStarted, 90_000, 100);
  }
  await (await cell.start(tasksOf())).stop();

  const url = `http://${(await cell.start(tasksOf(), { httpListen: LOCAL })).httpAddress}`;
  expect((await runHere(["status", "--node", url])).out).toStartWith("a has died 2 times in the last ");
  expect(await (await fetch(`${url}/metrics`)).text()).toContain("\nvouch_recent_crashes 2\n");
}, 240_000);
