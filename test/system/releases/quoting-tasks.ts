/** Quotes under one limit for each key. A run is a line in the file `LEDGER`. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", PER_SECOND: perSecond } = process.env;

export default defineTasks({
  topic,
  startAt: "earliest",
  onUnknown: "park",
  effectSettleMs: 500,
  retry: { attempts: 5, delaysMs: [100] },
  limits: { perKey: { perSecond: Number(perSecond) } },
  execute: ({ id }) => appendFileSync(ledger, `${JSON.stringify({ name: id, id })}\n`),
  check: ({ id }) => (readFileSync(ledger, "utf8").includes(`"id":"${id}"}`) ? "executed" : "not-executed"),
});
