/** A second task module, for releases since 0.2.0: the handler of `payments.ts` in topics with further stored state. */
import { defineTasks, NothingHappened } from "vouch";
import payments from "./payments.ts";

const { STAGE: stage, TOPIC: topic = "" } = process.env;

export default [
  defineTasks({ ...payments, topic: `${topic}-paused` }),
  defineTasks({
    ...payments,
    topic: `${topic}-ordered`,
    order: "key",
    retry: { attempts: 30, delaysMs: [200] },
    execute(task, context) {
      if (stage === "busy" && task.payload.name === "put-off")
        throw new NothingHappened("come back later", { retryAfterMs: 3_600_000 });
      return payments.execute(task, context);
    },
    schedules: { interest: { cron: "*/10 * * * * *", payload: { name: "tick" } } },
  }),
  defineTasks({
    ...payments,
    topic: `${topic}-limited`,
    limits: { perKey: { perSecond: stage === "release" ? 0.5 : stage === "busy" ? 1 / 3_600 : 1_000 } },
  }),
];
