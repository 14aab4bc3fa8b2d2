/** The handler and the check that Vouch and BullMQ both run. A task's effect is its entry in its process's meter. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { ownJob, type Payload } from "../../harness/job.ts";
import { Meter, now } from "../../harness/meter.ts";

export interface SlowPayload extends Payload {
  /** How long its handler takes. Default: the job's `handlerMs`. */
  readonly ms?: number;
  /** While this file is missing, the task fails for good before it does any work. */
  readonly needsFile?: string;
}

export const { job, meter } = ownJob();
let allMeters: readonly Meter[] | undefined;

export function mustFail({ needsFile }: SlowPayload): boolean {
  return needsFile !== undefined && !existsSync(needsFile);
}

export async function work({ n, ms = job.handlerMs }: SlowPayload): Promise<void> {
  const startedAt = now();
  if (ms > 0) await Bun.sleep(ms);
  meter.record(n, startedAt, now());
}

/** Also finds the effects of a process that has died. */
export function hasHappened({ n }: SlowPayload): boolean {
  const folder = dirname(meter.file);
  allMeters ??= readdirSync(folder)
    .filter((file) => file.startsWith(`${job.name}-n`) && file.endsWith(".meter"))
    .map((file) => new Meter(join(folder, file)));
  return allMeters.some((each) => each.has(n));
}
