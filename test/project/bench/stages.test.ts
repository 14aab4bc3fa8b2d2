import { expect, test } from "bun:test";
import { splitIntoBatches } from "../../../bench/stages/loads.ts";
import { replayOf } from "../../../bench/stages/replays.ts";
import { BUDGET_NS, type StageName, Stopwatch } from "../../../bench/stages/stopwatch.ts";

test("each run takes all recorded tasks through every stage", async () => {
  const replay = await replayOf(splitIntoBatches({ name: "small", batches: 8, tasksEach: 5, everyMs: 3 }));
  const watch = new Stopwatch();
  for (let run = 0; run < 2; run++) await replay(watch);
  expect((Object.keys(BUDGET_NS) as StageName[]).filter((stage) => watch.msOf([stage]) === 0)).toEqual([]);
});
