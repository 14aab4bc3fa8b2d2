import { defineTasks } from "../../src/index.ts";
import { BENCH_TOPIC } from "./topic.ts";

export default defineTasks({
  topic: BENCH_TOPIC,
  check: () => "not-executed", // no node fails here, so no run is in doubt
  onUnknown: "park",
  execute: () => undefined,
});
