/**
 * The sequence of events in `vouch demo`: produce half of the tasks, start the nodes, add one more node, produce the
 * rest, kill the leader while it runs handlers, wait until everything is committed, drain, and verify the effect log.
 * Each step waits for a condition, such as a number of effects, so it does not depend on the machine's speed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { VouchError } from "../../util/errors.ts";
import type { NodeStatus } from "../../admin/api/node-status.ts";
import type { CellFiles, DemoCell, DemoNode } from "./cell.ts";
import { EffectReader, type EffectLine } from "./effect-record.ts";
import type { DemoPlan, DemoTask } from "./plan.ts";
import type { Progress } from "./progress.ts";
import { listViolations, listMissingFaults, judge, RunningTasks } from "./proof.ts";
import type { DemoResult } from "./report.ts";
import { readWaitingIds } from "./waiting.ts";

export interface ScriptOptions {
  readonly cell: DemoCell;
  readonly files: CellFiles;
  readonly plan: DemoPlan;
  readonly nodes: number;
  readonly faults: boolean;
  /** Writes tasks to the demo's topic. */
  readonly feed: (tasks: readonly DemoTask[]) => Promise<void>;
  readonly progress: Progress;
  readonly startedAt: number;
  /** The demo gives up when so long passes without a new effect. */
  readonly stallTimeoutMs: number;
}

/** The leader is killed only at a moment when it runs at least this many handlers. */
const RUNNING_AT_KILL_MIN = 3;
/**
 * The first half of the tasks may be finished before the new node has joined. So the kill waits until this share of all
 * tasks has ended after the join.
 */
const AFTER_JOIN_SHARE = 0.1;
/**
 * The kill also waits until this many of the leader's tasks have overtaken a slow handler. The committed offset cannot
 * pass that handler, so they are delivered again, and other nodes can attest to them.
 */
const OVERTAKEN_BY_MIN = 25;
/** If the leader has fewer tasks left, the kill does not wait for that: the leader could run out of work. */
const FEW_TASKS_LEFT = 75;
const SAMPLE_EVERY_MS = 100;
/** Handlers are short, so the moment to kill the leader may pass quickly. */
const WATCH_EVERY_MS = 2;
const DRAIN_MS = 6_000;
/** If more nodes end by themselves, the cause is not chance. */
const REPLACEMENTS_MAX = 8;

/** Do not dispose of it before `run` has ended: `run` reads the effect log until then. */
export class Script implements Disposable {
  readonly #options: ScriptOptions;
  readonly #reader: EffectReader;
  readonly #lines: EffectLine[] = [];
  readonly #running = new RunningTasks();
  readonly #done = new Set<string>();
  readonly #notes: string[] = [];
  #sampled: ReadonlyMap<string, NodeStatus> = new Map();
  readonly #faults = { nodesAdded: 0, nodesKilled: 0, executingAtKill: 0 };
  #killed: DemoNode | null = null;
  readonly #replaced = new Set<DemoNode>();
  #progressAt = 0;
  #hasGivenUp = false;

  constructor(options: ScriptOptions) {
    this.#options = options;
    this.#reader = new EffectReader(options.files.record);
  }

  async run(): Promise<DemoResult> {
    const { cell, nodes, plan, faults, progress } = this.#options;
    await this.#feed(plan.tasks.slice(0, plan.firstWave));
    for (let count = 0; count < nodes; count++) cell.start();
    await this.#until(() => this.#done.size >= plan.addNodeAtEffects);
    if (faults && !this.#hasGivenUp) await this.#addNode();
    await this.#feed(plan.tasks.slice(plan.firstWave));
    if (faults) {
      const effectsAfterJoin = this.#done.size + Math.floor(AFTER_JOIN_SHARE * plan.tasks.length);
      await this.#until(() => this.#done.size >= Math.max(plan.killLeaderAtEffects, effectsAfterJoin));
      await this.#killLeader();
    }
    await this.#until(() => this.#done.size >= plan.tasks.length);
    // Wait until no task is in flight, because such a task could still run a second time.
    const isSettled = await this.#until(() => this.#isSettled());
    progress.log(`${isSettled ? "all settled" : "giving up"}; draining the nodes`);
    for (const name of await cell.drain(DRAIN_MS))
      this.#notes.push(`${name} did not drain within ${DRAIN_MS} ms: see its log`);
    return this.#result();
  }

  [Symbol.dispose](): void {
    this.#reader[Symbol.dispose]();
  }

  async #feed(tasks: readonly DemoTask[]): Promise<void> {
    await this.#options.feed(tasks);
    this.#progressAt = performance.now();
  }

