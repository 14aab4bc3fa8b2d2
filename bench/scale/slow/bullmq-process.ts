/** A BullMQ worker with slow handlers. A job has one attempt, so an error fails it for good. */
import { existsSync } from "node:fs";
import { type Processor, Worker } from "bullmq";
import { ownJob } from "../../harness/job.ts";
import type { SlowPayload } from "./contestants.ts";

const { job, meter, handler } = ownJob();
process.on("SIGTERM", () => process.exit(0));
const execute: Processor<SlowPayload> = async ({ data }) => {
  if (data.needsFile !== undefined && !existsSync(data.needsFile)) throw new Error("no such file");
  await handler(data);
};
const connection = { host: "127.0.0.1", port: job.redisPort! };
await new Worker(job.name, execute, { connection, concurrency: job.slots }).waitUntilReady();
await meter.untilReleased();
