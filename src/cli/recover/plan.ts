/** Decides what `vouch recover` does: facts in, a plan or a refusal out. There is no I/O here, and no clock. */
import type { Facts } from "./facts.ts";
import { type CellPlan, planCell } from "./plan-cell.ts";
import { planTopics, type TopicsPlan } from "./plan-topics.ts";

export type Plan = TopicsPlan | CellPlan;

/** @throws VouchError "refused"; ConfigurationError if the options cannot be those of the cell */
export function planRecovery(facts: Facts): Plan {
  return facts.kind === "kept" ? planTopics(facts) : planCell(facts);
}

export function hasWork(plan: Plan): boolean {
  return plan.kind === "cell" || plan.renewals.length > 0;
}
