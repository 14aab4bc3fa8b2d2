/**
 * Gives the ticks of the run's schedules task numbers in the chaos record. The application does not send them, so
 * whoever sees one records it.
 */
import { type ChaosTask, HEALTHY_TOPIC, POLICIES } from "./features.ts";
import type { TaskRecord } from "./record.ts";

export const SCHEDULES = {
  beat: { cron: `*/${POLICIES.tickEveryMs / 1_000} * * * * *` },
  manual: { cron: "0 0 29 2 *" },
  skipping: { cron: "*/3 * * * * *", overlap: "skip" },
} as const;
/** The numbers of the other schedules' ticks lie between those of follow-ups and those of "beat". */
const FROM: Readonly<Record<string, number>> = { manual: 1_800_000_000, skipping: 1_900_000_000 };

/** Returns null if `id` is not that of a tick. */
export function noteTick(id: string, record: TaskRecord): ChaosTask | null {
  const [, name, time] = /^(beat|manual|skipping):(.*)$/.exec(id) ?? [];
  if (name === undefined) return null;
  const at = Date.parse(time!);
  const topic = HEALTHY_TOPIC;
  const [task, feature] =
    name === "beat" ? [POLICIES.tickAt(at), "tick"] : [FROM[name]! + (at % 100_000_000), `${name} tick`];
  record.add(task, { type: "sent", feature, topic, hasCheck: true, ...(name !== "manual" && { runAt: at }) }, at);
  return { task, feature, topic, partition: 0, hasId: true, workMs: 200 };
}
