/** Every order dies, unless `STAGE` is "working". Its `onFailed` notes which release has called it, and closes it. */
import { appendFileSync } from "node:fs";
import { defineTasks, FailedForGood } from "vouch";

const { LEDGER: ledger = "", STAGE: stage, TOPIC: topic = "", RELEASE: release } = process.env;

function note(name: string | undefined, id: string): void {
  appendFileSync(ledger, `${JSON.stringify({ name, id })}\n`);
}

export default defineTasks({
  topic,
  onUnknown: "park",
  execute({ id }) {
    if (stage !== "working") throw new FailedForGood("declined");
    note("paid", id);
  },
  onFailed({ id }) {
    note(release, id);
    return "close";
  },
});
