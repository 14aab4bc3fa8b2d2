/** The task module of a measured cell. A node gives it its own library as "vouch", so it serves any commit. */
import { defineTasks } from "vouch";
import { findsOnlySuccesses } from "../../test/support/checks.ts";
import { ownJob, type Payload } from "./job.ts";

const { job, meter, handler } = ownJob();
await meter.untilReleased();

export default defineTasks<Payload>({
  topic: job.topic,
  // No node fails here, and no failed attempt has an effect. Versions without the journal still ask about a few new task ids.
  ...(job.hasCheck === true && { check: findsOnlySuccesses }),
  onUnknown: "park",
  onError: "retry",
  retry: { attempts: 5, delaysMs: [200] },
  effectSettleMs: 2_000,
  execute: ({ payload }) => handler(payload),
});
