/** A seventh task module, for releases since 0.7.0: a topic with `retry`, whose check is down during the release. */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks, NothingHappened, OutcomeUnknown } from "vouch";
import type { Payment } from "./payments.ts";

const { LEDGER: ledger = "", STAGE: stage, TOPIC: topic = "" } = process.env;

export default defineTasks<Payment>({
  topic: `${topic}-retried`,
  onUnknown: "park",
  retry: { attempts: 3, delaysMs: [100, 240_000] },
  execute({ id, payload: { name } }, { attempt }) {
    const pay = (): void =>
      appendFileSync(ledger, `${JSON.stringify({ name: `${name} in attempt ${attempt}`, id })}\n`);
    if (stage !== "release") return pay();
    if (attempt > 1) console.log(`fails again: ${name}`);
    if (attempt === 1 || name.startsWith("refused")) throw new NothingHappened("the account is locked");
    if (name.startsWith("lost-answer")) pay();
    throw new OutcomeUnknown("no answer from the bank");
  },
  check({ id }) {
    if (stage === "release") throw new Error("the bank's lookup is down");
    return readFileSync(ledger, "utf8").includes(`"id":${JSON.stringify(id)}}`) ? "executed" : "not-executed";
  },
});
