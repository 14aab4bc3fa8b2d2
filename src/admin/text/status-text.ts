/**
 * Formats the statuses of a cell's nodes for `vouch status`: a summary, tables of at most 80 columns, and notes. A node
 * that does not respond is shown too, with what it last reported to the leader.
 */
import {
  isLater,
  LATER_FROM,
  nodeIdOf,
  toPartitionId,
  type PartitionId,
  partitionOf,
  topicIndexOf,
} from "../../core/protocol/identity.ts";
import { suspicionText } from "../../core/context.ts";
import type { NoRunReason } from "../../core/counters.ts";
import { NO_RUN_REASONS, tasksNotRun } from "./no-run-text.ts";
import { TERMINAL_COLUMNS, countText, rangesText, table, wrap } from "./layout.ts";
import {
  missingTopics,
  type NodeStatus,
  partitionName,
  stoppedPartitions,
  waitsForCoordinator,
} from "../api/node-status.ts";
import { dedupWindowTexts, limitTexts, pauseTexts, topicWaitTexts } from "./node-notes.ts";
import type { Problem } from "../api/overview.ts";
import { newestSchedules, schedulesOfNode } from "../api/schedules.ts";
import { scheduleText } from "./schedule-text.ts";
import { ageText, counted } from "./words.ts";
import type { MemberStatus, CellView } from "../requests/cell-status.ts";

const PARTITION_ROWS_MAX = 32;
const NOTES_MAX = 10;
const FURTHER_ALARMS_MAX = 3;

/** Returns the text of `vouch status --details`. With `only`, the tables are limited to that node. */
export function cellText(view: CellView, allPartitions = false, only?: string): string {
  const answered = view.members.flatMap(({ status }) => (status === null ? [] : [status]));
  const leading = answered.filter(({ core }) => core.leaderStatus?.active).sort((a, b) => b.core.epoch - a.core.epoch);
  const [leader = null] = leading;
  const nodes = view.members.filter(({ nodeId }) => (only ?? nodeId) === nodeId);
  const parts = [summary(view, leader, answered), table(NODE_HEADINGS, nodes.map(nodeRow))];
  const rows = partitionRows(view, leader, answered);
  const shares = answered.flatMap(({ topicStatus }) => topicStatus);
  const callTopics = new Set(shares.flatMap(({ topic, failuresOf }) => (failuresOf ? topic : [])));
  const hasOnlyFinishedCalls = ({ topics, partitionId, lag, state }: PartitionRow): boolean =>
    callTopics.has(topics[topicIndexOf(partitionId)]!) && lag === 0 && state === "";
  const shown = rows.filter(
    (row) => (only ?? row.owner) === row.owner && (allPartitions || !hasOnlyFinishedCalls(row)),
  );
  if (shown.length > PARTITION_ROWS_MAX && !allPartitions) parts.push(ownerSummaryTable(shown));
  else if (shown.length > 0) parts.push(table(PARTITION_HEADINGS, shown.map(partitionCells)));
  const notes = [
    ...new Set(answered.flatMap(pauseTexts)),
    ...new Set(answered.flatMap(limitTexts)),
    ...leaderNotes(view, leading, answered),
    ...sharedAlarmNotes(view),
    ...laterAlarmNotes(answered),
    ...view.members.flatMap(memberNotes),
    ...partitionNotes(rows),
    ...unownedNotes(rows, answered),
    ...unhandledNotes(answered),
    ...missingTopics(answered).map((topic) => `${topic}: this topic does not exist; the cell waits for it`),
    ...waitingNotes(answered),
    ...dropNotes(answered),
    ...newestSchedules(answered.flatMap(schedulesOfNode)).map(scheduleText),
    ...(leader === null ? [] : dedupWindowTexts(leader)),
  ];
  if (notes.length > 0) parts.push(notes.map((note) => wrap(note)).join("\n"));
  return `${parts.join("\n\n")}\n`;
}

/** What `vouch status` prints without `--details`: only the notes that add something to the problems and the topics. */
export function notesText({ members }: CellView, problems: readonly Problem[]): string {
  const answered = members.flatMap(({ status }) => status ?? []);
  const notes = [
    ...furtherAlarmNotes(answered, problems),
    ...topicWaitTexts(answered),
    ...unhandledNotes(answered),
    ...dropNotes(answered),
    ...newestSchedules(answered.flatMap(schedulesOfNode)).map(scheduleText),
  ];
  return notes.map((note) => wrap(note)).join("\n");
}

