/**
 * The bank and its check are down until the file `LEDGER.up` exists. Meanwhile an id that begins with "paid" pays and
 * loses the answer, and one that begins with "dead" fails for good.
 */
import { appendFileSync, existsSync } from "node:fs";
import { defineTasks, FailedForGood } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "" } = process.env;
const isUp = (): boolean => existsSync(`${ledger}.up`);

export default defineTasks({
  topic,
  onUnknown: "execute",
  retry: { delaysMs: [20_000, 20_000] },
  execute({ id }) {
    appendFileSync(ledger, `${JSON.stringify({ name: isUp() ? "success" : "failure", id })}\n`);
    if (!isUp()) throw id.startsWith("dead") ? new FailedForGood("no such account") : new Error("no answer");
  },
  check({ id }) {
    if (!isUp()) throw new Error("no answer");
    return id.startsWith("paid") ? "executed" : "not-executed";
  },
});
