/** Maps a node's status to its node-wide Prometheus series. Their names and labels are public. */
import type { Role } from "../../../core/protocol/effects.ts";
import type { CoreCounters, DoubtsSettled } from "../../../core/counters.ts";
import type { NodeStatus } from "../../../admin/api/node-status.ts";

export interface MetricRow {
  readonly kind: "counter" | "gauge";
  readonly name: string;
  readonly help: string;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

type Labels = MetricRow["labels"];

/** A boolean value becomes 1 or 0. */
export function gauge(name: string, help: string, value: number | boolean, labels: Labels = {}): MetricRow {
  return { kind: "gauge", name, help, value: Number(value), labels };
}

export function counter(name: string, help: string, value: number, labels: Labels = {}): MetricRow {
  return { kind: "counter", name, help, value, labels };
}

type CounterName = Exclude<keyof CoreCounters, "limitHits">;

const TASKS = ["vouch_tasks_total", "Tasks by outcome"] as const;
const BAD_ENDS = ["vouch_attempts_ended_badly_total", "Attempts that failed or ended unknown"] as const;
const FAILED_COMMITS = [
  "vouch_commits_failed_total",
  "Commits that were refused (a rebalance), or whose outcome is unknown",
] as const;

const COUNTERS: Readonly<Record<CounterName, readonly [name: string, help: string, labels?: Labels]>> = {
  executed: [...TASKS, { outcome: "executed" }],
  dropped: [...TASKS, { outcome: "dropped" }],
  dead: [...TASKS, { outcome: "dead" }],
  parked: [...TASKS, { outcome: "parked" }],
  later: ["vouch_tasks_later_total", "How often a task was moved to <topic>.later, to run when it is due"],
  failedAttempts: [...BAD_ENDS, { end: "failed" }],
  unknownEnds: [...BAD_ENDS, { end: "unknown" }],
  commits: ["vouch_commits_total", "Commits sent"],
  commitsRefused: [...FAILED_COMMITS, { outcome: "refused" }],
  commitsUnknown: [...FAILED_COMMITS, { outcome: "unknown" }],
  delivered: ["vouch_delivered_total", "Records delivered"],
  discardedBatches: ["vouch_discarded_batches_total", "Batches discarded: an old ownership, or not continuous"],
  claimed: ["vouch_claimed_total", "Tasks asked for"],
  granted: ["vouch_granted_total", "Tasks granted to this node"],
  started: ["vouch_started_total", "Handler starts, attempts included"],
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

const SETTLED: Readonly<Record<keyof DoubtsSettled, string>> = {
  attestedExecuted: "attested-executed",
  waitedForHolder: "waited-for-holder",
  checkedExecuted: "checked-executed",
  checkedNotExecuted: "checked-not-executed",
  falsePositive: "false-positive",
  committed: "committed",
  regranted: "regranted",
  byPolicy: "by-policy",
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
  const { core } = node;
  const rows: MetricRow[] = [
    gauge("vouch_node_info", "Always 1; the labels name this node", 1, {
      node: node.nodeId,
      cell: node.cell,
      version: node.version,
    }),
    gauge("vouch_epoch", "Epoch that this node accepted", core.epoch),
    gauge("vouch_member", "1 while this node is in the in-sync set", core.member),
    gauge(
      "vouch_lease_remaining_seconds",
      "How long this node may still start handlers",
      core.leaseRemainingMs / 1_000,
    ),
    gauge(
      "vouch_recent_crashes",
      "Crashes of all nodes of the cell in the last 10 minutes; the same on each node",
      node.crashes.length,
    ),
    gauge("vouch_running", "Handlers that run", core.running),
    gauge("vouch_in_flight", "Tasks delivered and not final", core.inFlight),
    gauge("vouch_oldest_unfinished_seconds", "Age of the oldest unfinished task", core.oldestUnfinishedMs / 1_000),
    gauge(
      "vouch_oldest_question_seconds",
      "Age of the oldest question to the leader without a verdict",
      core.oldestAskMs / 1_000,
    ),
    gauge("vouch_record_bytes", "Memory of the records that wait on this node", node.records.bytes),
    gauge(
      "vouch_partitions_held_back",
      "Partitions that fetch no more until some of that memory is free",
      node.records.heldBack,
    ),
    gauge(
      "vouch_partitions_unreadable",
      "Partitions that cannot be read at the moment: no leader, a missing ACL, an open transaction",
      node.unreadable.length,
    ),
    gauge("vouch_doubtful", "Tasks in doubt", core.doubtful),
    gauge("vouch_checks_waiting", "Tasks in doubt whose check waits for a free handler slot", core.checksWaiting),
    gauge("vouch_oldest_doubt_seconds", "Age of the oldest doubt", core.oldestDoubtMs / 1_000),
    gauge("vouch_filter_fill", "Share of bits set in the open filter generation", core.filterFill),
    gauge(
      "vouch_filter_false_positive_rate",
      "Expected share of new tasks that look seen",
      core.filterFalsePositiveRate,
    ),
  ];
  for (const [topic, count] of Object.entries(node.waitingTasks))
    rows.push(gauge("vouch_tasks_waiting", "Tasks that wait in <topic>.later until they are due", count, { topic }));
  for (const [topic, counts] of Object.entries(node.openLetters))
    for (const [kind, count] of Object.entries(counts))
      rows.push(gauge("vouch_letters_open", "Dead and parked tasks that have not run since", count, { topic, kind }));
  for (const { topic, ageMs } of node.dedupWindows)
    rows.push(gauge("vouch_dedup_window_seconds", "How far back a topic remembers task ids", ageMs / 1_000, { topic }));
  for (const topic of node.topics) {
    const isPaused = Object.hasOwn(node.pauses, topic);
    rows.push(gauge("vouch_topic_paused", "1 while an operator has paused the topic", isPaused, { topic }));
  }
  for (const role of keysOf(ROLES))
    rows.push(gauge("vouch_role", "1 for the present role", core.role === role, { role }));
  for (const key of keysOf(COUNTERS)) {
    const [name, help, labels] = COUNTERS[key];
    rows.push(counter(name, help, core.counters[key], labels));
  }
  for (const key of keysOf(SETTLED)) {
    rows.push(
      counter("vouch_doubts_settled_total", "Tasks in doubt, by how they were settled", core.doubtsSettled[key], {
        how: SETTLED[key],
      }),
    );
  }
  for (const [reason, count] of Object.entries(core.tasksDropped)) {
    rows.push(counter("vouch_tasks_dropped_total", "Tasks that were dropped, by reason", count, { reason }));
  }
  const unhit = Object.fromEntries(LIMITS.map((limit) => [limit, 0]));
  for (const [limit, hits] of Object.entries({ ...unhit, ...core.counters.limitHits })) {
    rows.push(counter("vouch_limit_hits_total", "How often a limit was reached", hits, { limit }));
  }
  for (const [event, count] of Object.entries(node.edges)) {
    rows.push(
      counter("vouch_edge_events_total", "Events of peer connections, discarded fetches and handler timeouts", count, {
        event,
      }),
    );
  }
  if (node.outbox !== undefined) {
    const { waiting, refused, oldestMs } = node.outbox;
    rows.push(
      gauge("vouch_outbox_waiting", "Rows of the outbox that are neither sent nor refused", waiting),
      gauge("vouch_outbox_refused", "Rows of the outbox that are refused, and stay with their error", refused),
      gauge("vouch_outbox_oldest_seconds", "Age of the oldest waiting row of the outbox", oldestMs / 1_000),
    );
  }
  const leader = core.leaderStatus;
  if (leader !== null) {
    rows.push(
      gauge("vouch_in_sync_size", "Nodes in the in-sync set; reported by the leader only", leader.inSync.length),
      gauge("vouch_table_entries", "Entries of the grant table", leader.tableEntries),
      gauge("vouch_ledger_size", "Executed tasks above the watermark", leader.ledger),
    );
  }
  return rows;
}
