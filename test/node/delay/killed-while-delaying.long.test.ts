import { expect, test } from "bun:test";
import { fromNodes, HistoryReader } from "../../../src/cli/operate/history-reader.ts";
import { FIRST_PAGE } from "../../../src/admin/api/history.ts";
import type { DisplayOutcome } from "../../../src/admin/api/task-end.ts";
import { LiveCell } from "../../system/e2e/harness/cell.ts";

const TASKS = 3_000;
const HOUR = 3_600_000;

test("after a node was killed while tasks moved to the topic for later tasks, the history lists none as dead", async () => {
  await using cell = await LiveCell.open({ supervise: "all", embedded: true, nodes: 3, partitions: 3 });
  const owner = await cell.owner(0);
  const headers = { "run-at": String(Date.now() + HOUR) };
  await cell.produce(Array.from({ length: TASKS }, (_, i) => ({ partition: 0, id: `t${i}`, headers })));
  while ((await owner.status())!.core.counters.later < TASKS / 5) await Bun.sleep(1);
  await owner.kill();
  await cell.waitFor("all tasks to move", async () => (await cell.lag(0)) === 0);

  const { httpAddress } = (await cell.nodes.find((node) => node !== owner)!.status())!;
  const offsetsOf = async (outcome: DisplayOutcome): Promise<Set<number>> => {
    const question = { topic: "", outcomes: [outcome], sinceMs: 0, untilMs: Date.now(), page: FIRST_PAGE };
    const pages = await Array.fromAsync(new HistoryReader(fromNodes([`http://${httpAddress}`], 10_000)).read(question));
    return new Set(pages.flat().map(({ offset }) => offset));
  };
  expect((await offsetsOf("dead")).size).toBe(0);
  expect((await offsetsOf("later")).size).toBe(TASKS);
});
