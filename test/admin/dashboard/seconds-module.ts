/** A schedule of every second, without a check. Each run adds its id to the file `runs`. */
import { appendFileSync } from "node:fs";
import { defineTasks } from "../../../src/definitions.ts";
import { readSetting } from "../../system/e2e/harness/tasks.ts";

const { folder, topics } = readSetting();

export default defineTasks({
  topic: topics[0]!,
  onError: "unknown",
  onUnknown: "park",
  schedules: { often: { cron: "* * * * * *" } },
  execute: ({ id }) => appendFileSync(`${folder}/runs`, `${id}\n`),
});
