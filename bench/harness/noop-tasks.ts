/** The task module of `bench throughput`. Its handler does nothing. */
import { defineTasks } from "../../src/index.ts";
import { BENCH_TOPIC } from "./topic.ts";

export default defineTasks({
  topic: BENCH_TOPIC,
  check: () => "executed", // no node fails here, so it is asked only about a success
  onUnknown: "park",
  execute: () => undefined,
});
