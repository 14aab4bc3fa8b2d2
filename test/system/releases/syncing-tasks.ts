/** Notes when each run of a key began, once it has taken `RUN_MS`. 0.9.0 gets the module without `coalesce`. */
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", RELEASE: release, RUN_MS: runMs, GATHER_MS: gatherMs } = process.env;

export default defineTasks({
  topic,
  onUnknown: "execute",
  ...(release !== "old" && { coalesce: { gatherMs: Number(gatherMs ?? 0) } }),
  async execute({ id, key }) {
    const beganAtMs = Date.now();
    await setTimeout(Number(runMs));
    appendFileSync(ledger, `${JSON.stringify({ name: String(key), id, beganAtMs, release })}\n`);
  },
});
