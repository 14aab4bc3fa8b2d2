/** `vouch replay` as an operator types it, against a node on the embedded log. */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { createHandler } from "../../../../../src/sdk/http/index.ts";
import { httpTasks, type TaskDefinition } from "../../../../../src/definitions.ts";
import type { NodeConfig } from "../../../../../src/config/option-table.ts";
import { listen, SILENT } from "../../../../sdk/postgres/support.ts";
import { runHere } from "../../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../../support/embedded-cell.ts";
import { until } from "../../../../support/until.ts";
import { findsOnlySuccesses } from "../../../../support/checks.ts";

const HOUR_MS = 3_600_000;
const at = (ms: number): string => new Date(Date.now() + ms).toISOString();

/** Starts a node, and waits until it has run the task "pay". */
async function start(cell: EmbeddedCell, definition: Partial<TaskDefinition>, config: Partial<NodeConfig> = {}) {
  await cell.produce("orders", [{ value: "1", headers: { "task-id": "pay" } }]);
  const tasks = tasksOf({ effectSettleMs: 0, ...definition });
  const node = await cell.start(tasks, { httpListen: LOCAL, doubtIntervalMs: 50, ...config });
  await until(async () => (await cell.offsets("orders")).every(({ committed, logEnd }) => committed === logEnd));
  const url = `http://${node.httpAddress}`;
  const vouch = async (command: string, ...argv: string[]): Promise<string> => {
    const { code, out, err } = await runHere([command, "orders", ...argv, "--node", url, "--timeout-ms", "30000"]);
    return `${code}: ${(out + err).replaceAll(/\s+/g, " ").trim()}`;
  };
  return { node, url, vouch };
}

test("bad input is refused with what was expected, and nothing runs", async () => {
  await using cell = await EmbeddedCell.open();
  let runs = 0;
  const { url, vouch } = await start(cell, {
    execute: () => {
      runs++;
    },
    check: findsOnlySuccesses,
  });
  const refusals: [string[], RegExp][] = [
    [[], /^2: .*expected task ids or a period \(since and until\), got neither/],
    [["pay", "--since", at(-1), "--until", at(0)], /^2: .*got both/],
    [["--since", at(-1)], /^2: .*got only since/],
    [["--since", at(0), "--until", at(-HOUR_MS)], /^2: .*since: expected a time before until/],
    [["--since", "01/02/2027", "--until", at(0)], /^2: .*--since: expected now, a span such as 15m, or a time/],
    [["pay", "--again", "--did-not-happen"], /^2: .*got both/],
    [["--since", at(-1_000), "--until", at(HOUR_MS)], /^2: .*until: expected a time up to now/],
    [["--since", at(-HOUR_MS), "--until", at(0)], /^2: .*since: expected a time from \S+ on, where the journal begins/],
    [["nobody"], /^4: nobody: the journal has no success of this id/],
  ];
  for (const [argv, refusal] of refusals) expect(await vouch("replay", ...argv)).toMatch(refusal);
  for (const since of ["2027-01-31", at(-HOUR_MS)]) {
    const body = JSON.stringify({ action: "replay", topic: "orders", by: "ann", since, until: at(0) });
    const response = await fetch(`${url}/actions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
    });
    expect([response.status, await response.text()]).toEqual([400, expect.stringContaining("since: expected")]);
  }
  expect(runs).toBe(1);
});

test("a period refuses a scheduled run, and a task of an earlier dedup epoch, with their reasons", async () => {
  await using cell = await EmbeddedCell.open();
  const since = at(0);
  await (await start(cell, {})).node.stop();
  await cell.produce("orders", [{ value: "1", headers: { "task-id": "new" } }]);
  const { vouch } = await start(cell, { schedules: { yearly: { cron: "0 0 29 2 *" } } }, { dedupEpoch: 1 });
  await vouch("trigger", "yearly");
  await until(async () => (await vouch("history", "--outcome", "executed")).includes("yearly"));
  const text = await vouch("replay", "--since", since, "--until", at(0), "--again", "--dry-run");
  expect(text).toMatch(/^4: pay: it ran under an earlier dedup epoch.* yearly:\S+ it is a scheduled run/);
  expect(text).toMatch(/2 refused .*2 would be replayed; 4 tasks found/);
  expect(text).not.toContain("only if");
});

test("a service behind httpTasks gets the first run's key in a replay, and a new one with --again", async () => {
  const paid: string[] = [];
  const ids = new Set<string>();
  let isBroken = true;
  const base = { topic: "orders", onUnknown: "park" } as const;
  const secret = "a-secret-of-this-test";
  const service: TaskDefinition = {
    ...base,
    execute({ id, reference }) {
      ids.add(id);
      if (!isBroken) paid.push(reference);
    },
    check: ({ reference }) => (paid.includes(reference) ? "executed" : "not-executed"),
  };
  const handler = createHandler(service, { secret, logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  const url = `http://127.0.0.1:${await listen(server)}/`;
  await using cell = await EmbeddedCell.open();
  const headers = { authorization: `Bearer ${secret}` };
  const { vouch } = await start(cell, httpTasks({ ...base, execute: url, check: url, headers, effectSettleMs: 0 }));
  isBroken = false;
  expect(await vouch("replay", "pay")).toBe("0: pay: it ran again, and succeeded 1 executed");
  expect(await vouch("replay", "pay")).toStartWith("0: pay: it was replayed before");
  expect(await vouch("replay", "pay~vouch-replay-1")).toEndWith("1 done already");
  expect(await vouch("replay", "pay", "--again")).toEndWith("1 executed");
  expect([paid, [...ids]]).toEqual([["orders/pay", "orders/pay~vouch-again-1"], ["pay"]]);
  server.closeAllConnections();
});
