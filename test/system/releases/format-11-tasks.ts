/**
 * A tenth task module, for releases since 0.10.0. One topic coalesces, one has the marks of forced cancels, and two have
 * waiting retries: in `<topic>.later`, and in place.
 */
import { defineTasks } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { STAGE: stage, TOPIC: topic = "" } = process.env;
const WAIT_MS = 400_000;

const failing = defineTasks<Payment>({
  ...payments,
  retry: { attempts: 2, delaysMs: [stage === "release" ? WAIT_MS : 100] },
  execute(task, context) {
    const { name } = task.payload;
    if (stage !== "release" || name.startsWith("behind")) return payments.execute(task, context);
    console.log(`is unwell: ${name}`);
    if (name.startsWith("bug")) throw new TypeError("undefined is not a function");
    throw Object.assign(new Error("connect ECONNREFUSED 127.0.0.1:1"), { code: "ECONNREFUSED" });
  },
});

export default [
  defineTasks<Payment>({ ...payments, topic: `${topic}-coalesced`, coalesce: true }),
  defineTasks<Payment>({
    ...payments,
    topic: `${topic}-marked`,
    check: (task, context) => (stage === "release" ? payments.check!(task, context) : "not-executed"),
  }),
  defineTasks<Payment>({ ...failing, topic: `${topic}-failing` }),
  defineTasks<Payment>({ ...failing, topic: `${topic}-failing-ordered`, order: "key" }),
];
