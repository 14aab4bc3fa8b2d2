import { expect, test } from "bun:test";
import type { TaskCount } from "../../../../src/admin/api/task-count.ts";
import { OldCell, PATIENCE_MS, Reads, TOPIC } from "../../../support/aged-cell/old-cell.ts";
import { LOCAL } from "../../../support/embedded-cell.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { vouch } from "./billing.ts";

test("a slow count shows how far it is in the journal, and a program that asks the route still gets plain JSON [long]", async () => {
  await using cell = await OldCell.open(5_000);
  const reads = new Reads();
  await using node = await cell.start(reads, { httpListen: LOCAL });
  await waitUntil("the journal's end", () => node.status()!.journalReadPercent === undefined, PATIENCE_MS);
  // Both counts stand still for some heartbeats once they have read a part of the journal.
  const stallsFrom = reads.bytes + 1_000_000;
  let stall: Promise<void> | undefined;
  reads.beforeLookUp = () => reads.bytes > stallsFrom && (stall ??= Bun.sleep(4_500));
  const command = vouch(cell.embedded, "list", TOPIC, "--count", "--json");
  await waitUntil("the stall", () => stall !== undefined, PATIENCE_MS);
  const body = await (await fetch(`http://${node.httpAddress}/list/count?prefix=`)).text();
  const { out, err } = await command;
  expect(err).toMatch(/^counting: [1-9]\d? % of the journal$/m);
  for (const text of [out, body]) expect((JSON.parse(text) as TaskCount).topics[0]!.tasks.executed).toBe(10_000);
});
