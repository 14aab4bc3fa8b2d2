/** An order's id says how its runs end. `LEDGER` gets a line for each run, and for each call of `onFailed`. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, OutcomeUnknown, Snooze } from "vouch";

const { LEDGER: ledger = "", TOPIC: topic = "", RELEASE: release = "" } = process.env;
const lineOf = (name: string, id: string): string => `${JSON.stringify({ name, id })}\n`;

export default defineTasks({
  topic,
  onUnknown: "park",
  execute({ id }) {
    const earlierRuns = readFileSync(ledger, "utf8").split(lineOf("run", id)).length - 1;
    appendFileSync(ledger, lineOf("run", id));
    if (id.startsWith("parked")) throw new OutcomeUnknown("no answer");
    if (earlierRuns === 0 || !id.startsWith("executed")) throw new FailedForGood("sold out");
    if (earlierRuns === 1) throw new Snooze(6_000);
  },
  // Only today's node has it, and so judges the dead letters of both.
  ...(release === "today" && { onFailed: ({ id }) => appendFileSync(ledger, lineOf("call", id)) }),
});
