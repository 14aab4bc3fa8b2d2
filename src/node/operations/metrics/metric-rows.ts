/** Maps a node's status to its node-wide Prometheus series. Their names and labels are public. */
import type { Role } from "../../../core/protocol/effects.ts";
import type { CoreCounters } from "../../../core/counters.ts";
import type { NodeStatus } from "../../../admin/api/node-status.ts";

export interface MetricRow {
  readonly name: string;
  readonly help: string;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

type Labels = MetricRow["labels"];

export type Series = Readonly<Record<string, readonly [value: number | boolean, help: string]>>;

/** Takes series by name, which all get the same labels. A boolean value becomes 1 or 0. */
export function toRows(series: Series, labels: Labels = {}): MetricRow[] {
  return Object.entries(series).map(([name, [value, help]]) => ({ name, help, value: Number(value), labels }));
}

/** The outcomes and the starts have series by topic. */
type CounterName = Exclude<keyof CoreCounters, "limitHits" | "executed" | "dropped" | "dead" | "parked" | "started">;

const BAD_ENDS = ["vouch_attempts_ended_badly_total", "Attempts that failed or ended unknown"] as const;
const FAILED_COMMITS = [
  "vouch_commits_failed_total",
  "Commits that were refused (a rebalance), or whose outcome is unknown",
] as const;

const COUNTERS: Readonly<Record<CounterName, readonly [name: string, help: string, labels?: Labels]>> = {
  later: [
    "vouch_tasks_later_total",
    "How often a task was moved to <topic>.later, to run when it is due or on an idle node",
  ],
  failedAttempts: [...BAD_ENDS, { end: "failed" }],
  unknownEnds: [...BAD_ENDS, { end: "unknown" }],
  commits: ["vouch_commits_total", "Commits sent"],
  commitsRefused: [...FAILED_COMMITS, { outcome: "refused" }],
  commitsUnknown: [...FAILED_COMMITS, { outcome: "unknown" }],
  delivered: ["vouch_delivered_total", "Records delivered"],
  discardedBatches: ["vouch_discarded_batches_total", "Batches discarded: an old ownership, or not continuous"],
  claimed: ["vouch_claimed_total", "Tasks asked for"],
  granted: ["vouch_granted_total", "Tasks granted to this node"],
  doubts: ["vouch_doubts_total", "Tasks that came into doubt"],
  verdictsLost: ["vouch_verdicts_lost_total", "Verdicts that were outstanding when the leader changed"],
  staleVerdicts: ["vouch_stale_verdicts_total", "Verdicts refused: an old epoch, ownership or revoke"],
  heldAgain: ["vouch_held_again_total", "Granted, unstarted tasks put back by a new epoch or lease"],
  checks: ["vouch_checks_total", "Checks asked"],
  ledgerEntries: ["vouch_ledger_entries_total", "Executed tasks recorded by the leader after their partition moved"],
  elections: ["vouch_elections_won_total", "Elections won by this node"],
  syncs: ["vouch_syncs_total", "State transfers received"],
  skipped: [
    "vouch_skipped_offsets_total",
    "Offsets skipped by a commit that is not this cell's, or deleted while the group had no commit",
  ],
  unexpectedSeen: ["vouch_unexpected_seen_total", "Tasks new to the leader and known to a member's filter"],
  refusedMessages: ["vouch_refused_messages_total", "Messages refused: an old epoch or another incarnation"],
};

/** These limits have a series even before they are reached, so that alerting rules can use it. */
const LIMITS = [
  "deltaLogMax",
  "doubtfulMax",
  "messagesToItself",
  "tableSlotsMax",
  "uncommittedSpanMax",
  "windowSlots",
] as const;

const ROLES: Readonly<Record<Role, true>> = {
  observer: true,
  candidate: true,
  activating: true,
  leader: true,
  learner: true,
  member: true,
  suspended: true,
  isolated: true,
  draining: true,
  stopped: true,
};

function keysOf<K extends string>(record: Readonly<Record<K, unknown>>): readonly K[] {
  return Object.keys(record) as K[];
}

export function metricRows(node: NodeStatus): MetricRow[] {
  const { core, nodeId, cell, version, records, outbox } = node;
  const rows = toRows({
    vouch_epoch: [core.epoch, "Epoch that this node accepted"],
    vouch_member: [core.member, "1 while this node is in the in-sync set"],
    vouch_lease_remaining_seconds: [core.leaseRemainingMs / 1_000, "How long this node may still start handlers"],
    vouch_recent_crashes: [
      node.crashes.length,
      "Crashes of all nodes of the cell in the last 10 minutes; the same on each node",
    ],
    vouch_in_flight: [core.inFlight, "Tasks delivered and not final"],
    vouch_oldest_question_seconds: [
      core.oldestAskMs / 1_000,
      "Age of the oldest question to the leader without a verdict",
    ],
    vouch_record_bytes: [records.bytes, "Memory of the records that wait on this node"],
    vouch_partitions_held_back: [records.heldBack, "Partitions that fetch no more until some of that memory is free"],
    vouch_partitions_unreadable: [
      node.unreadable.length,
      "Partitions that cannot be read at the moment: no leader, a missing ACL, an open transaction",
    ],
    vouch_doubtful: [core.doubtful, "Tasks in doubt"],
    vouch_checks_waiting: [core.checksWaiting, "Tasks in doubt whose check waits for a free handler slot"],
    vouch_oldest_doubt_seconds: [core.oldestDoubtMs / 1_000, "Age of the oldest doubt"],
    vouch_filter_fill: [core.filterFill, "Share of bits set in the open filter generation"],
    vouch_filter_false_positive_rate: [core.filterFalsePositiveRate, "Expected share of new tasks that look seen"],
  });
  const add = (series: Series, labels?: Labels): void => void rows.push(...toRows(series, labels));
  add({ vouch_node_info: [1, "Always 1; the labels name this node"] }, { node: nodeId, cell, version });
  for (const [topic, counts] of Object.entries(node.openLetters))
    for (const [kind, count] of Object.entries(counts))
      add({ vouch_letters_open: [count, "Dead and parked tasks that have not run since"] }, { topic, kind });
  for (const { topic, ageMs } of node.dedupWindows)
    add({ vouch_dedup_window_seconds: [ageMs / 1_000, "How far back a topic remembers task ids"] }, { topic });
  for (const topic of node.topics) {
    const isPaused = Object.hasOwn(node.pauses, topic);
    add({ vouch_topic_paused: [isPaused, "1 while an operator has paused the topic"] }, { topic });
  }
  for (const role of keysOf(ROLES)) add({ vouch_role: [core.role === role, "1 for the present role"] }, { role });
  for (const key of keysOf(COUNTERS)) {
    const [name, help, labels] = COUNTERS[key];
    add({ [name]: [core.counters[key], help] }, labels);
  }
  for (const [key, count] of Object.entries(core.doubtsSettled)) {
    const how = key.replace(/[A-Z]/g, "-$&").toLowerCase();
    add({ vouch_doubts_settled_total: [count, "Tasks in doubt, by how they were settled"] }, { how });
  }
  for (const [reason, count] of Object.entries(core.tasksDropped))
    add({ vouch_tasks_dropped_total: [count, "Tasks that were dropped, by reason"] }, { reason });
  const unhit = Object.fromEntries(LIMITS.map((limit) => [limit, 0]));
  for (const [limit, hits] of Object.entries({ ...unhit, ...core.counters.limitHits }))
    add({ vouch_limit_hits_total: [hits, "How often a limit was reached"] }, { limit });
  const edgesHelp = "Events of peer connections, discarded fetches and handler timeouts";
  for (const [event, count] of Object.entries(node.edges))
    add({ vouch_edge_events_total: [count, edgesHelp] }, { event });
  if (outbox !== undefined)
    add({
      vouch_outbox_waiting: [outbox.waiting, "Rows of the outbox that are neither sent nor refused"],
      vouch_outbox_refused: [outbox.refused, "Rows of the outbox that are refused, and stay with their error"],
      vouch_outbox_oldest_seconds: [outbox.oldestMs / 1_000, "Age of the oldest waiting row of the outbox"],
    });
  const leader = core.leaderStatus;
  if (leader !== null)
    add({
      vouch_in_sync_size: [leader.inSync.length, "Nodes in the in-sync set; reported by the leader only"],
      vouch_table_entries: [leader.tableEntries, "Entries of the grant table"],
      vouch_ledger_size: [leader.ledger, "Executed tasks above the watermark"],
    });
  return rows;
}
