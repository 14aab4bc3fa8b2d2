/** The task module of a measured cell. A node gives it its own library as "vouch", so it serves any commit. */
import { defineTasks } from "vouch";
import { findsOnlySuccesses } from "../../test/support/checks.ts";
import { ownJob, type Payload } from "./job.ts";

const { job, meter, handler } = ownJob();
await meter.untilReleased();

export default defineTasks<Payload>({
  topic: job.topic,
  // No node fails here, and no attempt does.
  ...(job.hasCheck === true && { check: findsOnlySuccesses }),
  onUnknown: "park",
  onError: "retry",
  execute: ({ payload }) => handler(payload),
});
