/** Turns the alarms of all nodes into problems of the overview: one for each alarm name, with a headline and advice. */
import { isLater, topicIndexOf } from "../../core/protocol/identity.ts";
import { type AlarmName, ALARMS, type AlarmSummary } from "../api/alarms.ts";
import { dueTasks, type Problem, type TopicOverview } from "../api/overview.ts";
import { listText } from "../text/words.ts";
import { type Census, historyOf } from "./cell-facts.ts";
import type { ProblemWithCost } from "./problem.ts";
import { MINUTE_MS, recentSamples } from "./samples.ts";
import { countFailures, failingTopicsAdvice } from "./topic-problems.ts";

/** For an alarm from a node of a later release, whose name is unknown here. */
const OTHER: AlarmSummary = { level: "warning", headline: "An alarm is raised on {nodes}", advice: "" };
const UNNAMED = "other";

/** These alarms affect only the topics or partitions that are their subjects. Their cost is those topics' tasks. */
const TOPIC_ALARMS: ReadonlySet<string> = new Set<AlarmName>([
  "topic-fails",
  "no-handler",
  "retention",
  "stalled",
  "order",
  "commit-fatal",
  "takeover-refused",
  "position-below-from",
  "unreadable",
]);
/** Each of these alarms affects about one task. */
const SINGLE_TASK_ALARMS: ReadonlySet<string> = new Set<AlarmName>(["handler-hangs", "schedule", "ticks-skipped"]);

interface Raised {
  readonly nodeId: string;
  readonly subject: string;
  readonly message: string;
}

export function alarmProblems(census: Census, overviews: readonly TopicOverview[]): ProblemWithCost[] {
  const all = census.answered.flatMap(({ nodeId, raised }) => raised.map((each) => ({ ...each, nodeId })));
  const byName = Map.groupBy(all, ({ alarm }): string => (Object.hasOwn(ALARMS, alarm) ? alarm : UNNAMED));
  return [...Object.entries(ALARMS), [UNNAMED, OTHER] as const].flatMap(([name, summary]) => {
    const raised = byName.get(name);
    if (raised === undefined) return [];
    const problemOf = (some: readonly Raised[]): Problem =>
      describeAlarm({ ...summary, name }, some, census, overviews);
    const topics = raised.map(topicOf);
    const affected = overviews.filter(({ topic }) => topics.includes(topic));
    const tasks = affected.reduce((sum, each) => sum + dueTasks(each) + countFailures(each.topic, census.rates), 0);
    const byTopic = name === "topic-fails" ? [...Map.groupBy(raised, topicOf).values()] : [];
    const problem = { ...problemOf(raised), alarm: name, ...(byTopic.length > 1 && { parts: byTopic.map(problemOf) }) };
    if (TOPIC_ALARMS.has(name)) return { ...problem, tasks };
    return SINGLE_TASK_ALARMS.has(name) ? { ...problem, tasks: raised.length } : problem;
  });
}

/** A subject can be a partition, such as "payments/3" or "payments.later/1". */
function topicOf({ subject }: Raised): string {
  return subject.replace(/(\.later)?\/\d+$/, "");
}

function describeAlarm(
  { name, level, headline, advice }: AlarmSummary & { readonly name: string },
  raised: readonly Raised[],
  census: Census,
  overviews: readonly TopicOverview[],
): Problem {
  const text = headline.replace(/\{(nodes|subjects)\}/g, (_, which) =>
    listText(raised.map(({ nodeId, subject }) => (which === "nodes" ? nodeId : subject))),
  );
  const problem = { level, text, detail: raised[0]!.message, advice };
  if (name !== "topic-fails") return problem;
  const failing = [...new Set(raised.map(topicOf))];
  const messages = new Map(raised.map(({ subject, message }) => [subject, message]));
  const whole = advice.replace("{errors}", () => failingTopicsAdvice(overviews, messages, census));
  const isInPart = failing.some((topic) => worksElsewhere(topic, census));
  return { ...problem, failing, advice: whole, ...(isInPart && inSomePartitions(failing, whole)) };
}

/**
 * Whether tasks of the topic succeed, or run without failing, on a node without the alarm `topic-fails`. That a node lacks the alarm proves
 * nothing: it may have had fewer than 20 tasks. Only if its samples are unknown must that do.
 */
function worksElsewhere(topic: string, census: Census): boolean {
  return census.answered.some((status) => {
    const { core, topics, topicStatus, raised } = status;
    if (raised.some(({ alarm, subject }) => alarm === "topic-fails" && subject === topic)) return false;
    const history = historyOf(census, status);
    if (history === undefined)
      return core.partitions.some(({ pid }) => !isLater(pid) && topics[topicIndexOf(pid)] === topic);
    const last = recentSamples(history, topic, MINUTE_MS).findLast(({ executed, failed }) => executed + failed > 0);
    if (last !== undefined) return last.executed > 0;
    return topicStatus.some((each) => each.topic === topic && each.running > 0);
  });
}

/**
 * It names no node. If one tenant's key is wrong, its tasks fail on whichever node owns their partition, and a restart
 * only moves them. Nor does it name a key: in an outage for everybody, the largest tenant's would come first too.
 */
function inSomePartitions(topics: readonly string[], advice: string): Pick<ProblemWithCost, "text" | "advice"> {
  return {
    text: `Tasks of ${listText(topics)} keep failing in some partitions`,
    advice: `Look first at what the failing tasks share, such as a key. ${advice}`,
  };
}
