/**
 * The history of a simulated run: everything that an observer outside the cell could see. Times are in virtual ms. The
 * checkers read it, and trace.ts prints it.
 *
 * The values of the events, and their order within an event, make the digest of a run. So rewording an event type, a
 * fault kind or an outcome changes the digest.
 */

export type FaultKind =
  | "kill"
  | "power-loss"
  | "stop"
  | "stop-before-handler"
  | "drain"
  | "cut-peers"
  | "cut-peers-one-way"
  | "split"
  | "cut-coordinator"
  | "cut-log"
  | "cut-all"
  | "drop-links"
  | "slow-link"
  | "half-open"
  | "corrupt-link"
  | "clock-jump"
  | "block"
  | "coordinator-quorum"
  | "session-expiry"
  | "lost-answers"
  | "stale-reads"
  | "slow-watches"
  | "slow-coordinator" // "slow-watches" with Kafka as the coordinator, where it delays every response
  | "coordinator-wipe"
  | "move"
  | "rebalance-storm"
  | "lost-revocation"
  | "commit-trouble"
  | "stale-commit-accepted"
  | "fatal-commit"
  | "foreign-commit"
  | "offsets-lost"
  | "truncation"
  | "retention"
  | "slow-log"
  | "leaderless"
  | "broker-restart"
  | "rights-lost"
  | "check-trouble"
  | "set-aside-trouble"
  | "journal-trouble"
  | "journal-loss"
  | "slow-handlers"
  | "failing-handlers"
  | "nothing-succeeds"
  | "other" // batches arrive after their assignment has ended
  | "parameter-mismatch"
  | "replay";

interface At {
  readonly at: number;
}
interface Where {
  readonly partition: number;
  readonly offset: number;
}
interface Who {
  readonly node: string;
  readonly pid: number;
}

