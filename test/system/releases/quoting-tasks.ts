/** Quotes under one limit for each key, or with `ONE_LIMIT` for all. A run is a line in the file `LEDGER`. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", PER_SECOND: perSecond, ONE_LIMIT: hasOneLimit } = process.env;
const limit = { perSecond: Number(perSecond) };

export default defineTasks({
  topic,
  startAt: "earliest",
  onUnknown: "park",
  effectSettleMs: 500,
  retry: { attempts: 5, delaysMs: [100] },
  limits: hasOneLimit ? limit : { perKey: limit },
  execute: ({ id }) => appendFileSync(ledger, `${JSON.stringify({ name: id, id })}\n`),
  check: ({ id }) => (readFileSync(ledger, "utf8").includes(`"id":"${id}"}`) ? "executed" : "not-executed"),
});
