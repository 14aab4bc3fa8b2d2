/** Asks all nodes which records of some tasks they have in memory. That takes one request to each other node. */
import type { TaskType } from "../../../../tasks/definition/task-type.ts";
import type { MemberInfo } from "../../../../backends/coordinator/coordinator.ts";
import { PositionMap } from "../../../../core/collections/position-map.ts";
import { type Attempt, formatTaskPosition } from "../../../handlers/attempt.ts";
import { getFromMember } from "../../../../admin/requests/node-request.ts";
import type { PolledStatus } from "../../../../admin/api/polled-status.ts";
import type { DoubtStage, TaskInMemory } from "../../../inspect/tasks-by-id.ts";
import { candidateTaskIds } from "../../../../tasks/records/task-id.ts";
import type { SeenRecord } from "../../../../admin/task-state/id-state.ts";
import { stateOfEntry } from "./stored-records.ts";
import { isBareDecision } from "../../../../tasks/records/bare-decision.ts";
import { type NodeWith, peerRequestOptions } from "../../node-handle.ts";
import { PeerReplies } from "../../peer-replies.ts";

export type RecordsNode = NodeWith<"options" | "core" | "names", "consumption" | "runner" | "self" | "unresolvedTasks">;

/** Nodes send this to each other as JSON. */
export interface LiveRecord extends Pick<PolledStatus, "progress"> {
  /** As the request has it. */
  readonly id: string;
  /** "" for an entry in the index of unresolved tasks. */
  readonly position: string;
  readonly state: SeenRecord["state"];
  /** See `node/inspect/unstarted-in-queue.ts`. */
  readonly isUnstartedInQueue?: true | undefined;
  /** While a handler runs: a number that differs for the record's next attempt. */
  readonly attempt?: number | undefined;
  readonly doubt?: DoubtStage | undefined;
}

export interface RecordsQuestion {
  readonly topic: string;
  readonly ids: readonly string[];
  /** This many of the first ids are also looked for among the unresolved tasks. Each hit costs a read from Kafka. */
  readonly unresolved: number;
}

/** One node's records, or why it has given none. */
type Replies = PeerReplies<LiveRecord[] | string>;

export const SHARE_PATH = "/tasks/status/share";
const REQUEST_TIMEOUT_MS = 2_000;
const UNRESOLVED_MS = 500;

export function askForRecords(node: RecordsNode, members: readonly MemberInfo[], question: RecordsQuestion): Replies {
  const { unresolved, ...asked } = question;
  const path = `${SHARE_PATH}?unresolved=${unresolved}`;
  const body = JSON.stringify(asked);
  return new PeerReplies(asked.ids.length === 0 ? [] : members, async (member, signal) => {
    if (member === node.parts.self) return findOwnRecords(node, question);
    const options = { ...peerRequestOptions(node.options, signal), body };
    const reply = await getFromMember(member, path, REQUEST_TIMEOUT_MS, options);
    if (reply.error === "") return (reply.body as { records?: LiveRecord[] }).records ?? [];
    return `node ${member.nodeId} may have the task, and gave no answer: ${reply.error}`;
  });
}

/** Returns the records so far by id, and adds to `troubles`. */
export function joinRecords({ arrived }: Replies, troubles?: Set<string>): Map<string, LiveRecord[]> {
  for (const reply of arrived) if (typeof reply === "string") troubles?.add(reply);
  return Map.groupBy(arrived.filter((reply) => typeof reply !== "string").flat(), ({ id }) => id);
}

export async function findOwnRecords(node: RecordsNode, question: RecordsQuestion): Promise<LiveRecord[]> {
  const { core, names, options, parts } = node;
  const { topic, ids, unresolved } = question;
  const topicNumber = names.topics.indexOf(topic);
  const type = options.tasks.find((each) => each.topic === topic);
  if (type === undefined) return [];
  const forms = ids.flatMap((id) => candidateTaskIds(id).map((stored) => ({ id, stored })));
  const askedAs = Map.groupBy(forms, ({ stored }) => stored);
  const attempts = new PositionMap<Attempt>();
  for (const each of parts.runner.attempts.inTopic(topicNumber)) attempts.set(each.partitionId, each.offset, each);
  const found = core.tasksById(topicNumber, new Set(askedAs.keys())).flatMap((task): LiveRecord[] => {
    const { partitionId, offset, isUnstartedInQueue, doubt } = task;
    if (isBareDecision(parts.consumption.record(partitionId, offset))) return [];
    const position = formatTaskPosition(topic, partitionId, offset);
    const state = stateInMemory(task, type);
    const { activity, deadlineMs: attempt } = (state === "running" && attempts.get(partitionId, offset)) || {};
    const record = { position, state, progress: activity?.progress ?? null, isUnstartedInQueue, attempt, doubt };
    return askedAs.get(task.id)!.map(({ id }) => ({ id, ...record }));
  });
  return [...found, ...(await findUnresolved(node, topic, ids.slice(0, unresolved)))];
}

function stateInMemory({ list, wasTried }: TaskInMemory, { check, onUnknown }: TaskType): LiveRecord["state"] {
  if (list === null) return "ending";
  if (list === "running" || list === "delayed") return list;
  const mayRunAgain = list !== "in-doubt" || check !== null || onUnknown === "execute";
  return wasTried && mayRunAgain ? "retrying" : "waiting";
}

/** One node has the topic's index. The tasks that it has no time to read count as ending, and are read next time. */
async function findUnresolved({ parts }: RecordsNode, topic: string, ids: readonly string[]): Promise<LiveRecord[]> {
  const index = parts.unresolvedTasks.indexes.get(topic);
  if (index === undefined) return [];
  const endsAt = performance.now() + UNRESOLVED_MS;
  const found: LiveRecord[] = [];
  for (const id of ids) {
    const add = (state: LiveRecord["state"]): void => void found.push({ id, position: "", state, progress: null });
    if (performance.now() > endsAt) add("ending");
    else for (const entry of await index.find(id)) if (entry.reason !== "conflict") add(stateOfEntry(entry));
  }
  return found;
}

/** A record can be seen both in Kafka and in its owner's memory. It is cancelled if either of them shows that. */
export function withQueuedCancels<Seen extends SeenRecord>(records: readonly Seen[], unstarted: Set<string>): Seen[] {
  for (const { position, state } of records) if (state === "cancelled") unstarted.add(position);
  return records.map((record) => (unstarted.has(record.position) ? { ...record, state: "cancelled" } : record));
}