export type HistoryEvent = At &
  (
    | ({
        readonly type: "produced";
        readonly taskId: string;
        readonly payload: number;
        readonly runAt: number; // the time in the header `run-at`; 0 without one
        readonly isTroubled: boolean; // the task has the world's trouble on every node
      } & Where)
    /** `node`: the node that the fault hits; "" if it hits several nodes or a service. */
    | { readonly type: "fault"; readonly kind: FaultKind; readonly node: string; readonly detail: string }
    | { readonly type: "heal"; readonly kind: FaultKind; readonly node: string; readonly detail: string }
    | { readonly type: "quiet" } // no fault from here on: the cell must come to rest
    | ({
        readonly type: "process";
        readonly what: "started" | "killed" | "stopped" | "continued" | "exited";
        readonly detail: string;
      } & Who)
    | ({
        readonly type: "handler-start";
        readonly run: number;
        readonly taskId: string;
        readonly epoch: number;
        readonly grantNumber: number;
        readonly attempt: number;
      } & Where &
        Who)
    | { readonly type: "effect"; readonly run: number; readonly taskId: string }
    | {
        readonly type: "handler-end";
        readonly run: number;
        readonly outcome: "success" | "failure" | "hang-ended" | "died";
      }
    // The node has called a `batched` handler. "handler-start" follows when the user's function gets the task.
    | ({ readonly type: "batch-join"; readonly taskId: string } & Where & Who)
    | ({
        readonly type: "check-start";
        readonly check: number;
        readonly taskId: string;
        readonly isForCancel?: true;
      } & Where &
        Who)
    /** A call of the check about a run that has succeeded, which has this fencing token (R33). */
    | ({
        readonly type: "sample-start";
        readonly check: number;
        readonly taskId: string;
        readonly epoch: number;
        readonly grantNumber: number;
      } & Where &
        Who)
    | {
        readonly type: "sample-end";
        readonly check: number;
        readonly answer: "executed" | "not-executed" | "unknown" | "threw";
      }
    | {
        readonly type: "check-end";
        readonly check: number;
        readonly answer: "executed" | "not-executed" | "unknown" | "threw";
        readonly truth: boolean; // whether an effect of the task had happened when the check looked
      }
    | ({
        readonly type: "set-aside";
        readonly kind: "dead" | "parked" | "later";
        readonly dueAt: number; // when a task in `<topic>.later` is due; otherwise 0
        readonly reschedule?: number; // the offset of the reschedule from which this record descends
        readonly isMove?: boolean; // the record says that its task moves to an idle node (R35)
        readonly reason: string;
        readonly taskId: string;
      } & Where &
        Who)
    /** A node decided not to run this task. Redeliveries of finished records are not in the history. */
    | ({ readonly type: "dropped"; readonly reason: string; readonly taskId: string } & Where & Who)
    /** If another client sent the commit, `node` is "" and `pid` is -1. */
    | ({
        readonly type: "committed";
        readonly partition: number;
        readonly position: number;
        readonly before: number | null;
        readonly metadata: string;
      } & Who)
    /** A node has deleted the offsets [from, to). `partition` is -1 in a topic that holds no tasks. */
    | ({
        readonly type: "trimmed";
        readonly topic: string;
        readonly partition: number;
        readonly from: number;
        readonly to: number;
        readonly watermark: number; // as the coordinator has it; 0 without one
        readonly otherCommit: number | null; // 0 if the other cell has none in this partition; null if there is no such cell
      } & Who)
    | ({ readonly type: "alarm"; readonly code: string; readonly message: string; readonly partition: number } & Who)
    /** A new leader found no member of the last in-sync set, so the grant table is lost. */
    | ({ readonly type: "state-lost" } & Who)
    | ({ readonly type: "role"; readonly role: string; readonly epoch: number } & Who)
    | ({ readonly type: "leads"; readonly epoch: number } & Who)
    /** An operator's request reaches a node, or gets its last response. No two requests have the same `by`. */
    | ({
        readonly type: "action";
        readonly action: string;
        readonly topic: string;
        readonly by: string;
        readonly state: "began" | "running" | "done" | "failed";
        /** In the request: the tasks that it names. In the last response: those for which it succeeded. */
        readonly ids?: readonly string[];
        readonly key?: string | undefined;
        readonly runAt?: number;
        readonly message: string;
      } & Who)
    /** The coordinator has stored a pause or a resume. */
    | { readonly type: "pause"; readonly topic: string; readonly action: "pause" | "resume"; readonly by: string }
    /** The coordinator has stored a limit. Without values, it is cleared. */
    | {
        readonly type: "limit";
        readonly topic: string;
        readonly by: string;
        readonly concurrency?: number | undefined;
        readonly perSecond?: number | undefined;
      }
    | { readonly type: "pause-entry"; readonly by: string } // the journal has recorded that pause or resume
    /** The record of an operator's decision was written to `<topic>.later`. */
    | ({ readonly type: "decision"; readonly taskId: string; readonly action: string; readonly by: string } & Where)
    /**
     * The journal has a new row. Only runs with an operator have these events. `decision` has the position of the
     * record that the operator decided about.
     */
    | ({
        readonly type: "row";
        readonly taskId: string;
        readonly end: string;
        readonly decision?: { readonly action: string; readonly by: string } & Where;
      } & Where)
    | ({ readonly type: "note"; readonly message: string } & Who)
    | { readonly type: "violation"; readonly invariant: string; readonly message: string }
  );

export type HistoryEventOf<T extends HistoryEvent["type"]> = Extract<HistoryEvent, { type: T }>;

export class Violation extends Error {
  /** An id from `checkers/index.ts`, or "assertion" (of the core), "crash", or "checker" (a checker itself failed). */
  readonly invariant: string;
  constructor(invariant: string, message: string) {
    super(`${invariant}: ${message}`);
    this.name = "Violation";
    this.invariant = invariant;
  }
}

export class History {
  readonly events: HistoryEvent[] = [];
  readonly #listeners: ((event: HistoryEvent) => void)[] = [];

  add(event: HistoryEvent): void {
    this.events.push(event);
    for (const listener of this.#listeners) listener(event);
  }

  onEvent(listener: (event: HistoryEvent) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Two runs of one seed must have equal hashes (X4). The fields `message` and `detail` and the names of all fields are
   * left out, so they can be reworded.
   */
  hash(): string {
    let hash = 0n;
    for (const event of this.events) {
      const values = Object.values({ ...event, message: "", detail: "" });
      hash = BigInt(Bun.hash.xxHash64(JSON.stringify(values), hash));
    }
    return hash.toString(16).padStart(16, "0");
  }
}
