/**
 * The schedules of a test cell's node. They send no tick by themselves, or the outcomes of a test would depend on the
 * time of day. The action `trigger` works as on any node.
 */
import { ScheduleManager } from "../../../node/schedules/schedule-manager.ts";

export class TriggeredSchedules extends ScheduleManager {
  /** Without a topic list, the loop that sends the regular ticks never starts. */
  override take(): void {}

  /** The coordinator has no record of such a schedule. It counts as having passed every time up to now. */
  override async read(topic: string, name: string): ReturnType<ScheduleManager["read"]> {
    const { own } = await super.read(topic, name);
    return { own, record: { ...own.definition, node: "", throughMs: Date.now() } };
  }
}
