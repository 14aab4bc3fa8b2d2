/**
 * The route `GET /task/story`. It asks all nodes about one task, and adds the task's timeline, its runs, its original
 * records, its unresolved records (dead, parked or delayed), its wait, its progress and log, and what became of its
 * follow-ups.
 */
import type { TaskQuestion, TaskReport } from "../../http-api/task-answer.ts";
import { positionText } from "../../http-api/task-end.ts";
import type { TaskStory } from "../../http-api/task-story.ts";
import { collectDetails, buildTimeline } from "../../reports/task-state/timeline.ts";
import { firstWaits } from "../../reports/task-state/first-waits.ts";
import { type FollowUpFacts, followUpStates, foreignFollowUp } from "../../reports/task-state/follow-up-states.ts";
import { deriveIdState } from "../../reports/task-state/id-state.ts";
import { statusOfRecord, unreadStatus } from "../../reports/task-state/task-status.ts";
import type { RelatedTask } from "../../http-api/task-runs.ts";
import type { FailedTasks } from "../failed/failed-tasks.ts";
import { json, type Route } from "../http/route.ts";
import { storedRecordText } from "../../text/task-text.ts";
import type { Decisions } from "../actions/decisions.ts";
import { listRecords, type StoredRecord } from "../actions/stored-records.ts";
import type { CellMonitor } from "../overview/cell-monitor.ts";
import type { NodeWith } from "../node-handle.ts";
import { type ActivityNode, collectActivity } from "./activity.ts";
import { askCellPromptly, type AskingNode, TaskLookUp } from "./cell-task.ts";
import { parseTaskQuestion } from "./routes.ts";
import { readSentRecords, type WantedRecord } from "./sent-records.ts";
import { mayHaveOtherState, withStoredRecords } from "./stored-state.ts";
import { parsePosition } from "../../records/redrive.ts";

interface RouteContext {
  readonly node: AskingNode & ActivityNode & NodeWith<"names", "waitingTopics">;
  readonly monitor: Pick<CellMonitor, "members">;
  readonly failed: Pick<FailedTasks, "open" | "indexOf" | "handles">;
  readonly decisions: Pick<Decisions, "findStored">;
}

const STILL_READS = "this node still reads the dead, parked and delayed tasks: ask again";
const MAY_WAIT = "a part of the backlog was not searched, and the task may wait there: ask again";
/** The parent's note does not say how a follow-up was sent, and a node may have no access to the outbox. */
const NOT_IN_CELL = "it is still in an outbox, or was removed from it, or the cell no longer remembers its id";
const NOT_SEARCHED = "a part of the backlog was not searched: if the id was sent again, that record may still run";

