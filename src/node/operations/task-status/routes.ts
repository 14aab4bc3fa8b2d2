/** The route that `client.status` polls, and the one by which its node asks the others. */
import { type PolledStatus, STATUS_REQUEST_LIMITS } from "../../../admin/api/polled-status.ts";
import { BODY_BYTES_MAX, readResultsRequest } from "../http/action-request.ts";
import { readBody } from "../http/body.ts";
import { HttpError, json, numberParameter, requireTopic, type Route } from "../http/route.ts";
import { addError, type LastErrors } from "./last-errors.ts";
import { findOwnRecords, type RecordsNode, SHARE_PATH } from "../actions/lookup/live-records.ts";
import type { StatusRounds } from "../actions/lookup/rounds.ts";
import type { FoundState } from "./task-states.ts";

interface RouteContext {
  readonly node: RecordsNode;
  readonly statuses: StatusRounds<FoundState>;
  readonly lastErrors: LastErrors;
}

export const taskStatusRoute: Route<RouteContext> = {
  path: "/tasks/status",
  usage: "/tasks/status",
  access: "act",
  forClients: true,
  forReaders: true,
  // `StatusRounds` has its own limit. Polls must not use up the one that a client's cancels need.
  unlimited: true,
  async respond({ request, seesPayloads }, { node, statuses, lastErrors }) {
    const { countMax, bytesMax } = STATUS_REQUEST_LIMITS;
    statuses.requireRoom();
    const body = await readBody(request, bytesMax);
    statuses.requireRoom(); // other requests may have come meanwhile
    const { topic, ids, withError } = readResultsRequest(body);
    if (ids.length > countMax) throw new HttpError(400, `ids: expected at most ${countMax}, got ${ids.length}`);
    requireTopic(topic, node.names.topics);
    const found = await statuses.ask(topic, ids, body.length);
    const shown = ids.map((id) => toStatus(found.get(id)!, seesPayloads));
    if (!withError) return json({ statuses: shown });
    const states = shown.map(({ state }) => state);
    const errors = await lastErrors.find(topic, ids, states);
    return json({ statuses: shown.map((status, at) => addError(status, errors[at])) });
  },
};

/** Only other nodes call this. Without an admin token, they may only read. */
export const statusShareRoute: Route<RouteContext> = {
  path: SHARE_PATH,
  access: "read",
  isPost: true,
  unlimited: true,
  async respond({ request, query, seesPayloads }, { node }) {
    const { topic, ids } = readResultsRequest(await readBody(request, BODY_BYTES_MAX));
    const unresolved = numberParameter(query, "unresolved", [0, ids.length]) ?? 0;
    const records = await findOwnRecords(node, { topic, ids, unresolved });
    return json({ records: seesPayloads ? records : records.map((record) => ({ ...record, progress: null })) });
  },
};

function toStatus({ state, record, troubles }: FoundState, seesPayloads: boolean): PolledStatus {
  const progress = record?.progress ? { ...record.progress, ...(!seesPayloads && { text: "" }) } : null;
  return { state, progress, ...(troubles.length > 0 && { troubles }) };
}
