/** A BullMQ worker. A job has one attempt, so an error fails it for good. */
import { type Processor, Worker } from "bullmq";
import { hasHappened, job, meter, mustFail, type SlowPayload, work } from "./work.ts";

/** By default, the jobs of a dead worker return after up to a minute. */
const STALLED_MS = 15_000;

process.on("SIGTERM", () => process.exit(0));
const execute: Processor<SlowPayload> = async ({ data, attemptsStarted }) => {
  if (mustFail(data)) throw new Error("no such file");
  // BullMQ starts a dead worker's jobs again, also those that had their effect. So the handler itself must check.
  if (job.hasCheck === true && attemptsStarted > 1 && hasHappened(data)) return;
  await work(data);
};
const connection = { host: "127.0.0.1", port: job.redisPort! };
const times = { lockDuration: STALLED_MS, stalledInterval: STALLED_MS };
await new Worker(job.name, execute, { connection, concurrency: job.slots, ...times }).waitUntilReady();
await meter.untilReleased();
