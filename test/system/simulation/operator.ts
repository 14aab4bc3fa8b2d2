/**
 * A simulated operator who pauses, resumes, reruns, closes, cancels, aborts, reschedules and triggers through the nodes' own
 * code. The operator repeats requests, sends them to two nodes at once, acts on a list that is seconds old, and
 * disconnects in the middle. But the operator never lies: "happened" and "did not happen" were true when the list was
 * read.
 */
import type { Action, ActionProgress, ActionRequest } from "../../../src/admin/api/actions.ts";
import type { FailedTask } from "../../../src/admin/api/failures.ts";
import type { AdminServices } from "../../../src/node/operations/admin-services.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { NAME_HEADER } from "../../../src/node/delay/snapshot-format.ts";
import { readHeaderText } from "../../../src/tasks/records/headers.ts";
import { DeadLetterHeader } from "../../../src/tasks/records/dead-letter.ts";
import { drawLimit } from "./cell-limits.ts";
import type { LogRecordTruth, OperatorAction } from "./observer.ts";
import { FIRST_TOPIC, NEW_TOPIC, topicPartitionOf, shortId } from "./partition-numbers.ts";
import type { Random } from "./random.ts";
import { BEGINS_AT_MS, TRIGGERED } from "./schedules.ts";
import type { NodeInProcess } from "./simulated-node.ts";
import type { Simulation } from "./simulation.ts";

/** Reruns are limited, because a cell with tasks that always fail must still come to rest in time. */
const RERUNS_MAX = 30;
const FIND_RUN_AGAIN_MS = 20;
const FIND_DOUBT_AGAIN_MS = 250;
const CANCELS_IN_DOUBT_MAX = 8;
const DUE_SOON_MS = 10_000;
const RESUME_AGAIN_MS = 2_000;

export class SimulatedOperator {
  readonly #simulation: Simulation;
  readonly #random: Random;
  readonly #topics: readonly string[];
  /** The actions under way, each with its node. */
  readonly #running = new Map<AbortController, NodeInProcess>();
  #actions = 0;
  #rerunsLeft = RERUNS_MAX;
  #isOver = false;
  #resumeAt = 0;

  constructor(simulation: Simulation, random: Random) {
    this.#simulation = simulation;
    this.#random = random;
    this.#topics = simulation.settings.newPartitions > 0 ? [FIRST_TOPIC, NEW_TOPIC] : [FIRST_TOPIC];
  }

  schedule(): void {
    const { settings, time } = this.#simulation;
    const random = this.#random;
    for (const action of settings.operator)
      for (
        let left = action === "pause" || action === "cancel-waiting" ? random.between(1, 3) : random.between(3, 8);
        left > 0;
        left--
      )
        time.after(random.below(settings.faultMs), () => this.#begin(action, random.pick(this.#topics)));
    if (settings.hasCheck && settings.operator.includes("cancel")) this.#cancelInDoubt(new Set());
  }

  /** Few tasks wait in doubt, and not for long, so a cancel at a random time would seldom have to ask the check. */
  #cancelInDoubt(asked: Set<string>): void {
    const { kafka, time } = this.#simulation;
    if (this.#isOver || asked.size >= CANCELS_IN_DOUBT_MAX) return;
    time.after(FIND_DOUBT_AGAIN_MS, () => {
      const newest = kafka
        .journal(`${FIRST_TOPIC}.later`)
        .filter(({ headers }) => !(NAME_HEADER in headers))
        .slice(-12)
        .findLast(({ headers }) => readHeaderText(headers, DeadLetterHeader.reason) === "later-unclear");
      const id = newest && readHeaderText(newest.headers, DeadLetterHeader.taskId);
      if (id !== undefined && !asked.has(id)) {
        asked.add(id);
        this.#repeat(FIRST_TOPIC, { action: "cancel", ids: [id] });
      }
      this.#cancelInDoubt(asked);
    });
  }

  /** Call this regularly after the last fault. Resumes what is paused, and returns whether all actions have ended. */
  finish(): boolean {
    const { now, pauses } = this.#simulation;
    this.#isOver = true;
    for (const [stop, node] of this.#running) if (node.process.state === "dead") this.#running.delete(stop);
    const paused = pauses.topics.filter(({ action }) => action === "pause");
    if (paused.length > 0 && now >= this.#resumeAt) {
      this.#resumeAt = now + RESUME_AGAIN_MS;
      for (const { topic } of paused) this.#sendAction(topic, { action: "resume" }, Infinity);
    }
    return paused.length === 0 && pauses.unwritten.length === 0 && this.#running.size === 0;
  }

  #begin(action: OperatorAction, topic: string): void {
    const random = this.#random;
    if (this.#isOver) return;
    if (action === "cancel") this.#cancelSent(topic);
    if (action === "cancel" || action === "reschedule") this.#change(action, topic);
    else if (action === "cancel-waiting") this.#cancelWaiting(topic);
    else if (action === "abort") this.#abort();
    else if (action === "limit") this.#limit(topic);
    else if (action === "trigger") this.#repeat(FIRST_TOPIC, { action, schedule: TRIGGERED });
    else if (action !== "pause") this.#listFailedTasks(topic, (tasks) => this.#decide(action, topic, tasks));
    else {
      this.#repeat(topic, { action, why: "repairs" });
      const lastsMs = random.below(random.pick([300, 5_000, 15_000, 45_000]));
      this.#simulation.time.after(lastsMs, () => this.#repeat(topic, { action: "resume" }));
    }
  }

  /** The last limit stays, so the cell must come to rest under it. */
  #limit(topic: string): void {
    const values = this.#random.chance(0.3) ? { clear: true } : drawLimit(this.#random, this.#simulation.settings);
    this.#repeat(topic, { action: "limit", ...values });
  }

  /** The newest records of each partition: they wait, run, or have just ended. */
  #newest(topic: string): LogRecordTruth[] {
    const { log, settings } = this.#simulation;
    return log.flatMap((records, partition) =>
      topicPartitionOf(partition, settings.newPartitions > 0).topic === topic ? records.slice(-10) : [],
    );
  }

