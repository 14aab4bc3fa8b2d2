/** A run is a line in the file `LEDGER`, with the time at which it began. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;

export default defineTasks({
  topic,
  startAt: "earliest",
  onUnknown: "park",
  effectSettleMs: 100,
  execute: ({ id }) => appendFileSync(ledger, `${JSON.stringify({ atMs: Date.now(), name: id, id })}\n`),
  check: ({ id }) => (readFileSync(ledger, "utf8").includes(`"id":"${id}"}`) ? "executed" : "not-executed"),
});
