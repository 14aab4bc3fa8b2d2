/** Many tasks that poll and snooze are cancelled at once, so most of them run at each look. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { Snooze } from "../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../src/sdk/client/index.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

interface Polling {
  readonly count?: number;
  readonly pollMs?: number;
  readonly snoozeMs?: number;
  readonly definition?: Partial<TaskDefinition>;
  /** Returns how many tasks had each outcome. */
  readonly cancel?: (node: string, ids: readonly string[]) => Promise<Record<string, number>>;
}

async function throughClient(node: string, ids: readonly string[]): Promise<Record<string, number>> {
  // For 300 tasks, this is the default of 30 s.
  const { cancel } = createClient({ node, timeoutMs: 100 * ids.length });
  const counts: Record<string, number> = {};
  for (const each of await Promise.allSettled(ids.map((id) => cancel("orders", id)))) {
    const { outcome, text } = each.status === "fulfilled" ? each.value : { outcome: "threw", text: each.reason };
    const name = outcome === "cancelled" ? outcome : `${outcome}: ${text}`;
    counts[name] = (counts[name] ?? 0) + 1;
  }
  return counts;
}

async function throughCommand(node: string, ids: readonly string[]): Promise<Record<string, number>> {
  return JSON.parse((await runHere(["cancel", "orders", ...ids, "--json", "--node", node])).out).outcomes;
}

test.each<[string, Polling]>([
  ["300 tasks that poll for 1 s are all cancelled at once", {}],
  ["so are tasks that snooze for 2 s", { snoozeMs: 2_000 }],
  ["so are tasks that poll for 5 s", { pollMs: 5_000 }],
  ["so are tasks that poll for 0.2 s", { pollMs: 200 }],
  ["so are ordered tasks", { definition: { order: "key" } }],
  ["so are 1,000 tasks", { count: 1_000 }],
  ["so are the tasks of one command", { cancel: throughCommand }],
])("%s", async (_title, { count = 300, pollMs = 1_000, snoozeMs = 1, definition, cancel = throughClient }) => {
  await using cell = await EmbeddedCell.open();
  const polls: string[] = [];
  const tasks = tasksOf({
    concurrency: count,
    async execute({ id }) {
      polls.push(id);
      await Bun.sleep(pollMs);
      throw new Snooze(snoozeMs);
    },
    ...definition,
  });
  const ids = Array.from({ length: count }, (_, i) => `export-${i}`);
  const records = ids.map((id) => ({ key: id, value: "1", headers: { "task-id": id } }));
  await cell.produce("orders", records, 4);
  const { httpAddress } = await cell.start(tasks, { httpListen: LOCAL, concurrency: count });
  await waitUntil("three polls of each task", () => polls.length >= 3 * count, 90_000);

  expect(await cancel(`http://${httpAddress}`, ids)).toEqual({ cancelled: count });
  const pollsBefore = polls.length;
  await Bun.sleep(pollMs + snoozeMs);
  expect(polls).toHaveLength(pollsBefore);
});
