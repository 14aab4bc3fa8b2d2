import { defineTasks } from "../../src/index.ts";
import { Meter } from "./meter.ts";
import { BENCH_TOPIC } from "./topic.ts";

const meter = new Meter();
const isAsync = process.env["BENCH_HANDLER"] === "async";

export default defineTasks<{ readonly n: number }>({
  topic: BENCH_TOPIC,
  // No node fails here, so no run is in doubt. Versions without the journal still ask about a few new task ids.
  check: () => "not-executed",
  onUnknown: "park",
  execute: isAsync
    ? async ({ payload }) => {
        if (payload.n >= 0) meter.count(1);
      }
    : ({ payload }) => {
        if (payload.n >= 0) meter.count(1);
      },
});
