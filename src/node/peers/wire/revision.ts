/**
 * Lets nodes of different protocol revisions work in one cell, as during a rolling upgrade. It strips from an outgoing
 * message what an older receiver cannot read, and finds out whether all nodes support a feature. `PROTOCOL_REVISION`
 * lists what each revision has added.
 */
import { ACTIONS } from "../../../core/protocol/decisions.ts";
import {
  type AnswerItem,
  type DoubtPage,
  EarlierDeadLetterKind,
  LastRunEnd,
  type PeerMessage,
} from "../../../core/protocol/messages.ts";
import type { Usage } from "../../../core/protocol/shares.ts";
import { VouchError } from "../../../util/errors.ts";
import { PROTOCOL_REVISION } from "./limits.ts";

// The first revision that has each feature.
const DECISIONS_FROM = 2;
const LIMITS_FROM = 3;
const DEAD_LETTER_EPOCHS_FROM = 4;
const UNKNOWN_RUNS_FROM = 5;
const PRE_RESERVATION_FROM = 5;
const CHANGED_USAGES_FROM = 5;
const BURSTS_FROM = 6;
const CANCEL_MARKERS_FROM = 6;
const ORIGINAL_RECORDS_FROM = 7;
const REGROUP_FROM = 7;
export const OPERATOR_LIMITS_FROM = 8;
const ABORTS_FROM = 8;
const FOLLOW_UPS_BY_TASK_FROM = 11;
const RETRY_AFTERS_FROM = 9;
const CHECKED_CANCELS_FROM = 10;
const ROW_KINDS_FROM = 11;
const JOURNAL_READ_FROM = 14;
/** An older node would write the row of a decision without its reason. */
export const REASONS_FROM = 12;
/** An older node removes a marker's position even if its task still waits in `<topic>.later`. */
export const FORCED_CANCELS_FROM = 11;
/** Markers that cover delayed tasks and reruns. An older node would start those. */
export const WIDE_MARKERS_FROM = 12;
/** An older node would give a replay another reference, so its check would miss the first effect. */
export const REPLAYS_FROM = 13;
/** An older node would write the row of a late cancel like that of any cancel that came too late. */
export const LATE_CANCELS_FROM = 14;

type Members = readonly { readonly nodeId: string; readonly protocolRevision?: number }[];

/**
 * Lists the ids of the nodes below `revision`; "" if there are none. By default, these are the nodes that neither track
 * unresolved tasks nor support an operator's decisions.
 */
export function olderNodesText(members: Members, revision: number = DECISIONS_FROM): string {
  const older = members.filter(({ protocolRevision = 0 }) => protocolRevision < revision);
  return older.map(({ nodeId }) => nodeId).join(", ");
}

/** Returns why the cell cannot take an operator's decisions now, or null. `members`: all that are registered. */
export function whyDecisionsUnsupported(members: Members): string | null {
  const names = olderNodesText(members);
  return names === ""
    ? null
    : `rerun, close and cancel need this version of Vouch on all nodes; upgrade ${names} first`;
}

/** Like `whyDecisionsUnsupported`, by default for the actions of revision 6, which release 0.2.0 lacks. */
export function whyNewActionUnsupported(
  what: string,
  members: Members,
  revision: number = CANCEL_MARKERS_FROM,
): string | null {
  const names = olderNodesText(members, revision);
  return names === "" ? null : `${what} needs this version of Vouch on all nodes; upgrade ${names} first`;
}

/** @throws VouchError if a node is below `revision`. `what` names the feature for the operator. */
export function requireRevision(members: Members, revision: number, what: string): void {
  const names = olderNodesText(members, revision);
  if (names !== "")
    throw new VouchError("refused", `${what} needs this version of Vouch on all nodes; upgrade ${names} first`);
}

export function whyAbortUnsupported(members: Members): string | null {
  const names = olderNodesText(members, ABORTS_FROM);
  return names === "" ? null : `abort needs Vouch 0.5.0 or later on all nodes; upgrade ${names} first`;
}

/**
 * True if commits may pre-reserve offsets beyond the end of the log. After the loss of all nodes, an older leader would
 * wait for records at these offsets, which may never come (R15e).
 */
export function allSupportPreReservation(members: Members): boolean {
  return members.every(({ protocolRevision = 0 }) => protocolRevision >= PRE_RESERVATION_FROM);
}

export function allSupportFollowUpsByTask(members: Members): boolean {
  return members.every(({ protocolRevision = 0 }) => protocolRevision >= FOLLOW_UPS_BY_TASK_FROM);
}

export function allSupportRegroup(members: Members): boolean {
  return members.every(({ protocolRevision = 0 }) => protocolRevision >= REGROUP_FROM);
}

