/** An eleventh task module, for releases since 0.11.0: a topic with urgent tasks, which runs one task at a time. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTasks } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { TOPIC: topic = "" } = process.env;

export default defineTasks<Payment>({
  ...payments,
  topic: `${topic}-urgent`,
  concurrency: 1,
  async execute(task, context) {
    await sleep(100);
    await payments.execute(task, context);
  },
});
