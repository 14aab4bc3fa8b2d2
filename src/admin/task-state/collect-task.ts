/** Sends `GET /task` to all nodes, and merges their responses. */
import type { NodeSet, NodeReply } from "../requests/node-request.ts";
import type { NodeTaskAnswer, TaskMemberAnswer, TaskQuestion, TaskReport } from "../api/task-answer.ts";
import { mergeTask } from "./task-merge.ts";

interface Nodes<Member> extends NodeSet<Member> {
  /** Called as soon as a node has given a usable response. */
  readonly onResponse?: (url: string) => void;
}

export async function collectTask<Member>(question: TaskQuestion, nodes: Nodes<Member>): Promise<TaskReport> {
  const path = taskPath(question);
  const answers = nodes.members.map(async (member) => {
    const reply = parseTaskReply(await nodes.ask(member, path));
    if (reply.answer !== null) nodes.onResponse?.(reply.url);
    return reply;
  });
  return mergeTask(question, await Promise.all(answers), nodes.leader);
}

export function taskPath(question: TaskQuestion): string {
  return `/task?${new URLSearchParams({ ...question }).toString()}`;
}

/** Checks the shape of a response, because a node of another version may send something else. */
export function parseTaskReply({ nodeId, url, body, error }: NodeReply): TaskMemberAnswer {
  const answer = body as NodeTaskAnswer | null;
  if (answer === null) return { nodeId, url, error, answer: null };
  if (!Array.isArray(answer.records) || !("journal" in answer))
    return { nodeId, url, error: "answered something else than a task: is it of another version?", answer: null };
  if (nodeId !== "" && nodeId !== answer.nodeId)
    return { nodeId, url, error: `${answer.nodeId} answers at its address`, answer: null };
  return { nodeId: answer.nodeId, url, error: "", answer };
}