  /** Polls until `condition` holds. Returns false if the demo gives up first. */
  async #until(condition: () => boolean): Promise<boolean> {
    for (; this.#shouldKeepWaiting(); await sleep(SAMPLE_EVERY_MS)) {
      await this.#sample();
      if (condition()) return true;
    }
    return false;
  }

  async #addNode(): Promise<void> {
    const { cell, progress } = this.#options;
    const node = cell.start();
    progress.log(`started one more node, ${node.name}, after ${this.#done.size} tasks`);
    const newest = (): string => cell.nodes.at(-1)!.name; // the added node may have been replaced
    if (await this.#until(() => this.#sampled.get(newest())?.core.member === true)) {
      this.#faults.nodesAdded++;
      progress.log(`${newest()} has joined`);
    }
  }

  async #killLeader(): Promise<void> {
    const { plan, progress } = this.#options;
    let sampleAt = 0;
    while (this.#shouldKeepWaiting() && this.#done.size < plan.tasks.length) {
      if (performance.now() >= sampleAt) {
        await this.#sample();
        sampleAt = performance.now() + SAMPLE_EVERY_MS;
      }
      const leader = this.#leader();
      this.#read();
      if (leader !== null && this.#isTimeToKill(leader)) {
        this.#killed = leader;
        leader.process.kill("SIGKILL");
        await leader.process.exited;
        this.#read();
        this.#faults.nodesKilled++;
        this.#faults.executingAtKill = this.#running.of(leader.process.pid).size;
        progress.log(
          `killed the leader, ${leader.name} (kill -9), while ${this.#faults.executingAtKill} handlers ran on it`,
        );
        progress.log("its tasks are in doubt until the other nodes know which were done");
        return;
      }
      await sleep(WATCH_EVERY_MS);
    }
  }

  #isTimeToKill({ name, process: { pid } }: DemoNode): boolean {
    if (this.#running.of(pid).size < RUNNING_AT_KILL_MIN) return false;
    return this.#countOvertakers(pid) >= OVERTAKEN_BY_MIN || this.#sampled.get(name)!.core.inFlight < FEW_TASKS_LEFT;
  }

  /** How many tasks this process has finished since its oldest running handler began. */
  #countOvertakers(pid: number): number {
    const [oldest] = this.#running.of(pid);
    const start = this.#lines.findLastIndex(({ taskId }) => taskId === oldest);
    return this.#lines.slice(start).filter((line) => line.kind === "effect" && line.pid === pid).length;
  }

  #leader(): DemoNode | null {
    const leads = ({ name }: DemoNode): boolean => this.#sampled.get(name)?.core.leaderStatus?.active === true;
    return this.#options.cell.alive().find(leads) ?? null;
  }

  /** True if no live node has a task in flight or in doubt, and the commits cover all tasks. */
  #isSettled(): boolean {
    const { cell } = this.#options;
    const statuses = cell.alive().map((node) => this.#sampled.get(node.name));
    const quiet = statuses.every(
      (status) => status !== undefined && status.core.inFlight === 0 && status.core.doubtful === 0,
    );
    const partitions = statuses.flatMap((status) => status?.core.partitions ?? []);
    const committed = partitions.reduce((sum, partition) => sum + partition.position, 0);
    return quiet && committed >= this.#options.plan.tasks.length;
  }

  #read(): void {
    const lines = this.#reader.readNew();
    const doneBefore = this.#done.size;
    this.#running.take(lines);
    for (const line of lines) {
      this.#lines.push(line);
      if (line.kind === "effect") this.#done.add(line.taskId);
    }
    if (this.#done.size > doneBefore) this.#progressAt = performance.now();
  }

  async #sample(): Promise<void> {
    this.#replaceEndedNodes();
    this.#sampled = await this.#options.cell.sample();
    const leader = this.#leader();
    const statuses = [...this.#sampled.values()];
    this.#options.progress.show({
      effects: this.#done.size,
      nodes: this.#options.cell.alive().length,
      leader: leader?.name ?? "",
      // Before the kill, a task is in doubt only for a moment, while its partition moves to another node.
      doubtful: this.#faults.nodesKilled === 0 ? 0 : statuses.reduce((sum, status) => sum + status.core.doubtful, 0),
    });
  }

  /**
   * Returns false once no effect has appeared for too long. It reads the effect log first, because this process itself
   * may have been stalled while the nodes made progress.
   */
  #shouldKeepWaiting(): boolean {
    const { stallTimeoutMs } = this.#options;
    this.#read();
    if (!this.#hasGivenUp && performance.now() - this.#progressAt >= stallTimeoutMs) {
      this.#hasGivenUp = true;
      this.#notes.push(
        `the demo gave up after ${stallTimeoutMs / 1_000} s without a new effect: the nodes' logs say what they waited for`,
      );
    }
    return !this.#hasGivenUp;
  }

  /**
   * Does a supervisor's job. On a busy machine a node's watchdog can kill it, and another program can take its port.
   * Too few nodes would be left to finish.
   */
  #replaceEndedNodes(): void {
    const { cell, files } = this.#options;
    for (const node of cell.nodes) {
      const { exitCode, signalCode } = node.process;
      if ((exitCode === null && signalCode === null) || node === this.#killed || this.#replaced.has(node)) continue;
      const ended = `${node.name} ended with ${signalCode ?? `exit code ${exitCode}`}`;
      if (this.#replaced.size === REPLACEMENTS_MAX)
        throw new VouchError("closed", `${ended}: see ${node.log} (files in ${files.dataDir})`);
      this.#replaced.add(node);
      this.#notes.push(`${ended}, and ${cell.start().name} took its place`);
    }
  }

  async #result(): Promise<DemoResult> {
    const { cell, files, plan, faults, startedAt } = this.#options;
    // The effects are read last, because a node that did not drain may still finish a task in between.
    const waiting = this.#hasGivenUp ? await readWaitingIds(files.dataDir) : new Set<string>();
    this.#read();
    const judgement = judge(
      this.#lines,
      plan.tasks.map((task) => task.id),
    );
    const doubts = cell.doubts();
    const { tasks, executed, executedTwice, lost, starts } = judgement;
    return {
      nodes: this.#options.nodes + this.#faults.nodesAdded,
      tasks,
      executed,
      executedTwice,
      lost,
      starts,
      ...this.#faults,
      doubts,
      seconds: Number(((performance.now() - startedAt) / 1_000).toFixed(1)),
      complaints: listViolations(judgement, this.#reader.malformed + (this.#reader.unfinished === "" ? 0 : 1), waiting),
      notes: [...this.#notes, ...(faults ? listMissingFaults(this.#faults, doubts) : [])],
    };
  }
}
