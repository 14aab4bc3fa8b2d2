/** Under the automatic retries of 0.10.0 each payment fails, as its name says. On any other node it is paid. */
import { defineTasks } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { TOPIC: topic = "", AUTOMATIC_RETRIES: isAutomatic } = process.env;

/** 0.10.0 moves a task without an order to `<topic>.later` if it must wait for over 30 s. */
function waiting(suffix: string, waitMs: number, today: object = {}) {
  const automatic = { attemptsMax: 25, retryBackoffMs: waitMs, retryBackoffMaxMs: waitMs };
  return defineTasks<Payment>({
    ...payments,
    ...(isAutomatic ? automatic : today),
    topic: topic + suffix,
    execute(task, context) {
      const { name } = task.payload;
      if (!isAutomatic) return payments.execute(task, context);
      console.log(`fails: ${name}`);
      if (name.startsWith("bug")) throw new TypeError("undefined is not a function");
      throw Object.assign(new Error("connect ECONNREFUSED 127.0.0.1:1"), { code: "ECONNREFUSED" });
    },
  });
}

const unchecked = { ...waiting("-unchecked", 1_000, { onError: "retry" }), check: undefined };

/** Under the default, a task whose fourth failure a new node judges would wait for five minutes. */
const QUICK = { retry: { attempts: 30, delaysMs: [1_000] } };

export default [
  waiting("", 64_000),
  waiting("-in-place", 15_000, QUICK),
  { ...waiting("-ordered", 15_000, QUICK), order: "key" },
  unchecked,
];
