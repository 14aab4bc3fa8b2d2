import { expect, test } from "bun:test";
import { runHere } from "../../../cli/run-here.ts";
import { crashNode } from "../../../support/crash-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";

test("a node that has seen no crash itself names those of its earlier processes, and no clean stop [long]", async () => {
  await using cell = await EmbeddedCell.open();
  for (let crash = 0; crash < 2; crash++) await crashNode(cell.path);
  await (await cell.start(tasksOf())).stop();

  const url = `http://${(await cell.start(tasksOf(), { httpListen: LOCAL })).httpAddress}`;
  expect((await runHere(["status", "--node", url])).out).toStartWith("a has died 2 times in the last ");
  expect(await (await fetch(`${url}/metrics`)).text()).toContain("\nvouch_recent_crashes 2\n");
});