  #cancelSent(topic: string): void {
    const ids = this.#newest(topic).flatMap(({ taskId }) => (taskId !== "" && this.#random.chance(0.3) ? taskId : []));
    if (ids.length > 0) this.#repeat(topic, { action: "cancel", ids: ids.slice(0, 20) });
  }

  /** Aborts a handler that runs now, or else the next one. Simulated nodes have no HTTP port, so its node is asked. */
  #abort(): void {
    const { runs, nodes, settings, time } = this.#simulation;
    const random = this.#random;
    if (this.#isOver) return;
    const running = runs.filter(({ endedAt }) => endedAt === Infinity);
    if (running.length === 0) return void time.after(FIND_RUN_AGAIN_MS, () => this.#abort());
    const { node, partition, taskId } = random.pick(running);
    const { topic } = topicPartitionOf(partition, settings.newPartitions > 0);
    this.#sendAction(topic, { action: "abort", id: taskId }, Infinity, nodes.get(node));
    if (random.chance(0.3)) this.#repeat(topic, { action: "abort", id: taskId });
  }

  #cancelWaiting(topic: string): void {
    const key = this.#random.chance(0.5) ? this.#newest(topic).at(-1)?.key : null;
    this.#repeat(topic, { action: "cancel-waiting", ...(key && { key: Buffer.from(key).toString() }) });
  }

  /** The newest delayed tasks are the most likely to be moving or starting right now. */
  #change(action: "cancel" | "reschedule", topic: string): void {
    const random = this.#random;
    const { kafka, time } = this.#simulation;
    const change = (ids: readonly string[]): void => {
      const inMs = random.pick([0, 300, 4_000, 86_400_000]);
      const runAt = inMs === 0 ? "now" : new Date(BEGINS_AT_MS + time.now + inMs).toISOString();
      this.#repeat(topic, action === "cancel" ? { action, ids } : { action, ids, runAt });
      if (action === "reschedule" && random.chance(0.3)) this.#repeat(topic, { action: "cancel", ids });
    };
    const records = kafka.journal(`${topic}.later`);
    const requeuedRecords = records
      .filter(({ headers }) => readHeaderText(headers, DeadLetterHeader.due) !== "")
      .slice(-12);
    const ids = [...new Set(requeuedRecords.map(({ headers }) => readHeaderText(headers, DeadLetterHeader.taskId)))];
    const chosen = ids.filter(() => random.chance(0.6));
    if (chosen.length > 0) change(chosen);
    // A request at a random time would seldom fall between a task's move to a due partition and its start. So aim at
    // that.
    for (const requeued of requeuedRecords) {
      const id = readHeaderText(requeued.headers, DeadLetterHeader.taskId);
      const dueInMs = kafka.dueInMs(requeued);
      if (dueInMs <= 0 || dueInMs > DUE_SOON_MS || chosen.includes(id)) continue;
      const inMs = Math.max(0, dueInMs + random.between(-120, 80));
      time.after(inMs, () => change([id]));
    }
  }

  #listFailedTasks(topic: string, then: (tasks: readonly FailedTask[]) => void): void {
    const node = this.#nodeFor(topic);
    node?.process.enter(() => {
      node.operator!.failed.page({ topic }).then(
        ({ tasks }) => then(tasks),
        (error: unknown) => {
          if (!(error instanceof VouchError)) throw error;
        },
      );
    });
  }

  /** Sometimes a second operator makes the opposite decision about the same tasks. */
  #decide(action: "rerun" | "close", topic: string, open: readonly FailedTask[]): void {
    const random = this.#random;
    const simulation = this.#simulation;
    const tasks = open.filter(() => random.chance(0.6)).slice(-8);
    if (tasks.length === 0) return;
    const asOf = Math.max(...tasks.map((task) => task.asOf));
    const byTruth = Map.groupBy(tasks, ({ id }) => this.#truthOf(shortId(id)));
    const both = random.chance(0.3) ? simulation.settings.operator : [action];
    for (const [truth, some] of byTruth) {
      const selection = { ids: some.map(({ id }) => id), asOf };
      if (both.includes("close") && truth !== "unsettled")
        this.#repeat(topic, { action: "close", ...selection, happened: truth === "happened" });
      if (!both.includes("rerun") || this.#rerunsLeft <= 0) continue;
      this.#rerunsLeft -= some.length;
      const didNotHappen = truth === "did-not-happen" && random.chance(0.7);
      this.#repeat(topic, { action: "rerun", ...selection, didNotHappen, ...(random.chance(0.2) && { rate: 2 }) });
    }
  }

  #truthOf(taskId: string): "happened" | "did-not-happen" | "unsettled" {
    const simulation = this.#simulation;
    if (simulation.effects(taskId) > 0) return "happened";
    const settledBefore = simulation.now - simulation.settings.effectSettleMs;
    const runs = simulation.runsByTask.get(taskId) ?? [];
    return runs.every(({ endedAt }) => endedAt < settledBefore) ? "did-not-happen" : "unsettled";
  }

  /** Sends the action one to three times, at random delays. Some of the requests are aborted. */
  #repeat(topic: string, action: Action): void {
    const random = this.#random;
    for (let left = random.pick([1, 2, 2, 3]); left > 0; left--) {
      const leavesAfterMs = random.chance(0.2) ? random.below(random.pick([20, 1_000])) : Infinity;
      this.#simulation.time.after(random.below(random.pick([1, 50, 5_000])), () => {
        if (!this.#isOver) this.#sendAction(topic, action, leavesAfterMs);
      });
    }
  }

  #sendAction(topic: string, action: Action, leavesAfterMs: number, node = this.#nodeFor(topic)): void {
    if (node?.operator == null) return;
    const stop = new AbortController();
    this.#running.set(stop, node);
    const request = { ...action, topic, by: `person${++this.#actions}` };
    node.process.enter(() => void this.#run(node, request, stop));
    if (leavesAfterMs < Infinity)
      this.#simulation.time.after(leavesAfterMs, () => node.process.enter(() => stop.abort()));
  }

  async #run(node: NodeInProcess, request: ActionRequest, stop: AbortController): Promise<void> {
    const { history, time } = this.#simulation;
    const { action, topic, by } = request;
    const who = { node: node.name, pid: node.process.pid, action, topic, by };
    const ids = "ids" in request ? (request.ids ?? []).map(shortId) : "id" in request ? [request.id] : [];
    const runAt = action === "reschedule" && { runAt: Date.parse(String(request.runAt)) - BEGINS_AT_MS || 0 };
    const key = action === "cancel-waiting" && { key: request.key };
    history.add({ type: "action", at: time.now, ...who, state: "began", message: "", ids, ...runAt, ...key });
    let last!: ActionProgress;
    for await (last of (node.operator as AdminServices).act(request, stop.signal));
    const asAsked = [...Map.groupBy(last.tasks, ({ id }) => shortId(id))].flatMap(([id, results]) =>
      results.every(({ outcome }) => ["cancelled", "rescheduled", "aborted"].includes(outcome)) ? id : [],
    );
    history.add({ type: "action", at: time.now, ...who, state: last.state, message: last.text, ids: asAsked });
    this.#running.delete(stop);
  }

  #nodeFor(topic: string): NodeInProcess | null {
    const nodes = [...this.#simulation.nodes.values()].filter(
      ({ operator, process }) => process.state !== "dead" && operator?.node.names.topics.includes(topic) === true,
    );
    return nodes.length === 0 ? null : this.#random.pick(nodes);
  }
}
