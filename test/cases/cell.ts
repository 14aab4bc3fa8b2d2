import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { Server } from "node:net";
import { join } from "node:path";
import type { NodeConfig } from "../../src/config/option-table.ts";
import { type NodeStatus, readiness } from "../../src/inspect/node-status.ts";
import { nodeFlags, ROOT, TestNode } from "../support/cluster-node.ts";
import { TEST_TIMING } from "../support/cluster.ts";
import { freePorts } from "../support/servers/processes.ts";
import { vouch } from "../support/vouch-command.ts";
import { countTasks, type Counts, EffectCounts, mostOvertaken } from "./counts.ts";
import { interestingLines, lastError, logEntries, positionsIn } from "./log-lines.ts";
import { SLOW_HOST, slowLink } from "./slow-link.ts";
import { SETTING_ENVIRONMENT, taskKey, type TaskSetting } from "./tasks.ts";
import { CaseTopics, type TopicOptions } from "./topics.ts";

const LOG_LAG_MS = 300;
const POLL_MS = 200;
const SUPERVISOR_MS = 500;
const NOTICE_MS = 1_000;
const WORKING_MIN = 8;
const DRAIN_MS = 40_000;
const TASK_MODULE = join(ROOT, "test/cases/task-module.ts");

export interface CellOptions extends Pick<TopicOptions, "partitions" | "topics" | "servers" | "plainTopicNames"> {
  readonly options?: Partial<NodeConfig>;
  /** Use the product's default times at the small size too. TEST_TIMING is too short for very busy nodes. */
  readonly defaultTiming?: boolean;
  readonly modules?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly tasks?: Partial<TaskSetting>;
  /** Delays every message between two nodes by this time. */
  readonly linkDelayMs?: number;
  /** If true, a node that ends by itself is started again. If false, the case fails. */
  readonly supervised?: boolean;
}

interface OpenOptions extends CellOptions, TopicOptions {
  readonly small: boolean;
  readonly program: string;
}

export interface StartOptions {
  readonly program?: string;
  readonly options?: Partial<NodeConfig>;
  readonly tasks?: Partial<TaskSetting>;
}

export class CaseCell extends CaseTopics implements AsyncDisposable {
  readonly nodes: TestNode[] = [];
  readonly record: EffectCounts;
  readonly #options: OpenOptions;
  readonly #supervisor: ReturnType<typeof setInterval> | null;
  readonly #proxies: Server[] = [];
  #restarts = 0;

  private constructor(options: OpenOptions) {
    super(options);
    this.#options = options;
    this.record = new EffectCounts(this.recordFile);
    this.#supervisor = options.supervised === true ? setInterval(() => this.#supervise(), SUPERVISOR_MS) : null;
  }

  static async open(options: OpenOptions): Promise<CaseCell> {
    mkdirSync(options.folder, { recursive: true });
    const cell = new CaseCell(options);
    await cell.createTopics();
    return cell;
  }

