/** The module that `vouch doctor` and `vouch rehearse` get. Its effect is a line in a file of the current folder. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { defineTasks } from "vouch";

const LEDGER = "ledger";

export default defineTasks({
  topic: process.env["BENCH_TOPIC"]!,
  startAt: "earliest",
  onUnknown: "park",
  effectSettleMs: 100,
  execute: ({ reference }) => appendFileSync(LEDGER, `${reference}\n`),
  check: ({ reference }) =>
    existsSync(LEDGER) && readFileSync(LEDGER, "utf8").includes(`${reference}\n`) ? "executed" : "not-executed",
});
