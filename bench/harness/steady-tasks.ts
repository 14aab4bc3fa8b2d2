/** A task module that keeps a cell steadily at work, with almost no CPU time in its handlers. */
import { defineTasks } from "../../src/index.ts";
import { BENCH_TOPIC } from "./topic.ts";

/** A hundred tasks per second and node, which take next to no CPU. */
export default defineTasks({
  topic: BENCH_TOPIC,
  concurrency: 10,
  onUnknown: "execute",
  execute: () => Bun.sleep(100),
});
