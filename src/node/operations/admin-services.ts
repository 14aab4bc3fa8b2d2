/**
 * Creates and owns the services behind the HTTP routes. A node builds one instance once it has started, and closes it
 * before its runtime. Each route gets it as its context, and declares the services that it needs.
 */
import { SendQueue } from "../../tasks/sending/send-queue.ts";
import type { OutgoingTask } from "../../tasks/sending/outgoing-task.ts";
import { changeOptions } from "./actions/progress/confirmed-change.ts";
import { LimitAction } from "./actions/limit/limit-action.ts";
import { PauseAction } from "./actions/pause/pause-action.ts";
import { Decisions } from "./actions/decisions.ts";
import type { ActionRunner } from "./actions/route.ts";
import { FailedTasks } from "./failed/failed-tasks.ts";
import { createListing } from "./failed/listing-lag.ts";
import { askCell } from "./task/cell-task.ts";
import { CellMonitor } from "./overview/cell-monitor.ts";
import { RecentRuns } from "./overview/recent-runs.ts";
import { TaskCounter } from "./lists/count/task-counter.ts";
import { findEndedEntries } from "./lists/ended-entries.ts";
import { ShareTurns } from "./lists/share-turns.ts";
import type { NodeHandle } from "./node-handle.ts";
import { FollowUpSearch } from "./actions/replay/follow-up-search.ts";
import { KeySearch } from "./search/key-search.ts";
import { FailureGate } from "./on-failed/failure-gate.ts";
import { LastErrors } from "./task-status/last-errors.ts";
import { ResultSearch } from "./task-status/result-search.ts";
import { StatusRounds } from "./actions/lookup/rounds.ts";
import { type FoundState, TaskStates } from "./task-status/task-states.ts";
import { CancelledFollowUps } from "./cancelled-follow-ups.ts";
import { HeldRequests } from "./waits/held-requests.ts";

export class AdminServices implements AsyncDisposable {
  readonly node: NodeHandle;
  readonly failed: FailedTasks;
  readonly decisions: Decisions;
  readonly states: TaskStates;
  readonly results: ResultSearch;
  readonly lastErrors: LastErrors;
  readonly statuses: StatusRounds<FoundState>;
  readonly failureGate: FailureGate;
  readonly followUps: FollowUpSearch;
  readonly cancelledFollowUps: CancelledFollowUps;
  readonly monitor: CellMonitor;
  readonly keySearch: KeySearch;
  readonly counter: TaskCounter;
  readonly heldRequests: HeldRequests;
  readonly shareTurns = new ShareTurns();
  /** Writes the tasks that applications send through this node. */
  readonly sendQueue: SendQueue<OutgoingTask>;
  readonly act: ActionRunner = (request, signal, waitMs) => {
    if (request.action === "limit") return new LimitAction(changeOptions(this.node), request).run(signal);
    if (request.action === "pause" || request.action === "resume")
      return new PauseAction(changeOptions(this.node), request).run(signal);
    return this.decisions.run(request, signal, waitMs);
  };
  readonly #stack = new AsyncDisposableStack();

  constructor(node: NodeHandle) {
    this.node = node;
    const { taskLog, tasks, consumer, dedupEpoch, journalIds } = node.options;
    const cell = { group: consumer.groupId, dedupEpoch, hashesIds: journalIds === "hashed" };
    this.failed = new FailedTasks({
      ...cell,
      taskLog,
      tasks,
      names: node.names,
      listing: createListing(node),
      findEnded: (topic, entries) => findEndedEntries(this.decisions.viewOf(topic), entries),
      locate: (topic, wanted, signal) => this.decisions.readersOf(topic).records.owner.locateSoon(wanted, signal),
    });
    this.#stack.defer(() => this.failed.close());
    this.states = new TaskStates(this);
    this.decisions = new Decisions({
      node,
      states: this.states,
      failed: this.failed,
      task: (question, signal) => askCell(node, this.monitor.members(), question, { signal }),
    });
    node.parts.schedules.attach((topic, ids) => this.decisions.findUnfinishedTick(topic, ids));
    this.#stack.defer(() => this.decisions.close());
    this.cancelledFollowUps = new CancelledFollowUps(node, this.states);
    this.followUps = new FollowUpSearch(node, (topic) => this.decisions.readersOf(topic));
    this.results = new ResultSearch(this);
    this.lastErrors = new LastErrors(this);
    this.failureGate = new FailureGate(this);
    this.#stack.defer(() => this.failureGate.closer.close());
    this.sendQueue = new SendQueue<OutgoingTask>(node.parts.bypass.wrap(taskLog.producer()));
    this.#stack.defer(() => this.sendQueue.abort("the node stops"));
    this.monitor = this.#stack.use(new CellMonitor(node, new RecentRuns(node, this.states)));
    this.heldRequests = this.#stack.use(new HeldRequests(node, this.results));
    this.keySearch = new KeySearch(this);
    this.counter = new TaskCounter(this);
    this.statuses = new StatusRounds((topic, ids, stepAside) =>
      this.states.find(topic, ids, { wants: "progress", stepAside }),
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
