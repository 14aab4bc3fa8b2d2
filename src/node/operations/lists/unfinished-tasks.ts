/**
 * Builds one page of a list of unfinished tasks, by merging the shares of all nodes (see `node-share.ts`). The result
 * is complete only up to the lowest point at which a node stopped. If that does not fill the page, and the budget
 * allows it, all nodes are asked again from there.
 */
import type { MemberInfo } from "../../../backends/coordinator/coordinator.ts";
import { LATER_FROM, partitionOf, toPartitionId } from "../../../core/protocol/identity.ts";
import { getFromMember } from "../../../admin/requests/node-request.ts";
import { rangesText } from "../../../admin/text/layout.ts";
import { listQuery, type ListRequest } from "../../../admin/api/task-list.ts";
import { describeError } from "../../../util/errors.ts";
import { answerWithin } from "../../../util/waiting.ts";
import { WAITING_PARTITION } from "../../../tasks/records/later.ts";
import type { PlacedPage } from "./listed-keys.ts";
import { NodeShare, type Share, type ShareSources } from "./node-share.ts";
import { compare, cursorText, PAGE_BYTES, PAGE_MS } from "./paging.ts";
import { peerRequestOptions, type NodeWith } from "../node-handle.ts";
import type { CellMonitor } from "../overview/cell-monitor.ts";

export const SHARE_PATH = "/list/share";
const REQUEST_TIMEOUT_MS = 4_000;

export interface ListSources extends ShareSources {
  readonly monitor: Pick<CellMonitor, "members">;
}

export async function unfinishedTasks(
  sources: ListSources,
  question: ListRequest,
  signal: AbortSignal,
): Promise<PlacedPage> {
  const members = sources.monitor.members();
  const { limit, state } = question;
  const endsAt = performance.now() + PAGE_MS;
  const rows: Share["rows"][number][] = [];
  const troubles = new Set<string>();
  let { from } = question;
  let bytesRead = 0;
  for (;;) {
    const rest = { ...question, from, limit: limit - rows.length };
    const responses = await Promise.all(members.map((member) => fetchShare(sources, member, rest, signal)));
    const shares = responses.filter((answer) => typeof answer !== "string");
    const failures = responses.filter((answer) => typeof answer === "string");
    for (const trouble of failures.length > 0 ? failures : unownedWarnings(sources, question, shares))
      troubles.add(trouble);
    const [stop] = shares.flatMap((share) => share.stop ?? []).sort((a, b) => compare(a.cursor, b.cursor));
    const all = shares.flatMap((share) => share.rows).sort((a, b) => compare(a.cursor, b.cursor));
    rows.push(...all.filter(({ cursor }) => stop === undefined || compare(cursor, stop.cursor) <= 0));
    for (const share of shares) bytesRead += share.bytesRead;
    const end = rows.length > limit ? rows[limit - 1] : stop;
    if (end === undefined || rows.length >= limit || bytesRead >= PAGE_BYTES || performance.now() >= endsAt) {
      return {
        rows: rows.slice(0, limit).map(({ task, cursor: [, partitionId = 0, offset = 0] }) => {
          return { task, position: { topic: task.topic, partition: partitionOf(partitionId), offset } };
        }),
        next: end === undefined ? null : cursorText(end.cursor),
        searched: end?.searched ?? `all ${state} tasks${troubles.size > 0 ? " that could be read" : ""}`,
        troubles: [...troubles],
      };
    }
    from = cursorText(end.cursor);
  }
}

/** Returns the member's share, or a sentence about why it is missing. */
async function fetchShare(
  sources: ShareSources,
  member: MemberInfo,
  question: ListRequest,
  signal: AbortSignal,
): Promise<Share | string> {
  const { options, parts } = sources.node;
  const missing = (why: string): string => `the tasks of node ${member.nodeId} are missing: ${why}`;
  if (member === parts.self)
    return answerWithin(new NodeShare(sources, question).read(), REQUEST_TIMEOUT_MS).catch((error: unknown) =>
      missing(describeError(error)),
    );
  const path = `${SHARE_PATH}?${listQuery(question)}`;
  const { body, error } = await getFromMember(member, path, REQUEST_TIMEOUT_MS, peerRequestOptions(options, signal));
  if (error !== "") return missing(error);
  const share = body as Share & { readonly bootId: string };
  return share.bootId === member.bootId ? share : missing("another process answers at its address");
}

/** Warns of the partitions that no node's share covers, as during a rebalance. */
function unownedWarnings(
  { node }: { readonly node: NodeWith<"core" | "names"> },
  { topic: asked, state }: ListRequest,
  shares: readonly Share[],
): string[] {
  const owned = new Set(shares.flatMap((share) => share.owned));
  return node.names.topics.flatMap((topic, index) => {
    const length = Math.max(node.core.partitionCounts[index] ?? 0, topic === asked ? 1 : 0);
    if (length === 0 || (asked !== "" && topic !== asked)) return [];
    const lacks = (partition: number): boolean => !owned.has(toPartitionId(index, partition));
    if ((state === "delayed" || state === "retrying") && lacks(LATER_FROM + WAITING_PARTITION))
      return `tasks of ${topic} may be missing: no node has read all its delayed tasks yet`;
    const partitions = Array.from({ length }, (_, partition) => partition).filter(lacks);
    if (partitions.length === 0) return [];
    return `tasks of ${topic} may be missing: no node reads partition ${rangesText(partitions)} just now`;
  });
}