/** A problem quotes one message of its alarm. These are the messages about the alarm's other subjects. */
function furtherAlarmNotes(answered: readonly NodeStatus[], problems: readonly Problem[]): string[] {
  const alarms = answered.flatMap(({ raised }) => raised);
  const bySubject = Map.groupBy(alarms, ({ alarm, subject, message }) =>
    alarm === "later" ? message.replaceAll(subject, "") : `${alarm} ${subject}`,
  );
  const notes = [...bySubject.values()]
    .filter((same) => !same.some(({ message }) => problems.some(({ detail }) => detail === message)))
    .map(([first]) => first!.message);
  const more = notes.length - FURTHER_ALARMS_MAX;
  return more <= 0
    ? notes
    : [...notes.slice(0, FURTHER_ALARMS_MAX), `and ${counted(more, "more alarm")}: see --details`];
}

function summary(view: CellView, leader: NodeStatus | null, answered: readonly NodeStatus[]): string {
  const inSync = leader?.core.leaderStatus?.inSync ?? [];
  const named = leader?.nodeId ?? (view.leader === null ? "none" : `${view.leader.nodeId} (does not answer as leader)`);
  const cell = answered[0]?.cell;
  const words = [
    ...(cell === undefined ? [] : [`cell ${cell}`]),
    `leader ${named}`,
    `epoch ${leader?.core.epoch ?? view.leader?.epoch ?? "?"}`,
    `in-sync ${inSync.length === 0 ? "?" : inSync.map(nodeIdOf).join(" ")}`,
  ];
  const silent = view.members.length - answered.length;
  if (silent > 0) words.push(`${answered.length} of ${view.members.length} nodes answered`);
  const oneLine = words.join("   ");
  return oneLine.length <= TERMINAL_COLUMNS ? oneLine : words.map((word) => wrap(word)).join("\n");
}

const NODE_HEADINGS = ["node", "role", "executed", "running", "in flight", "in doubt", "oldest"];

function nodeRow({ nodeId, url, status }: MemberStatus): string[] {
  if (status === null) return [nodeId || url, "no answer", "?", "?", "?", "?", "?"];
  const { core } = status;
  return [
    nodeId,
    core.role,
    countText(core.counters.executed),
    countText(core.running),
    countText(core.inFlight),
    countText(Math.max(0, core.doubtful - (status.waitingDuplicates ?? 0))),
    ageText(core.oldestUnfinishedMs),
  ];
}

function leaderNotes(
  view: CellView,
  [leader, ...others]: readonly NodeStatus[],
  answered: readonly NodeStatus[],
): string[] {
  const notes = others.map(
    ({ nodeId, core }) =>
      `${nodeId} says that it leads too, in epoch ${core.epoch}: it has not heard yet that it was replaced, ` +
      `and what it decides counts for nothing`,
  );
  if (leader === undefined && answered.length > 0 && view.leader !== null) {
    notes.push(
      `the leader, ${view.leader.nodeId}, does not answer as leader: which nodes are in sync, and what the silent ones do, ` +
        `is not known; if this lasts, look at its log`,
    );
  }
  return notes;
}

function memberNotes({ nodeId, url, status, error }: MemberStatus): string[] {
  if (status === null) return [`${nodeId || url}: no answer: ${error}`];
  const notes = topicWaitTexts([status]).map((note) => `${nodeId}: ${note}`);
  if (nodeId !== status.nodeId)
    notes.push(
      `${nodeId}: at its address answers ${status.nodeId}: is its --http-listen on loopback, or was its port given away?`,
    );
  const { groupJoined, groupTrouble } = status;
  const { checksRunning, checksWaiting } = status.core;
  if (checksWaiting > 0) {
    notes.push(`${nodeId}: ${checksWaiting} tasks in doubt wait for their check; ${checksRunning} checks run`);
  }
  for (const suspicion of status.core.suspicions)
    notes.push(`${nodeId}: ${ageText(suspicion.agoMs)} ago, it ${suspicionText(suspicion)}`);
  if (status.core.waitingFor !== "") notes.push(`${nodeId}: ${status.core.waitingFor}`);
  else if (!groupJoined && groupTrouble !== "") notes.push(`${nodeId}: not in the consumer group: ${groupTrouble}`);
  return notes;
}

