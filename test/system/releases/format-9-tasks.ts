/** An eighth task module, for releases since 0.8.0: a topic whose tasks an operator stops, and whose ticks one triggers. */
import { defineTasks, FailedForGood, OutcomeUnknown } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { STAGE: stage, TOPIC: topic = "" } = process.env;

export default defineTasks<Payment>({
  ...payments,
  topic: `${topic}-stopped`,
  retry: { attempts: 2, delaysMs: [180_000] },
  schedules: { leap: { cron: "0 3 29 2 *", payload: { name: "interest" } } },
  async execute(task, context) {
    const { name, fault } = task.payload;
    if (stage !== "release" || name === "interest") return payments.execute(task, context);
    if (fault === "dies") throw new FailedForGood("no such account");
    if (name === "stopped-sent") await payments.execute(task, context);
    throw new OutcomeUnknown("no answer from the bank");
  },
  check(task, context) {
    if (stage === "release") throw new Error("the bank's lookup is down");
    return payments.check!(task, context);
  },
});
