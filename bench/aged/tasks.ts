/** The task module of `bench aged`. Each run of a probe appends its number and the time to a file. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, OutcomeUnknown, Snooze } from "vouch";
import { defineRecentTopic } from "../../test/support/aged-cell/recent-tasks.ts";

const { topics, runsFile } = JSON.parse(process.env["BENCH_AGED"]!) as { topics: string[]; runsFile: string };

const probed = topics.map((topic) =>
  defineTasks<{ n: number }>({
    topic,
    execute: ({ payload }) => appendFileSync(runsFile, `\n${payload.n} ${Date.now()}`),
    check: ({ payload }) =>
      readFileSync(runsFile, "latin1").includes(`\n${payload.n} `) ? "executed" : "not-executed",
    onUnknown: "park",
  }),
);

export default [...probed, defineTasks(defineRecentTopic({ FailedForGood, OutcomeUnknown, Snooze }))];
