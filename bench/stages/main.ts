/**
 * `bun run bench stages`: what each stage of a task costs a cell of 3, without sockets and servers. It records a cell in
 * virtual time, and then replays the input of each stage alone, again and again. Each step counts with its fastest
 * run. So other programs hardly disturb it, but it leaves out the compiler and most of the garbage collector. A real
 * cell needs several times as much CPU. On a busy machine, equal sources differ by a few percent.
 *
 *     --load NAMES       backlog (batches of 166 tasks), lone (20 tasks per second); default: both
 *     --against COMMIT   the sources of another commit take turns with these
 *     --runs N           default: 30
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { sourcesOf } from "../harness/stage.ts";
import { chosen, wholeNumber } from "../harness/options.ts";
import { machineText, numberText, sum, tableText } from "../harness/report.ts";
import { splitIntoBatches, LOADS } from "./loads.ts";
import * as ownReplays from "./replays.ts";
import { BUDGET_NS, type StageName, Stopwatch } from "./stopwatch.ts";

const { values } = parseArgs({
  options: { load: { type: "string", multiple: true }, against: { type: "string" }, runs: { type: "string" } },
});
const { against } = values;
const loads = chosen("load", values.load, LOADS);
const runs = wholeNumber("runs", values.runs, 30);
const sources = against === undefined ? [ownReplays] : [ownReplays, await replaysAt(against)];

console.log(`${machineText}; nanoseconds per task in the whole cell, with UUID ids and a check`);
for (const load of loads) {
  const batches = splitIntoBatches(load);
  const replays = await Promise.all(sources.map(({ replayOf }) => replayOf(batches)));
  const watches = replays.map(() => new Stopwatch());
  for (let run = 0; run < runs; run++) for (const [i, replay] of replays.entries()) await replay(watches[i]!);

  const hasBudget = load.name === "backlog";
  const formatLine = (title: string, stages: readonly StageName[]): string[] => {
    const [own, other] = watches.map((watch) => (watch.msOf(stages) * 1e6) / (load.batches * load.tasksEach));
    return [
      title,
      numberText(own!, 0),
      ...(hasBudget ? [numberText(sum(stages.map((stage) => BUDGET_NS[stage])), 0)] : []),
      ...(other === undefined ? [] : [numberText(other, 0), `${numberText(100 * (own! / other - 1), 1)} %`]),
    ];
  };
  const all = Object.keys(BUDGET_NS) as StageName[];
  const headings = [load.name, "ns", ...(hasBudget ? ["budget"] : []), ...(against ? [against, "change"] : [])];
  console.log(`\n${tableText([headings, ...all.map((stage) => formatLine(stage, [stage])), formatLine("all", all)])}`);
}

/** That commit's own replays. They call the inside of the core, whose names can differ from commit to commit. */
async function replaysAt(commit: string): Promise<typeof ownReplays> {
  return (await import(join(await sourcesOf(commit), "bench", "stages", "replays.ts"))) as typeof ownReplays;
}
