import { expect, test } from "bun:test";
import { openShop, send, tasksOf } from "../../../admin/dashboard/shop.ts";
import { dayOf, expectExactThroughDeploys, hasStarts, totalsOf } from "./deploys.ts";

test("the day's counts are exact through a rolling deploy and a stop of all nodes [long]", () =>
  expectExactThroughDeploys(true));

/** Returns false if a full minute came between the work and the kill, so that a tally may have covered the work. */
async function killAfterWork(): Promise<boolean> {
  await using cell = await openShop({ embedded: true, nodes: 1, options: { singleNode: true } });
  const node = cell.nodes[0]!;
  await hasStarts(cell, 1);
  const sentMs = Date.now();
  await send(
    cell,
    cell.topics[0]!,
    tasksOf(10, (index) => ({ id: `task-${index}` })),
  );
  await cell.settled();
  await node.kill();
  const killedMs = Date.now();
  // A node notices a new minute some seconds late.
  if (Math.floor((sentMs - 5_000) / 60_000) !== Math.floor(killedMs / 60_000)) return false;
  await cell.restartAll();
  await cell.ready();
  await hasStarts(cell, 2);
  const day = await dayOf(node);
  expect(totalsOf(day)).toEqual([10, 0]);
  expect([day.unknown.length, day.gaps.length]).toEqual([1, 1]);
  expect(day.gaps[0]!.every((ms) => ms >= sentMs && ms <= killedMs)).toBe(true);
  return true;
}

test("a killed node's tasks all count, and its failed attempts are unknown", async () => {
  for (let isJudged = false; !isJudged;) isJudged = await killAfterWork();
});