  get recordFile(): string {
    return join(this.#options.folder, "effects.log");
  }

  get #fixedFile(): string {
    return join(this.#options.folder, "fixed");
  }

  get #checksFile(): string {
    return join(this.#options.folder, "checks");
  }

  /** How often a check was asked. */
  get checks(): number {
    return statSync(this.#checksFile, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** From now on, no handler fails. */
  fixHandlers(): void {
    writeFileSync(this.#fixedFile, "");
  }

  get nodeOptions(): Partial<NodeConfig> {
    const { small, defaultTiming = !small, options } = this.#options;
    return { startAt: "earliest", ...(defaultTiming ? {} : TEST_TIMING), ...options, kafkaGroupId: this.name };
  }

  /** Resolves before the nodes are ready. */
  async start(count: number, options: StartOptions = {}): Promise<TestNode[]> {
    const ports = await freePorts(2 * count);
    return Array.from({ length: count }, (_, i) => this.#startNode(ports[2 * i]!, ports[2 * i + 1]!, options));
  }

  #startNode(peerPort: number, httpPort: number, options: StartOptions): TestNode {
    const { folder, servers, modules = [TASK_MODULE], environment, linkDelayMs } = this.#options;
    const name = `n${this.nodes.length + 1}`;
    const outside =
      servers === undefined
        ? { dataDir: this.dataDir }
        : { kafkaBrokers: this.servers.kafka.brokers, zookeeper: servers.zookeeper.address, cell: this.name };
    const reached = linkDelayMs === undefined ? {} : { advertiseHost: SLOW_HOST };
    if (linkDelayMs !== undefined) this.#proxies.push(slowLink(peerPort, linkDelayMs));
    const config = { ...this.nodeOptions, ...options.options, nodeId: name, ...outside, ...reached };
    const flags = nodeFlags(folder, name, config, [peerPort, httpPort]);
    const node = new TestNode({
      name,
      argv: [options.program ?? this.#options.program, "run", ...modules, ...flags],
      environment: { ...environment, [SETTING_ENVIRONMENT]: this.#writeSetting(name, options.tasks) },
      httpPort,
      peerPort,
      logFile: join(folder, `${name}.log`),
    });
    this.nodes.push(node);
    return node;
  }

  #writeSetting(node: string, more: Partial<TaskSetting> = {}): string {
    const { folder, tasks } = this.#options;
    const setting: TaskSetting = {
      node,
      record: this.recordFile,
      topics: this.topics,
      onUnknown: "park",
      check: "none",
      checks: this.#checksFile,
      checkMs: 0,
      idInPayload: false,
      fixed: this.#fixedFile,
      handlerMs: null,
      lookMs: 0,
      ...tasks,
      ...more,
    };
    const path = join(folder, `${node}-tasks.json`);
    writeFileSync(path, JSON.stringify(setting, null, 2));
    return path;
  }

  async restartAll(more: Partial<TaskSetting> = {}): Promise<void> {
    await Promise.all(this.nodes.filter((node) => !node.alive()).map((node) => this.restart(node, more)));
  }

  async restart(node: TestNode, more: Partial<TaskSetting> = {}): Promise<void> {
    this.#writeSetting(node.name, more);
    await node.restart();
  }

  #supervise(): void {
    for (const node of this.nodes) {
      if (!node.endedByItself) continue;
      this.#options.say(`${node.name} ended by itself and is started again: ${lastError(this.logLines([node]))}`);
      this.#restarts++;
      void node.restart();
    }
  }

  get restarts(): number {
    return this.#restarts;
  }

  alive(): TestNode[] {
    return this.nodes.filter((node) => node.alive());
  }

  /** Returns how many handlers run, or ran when their node died. */
  running(nodes: readonly TestNode[] = this.nodes): number {
    return nodes.reduce((sum, node) => sum + this.record.runningIn(node.pid), 0);
  }

  async killAll(): Promise<number> {
    const killed = this.alive();
    await Promise.all(killed.map((node) => node.kill("SIGKILL")));
    return this.running(killed);
  }

  async freeze(node: TestNode, ms: number): Promise<number> {
    node.pause();
    await Bun.sleep(ms);
    const running = this.running([node]);
    node.continue();
    await Bun.sleep(NOTICE_MS);
    return running;
  }

  /** Returns the exit codes: 0 if the node drained, -1 if it was killed after `graceMs`. */
  async drainAll(graceMs = DRAIN_MS): Promise<number[]> {
    const nodes = this.alive();
    const timer = setTimeout(() => {
      for (const node of nodes) void node.kill("SIGKILL");
    }, graceMs);
    const codes = await Promise.all(nodes.map((node) => node.drain()));
    clearTimeout(timer);
    return codes;
  }

  async watermarksWritten(): Promise<void> {
    await Bun.sleep(2 * (this.nodeOptions.watermarkPersistMs ?? 10_000));
  }

  async started(count: number, timeoutMs = 60_000): Promise<void> {
    await this.waitFor(`${count} handler starts`, () => this.record.allStarts >= count, timeoutMs);
  }

  async working(node: TestNode, timeoutMs = 60_000): Promise<void> {
    await this.waitFor(`handlers on ${node.name}`, () => this.running([node]) >= WORKING_MIN, timeoutMs);
  }

  /** As `working`, but produces more tasks of `handlerMs` if all have started before the node is at work. */
  async keepWorking(node: TestNode, handlerMs: number): Promise<void> {
    const works = async (): Promise<boolean> => {
      if (this.running([node]) >= WORKING_MIN) return true;
      if (this.record.allStarts >= this.produced)
        await this.produce(this.partitions * WORKING_MIN, () => ({ ms: handlerMs }));
      return false;
    };
    await this.waitFor(`handlers on ${node.name}`, works, 60_000 + handlerMs);
  }

  async ready(timeoutMs = 60_000): Promise<void> {
    const joined = async (): Promise<boolean> => {
      const statuses = await this.statuses();
      return statuses.length === this.alive().length && statuses.every((each) => each.core.member && each.groupJoined);
    };
    await this.waitFor("every node to be a member of the cell and the group", joined, timeoutMs);
  }

  async committed(timeoutMs = 120_000): Promise<number> {
    const began = performance.now();
    await this.waitFor("every task to be committed", async () => (await this.progress()).lag === 0, timeoutMs);
    const seconds = (performance.now() - began) / 1_000;
    await Bun.sleep(LOG_LAG_MS); // the log lines of a task can come after its commit
    return seconds;
  }

  /** If the condition stays false, returns after `limitMs` without an error. */
  async secondsUntil(condition: () => boolean | Promise<boolean>, limitMs: number): Promise<number> {
    const began = performance.now();
    while (performance.now() - began < limitMs && !(await condition())) await Bun.sleep(POLL_MS);
    return (performance.now() - began) / 1_000;
  }

  async waitFor(what: string, condition: () => boolean | Promise<boolean>, timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    while (!(await condition())) {
      this.assertNobodyEnded(what);
      if (performance.now() > deadline) {
        throw new Error(`waited ${timeoutMs / 1_000} s for ${what}; ${await this.#standing()}`);
      }
      await Bun.sleep(POLL_MS);
    }
  }

  assertNobodyEnded(what: string): void {
    const ended = this.nodes.find((node) => node.endedByItself);
    if (ended === undefined || this.#supervisor !== null) return;
    throw new Error(`waited for ${what}; ${ended.name} ended by itself: ${lastError(this.logLines([ended]))}`);
  }

  async #standing(): Promise<string> {
    const lines = (await this.statuses()).map(({ nodeId, core }) => {
      const { role, running, inFlight, doubtful, waitingFor } = core;
      const waits = waitingFor === "" ? "" : `, waits for ${waitingFor}`;
      return `${nodeId} is ${role}: ${running} running, ${inFlight} in flight, ${doubtful} in doubt${waits}`;
    });
    const { committed, lag } = await this.progress();
    return [`${committed} committed, ${lag} not`, ...lines].join("; ");
  }

  async statuses(): Promise<NodeStatus[]> {
    const answers = await Promise.all(this.alive().map((node) => node.status()));
    return answers.filter((answer) => answer !== null);
  }

  /** Runs a `vouch` command, such as "task", for this cell. Returns what it prints. */
  async ask(...argv: string[]): Promise<string> {
    const { code, out, err } = await vouch([
      ...argv,
      "--zookeeper",
      this.servers.zookeeper.address,
      "--cell",
      this.name,
    ]);
    if (code !== 0) throw new Error(`vouch ${argv.join(" ")} ended with ${code}: ${err}`);
    return out;
  }

  async unreadable(): Promise<string[]> {
    return (await this.statuses()).flatMap(({ unreadable }) => unreadable);
  }

  async notReady(): Promise<string[]> {
    return (await this.statuses()).flatMap((status) => readiness(status).flatMap(({ detail }) => detail || []));
  }

  effectsIn(topic: string): number {
    return this.record.effects.keys().reduce((sum, key) => sum + (key.startsWith(taskKey(topic, "")) ? 1 : 0), 0);
  }

  mostOvertaken(): number {
    const places = new Map(this.allProduced().map((key, index) => [key, index]));
    const byPartition = Array.from({ length: this.partitions }, (): number[] => []);
    for (const key of this.record.effects.keys()) {
      const index = places.get(key)!;
      byPartition[index % this.partitions]!.push(index);
    }
    return Math.max(...byPartition.map(mostOvertaken));
  }

  /** A task that is not finished yet counts as lost. */
  async count(): Promise<Counts> {
    return countTasks({
      produced: this.allProduced(),
      starts: this.record.starts,
      effects: this.record.effects,
      parked: await this.letters("parked"),
      dead: await this.letters("dead"),
      loggedAsDropped: this.#loggedAsDropped(),
    });
  }

  #loggedAsDropped(): Set<string> {
    const entries = logEntries(this.logLines()).filter(({ message }) => /^dropped\b/.test(String(message)));
    const positions = entries.flatMap(({ tasks }) => positionsIn(String(tasks)));
    return new Set(positions.flatMap((position) => this.taskAt(position) ?? []));
  }

  alarms(): string[] {
    const entries = logEntries(this.logLines()).filter(({ alarm, partition }) => alarm !== undefined && partition);
    return [...new Set(entries.map(({ message }) => String(message)))];
  }

  /** Returns the names of the alarms that `/metrics` shows as raised, once for each node. */
  async raisedAlarms(): Promise<string[]> {
    const pages = await Promise.all(this.alive().map(async ({ url }) => (await fetch(`${url}/metrics`)).text()));
    return [...pages.join("\n").matchAll(/^vouch_alarm\{.*\balarm="([^"]+)".*\} 1$/gm)].map(([, name]) => name!);
  }

  logLines(nodes: readonly TestNode[] = this.nodes): string[] {
    const files = nodes.map(({ spec }) => spec.logFile!).filter((file) => existsSync(file));
    return files.flatMap((file) => readFileSync(file, "utf8").split("\n"));
  }

  lastLines(): string {
    return this.nodes.map((node) => interestingLines(node.name, this.logLines([node]))).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#supervisor !== null) clearInterval(this.#supervisor);
    await Promise.all(this.nodes.map((node) => node.stop()));
    for (const proxy of this.#proxies) proxy.close();
    await this.closeLog();
    this.record[Symbol.dispose]();
  }
}
