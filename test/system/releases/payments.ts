/**
 * A task module as a user of the first release wrote it. Every release runs it. A payment is a line in the file
 * `LEDGER`, and the check looks for `task.id` there. `STAGE` says how the bank behaves.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, OutcomeUnknown } from "vouch";

export interface Payment {
  readonly name: string;
  /** What goes wrong in the stage "release". */
  readonly fault?: "dies" | "unclear" | "hangs-before" | "hangs-after";
}

/**
 * "silent": no check is answered. "refusing": every payment fails for good. "flaky": every first attempt fails.
 * "busy": in the topics of `features.ts`, payments have to wait for an hour.
 */
export type Stage = "release" | "working" | "silent" | "refusing" | "flaky" | "busy";

const { LEDGER: ledger = "", STAGE: stage, TOPIC: topic = "" } = process.env;

const forever = new Promise<never>(() => {});

export default defineTasks<Payment>({
  topic,
  onUnknown: "park",
  async execute({ id, payload: { name, fault } }, { attempt }) {
    const trouble = stage === "release" ? fault : undefined;
    if (trouble === "dies" || stage === "refusing") throw new FailedForGood("no such account");
    if (trouble === "unclear") throw new OutcomeUnknown("no answer from the bank");
    if (stage === "flaky" && attempt === 1) throw new Error("try again");
    if (trouble !== "hangs-before") appendFileSync(ledger, `${JSON.stringify({ name, id })}\n`);
    if (trouble === undefined) return;
    console.log(`hangs: ${name}`);
    await forever;
  },
  check({ id, payload: { fault } }) {
    if (stage === "silent") return forever;
    if (fault === "unclear") return "unknown";
    return readFileSync(ledger, "utf8").includes(`"id":${JSON.stringify(id)}}`) ? "executed" : "not-executed";
  },
});