export const taskStoryRoute: Route<RouteContext> = {
  path: "/task/story",
  usage: "/task/story?id=…",
  access: "read",
  forClients: true,
  async respond({ query, signal, seesPayloads }, context) {
    const { node, monitor, failed, decisions } = context;
    const question = parseTaskQuestion(query);
    const find = ({ id, topic }: TaskQuestion): ReturnType<typeof failed.open> =>
      failed.open({ id, withRecord: seesPayloads, ...(topic === "" ? {} : { topic }) });
    const [report, byId] = await Promise.all([
      askCellPromptly(node, monitor.members(), question, signal),
      find(question),
    ]);
    const details = collectDetails(report);
    const lookUp = new TaskLookUp(context, monitor.members(), signal);
    lookUp.note(report);
    const root = { topic: report.records[0]?.topic ?? "", id: report.records[0]?.taskId ?? "", ...details };
    const followUps = followUpStates(root, (task) => lookUpFollowUp(task, lookUp, context));
    // The request can give the position of a record, but unresolved tasks are found by id. Then look again with the id.
    // `asked` marks the record that the request has named.
    const { taskId: id = null, topic = "" } = report.records.find(({ asked }) => asked) ?? {};
    const isPosition = byId.tasks.length === 0 && id !== null && id !== "" && id !== question.id;
    const { tasks: open, complete, troubles } = isPosition ? await find({ id, topic }) : byId;
    const { tasks, consumer, self } = node.options;
    const { topics } = node.names;
    // Search Kafka if no node knows the task, or if one record of its id has ended and another may still run.
    const hasEnd = mayHaveOtherState(report);
    const isSearched = (name: string): boolean =>
      hasEnd ? name === root.topic : report.state === "unknown" && (question.topic || name) === name;
    const searched = topics.filter(isSearched);
    const wanted = { inBacklog: [question.id], inLater: hasEnd ? [question.id] : [] };
    const stored = await Promise.all(searched.map((name) => decisions.findStored(name, wanted)));
    const known = new Set(report.records.map(positionText));
    const unread = stored.flatMap(({ backlog }) => backlog ?? []).filter(({ position }) => !known.has(position));
    const { sent, troubles: unreadable } = await readSentRecords([...unread.map(toWantedRecord), ...report.records], {
      logOf: (name) => failed.indexOf(name).open(name),
      group: consumer.groupId,
      topics,
      tasks,
      withRecord: seesPayloads,
    });
    const notes = [...(complete || troubles.length > 0 ? troubles : [STILL_READS]), ...unreadable];
    // A topic without a handler can be deleted, and then its search always fails.
    const lacksPart = stored.some(
      ({ backlog, later }, i) => !(backlog && later) && (report.state === "cancelled" || failed.handles(searched[i]!)),
    );
    if (lacksPart) notes.push(hasEnd ? NOT_SEARCHED : MAY_WAIT);
    const running = seesPayloads ? await collectActivity(node, monitor.members(), report, signal) : null;
    const nowMs = self.wallMs();
    const story: TaskStory = {
      ...(hasEnd
        ? withStoredRecords(report, stored.flatMap(listRecords))
        : withBacklog(report, unread, node.parts.waitingTopics)),
      ...details,
      sent,
      timeline: buildTimeline(report, open, nowMs),
      open,
      ...(running && { activity: running.activity }),
      troubles: [...notes, ...(running?.troubles ?? [])],
      followUpStates: await followUps,
    };
    const ends = report.nodes.flatMap(({ answer }) => answer?.journal.ends ?? []);
    return json({ ...story, waits: firstWaits(story, ends, nowMs) } satisfies TaskStory);
  },
};

async function lookUpFollowUp(
  task: RelatedTask,
  lookUp: TaskLookUp,
  { node, decisions }: RouteContext,
): Promise<FollowUpFacts> {
  if (!node.names.topics.includes(task.topic)) return foreignFollowUp(task.topic);
  let report = await lookUp.report(task);
  if (report.records.length === 0) {
    const { backlog } = await decisions.findStored(task.topic, { inBacklog: [task.id], inLater: [] });
    // A node may have read the record meanwhile.
    report = await lookUp.report(task);
    if (report.records.length === 0) {
      const { state, record } = deriveIdState([], backlog ?? []);
      if (record !== null) return { status: unreadStatus(state === "cancelled" ? record.markedBy! : null) };
      const text = backlog === null ? MAY_WAIT : NOT_IN_CELL;
      return { status: { state: "unknown", text: `unknown: ${text}` } };
    }
  }
  return { ...collectDetails(report), status: statusOfRecord(report.records[0]!) };
}

function toWantedRecord({ position, state }: StoredRecord): WantedRecord {
  const [topic = ""] = position.split(":");
  const [partition, offset] = parsePosition(position, topic)!;
  return { topic, partition, offset, taskId: null, isUnread: state !== "cancelled" };
}

/** Completes the report about a task that no node knows with the records that no node has read yet. */
function withBacklog(
  report: TaskReport,
  unread: readonly StoredRecord[],
  waitingTopics: ReadonlyMap<string, string>,
): TaskReport {
  const { state, record } = deriveIdState([], unread);
  if (record === null) return report;
  if (state === "cancelled") return { ...report, state, text: storedRecordText(record) };
  const why = waitingTopics.get(toWantedRecord(record).topic);
  return { ...report, text: `waiting: no node has read its record at ${record.position} yet${why ? `; ${why}` : ""}` };
}
