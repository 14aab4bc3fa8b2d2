/** Notes the node's live heap at each task with the key "measure". All other tasks do nothing. */
import { heapStats } from "bun:jsc";
import { appendFileSync } from "node:fs";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", COALESCE: coalesce } = process.env;

export default defineTasks({
  topic,
  onUnknown: "execute",
  ...(coalesce === "true" && { coalesce: true }),
  async execute({ key }) {
    if (String(key) !== "measure") return;
    Bun.gc(true);
    const { heapSize, extraMemorySize } = heapStats();
    appendFileSync(ledger, `${JSON.stringify({ heapBytes: Math.max(heapSize, extraMemorySize) })}\n`);
  },
});
