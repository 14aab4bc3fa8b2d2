import { expect, test } from "bun:test";
import { FailedForGood } from "../../../../src/definitions.ts";
import type { FailedReport } from "../../../../src/admin/api/failures.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import type { HistoryPage } from "../../../../src/admin/api/history.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { readJson } from "../../../support/typed.ts";

const vouch = (node: RunningNode, ...words: string[]) => runHere([...words, "--node", `http://${node.httpAddress}`]);

test("a burst is never reported as counted too early, and its dead letters can be rerun after a deploy has changed deadTopic [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const refuse = (): void => {
    throw new FailedForGood("no");
  };
  const first = await cell.start(tasksOf({ execute: refuse, deadTopic: "old-letters" }), { httpListen: LOCAL });
  const get = <T>(path: string) => readJson<T>(fetch(`http://${first.httpAddress}${path}`));
  while (first.status()!.openLetters?.["orders"] === undefined) await Bun.sleep(20);
  await cell.produce(
    "orders",
    Array.from({ length: 300 }, (_, n) => ({ value: "{}", headers: { "task-id": `order-${n}` } })),
  );
  while ((await get<HistoryPage>("/history")).tasks.length < 300) await Bun.sleep(20);
  const { groups, complete, counting } = await get<FailedReport>("/failed");
  // The list may be updated in the middle of the burst. Up to 100 missing tasks are the usual lag, which only
  // `counting` reports.
  expect((groups[0]?.count ?? 0) >= 200 || !complete).toBe(true);
  expect(groups[0]?.count === 300 || counting).toBe(true);
  expect((await vouch(first, "rerun", "orders", "--all", "--dry-run")).out).toMatch(/\b(2\d\d|300)\b/);
  while ((await get<FailedReport>("/failed")).counting) await Bun.sleep(20);
  await first.stop();

  const ran: string[] = [];
  const tasks = tasksOf({ execute: ({ id }) => void ran.push(id), deadTopic: "new-letters" });
  const second = await cell.start(tasks, { httpListen: LOCAL });
  expect((await vouch(second, "failed")).out).toStartWith("Unresolved: 300 dead tasks, in 1 group.");
  expect((await vouch(second, "task", "order-7")).out).toContain("old-letters");
  expect(await vouch(second, "rerun", "orders", "--all")).toMatchObject({ code: 0 });
  expect([ran.length, new Set(ran).size]).toEqual([300, 300]);
});

test("while tasks die, status says that it is still counting [long]", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const node = await cell.start(tasksOf({ execute: () => Promise.reject(new FailedForGood("no")) }), {
    httpListen: LOCAL,
  });
  const says = async (text: string): Promise<boolean> => (
    await Bun.sleep(200),
    (await vouch(node, "status")).out.includes(text)
  );
  let sent = 0;
  for (; !(await says("dead in orders (still counting)\n")); sent++) await cell.produce("orders", [{ value: "1" }]);
  while (!(await says(`Unresolved: ${sent} dead in orders\n`)));
});
