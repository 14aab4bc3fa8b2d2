/**
 * Every reason for which a task can wait on its node, and what each means for an operator. `why-waits.ts` finds a task's
 * reason, and `task-waits.ts` has a sentence for each. The story, the lists, the headline and the autoscaler's metric
 * all begin with that one reason, so they cannot contradict each other.
 */
import type { Reason } from "../../core/member/scheduler/reasons.ts";

/**
 * - "planned": the user has asked for this wait.
 * - "limited": a limit of the whole topic holds back this task, and so all after it.
 * - "back-off": something has failed, and the next step has its time.
 * - "behind": it waits for another task, whose reason says more.
 * - "overdue": it could go on now, as far as its definition and its record say.
 */
export type WaitKind = "planned" | "limited" | "back-off" | "behind" | "overdue";

/** The scheduler's reasons for a whole lane, which `scheduler/reasons.ts` explains. */
const LANE_KINDS: Readonly<Record<Reason, WaitKind>> = {
  paused: "planned",
  "cell-slots": "limited",
  "cell-rate": "limited",
  "read-ahead": "behind",
  key: "behind",
  draining: "overdue",
  rebalance: "overdue",
  "not-admitted": "overdue",
  "no-lease": "overdue",
  watchdog: "overdue",
  "pauses-unknown": "overdue",
  "call-refused": "overdue",
  stopped: "overdue",
  "partition-unknown": "overdue",
  "circuit-breaker": "overdue",
  failing: "overdue",
  "limits-unknown": "overdue",
  "topic-slots": "overdue",
  "slow-start": "overdue",
  "node-slots": "overdue",
  "retry-slots": "overdue",
  "check-slots": "overdue",
  "over-reserved": "overdue",
  "commits-unanswered": "overdue",
  "leader-silent": "overdue",
  "table-full": "overdue",
  repeats: "overdue",
};

export const WAIT_KINDS = {
  ...LANE_KINDS,
  "cell-slots-withheld": "overdue",
  // No limit is reached at this moment, so these must be over soon.
  turn: "overdue",
  "turn-under-rate": "overdue",
  "turn-under-slots": "overdue",
  verdict: "overdue",

  // The task's own work.
  handler: "planned",
  check: "overdue",
  "side-write": "overdue",
  "side-write-failed": "overdue",
  "settling-before-move": "back-off",
  commit: "planned",

  // A point in time.
  "run-at": "planned",
  snooze: "planned",
  "inherited-time": "planned", // a snooze or a `Retry-After` on another node, or of another record
  "retry-delay": "planned",
  "back-off": "back-off",
  "back-off-in-doubt": "back-off",
  "service-down": "back-off",
  "check-undecided": "back-off",
  "check-unanswered": "overdue",

  // Its key.
  "key-rate": "planned",
  "key-delay": "planned",
  "key-concurrency": "behind",
  "key-predecessor": "behind",
  "key-rival": "behind",
  "key-backlog": "behind",
  "key-round": "behind",
  "key-breaker": "overdue",
  "key-commit": "overdue",
  "key-unread": "overdue",
  "key-former-owner": "overdue",

  // Another run, which may exist.
  duplicate: "planned", // the node that has the other record judges that one's wait
  settling: "back-off",
  "first-commit": "overdue",
  "leader-answer": "overdue",
  "next-question": "overdue",
  "poison-guard": "overdue",
} as const satisfies Record<string, WaitKind>;

export type WaitReason = keyof typeof WAIT_KINDS;

/** More nodes would start none of the partition's tasks sooner. */
export const HOLDS_ALL_NODES: ReadonlySet<WaitReason> = new Set([
  "paused",
  "stopped",
  "call-refused",
  "circuit-breaker",
  "failing",
  "limits-unknown",
  "cell-slots",
  "cell-slots-withheld",
  "cell-rate",
]);

/** Only this node's slots or its speed are in the way. */
export const LACKS_CAPACITY: ReadonlySet<WaitReason | null> = new Set([
  "topic-slots",
  "node-slots",
  "retry-slots",
  "check-slots",
  "slow-start",
  "repeats",
  "turn",
  "turn-under-rate",
]);

/** A task whose service is down or busy passes through these between two attempts. A lack of slots is not among them. */
export const FOLLOWS_FAILURE: ReadonlySet<WaitReason> = new Set([
  "service-down",
  "back-off-in-doubt",
  "call-refused",
  "circuit-breaker",
  "failing",
  "key-breaker",
  "key-delay",
  "settling",
  "settling-before-move",
  "side-write",
  "leader-answer",
  "check",
]);

/** These keep a doubt open. "next-question" is not among them, because it mostly means a long handler on another node. */
export const KEEPS_DOUBT: ReadonlySet<WaitReason> = new Set([
  "check-undecided",
  "check-slots",
  "poison-guard",
  "first-commit",
  "circuit-breaker",
  "failing",
  "key-breaker",
]);
