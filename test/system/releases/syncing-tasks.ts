/** Notes when each run of a key began, once it has taken `RUN_MS`. */
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", NODE: node, RUN_MS: runMs } = process.env;

export default defineTasks({
  topic,
  onUnknown: "execute",
  coalesce: true,
  async execute({ id, key }) {
    const beganAtMs = Date.now();
    await setTimeout(Number(runMs));
    appendFileSync(ledger, `${JSON.stringify({ name: String(key), id, beganAtMs, node })}\n`);
  },
});
