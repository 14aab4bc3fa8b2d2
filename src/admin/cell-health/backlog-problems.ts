/**
 * Reports a backlog that does not fall, that slow start holds back, or that a hot partition works off alone. The advice
 * names only what would help: it depends on where the tasks wait, and for what.
 */
import { dueTasks, type TopicOverview } from "../api/overview.ts";
import type { OperatorLimit } from "../api/topic-status.ts";
import { limitedText } from "../text/operator-limits.ts";
import { counted, limitText, listText } from "../text/words.ts";
import { type BacklogShape, countWaiting, findBacklogShape } from "./backlog-shape.ts";
import type { Census } from "./cell-facts.ts";
import { idsText, problem, type ProblemWithCost } from "./problem.ts";
import { slowMemberIds } from "./slow-members.ts";

/** A hot partition whose backlog is not stuck gets a notice if so many tasks wait, the oldest for so long. */
const NOTICE_TASKS_MIN = 100;
const NOTICE_AFTER_MS = 15_000;
const NO_MORE_NODES = "More nodes do not help.";
/** At any moment, a few slots are between two tasks. */
const BUSY_SHARE = 0.75;
const SLOW_START_ADVICE =
  "After a start or a crash, this ends by itself. If handlers block the event loop, let them await context.yieldTurn() (docs/operate/sizing.md). A higher concurrency does not help.";

export function backlogProblems(overview: TopicOverview, census: Census): ProblemWithCost[] {
  const { topic, stuck, oldest, waits } = overview;
  if (!stuck && (oldest?.ageMs ?? 0) < NOTICE_AFTER_MS) return [];
  const shape = findBacklogShape(topic, census);
  const { spread, busy, bottleneck, takers } = shape;
  const slow = slowMemberIds(census);
  const slowStart = slowStartText(topic, census);
  const remedy = slowStart === null ? backlogAdvice(overview, shape) : SLOW_START_ADVICE;
  const advice = slow.length > 0 ? `First repair or stop ${listText(slow)}.` : remedy;
  const tasks = dueTasks(overview);
  const waiting = countWaiting(busy);
  if (stuck) {
    const where = spread === "hot" && waiting > tasks / 2 ? `, mostly in ${placeText(shape)}` : "";
    const text = `The backlog of ${topic} does not fall: ${counted(tasks, "task")} left${where}`;
    const detail = slowStart === null ? waits[0] : `It waits for slow start: ${slowStart}`;
    return [{ ...problem("warning", text, advice, detail), tasks }];
  }
  const notice = (text: string): ProblemWithCost => ({ ...problem("notice", text, advice), code: "backlog" });
  if (slowStart !== null) return [notice(`The backlog of ${topic} waits for slow start: ${slowStart}`)];
  // Tasks that wait for a limit do what the user has asked for.
  const isUnplanned = bottleneck === "concurrency" || bottleneck === "order";
  const leavesNodesOut = spread !== "wide" && new Set(busy.map(({ owner }) => owner)).size < census.answered.length;
  if (!isUnplanned || !leavesNodesOut || takers === "all" || waiting < NOTICE_TASKS_MIN) return [];
  const text = `The backlog of ${topic} is uneven: ${counted(waiting, "task")} wait in ${placeText(shape)}`;
  return [notice(text)];
}

/** Null unless tasks wait on a node that uses all the slots that slow start has allowed so far. */
function slowStartText(topic: string, { answered }: Census): string | null {
  const held = answered.flatMap(({ nodeId, topicStatus }) => {
    const status = topicStatus.find((each) => each.topic === topic);
    if (status === undefined) return [];
    const { slots, currentSlots, running, runnable } = status;
    const isHeld = currentSlots < slots && running >= BUSY_SHARE * currentSlots && runnable > currentSlots;
    return isHeld ? [`${nodeId} may run ${currentSlots} of ${counted(slots, "handler")}`] : [];
  });
  return held.length === 0 ? null : listText(held);
}

function placeText({ busy }: BacklogShape): string {
  const sorted = busy.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const names = listText(sorted.map(({ name }) => name));
  return `${busy.length === 1 ? "partition" : "partitions"} ${names} on ${idsText(sorted.map(({ owner }) => owner))}`;
}

function backlogAdvice(overview: TopicOverview, shape: BacklogShape): string {
  const { topic, limit, keyBacklog = 0 } = overview;
  const { bottleneck, spread } = shape;
  if (bottleneck === "concurrency") return concurrencyAdvice(shape);
  if (bottleneck === "order")
    return `With order: "key", each task waits for the one before it. Use finer keys, or make that task end sooner. More nodes or concurrency do not help.`;
  if (bottleneck === "limits")
    return limit === undefined ? `Raise limits in its definition. ${NO_MORE_NODES}` : limitAdvice(topic, limit);
  if (bottleneck === "limits.perKey" || keyBacklog > dueTasks(overview) / 2) {
    const where = spread === "hot" ? `, which run in ${placeText(shape)}` : "";
    return `Most wait for their keys${where}. Unless a key fails, raise limits.perKey, or use finer keys. ${NO_MORE_NODES}`;
  }
  if (limit !== undefined) return limitAdvice(topic, limit);
  if (spread === "wide") return concurrencyAdvice(shape);
  const keys = spread === "hot" && shape.takers === "none" ? "If one key has most of the tasks, use finer keys. " : "";
  return `${keys}To see what the tasks wait for: vouch list ${topic} --state waiting`;
}

function concurrencyAdvice({ spread, busy, kafkaTopic, takers, sharesNode, mayHaveGrown }: BacklogShape): string {
  if (takers === "few")
    return `Some nodes can take none of these tasks, because ${busy[0]!.topic}.later has too few partitions. Add some, as vouch doctor says, or raise the concurrency.`;
  if (takers === "all" || spread === "wide") return "If all handlers are busy, raise the concurrency or add nodes.";
  const now = "These tasks cannot move to other nodes (docs/operate/sizing.md), so raise the concurrency.";
  const isLater = kafkaTopic !== busy[0]!.topic;
  if (spread === "few-partitions") {
    const how = isLater ? " (see vouch doctor, or docs/operate/sizing.md)" : "";
    return `${now} To spread new tasks over more nodes, first add partitions to ${kafkaTopic}${how}.`;
  }
  const nodes = sharesNode ? "Or add nodes, until each busy partition has its own." : NO_MORE_NODES;
  if (mayHaveGrown) {
    const when = isLater ? ", once the nodes have restarted" : "";
    return `${now} ${nodes} If you have just added partitions to ${kafkaTopic}, only new tasks use them${when}. Otherwise, use finer keys.`;
  }
  return `${now} ${nodes} To spread new tasks, give them finer keys, or no key if they need no order and no limit per key.`;
}

function limitAdvice(topic: string, limit: OperatorLimit): string {
  if (limit.defined !== undefined) return `It is ${limitedText(limit)} by ${limit.by}. Raise limits in its definition.`;
  return `${limit.by} has limited it to ${limitText(limit)}. ${clearAdvice(topic)}`;
}

export function clearAdvice(topic: string): string {
  return `To lift the limit: vouch limit ${topic} --clear`;
}
