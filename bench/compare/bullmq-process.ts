/**
 * A BullMQ worker. The queue keeps finished jobs, and so refuses a job id that comes again. A job runs twice if its
 * worker dies or stalls. Jobs are lost or repeated if Redis loses its last writes.
 */
import { Worker } from "bullmq";
import { ownJob, type Payload } from "../harness/job.ts";

const { job, meter, handler } = ownJob();
process.on("SIGTERM", () => process.exit(0));
const worker = new Worker<Payload>(job.name, ({ data }) => handler(data) as Promise<void>, {
  connection: { host: "127.0.0.1", port: job.redisPort! },
  concurrency: job.slots,
  autorun: false,
});
await worker.waitUntilReady();
await meter.untilReleased();
await worker.run();
