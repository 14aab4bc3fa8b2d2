/** Each payment gets a 429 for a day at its first run. `LEDGER` gets a line for each run and each check. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;
const lineOf = (name: string, id: string): string => `${JSON.stringify({ name, id })}\n`;

export default defineTasks({
  topic,
  onUnknown: "park",
  execute({ id }) {
    const isFirst = !readFileSync(ledger, "utf8").includes(lineOf("run", id));
    appendFileSync(ledger, lineOf("run", id));
    const cause = new Response(null, { status: 429, headers: { "Retry-After": "86400" } });
    if (isFirst) throw new Error("HTTP 429", { cause });
  },
  check({ id }) {
    appendFileSync(ledger, lineOf("check", id));
    return "not-executed";
  },
});
