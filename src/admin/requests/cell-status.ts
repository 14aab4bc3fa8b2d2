/**
 * Fetches `GET /status` from the nodes of a cell. A node that does not respond is part of the result, with its error.
 */
import type { LeaderInfo } from "../../backends/coordinator/coordinator.ts";
import { type NodeSet, type RequestOptions, getJson, type NodeReply } from "./node-request.ts";
import type { NodeStatus } from "../api/node-status.ts";

export interface MemberStatus extends Omit<NodeReply, "body" | "refusal"> {
  /** null if the node gave no usable response. Then `error` has the reason; otherwise it is "". */
  readonly status: NodeStatus | null;
}

export interface CellView {
  readonly leader: LeaderInfo | null;
  readonly members: readonly MemberStatus[];
}

const PATH = "/status";
const NO_STATUS = "answered something else than a status: is it of another version?";

/** Asks all nodes at once. `vouch status` calls this, and so does a node that serves `/cell` or `/overview`. */
export async function collectStatus<Member>({ leader, members, ask }: NodeSet<Member>): Promise<CellView> {
  return { leader, members: await Promise.all(members.map((member) => ask(member, PATH).then(parseStatusReply))) };
}

export async function getStatus(url: string, timeoutMs: number, options?: RequestOptions): Promise<MemberStatus> {
  return parseStatusReply(await getJson(url, PATH, timeoutMs, options));
}

export function isStatus(body: unknown): body is NodeStatus {
  return (body as Partial<NodeStatus> | null)?.core?.tasksDropped !== undefined;
}

/** For a member without a status. */
export function hasAnswered({ failure }: MemberStatus): boolean {
  return failure === "refused" || failure === "starting";
}

function parseStatusReply({ nodeId, url, body, error, failure }: NodeReply): MemberStatus {
  if (error !== "") return { nodeId, url, status: null, error, failure };
  if (!isStatus(body)) return { nodeId, url, status: null, error: NO_STATUS, failure: "refused" };
  return { nodeId: nodeId || body.nodeId, url, status: body, error: "" };
}
