/** Sends an action to a node (`POST /actions`), and yields the progress that the node streams back as JSON lines. */
import {
  type ActionOutcome,
  type ActionProgress,
  type ActionRequest,
  CANCEL_WAIT_MS_MAX,
} from "../../../admin/api/actions.ts";
import { sumByRun } from "../../../admin/api/executed-by.ts";
import { isConnectionRefused, replyToError } from "../../../admin/requests/node-request.ts";
import { BODY_BYTES_MAX, IDS_MAX } from "../../../node/operations/http/action-request.ts";
import { VouchError } from "../../../util/errors.ts";
import type { CellClient } from "../cell-client.ts";
import { isAsAsked, outcomesText } from "./outcome-text.ts";

/** A node writes a line at least this often. */
const LINE_EVERY_MS = 2_000;
/**
 * How long a node may be silent, in multiples of `--timeout-ms`. Disconnecting stops the action, so a busy node gets
 * more time than for a query.
 */
const SILENCE_TIMEOUT_FACTOR = 4;
const TASKS_MAX = 100;
/** The bytes of a request's body that are kept free for the fields other than the ids. */
const OTHER_BYTES = 32_768;

export interface Target {
  readonly cell: CellClient;
  readonly url: string;
  readonly signal: AbortSignal;
}

/** The request ended without a final response. The node may have acted, in part or in full. */
export class ActionInterruptedError extends Error {}

/**
 * Ids that do not fit into one request go in several, one after the other. The last progress is not "running".
 * @throws VouchError if the node refuses a request; ActionInterruptedError
 */
export async function* sendAction(request: ActionRequest, target: Target): AsyncGenerator<ActionProgress> {
  const batches = "ids" in request && request.ids !== undefined ? splitIntoBatches(request.ids) : [];
  if (batches.length <= 1) return yield* sendOne({ ...request, ...(batches[0] && { ids: batches[0] }) }, target);
  let before: ActionProgress | null = null;
  for (const [index, ids] of batches.entries()) {
    const idsLeft = batches.slice(index + 1).reduce((sum, batch) => sum + batch.length, 0);
    for await (const line of sendOne({ ...request, ids } as ActionRequest, target)) {
      const sum: ActionProgress = before === null ? line : addProgress(before, line);
      if (line.state === "done") before = sum;
      const state = line.state === "done" && idsLeft > 0 ? "running" : line.state;
      yield { ...sum, total: sum.total + idsLeft, state, text: state === "failed" ? line.text : outcomesText(sum) };
      if (state === "failed") return;
    }
  }
}

function splitIntoBatches(ids: readonly string[]): string[][] {
  const batches: string[][] = [];
  let bytes = Infinity; // so that the first id opens a batch
  for (const id of new Set(ids)) {
    const size = Buffer.byteLength(JSON.stringify(id)) + 1;
    if (bytes + size > BODY_BYTES_MAX - OTHER_BYTES || batches.at(-1)!.length === IDS_MAX) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(id);
    bytes += size;
  }
  return batches;
}

/** Adds a batch's progress to that of the earlier batches. Tasks that did not end as asked are listed first. */
function addProgress(before: ActionProgress, line: ActionProgress): ActionProgress {
  const outcomes = { ...before.outcomes };
  for (const [outcome, count] of Object.entries(line.outcomes) as [ActionOutcome, number][])
    outcomes[outcome] = (outcomes[outcome] ?? 0) + count;
  const tasks = [...before.tasks, ...line.tasks]
    .toSorted((a, b) => Number(isAsAsked(line, a.outcome)) - Number(isAsAsked(line, b.outcome)))
    .slice(0, TASKS_MAX);
  const executedBy = sumByRun([before, line].flatMap((each) => each.executedBy ?? []));
  const sums = { total: before.total + line.total, sent: before.sent + line.sent, outcomes, tasks };
  return { ...line, ...sums, ...(executedBy.length > 0 && { executedBy }) };
}

async function* sendOne(request: ActionRequest, { cell, url, signal }: Target): AsyncGenerator<ActionProgress> {
  const silentMsMax = LINE_EVERY_MS + SILENCE_TIMEOUT_FACTOR * cell.timeoutMs;
  const path = request.action === "cancel" ? `/actions?waitMs=${CANCEL_WAIT_MS_MAX}` : "/actions";
  const options = { body: JSON.stringify(request), signal, silentMsMax, busyMsMax: silentMsMax - cell.timeoutMs };
  try {
    for await (const line of cell.stream(url, path, options)) {
      const progress = parseProgress(line);
      yield progress;
      if (progress.state !== "running") return;
    }
    throw new Error("its answer ended early");
  } catch (error) {
    if (error instanceof VouchError) throw error;
    const reply = replyToError(error, url, silentMsMax);
    throw isConnectionRefused(error) ? cell.toError(reply) : new ActionInterruptedError(`${url}: ${reply.error}`);
  }
}

function parseProgress(line: string): ActionProgress {
  const progress = (line.startsWith("{") ? JSON.parse(line) : {}) as Partial<ActionProgress>;
  if (typeof progress.state === "string" && Array.isArray(progress.tasks)) return progress as ActionProgress;
  throw new Error("it answered something else than progress: is it a node of Vouch?");
}
