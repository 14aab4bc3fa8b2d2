/**
 * A ninth task module, for releases since 0.9.0. Two topics have replays, one has an `onFailed` that closes, one has a
 * snapshot of its waiting tasks, and one was recovered.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { defineTasks, FailedForGood, NothingHappened, type Task, type TaskContext } from "vouch";
import payments, { type Payment } from "./payments.ts";

const { LEDGER: ledger = "", STAGE: stage, TOPIC: topic = "", BAD_DEPLOY: badDeploy } = process.env;
const WAIT_MS = 240_000;

/** The bank knows a payment by its reference, which is new after `--again`. */
function byReference({ reference, payload }: Task<Payment>): Task<Payment> {
  return { id: reference, payload } as Task<Payment>;
}

async function sendReceipt({ name }: Payment, context: TaskContext): Promise<void> {
  if (!name.startsWith("receipt")) await context.send(`${topic}-replayed`, { name: `receipt of ${name}` });
}

const replayed = ["-replayed", "-replayed-later"].map((suffix) =>
  defineTasks<Payment>({
    topic: topic + suffix,
    onUnknown: "park",
    async execute(task, context) {
      const { name } = task.payload;
      if (name === "paid-by-hand" && stage === "release") throw new FailedForGood("no such account");
      await sendReceipt(task.payload, context);
      if (badDeploy === undefined || !name.startsWith("skipped")) await payments.execute(byReference(task), context);
    },
    async check({ reference, payload }, context) {
      if (stage === "release" && payload.fault === "unclear") return "unknown";
      if (!readFileSync(ledger, "utf8").includes(`"id":${JSON.stringify(reference)}}`)) return "not-executed";
      await sendReceipt(payload, context);
      return "executed";
    },
  }),
);

export default [
  ...replayed,
  defineTasks<Payment>({
    ...payments,
    topic: `${topic}-closed`,
    onFailed({ id }) {
      if (id === "close-waits" && stage === "release")
        throw new NothingHappened("the shop is closed", { retryAfterMs: WAIT_MS });
      appendFileSync(ledger, `${JSON.stringify({ name: `notice of ${id}`, id: `notice of ${id}` })}\n`);
      return id.startsWith("close-") ? "close" : undefined;
    },
  }),
  defineTasks<Payment>({ ...payments, topic: `${topic}-snapshot` }),
  defineTasks<Payment>({ ...payments, topic: `${topic}-recovered` }),
];
