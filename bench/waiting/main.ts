/**
 * `bun run bench waiting [--tasks 1000000] [--due 20000] [--rest-ms 40000] [--only memory|reads] [--json FILE]`: measures
 * what tasks cost that wait in `<topic>.later`. Memory: a node with waiting tasks is compared with one that has none.
 * Reads: on real Kafka, a node joins while the tasks wait, and then `--due` more tasks become due in scattered order.
 */
import { parseArgs } from "node:util";
import { writeReport } from "../harness/report.ts";
import { megabytesWith } from "./memory.ts";
import { measureReads } from "./reads.ts";

const { values } = parseArgs({
  options: {
    tasks: { type: "string", default: "1000000" },
    due: { type: "string", default: "20000" },
    "rest-ms": { type: "string", default: "40000" },
    only: { type: "string" },
    json: { type: "string" },
  },
});
const say = (text: string): void => void process.stderr.write(`${text}\n`);

if (values.only !== undefined && values.only !== "memory" && values.only !== "reads") {
  say(`--only: expected memory or reads, got ${JSON.stringify(values.only)}`);
  process.exit(2);
}
const tasks = Number(values.tasks);
const due = Number(values.due);
const restMs = Number(values["rest-ms"]);
const result = { tasks };
if (values.only !== "reads") {
  const without = await megabytesWith(0, restMs);
  const waiting = await megabytesWith(tasks, restMs);
  const more = waiting.atRest - without.atRest;
  const moreAtPeak = waiting.peak - without.peak;
  Object.assign(result, { megabytes: waiting.atRest, megabytesWithout: without.atRest, more, moreAtPeak });
  say(`${tasks} waiting tasks: ${more.toFixed(0)} MB more than the ${without.atRest.toFixed(0)} MB with none`);
  say(`at the peak, while a new owner reads them: ${moreAtPeak.toFixed(0)} MB more`);
}
if (values.only !== "memory") {
  const reads = await measureReads(tasks, due);
  const { recordsReadAgain, bytesPerDueTask, taskBytes } = reads;
  Object.assign(result, { due, ...reads });
  say(`a rebalance that leaves their partition in place: ${recordsReadAgain} records read again`);
  const times = `${(bytesPerDueTask / taskBytes).toFixed(1)} times its ${taskBytes.toFixed(0)} bytes`;
  say(`${due} tasks due in scattered order: ${bytesPerDueTask.toFixed(0)} bytes read for each, ${times}`);
}
await writeReport(values.json, [result]);
process.stdout.write(`${JSON.stringify({ waiting: result })}\n`);
