/** Lets a node ask all nodes of its cell about tasks. For itself, it needs no HTTP request. */
import type { MemberInfo } from "../../coordinator/coordinator.ts";
import { getFromMember, memberUrl } from "../../http-api/node-request.ts";
import type { TaskQuestion, TaskReport } from "../../http-api/task-answer.ts";
import { collectTask } from "../../reports/task-state/collect-task.ts";
import type { Decisions } from "../actions/decisions.ts";
import { peerRequestOptions, type NodeWith } from "../node-handle.ts";
import { mayHaveOtherState, withStoredRecords } from "./stored-state.ts";

export type AskingNode = NodeWith<"options" | "task", "coordination" | "self">;

interface LookUpSources {
  readonly node: AskingNode;
  readonly decisions: Pick<Decisions, "findStored">;
}

/** Longer than a node waits for its journal, so that a slow journal does not make the node look silent. */
const REQUEST_TIMEOUT_MS = 3_000;

export function askCell(
  node: AskingNode,
  members: readonly MemberInfo[],
  question: TaskQuestion,
  signal: AbortSignal,
): Promise<TaskReport> {
  return collectTask(question, {
    members,
    leader: node.parts.coordination.lastView.leader,
    ask: async (member, path) =>
      member === node.parts.self
        ? { nodeId: member.nodeId, url: memberUrl(member), error: "", body: await node.task(question) }
        : getFromMember(member, path, REQUEST_TIMEOUT_MS, peerRequestOptions(node.options, signal)),
  });
}

/** Looks up many tasks for one response. A node that has failed to respond once is not waited for again. */
export class TaskLookUp {
  readonly #node: AskingNode;
  readonly #decisions: LookUpSources["decisions"];
  readonly #members: readonly MemberInfo[];
  readonly #signal: AbortSignal;
  /** Why a node is left out, by its id. */
  readonly #silent = new Map<string, string>();

  constructor({ node, decisions }: LookUpSources, members: readonly MemberInfo[], signal: AbortSignal) {
    this.#node = node;
    this.#decisions = decisions;
    this.#members = members;
    this.#signal = signal;
  }

  get troubles(): string[] {
    return [...this.#silent].map(
      ([nodeId, error]) => `a state may be out of date: node ${nodeId} gave no answer: ${error}`,
    );
  }

  async report(question: TaskQuestion): Promise<TaskReport> {
    const { self } = this.#node.parts;
    const members = this.#members.filter(({ nodeId }) => !this.#silent.has(nodeId));
    // Most tasks have succeeded. That is final, and every node has the row, so the others need not be asked.
    const own = await askCell(this.#node, [self], question, this.#signal);
    const isEnough = members.length === 1 || own.records[0]?.end?.end === "executed";
    const report = isEnough ? own : this.note(await askCell(this.#node, members, question, this.#signal));
    if (!mayHaveOtherState(report) || !report.records.some(({ state }) => state === "later")) return report;
    const { later } = await this.#decisions.findStored(question.topic, { inBacklog: [], inLater: [question.id] });
    return withStoredRecords(report, later ?? []);
  }

  /** Takes note of the nodes that have not contributed to a report. */
  note(report: TaskReport): TaskReport {
    for (const { nodeId, answer, error } of report.nodes) if (answer === null) this.#silent.set(nodeId, error);
    return report;
  }
}
