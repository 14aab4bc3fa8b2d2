/** The task module of a cell with slow handlers. */
import { existsSync } from "node:fs";
import { defineTasks, FailedForGood } from "vouch";
import { ownJob } from "../../harness/job.ts";
import type { SlowPayload } from "./contestants.ts";

const { job, meter, handler } = ownJob();
await meter.untilReleased();

export default defineTasks<SlowPayload>({
  topic: job.topic,
  onUnknown: "park",
  onError: "retry",
  execute({ payload }) {
    if (payload.needsFile !== undefined && !existsSync(payload.needsFile)) throw new FailedForGood("no such file");
    return handler(payload);
  },
});
