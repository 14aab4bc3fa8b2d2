/** The task module of a cell that runs beside BullMQ. */
import { defineTasks, FailedForGood } from "vouch";
import { hasHappened, job, meter, mustFail, type SlowPayload, work } from "./work.ts";

await meter.untilReleased();

export default defineTasks<SlowPayload>({
  topic: job.topic,
  ...(job.hasCheck === true && { check: ({ payload }) => (hasHappened(payload) ? "executed" : "not-executed") }),
  onUnknown: "park",
  onError: "retry",
  execute({ payload }) {
    if (mustFail(payload)) throw new FailedForGood("no such file");
    return work(payload);
  },
});
