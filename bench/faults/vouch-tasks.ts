/** The task module of the nodes. */
import { defineTasks } from "vouch";
import type { Payload } from "../harness/job.ts";
import { isPaid, makePayment, readWorkerJob } from "./payment.ts";

const job = readWorkerJob();

export default defineTasks<Payload>({
  topic: job.name,
  startAt: "earliest",
  onUnknown: "park",
  onError: "retry",
  execute: ({ payload }) => makePayment(job, payload),
  ...(job.lookUp === "in-doubt" && {
    check: async ({ payload }) => ((await isPaid(job, payload)) ? "executed" : "not-executed"),
  }),
});
