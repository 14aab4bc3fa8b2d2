/** Plain kafkajs. It loses no task. It runs each duplicate, and after a crash all tasks since the last commit again. */
import { ownJob, type Payload } from "../harness/job.ts";
import { consume } from "./consumer.ts";

const { job, meter, handler } = ownJob();
await meter.untilReleased();
await consume(job, async ({ value }, finish) => {
  await handler(JSON.parse(value!.toString()) as Payload);
  finish();
});
