/**
 * Task ids that come from a file through `xargs` or `$(cat …)`. If Windows has written that file, each id ends in "\r",
 * and the first may begin with a byte order mark.
 *
 * A task's id can really have these characters, for example if a shell's loop has sent it from the same file. An action
 * on "a\r" must not take the task "a" then. So an id stays as it was given if the cell may know it in that form.
 */
import type { ActionRequest } from "../../admin/api/actions.ts";
import { type PolledStatus, STATUS_REQUEST_LIMITS } from "../../admin/api/polled-status.ts";
import { VouchError } from "../../util/errors.ts";
import type { CellClient } from "./cell-client.ts";

/** Even this many long ids fit into one request. */
const IDS_PER_REQUEST = STATUS_REQUEST_LIMITS.countMax / 5;

export function withoutFileMarks(id: string): string {
  return id.replace(/^\ufeff|\r$/g, "");
}

/** Returns the request with the ids that are meant. Asks the node at `url` only if an id has such a mark. */
export async function withMeantIds(request: ActionRequest, cell: CellClient, url: string): Promise<ActionRequest> {
  const resolve = (ids: readonly string[]): Promise<string[]> => findMeantIds(ids, request.topic, cell, url);
  if (request.action === "abort") return { ...request, id: (await resolve([request.id]))[0]! };
  return "ids" in request && request.ids !== undefined ? { ...request, ids: await resolve(request.ids) } : request;
}

/** Leaves out the file's empty lines. */
async function findMeantIds(ids: readonly string[], topic: string, cell: CellClient, url: string): Promise<string[]> {
  const marked = ids.filter((id) => withoutFileMarks(id) !== id);
  const known = new Set<string>();
  for (let from = 0; from < marked.length; from += IDS_PER_REQUEST) {
    const body = { topic, ids: marked.slice(from, from + IDS_PER_REQUEST) };
    const { statuses } = await cell.getList<{ statuses: PolledStatus[] }>(url, "/tasks/status", "statuses", body);
    for (const [index, { state, troubles = [] }] of statuses.entries())
      if (state !== "unknown" || troubles.length > 0) known.add(body.ids[index]!);
  }
  const meant = new Set(ids.map((id) => (known.has(id) ? id : withoutFileMarks(id))));
  meant.delete("");
  if (meant.size === 0) throw new VouchError("usage", "expected task ids, got only empty lines");
  return [...meant];
}
