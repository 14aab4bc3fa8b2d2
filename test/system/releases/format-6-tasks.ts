/** A fifth task module, for releases since 0.5.0: an operator aborts the tasks of one topic, and limits another. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTasks } from "vouch";
import payments from "./payments.ts";

const { STAGE: stage, TOPIC: topic = "" } = process.env;
let running = 0;

export default [
  defineTasks({
    ...payments,
    topic: `${topic}-aborted`,
    ...(stage === "release" && { handlerTimeoutMs: 10_000 }),
    async execute(task, context) {
      const work = payments.execute(task, context);
      await (task.id === "aborted-hanging" ? work : Promise.race([work, once(context.signal, "abort")]));
    },
  }),
  defineTasks({
    ...payments,
    topic: `${topic}-slowed`,
    async execute(task, context) {
      if (++running > 1) console.log(`overlaps: ${task.payload.name}`);
      await sleep(20);
      running--;
      await payments.execute(task, context);
    },
    check(task, context) {
      if (!Reflect.get(context, "isSample")) console.log(`in doubt: ${task.payload.name}`);
      return payments.check!(task, context);
    },
  }),
];
