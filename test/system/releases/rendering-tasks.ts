/** Slow tasks without a check, one at a time on each node. A run is a line in the file `LEDGER`. */
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;

export default defineTasks<string>({
  topic,
  startAt: "earliest",
  onUnknown: "park",
  onError: "unknown",
  concurrency: 1,
  async execute({ id, payload }) {
    appendFileSync(ledger, `${JSON.stringify({ name: payload, id })}\n`);
    await setTimeout(400);
  },
});
