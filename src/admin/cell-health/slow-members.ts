/** Reports the members that the leader has found slow (`node/operations/alarms/slow-members.ts`). */
import { slowMemberAlarms } from "../api/node-status.ts";
import type { Problem } from "../api/overview.ts";
import { listText } from "../text/words.ts";
import type { CellFacts, Census } from "./cell-facts.ts";
import { problem } from "./problem.ts";

/** Each node's own alarm `verdicts` looks back a good minute, so it outlasts its cause by up to this time. */
const AFTERMATH_MS = 80_000;

export function slowMemberIds({ answered }: Census): string[] {
  return [...new Set(answered.flatMap(slowMemberAlarms).map(({ subject }) => subject))].sort();
}

export function slowMemberProblem(census: Census): Problem | undefined {
  const [alarm] = census.answered.flatMap(slowMemberAlarms);
  if (alarm === undefined) return undefined;
  const ids = slowMemberIds(census);
  const names = listText(ids);
  const text = `${names} ${ids.length === 1 ? "answers" : "answer"} slowly, which delays the tasks of all nodes`;
  const advice = `Repair the CPU or the network of ${names}. Or stop ${names}, if at least --min-in-sync nodes remain.`;
  return problem("warning", text, advice, alarm.message);
}

/** Whether a member that has recovered or left still explains the nodes' alarms about slow verdicts. */
export function hadSlowMember({ histories }: CellFacts): boolean {
  return histories.some(({ uptimeMs, samples }) =>
    samples.some((sample) => sample.hadSlowMember === true && uptimeMs - sample.toMs < AFTERMATH_MS),
  );
}
