/** The steady load, and a topic of tasks to poll. Each reports progress for as many seconds as its payload says. */
import { defineTasks, FailedForGood } from "../../src/index.ts";
import steady from "../harness/steady-tasks.ts";

export const polled = defineTasks<number | "fails">({
  topic: "polled",
  concurrency: 50,
  handlerTimeoutMs: 3_600_000,
  onUnknown: "execute",
  async execute({ payload: seconds }, { progress }) {
    if (seconds === "fails") throw new FailedForGood();
    for (let second = 0; second < seconds; second++) {
      progress(second / seconds);
      await Bun.sleep(1_000);
    }
  },
});

export default [steady, polled];
