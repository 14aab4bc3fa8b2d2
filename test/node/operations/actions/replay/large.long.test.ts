import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { ActionProgress } from "../../../../../src/admin/api/actions.ts";
import { addressOf } from "../../../../system/releases/cell.ts";
import { sharedServers, TEST_TIMING } from "../../../../support/cluster-servers.ts";
import { badDeploy, openLedgerCell, paymentsOf, startNodes } from "./ledger-cell.ts";

const TASKS = 200_000;
/** The resident memory varies by over 100 MiB between runs, with the garbage that waits. */
const GROWTH_BYTES_MAX = 400 * 2 ** 20;
const DEFAULT_TIMING = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));

test("a replay of 200,000 tasks shows its progress, and its node keeps its lease and bounds its memory", async () => {
  await using cell = await openLedgerCell("replay-large", await sharedServers());
  cell.coordinator = "kafka";
  const setting = { variables: { HAS_BANK: "no" }, options: DEFAULT_TIMING };
  const [node] = await startNodes(cell, ["n1", "n2"], setting);
  const [, since, , until] = await badDeploy(cell, async () => {
    const all = paymentsOf("bad", TASKS);
    for (let from = 0; from < TASKS; from += 5_000) await cell.send(all.slice(from, from + 5_000));
  });
  const url = `http://${addressOf(node!)}`;
  const metrics = async (): Promise<string> => (await fetch(`${url}/metrics`)).text();
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^${name}\\S* (\\S+)`, "m").exec(await metrics())![1]);
  // The check has found none of those tasks. So a replay is refused until it has found one that the fix has paid.
  let good = 0;
  await cell.waitFor("the end of the alarm", async () => {
    await cell.send(paymentsOf(`good-${good++}`, 1));
    return !/check-misses".* 1$/m.test(await metrics());
  });
  await cell.settled();
  const bytesBefore = await metric("process_resident_memory_bytes");
  console.log(`${bytesBefore >> 20} MiB before the replay`);
  const putBack = await metric("vouch_held_again_total");
  const body = JSON.stringify({ action: "replay", topic: cell.name, by: "ann", since, until });
  const response = await fetch(`${url}/actions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const bytes: number[] = [];
  let text = "";
  let reads = 0;
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk).toString();
    if (++reads % 10 > 0) continue;
    bytes.push(await metric("process_resident_memory_bytes"));
    if (reads % 40 === 0) console.log(`${bytes.at(-1)! >> 20} MiB; ${/"text":"(.*)"\}\n$/.exec(text)?.[1]}`);
    expect(await metric("vouch_lease_remaining_seconds")).toBeGreaterThan(0);
  }
  const lines = Bun.JSONL.parse(text) as ActionProgress[];
  console.log(`at most ${Math.max(...bytes) >> 20} MiB`);
  expect(lines.at(-1)).toMatchObject({ state: "done", outcomes: { executed: TASKS } });
  expect(lines.some(({ sent, total }) => total === TASKS && sent > 0 && sent < TASKS)).toBe(true);
  expect(Math.max(...bytes) - bytesBefore).toBeLessThan(GROWTH_BYTES_MAX);
  // A node that loses its lease puts its granted tasks back.
  expect(await metric("vouch_held_again_total")).toBe(putBack);
  const paid = readFileSync(cell.ledger, "utf8").trimEnd().split("\n");
  expect([paid.length, new Set(paid).size]).toEqual([TASKS + good, TASKS + good]);
}, 1_800_000);
