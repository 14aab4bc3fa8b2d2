/** Computes the `Overview` of a cell from the statuses and samples of its nodes. */
import { type PartitionId, topicIndexOf } from "../../core/protocol/identity.ts";
import type { CellView } from "../requests/cell-status.ts";
import { ownEntry, type NodeStatus } from "../api/node-status.ts";
import { newestSchedules, schedulesOfNode } from "../api/schedules.ts";
import { type CellFacts, type Census, censusOfView, takeCensus, ownedBy } from "./cell-facts.ts";
import { commonestError } from "./commonest-error.ts";
import { nodeOverviews } from "./node-overview.ts";
import type { Overview, Summary, TopicOverview } from "../api/overview.ts";
import { findProblems } from "./problems.ts";
import { countRetrying } from "./retrying.ts";
import { MINUTE_MS } from "./samples.ts";
import { waitsAsPlanned } from "./standstill.ts";
import { topicTimes } from "./topic-times.ts";
import { waitTexts } from "./topic-waits.ts";
import { ALL_WELL, counted } from "../text/words.ts";

/** `asked` names the node that has collected the facts, and its current time. */
export function buildOverview(facts: CellFacts, asked: Pick<Overview, "cell" | "nodeId" | "at">): Overview {
  const nowMs = Date.parse(asked.at);
  const census = takeCensus(facts, nowMs);
  return { ...asked, ...assessCell(census), nodes: nodeOverviews(census, nowMs) };
}

export function buildSummary(view: CellView, missingTopic?: string): Summary {
  const { sentence, problems } = assessCell(censusOfView(view, missingTopic));
  return { sentence, problems };
}

export function assessCell(census: Census): Summary & Pick<Overview, "topics"> {
  const { answered } = census;
  const names = [...new Set(answered.flatMap(({ topics }) => topics))]
    .filter((topic) => !isRetired(topic, census))
    .sort();
  const timesOf = topicTimes(census.histories);
  const topics = names.map((topic) => ({ ...topicOverview(topic, census), times: timesOf(topic) }));
  const { problems, headline } = findProblems(census, topics);
  if (headline !== undefined) return { sentence: headline, problems, topics };
  const perMinute = topics.reduce((sum, topic) => sum + topic.perMinute, 0);
  const rate = census.ended === undefined ? "" : `, ${counted(perMinute, "task")} per minute`;
  return { sentence: `${ALL_WELL}: ${counted(answered.length, "node")}${rate}`, problems, topics };
}

/** Whether a topic is no longer in use: no node has had its handler in the last hour, and it was deleted in Kafka. */
function isRetired(topic: string, { histories, answered, absent }: Census): boolean {
  const uses = ({ topicStatus }: NodeStatus): boolean => topicStatus.some((each) => each.topic === topic);
  const finds = ({ unhandledTopics }: NodeStatus): boolean => unhandledTopics.includes(topic);
  return (
    absent.length === 0 &&
    !answered.some((node) => uses(node) || finds(node)) &&
    !histories.some(({ status }) => uses(status))
  );
}

