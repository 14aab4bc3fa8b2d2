import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { changeDirectly } from "../../src/cli/stored/direct-pause.ts";
import type { VisitedCell } from "../../src/backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../src/backends/coordinator/pauses-record.ts";
import { INITIAL_PAUSES, INITIAL_TOPIC_LIST } from "../../src/backends/coordinator/records.ts";
import { memberInfo } from "../backends/conformance/coordinator-spec.ts";
import { EmbeddedCell, tasksOf } from "../support/embedded-cell.ts";
import { runHere } from "./run-here.ts";

test("R25: while no node runs, pause and resume write to the coordinator, and the next node obeys", async () => {
  await using cell = await EmbeddedCell.open();
  const vouch = (...argv: string[]) => runHere([...argv, "--data-dir", cell.path]);
  const ran = Promise.withResolvers<void>();
  let runs = 0;
  const tasks = tasksOf({
    execute() {
      runs++;
      ran.resolve();
    },
  });
  await cell.produce("orders", []);
  await (await cell.start(tasks)).stop();
  await cell.produce("orders", [{ value: "{}" }]);

  const wrongTopic = await vouch("pause", "ordres", "--why", "x");
  expect(wrongTopic).toMatchObject({ code: 2, err: expect.stringContaining('cell (orders), got "ordres"') });
  const wrongCell = await vouch("pause", "orders", "--why", "x", "--cell", "other");
  expect(wrongCell).toMatchObject({ code: 3, err: expect.stringContaining("is --cell the right name?") });
  expect(readdirSync(cell.path).join()).not.toContain("other");

  const paused = await vouch("pause", "orders", "--why", "a crash loop", "--by", "ann");
  expect(paused).toMatchObject({ code: 0, out: "orders is paused. No node runs; each reads this when it starts.\n" });
  const node = await cell.start(tasks);
  while (node.status()?.pauses?.["orders"] === undefined) await Bun.sleep(20);
  await Bun.sleep(500);
  expect(node.status()!.pauses).toMatchObject({ orders: { by: "ann", why: "a crash loop" } });
  await node.stop();
  expect(runs).toBe(0);

  expect((await vouch("resume", "orders")).code).toBe(0);
  await cell.start(tasks);
  await ran.promise;
});

test("R25: without a leader but with a registered node, a pause waits until the last in-sync set's leases have expired", async () => {
  const old = memberInfo("old");
  // The replaced leader obeys at once, but may just have given a lease to a node that has lost its registration.
  let record: PausesRecord = { ...INITIAL_PAUSES, confirmed: [[`old/${old.bootId}`, 1]] };
  const cell: VisitedCell = {
    observe: async () => ({ members: [old], leader: null }),
    readInSync: async () => ({ value: { epoch: 1, incarnations: [`old/${old.bootId}`, "lost/1"] }, version: 1 }),
    readTopicList: async () => INITIAL_TOPIC_LIST,
    readPauses: async () => ({ ...record, unwritten: [] }),
    changePauses: async (change) => (record = change(record)),
  };
  const request = { action: "pause", topic: "orders", by: "ann", why: "x" } as const;
  const startedAt = performance.now();
  const lines = await Array.fromAsync(changeDirectly(cell, request, new AbortController().signal));
  expect(performance.now() - startedAt).toBeGreaterThan(3_000);
  expect(lines.at(-1)).toMatchObject({ state: "done" });
});

test("while no node runs, produce, pause and history take the flags of the embedded cell's node", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  await (await cell.start(tasksOf())).stop();
  const flags = ["--data-dir", cell.path, "--single-node", "--node-id", "a", "--http-listen", "127.0.0.1:1"];
  for (const words of ["produce orders --count 1", "pause orders --why x", "history orders"])
    expect(await runHere([...words.split(" "), ...flags]), words).toMatchObject({ code: 0 });
});
