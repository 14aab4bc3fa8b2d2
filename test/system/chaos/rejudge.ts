/**
 * `bun test/system/chaos/rejudge.ts FOLDER` judges the kept record of a run again, as after a change of the judge. It prints the
 * verdict, and its exit code is 0 if that is clean. The run's `troubles` are no part of it: see its report.json.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { POLICIES } from "./features.ts";
import { type Circumstances, judge } from "./judge.ts";
import { TaskRecord } from "./record.ts";
import { CIRCUMSTANCES_FILE } from "./run.ts";

const folder = process.argv[2];
if (folder === undefined || !existsSync(join(folder, CIRCUMSTANCES_FILE))) {
  console.error(`expected the folder of a chaos run, with ${CIRCUMSTANCES_FILE}, got ${folder ?? "none"}`);
  process.exit(2);
}
const run = JSON.parse(readFileSync(join(folder, CIRCUMSTANCES_FILE), "utf8")) as Circumstances;
const verdict = await judge(new TaskRecord(join(folder, "record")).histories(), {
  ...run,
  policies: { ...run.policies!, policies: POLICIES }, // JSON has dropped their function
});
console.log(JSON.stringify(verdict, null, 2));
process.exitCode = verdict.clean ? 0 : 1;
