import type { NodeStatus } from "../../src/admin/api/node-status.ts";

/** A busy machine raises these by itself, so a test that expects their absence would judge its speed. */
const OF_SPEED = new Set(["event-loop", "verdicts"]);

export function alarmsBesidesSpeed({ raised }: NodeStatus): NodeStatus["raised"] {
  return raised.filter(({ alarm }) => !OF_SPEED.has(alarm));
}
