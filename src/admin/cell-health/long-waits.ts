/** Turns the long waits that the nodes report into one warning for each topic and cause. */
import type { LongWait } from "../api/long-waits.ts";
import { dueTasks, type TopicOverview } from "../api/overview.ts";
import { counted, durationText, listText } from "../text/words.ts";
import type { ProblemWithCost } from "./problem.ts";
import type { Census } from "./cell-facts.ts";
import { checkErrorText } from "./commonest-error.ts";

type Description = readonly [why: string, advice: string];

const DOUBT: Description = ["an earlier run may exist, and that is not decided yet", "Look at the check."];
const DESCRIPTIONS: Readonly<Record<string, Description>> = {
  "service-down": ["the service is down, or has asked for a pause", "Look at the service."],
  outage: ["all tasks have failed, so retries wait for a success", "Repair the handler or its service."],
  "check-unanswered": ["the check gives no answer", "Repair the check or its service."],
  doubt: DOUBT,
} satisfies Record<Exclude<LongWait["cause"], "quarantine">, Description>;

/** A sooner retry is not worth a mention. */
const FAR_MS = 60_000;

export function longWaitProblems(overview: TopicOverview, census: Census): ProblemWithCost[] {
  const { answered, gone } = census;
  const { topic, pause, stuck, running } = overview;
  if (pause !== null) return [];
  const waits = answered.flatMap(({ longWaits = [] }) => longWaits.filter((each) => each.topic === topic));
  const checkError = checkErrorText(topic, census);
  return [...Map.groupBy(waits, ({ cause }) => cause)].map(([cause, same]): ProblemWithCost => {
    const count = same.reduce((sum, each) => sum + each.count, 0);
    const tasks = `${counted(count, "task")} of ${topic}`;
    if (cause === "quarantine") {
      const text = `${tasks} ${count === 1 ? "waits" : "wait"} for ${quarantineText(same)}`;
      const advice = "The wait ends by itself. Then the check or onUnknown decides about each task that may have run.";
      // The loss of a node is the cause, and keeps the headline.
      return { level: "warning", text, detail: "", advice, tasks: gone.length > 0 ? 0 : count };
    }
    const [why, repair] = DESCRIPTIONS[cause] ?? DOUBT;
    const time = durationText(Math.max(...same.map(({ forMs }) => forMs)));
    const withinMs = Math.min(...same.map((each) => each.withinMs));
    // A task can be in doubt without a failed attempt, and is not retrying then.
    const areRetrying = cause !== "doubt" && cause !== "check-unanswered";
    const lists = areRetrying ? "retrying" : [...new Set(same.map(({ list }) => list))].sort().join();
    return {
      level: "warning",
      text: `${tasks} ${count === 1 ? "has waited for" : "have waited for up to"} ${time}: ${why}`,
      detail: withinMs >= FAR_MS ? `The next attempt is due in ${durationText(withinMs)}.` : "",
      advice: `${checkError && `${checkError}. `}${repair} To see the tasks: vouch list ${topic} --state ${lists}`,
      // If nothing runs, the rest of the backlog is behind these tasks.
      tasks: Math.max(count, stuck && running === 0 ? dueTasks(overview) : 0),
    };
  });
}

function quarantineText(waits: readonly LongWait[]): string {
  const nodes = listText(waits.map(({ nodeId = "the nodes from before the restart" }) => nodeId));
  const leftMs = Math.ceil(Math.max(...waits.map(({ withinMs }) => withinMs)) / 1_000) * 1_000;
  return `the quarantine of ${nodes}, which may still run handlers: at most ${durationText(leftMs)} more`;
}
