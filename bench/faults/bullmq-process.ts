/** A BullMQ worker with the default timeouts, as in the guide "Going to production". On SIGTERM it finishes its jobs. */
import { type Job, Worker } from "bullmq";
import type { Payload } from "../harness/job.ts";
import { makePayment, readWorkerJob, SLOTS } from "./payment.ts";

const job = readWorkerJob();
const pay = ({ data, attemptsStarted }: Job<Payload>): Promise<void> => makePayment(job, data, attemptsStarted > 1);
const worker = new Worker<Payload>(job.name, pay, {
  connection: { host: "127.0.0.1", port: job.redisPort!, maxRetriesPerRequest: null },
  concurrency: SLOTS,
  ...(job.failsStalled && { maxStalledCount: 0 }),
});
worker.on("error", console.error);
process.once("SIGTERM", () => void worker.close().then(() => process.exit(0)));