/** Nodes share one note if their alarms differ at most in a quoted error. The note has the first node's error. */
function sharedAlarmNotes({ members }: CellView): string[] {
  const notes = members.flatMap(({ nodeId, status }) =>
    status === null ? [] : alarmNotes(status).map((note) => ({ nodeId, ...note })),
  );
  const alike = Map.groupBy(notes, ({ alarm, text }) =>
    alarm === "topic-fails" ? text.replace(/, [^"]*".*"/s, "") : text,
  );
  return [...alike.values()].flatMap((all) => {
    const nodes = [...new Set(all.map(({ nodeId }) => nodeId))];
    return all.filter(({ nodeId }) => nodeId === nodes[0]).map(({ text }) => `${nodes.join(", ")}: ${text}`);
  });
}

/** One note for each cause. A broker that is down raises the alarm `later` for every topic. */
function laterAlarmNotes(answered: readonly NodeStatus[]): string[] {
  const alarms = answered.flatMap(({ nodeId, raised }) =>
    raised.flatMap(({ alarm, subject, message }) => (alarm === "later" ? { nodeId, subject, message } : [])),
  );
  return [...Map.groupBy(alarms, ({ subject, message }) => message.replaceAll(subject, "")).values()].map((same) => {
    const nodes = [...new Set(same.map(({ nodeId }) => nodeId))].join(", ");
    const others = same.length === 1 ? "" : ` (and so in ${counted(same.length - 1, "more topic")})`;
    return `${nodes}: ${same[0]!.message}${others}`;
  });
}

/** Stopped partitions and the alarm `later` have notes of their own. */
function alarmNotes(status: NodeStatus): { readonly alarm: string; readonly text: string }[] {
  const stopped = stoppedPartitions(status);
  const shown = status.raised.filter(
    ({ alarm, subject, message }) =>
      alarm !== "later" && !stopped.some(({ name, why }) => name === subject && message.endsWith(why)),
  );
  return [...Map.groupBy(shown, ({ alarm }) => alarm)].flatMap(([alarm, all]) =>
    [
      ...all.slice(0, NOTES_MAX).map(({ message }) => message),
      ...(all.length > NOTES_MAX ? [`and ${all.length - NOTES_MAX} more alarms ${alarm}; --json has them all`] : []),
    ].map((text) => ({ alarm, text })),
  );
}

interface PartitionRow {
  readonly partitionId: PartitionId;
  readonly topics: readonly string[];
  readonly owner: string;
  readonly consumed: number;
  readonly committed: number;
  readonly lag: number | null;
  /** "paused": by an operator. "held back": the node has stopped fetching for now, because a limit is reached. */
  readonly state: "" | "stopped" | "paused" | "held back" | "no answer";
  readonly why: string;
}

/** For an owner that does not respond, the rows come from the progress that it last reported to the leader. */
function partitionRows(
  { members }: CellView,
  leader: NodeStatus | null,
  answered: readonly NodeStatus[],
): PartitionRow[] {
  const rows = answered.flatMap(({ nodeId, topics, core, pauses }) =>
    core.partitions.map(({ pid: partitionId, fetchPosition, position, logEnd, stopped, paused }): PartitionRow => ({
      partitionId,
      topics,
      owner: nodeId,
      consumed: fetchPosition,
      committed: position,
      lag: Math.max(0, logEnd - position),
      state: stateOf(stopped, Object.hasOwn(pauses, topics[topicIndexOf(partitionId)] ?? ""), paused),
      why: stopped,
    })),
  );
  const reported = new Set(rows.map(({ partitionId }) => partitionId));
  const silent = new Set(members.filter(({ status }) => status === null).map(({ nodeId }) => nodeId));
  for (const { incarnation, progress } of leader?.core.leaderStatus?.peers ?? []) {
    const owner = nodeIdOf(incarnation);
    if (leader === null || !silent.has(owner)) continue;
    for (const { pid: partitionId, delivered, committed } of progress) {
      if (reported.has(partitionId)) continue;
      const { topics } = leader;
      rows.push({ partitionId, topics, owner, consumed: delivered, committed, lag: null, state: "no answer", why: "" });
    }
  }
  // Most topics delay few tasks, so a partition of `<topic>.later` is shown only if it has a lag or a problem.
  return rows
    .filter(({ partitionId, lag, state }) => !isLater(partitionId) || lag !== 0 || (state !== "" && state !== "paused"))
    .sort((a, b) => a.partitionId - b.partitionId);
}

function stateOf(stopped: string, isTopicPaused: boolean, isHeldBack: boolean): PartitionRow["state"] {
  if (stopped !== "") return "stopped";
  if (isTopicPaused) return "paused";
  return isHeldBack ? "held back" : "";
}

const PARTITION_HEADINGS = ["partition", "owner", "consumed", "committed", "lag", "state"];

function partitionCells({ partitionId, topics, owner, consumed, committed, lag, state }: PartitionRow): string[] {
  const name = partitionName(topics, partitionId);
  return [name, owner, String(consumed), String(committed), lag === null ? "?" : String(lag), state];
}

const OWNER_SUMMARY_HEADINGS = ["topic", "owner", "count", "partitions", "lag", "largest", "state"];

/** Sums up the partitions in one line for each topic and owner. Used when there are too many to list. */
function ownerSummaryTable(rows: readonly PartitionRow[]): string {
  const shares = Map.groupBy(
    rows,
    ({ partitionId, owner }) => `${topicIndexOf(partitionId)} ${isLater(partitionId)} ${owner}`,
  );
  const lines = [...shares.values()].map((share) => {
    const { partitionId: first, topics, owner } = share[0]!;
    const known = share.flatMap(({ lag }) => (lag === null ? [] : [lag]));
    const unknown = known.length < share.length;
    const states = (["stopped", "paused", "held back", "no answer"] as const).flatMap((state) => {
      const found = share.filter((row) => row.state === state).length;
      return found === 0 ? [] : `${found} ${state}`;
    });
    const [topic = ""] = partitionName(topics, first).split("/");
    return [
      topic,
      owner,
      String(share.length),
      rangesText(share.map(({ partitionId }) => partitionOf(partitionId) % LATER_FROM)),
      unknown ? "?" : countText(known.reduce((sum, lag) => sum + lag, 0)),
      unknown ? "?" : countText(Math.max(...known)),
      states.join(", "),
    ];
  });
  return `${table(OWNER_SUMMARY_HEADINGS, lines)}\n(--partitions lists each)`;
}

function unownedNotes(rows: readonly PartitionRow[], answered: readonly NodeStatus[]): string[] {
  // Then the outage is the cause, and the nodes' own notes name it.
  if (answered.every(waitsForCoordinator)) return [];
  const [one] = answered;
  const reported = new Set(rows.map(({ partitionId }) => partitionId));
  return (one?.partitionCounts ?? []).flatMap((count, topic) => {
    const unowned = Array.from({ length: count }, (_, partition) => partition).filter(
      (partition) => !reported.has(toPartitionId(topic, partition)),
    );
    if (unowned.length === 0) return [];
    const which = unowned.length === 1 ? "partition" : "partitions";
    return [
      `${one?.topics[topic]}: no node that answers owns ${which} ${rangesText(unowned)}: a rebalance, or their node died and Kafka waits for its session to end (--kafka-session-ms)`,
    ];
  });
}

/** Names the topics without a handler. One that has unfinished records is left out, because it has an alarm. */
function unhandledNotes(answered: readonly NodeStatus[]): string[] {
  const alarms = answered.flatMap(({ raised }) => raised).filter(({ alarm }) => alarm === "no-handler");
  return [...new Set(answered.flatMap(({ unhandledTopics }) => unhandledTopics))]
    .filter((topic) => !alarms.some(({ subject }) => subject === topic))
    .map((topic) => `${topic}: no node has a handler for this topic`);
}

function waitingNotes(answered: readonly NodeStatus[]): string[] {
  return answered.flatMap(({ delayedTasks }) =>
    Object.entries(delayedTasks).flatMap(([topic, count]) =>
      count === 0
        ? []
        : [
            `${topic}.later: ${countText(count)} ${count === 1 ? "task waits until it is" : "tasks wait until they are"} due`,
          ],
    ),
  );
}

/** Redeliveries of finished tasks are normal, so they are left out. */
function dropNotes(answered: readonly NodeStatus[]): string[] {
  const reasons = Object.keys(NO_RUN_REASONS) as NoRunReason[];
  return reasons.flatMap((reason) => {
    const count = answered.reduce((sum, { core }) => sum + core.tasksDropped[reason], 0);
    if (count === 0 || reason === "redelivered") return [];
    return [`since the nodes started: ${tasksNotRun(count, reason)}`];
  });
}

function partitionNotes(rows: readonly PartitionRow[]): string[] {
  const stopped = rows.filter(({ state }) => state === "stopped");
  const notes = stopped
    .slice(0, NOTES_MAX)
    .map(({ topics, partitionId, why }) => `${partitionName(topics, partitionId)}: stopped: ${why}`);
  if (stopped.length > NOTES_MAX)
    notes.push(`and ${stopped.length - NOTES_MAX} more partitions are stopped; --json has every reason`);
  return notes;
}