export function allSupportRowKinds(members: Members): boolean {
  return members.every(({ protocolRevision = 0 }) => protocolRevision >= ROW_KINDS_FROM);
}

/** Returns the message as a node of this revision can read it. To a node of revision 0, a delayed task is dead. */
export function forRevision(message: PeerMessage, revision: number): PeerMessage {
  if (revision >= PROTOCOL_REVISION) return message;
  if (message.kind === "report") {
    const doubts = message.doubts.map((page) => doubtsFor(page, revision));
    const finished =
      revision === 0 ? message.finished.map((each) => ({ ...each, delayed: undefined })) : message.finished;
    const limitNumber = revision < OPERATOR_LIMITS_FROM ? undefined : message.limitNumber;
    const retryAfters = revision < RETRY_AFTERS_FROM ? undefined : message.retryAfters;
    const hasReadJournal = revision < JOURNAL_READ_FROM ? undefined : message.hasReadJournal;
    const usages = usagesFor(message.usages, revision);
    return { ...message, doubts, finished, limitNumber, retryAfters, hasReadJournal, usages };
  }
  if (message.kind === "verdicts" && revision < RETRY_AFTERS_FROM)
    return { ...message, batches: message.batches.map((batch) => ({ ...batch, retryAfterMs: undefined })) };
  if (message.kind === "partitions" && revision < PRE_RESERVATION_FROM)
    return { ...message, partitions: message.partitions.map((info) => ({ ...info, grantedEnd: undefined })) };
  if (message.kind === "answer") return { ...message, items: message.items.map((item) => answerFor(item, revision)) };
  return message;
}

/**
 * Adds the unchanged usages to a report for an older leader. Such a leader treats a node as silent in each topic that
 * its report leaves out, and gives its slots away (R27). `sent` keeps the last usage of each topic on one link.
 */
export function withAllUsages(message: PeerMessage, revision: number, sent: Map<number, Usage>): PeerMessage {
  if (revision >= CHANGED_USAGES_FROM || message.kind !== "report") return message;
  for (const usage of message.usages ?? []) sent.set(usage.topic, usage);
  return sent.size === 0 ? message : { ...message, usages: [...sent.values()] };
}

function usagesFor(usages: readonly Usage[] | undefined, revision: number): readonly Usage[] | undefined {
  // Such a leader sends no shares, so topics with limits for the cell wait for another one.
  if (revision < LIMITS_FROM) return undefined;
  return usages?.map((usage) => ({
    ...usage,
    burst: revision < BURSTS_FROM ? undefined : usage.burst,
    limitNumber: revision < OPERATOR_LIMITS_FROM ? undefined : usage.limitNumber,
  }));
}

/** An older node can join, and become the leader, after an abort was accepted. */
function answerFor(item: AnswerItem, revision: number): AnswerItem {
  if (item.status === "aborted" && revision < ABORTS_FROM) return { ...item, status: "unknown" };
  return item.status === "delayed" && revision === 0 ? { ...item, status: "dead" } : item;
}

function doubtsFor(newest: DoubtPage, revision: number): DoubtPage {
  let page = newest;
  if (revision < CHECKED_CANCELS_FROM && page.requeued !== undefined) {
    const actions = page.requeued.actions.map((each) => (each < ACTIONS.length ? each : ACTIONS.indexOf("cancel")));
    page = { ...page, requeued: { ...page.requeued, actions } };
  }
  if (revision < ABORTS_FROM && page.openRuns.includes(LastRunEnd.aborted))
    page = { ...page, openRuns: page.openRuns.map((end) => (end === LastRunEnd.aborted ? LastRunEnd.unknown : end)) };
  if (revision < ORIGINAL_RECORDS_FROM && page.firstRecords !== undefined) page = { ...page, firstRecords: undefined };
  if (revision < CANCEL_MARKERS_FROM && page.requeued?.actions.includes(ACTIONS.indexOf("reschedule")) === true)
    page = withoutDecisions(page);
  if (revision < UNKNOWN_RUNS_FROM) page = { ...page, unknownRuns: undefined };
  if (revision < DEAD_LETTER_EPOCHS_FROM)
    page = { ...page, earlier: page.earlier.map((each) => Math.min(each, EarlierDeadLetterKind.unclear)) };
  if (revision < DECISIONS_FROM) page = withoutDecisions(page);
  return revision === 0 ? { ...page, checkedTo: undefined } : page;
}

/**
 * Removes the fields about requeued records and decisions. A page with a decision also gets the generation -1, which
 * makes the leader refuse it. So the decision waits for a leader that supports it.
 */
function withoutDecisions({ requeued, ...page }: DoubtPage): DoubtPage {
  return (requeued?.actions.length ?? 0) > 0 ? { ...page, generation: -1 } : page;
}