function topicOverview(topic: string, census: Census): Omit<TopicOverview, "times"> {
  const { answered, rates } = census;
  // Each node's own numbers for the topic.
  const shares = answered.flatMap(({ topicStatus }) => topicStatus.filter((share) => share.topic === topic));
  const sum = (field: "backlog" | "running" | "slots"): number => shares.reduce((all, each) => all + each[field], 0);
  const [oldest = null] = shares.flatMap((share) => share.oldest ?? []).sort((a, b) => b.ageMs - a.ageMs);
  // A new topic that waits has an alarm, and like a paused one no forecast.
  const unread = Math.max(0, ...shares.map((share) => share.unread ?? 0));
  const left = sum("backlog") + unreportedBacklog(topic, census) + unread;
  // The tasks in `<topic>.later` that are due, and wait only for the limits of their keys.
  const keyBacklog = Math.max(0, ...answered.map(({ keyBacklogs }) => ownEntry(keyBacklogs, topic) ?? 0));
  const due = left + keyBacklog;
  const pause = answered.map(({ pauses }) => ownEntry(pauses, topic)).find((each) => each !== undefined) ?? null;
  const limits = answered.flatMap(({ operatorLimits }) => ownEntry(operatorLimits, topic) ?? []);
  const limit = limits.find(({ defined }) => defined !== undefined) ?? limits[0];
  const backlog = { topic, left, running: sum("running"), oldest, ...(limit !== undefined && { limit }) };
  const schedules = newestSchedules(schedulesOfNode({ topicStatus: shares })).map(
    ({ skippedTotal: _ofOneNode, ...schedule }) => {
      const { runs, missed } =
        census.recentRuns?.find((each) => each.topic === topic && each.name === schedule.name) ?? {};
      return { ...schedule, ...(runs && { runs }), ...(missed && { missed }) };
    },
  );
  const failuresOf = [...new Set(shares.flatMap((share) => share.failuresOf ?? []))];
  const { failingShare } = rates.attempts(topic);
  const retries = countRetrying(topic, census);
  const error =
    failingShare > 0 || retries.retrying
      ? commonestError(topic, census, (retries.retryingOldestMs ?? 0) + MINUTE_MS)
      : "";
  return {
    ...backlog,
    ...(failuresOf.length > 0 && { failuresOf }),
    ...(keyBacklog > 0 && { keyBacklog }),
    ...((pause !== null && due > 0) || unread > 0
      ? { doneInMs: null, stuck: false }
      : rates.forecast({ ...backlog, left: due }, waitsAsPlanned(topic, census))),
    perMinute: census.ended?.get(topic) ?? 0,
    failingShare,
    ...(error !== "" && { error }),
    slots: Math.min(sum("slots"), ...shares.map(({ cellSlots = Infinity }) => cellSlots)),
    open: unresolvedCounts(topic, answered),
    ...retries,
    pause,
    ...(schedules.length > 0 && { schedules }),
    waits: waitTexts(topic, census),
    curve: rates.curve(topic),
  };
}

/**
 * Returns the part of a topic's backlog that no `TopicStatus` includes: the last known lag of the partitions whose
 * owner does not respond.
 */
function unreportedBacklog(topic: string, { histories, answered, absent, unowned }: Census): number {
  const lags = new Map<PartitionId, number>();
  // A node outside of the consumer group still reports the backlog of its former partitions, which must not be counted
  // twice.
  if ((unowned.has(topic) || absent.length > 0) && answered.every(({ groupJoined }) => groupJoined)) {
    const owned = ownedBy(answered);
    // A history's `uptimeMs` goes on after its node is gone, so the difference is the age of its last status.
    const stalestFirst = histories.toSorted((a, b) => b.uptimeMs - b.status.uptimeMs - a.uptimeMs + a.status.uptimeMs);
    for (const { status } of stalestFirst)
      for (const { pid: partitionId, position, logEnd } of status.core.partitions)
        if (status.topics[topicIndexOf(partitionId)] === topic && !owned.has(partitionId))
          lags.set(partitionId, Math.max(0, logEnd - position));
  }
  return [...lags.values()].reduce((sum, lag) => sum + lag, 0);
}

/**
 * Counts the topic's delayed, dead and parked tasks. Only the owner of partition 0 of `<topic>.later` reports these
 * counts. Returns null if no node does.
 */
function unresolvedCounts(topic: string, answered: readonly NodeStatus[]): TopicOverview["open"] {
  for (const { openLetters, oldestOpenMs, delayedTasks } of answered) {
    const unresolved = ownEntry(openLetters, topic);
    if (unresolved === undefined) continue;
    const ages = ownEntry(oldestOpenMs, topic);
    return {
      delayed: { count: ownEntry(delayedTasks, topic) ?? 0, oldestMs: ages?.delayed ?? 0 },
      dead: { count: unresolved.dead, oldestMs: ages?.dead ?? 0 },
      parked: { count: unresolved.parked, oldestMs: ages?.parked ?? 0 },
    };
  }
  return null;
}
