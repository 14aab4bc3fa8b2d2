/** The task module of `bench throughput`. Its handler does nothing. */
import { defineTasks } from "../../src/index.ts";
import { BENCH_TOPIC } from "./topic.ts";

export default defineTasks({
  topic: BENCH_TOPIC,
  check: () => "not-executed", // no node fails here, so no run is in doubt
  onUnknown: "park",
  execute: () => undefined,
});
