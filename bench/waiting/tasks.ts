/** The task module of a cell whose nodes get killed. Its check looks at the meters of all nodes. */
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { defineTasks } from "vouch";
import { ownJob, type Payload } from "../harness/job.ts";
import { Meter } from "../harness/meter.ts";

const { job, meter, handler } = ownJob();
await meter.untilReleased();
const folder = dirname(meter.file);
const meters = readdirSync(folder)
  .filter((name) => name.startsWith(`${job.name}-`) && name.endsWith(".meter"))
  .map((name) => new Meter(join(folder, name)));

export default defineTasks<Payload>({
  topic: job.topic,
  check: ({ payload }) => (meters.some((each) => each.has(payload.n)) ? "executed" : "not-executed"),
  onUnknown: "park",
  execute: ({ payload }) => handler(payload),
});
