/** Starts, stops and supervises the node processes of a cell. */
import { Database } from "bun:sqlite";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { nodeFlags, TestNode } from "../../../support/cluster-node.ts";
import { TEST_TIMING } from "../../../support/cluster-servers.ts";
import { PeerProxy } from "../../../support/proxy.ts";
import { freePorts, waitUntil } from "../../../support/servers/processes.ts";
import { slowLink } from "../outside/slow-link.ts";
import { lastError } from "./log-lines.ts";
import { CellRecord } from "./record.ts";
import { SETTING_ENVIRONMENT, type TaskSetting } from "./tasks.ts";
import type { CellLocation, TopicOptions } from "./topics.ts";

const SUPERVISOR_MS = 100;
const NOTICE_MS = 1_000;
const DRAIN_MS = 40_000;
const TASK_MODULE = join(import.meta.dir, "task-module.ts");
/** Each proxy listens at this address, on the port that its node has at 127.0.0.1. */
const PROXY_HOST = "127.0.0.2";

/** For one node, or for all nodes of a cell. */
export interface NodeOptions {
  readonly modules?: readonly string[];
  readonly options?: Partial<NodeConfig>;
  readonly tasks?: Partial<TaskSetting>;
  readonly environment?: Readonly<Record<string, string>>;
  /** The path of the `node.ts` to test, which may belong to an older version. */
  readonly program?: string;
  /** The command in place of `vouch`, such as that of `NODEJS_COMMAND`. */
  readonly vouch?: readonly string[];
  /** A script that runs instead of `node.ts run <modules>`, with the same flags and environment. */
  readonly entry?: string;
  /** For a node that does not belong to this cell. */
  readonly identity?: { readonly cell?: string; readonly nodeId?: string; readonly kafkaBrokers?: string };
}

export interface NodesOptions extends TopicOptions, NodeOptions {
  /** A command that starts each node, such as `unshare`. */
  readonly wrapper?: readonly string[];
  /** Use the product's default times. `TEST_TIMING` is too short for very busy nodes. */
  readonly defaultTiming?: boolean;
  /** Gives each node a proxy that shows and holds back the messages of its peers. */
  readonly proxies?: boolean;
  /** Delays every message between two nodes by this time. */
  readonly linkDelayMs?: number;
  /** Which nodes are started again: those that end by themselves, or all. Without it, such an end fails the test. */
  readonly supervise?: "crashes" | "all";
}

export class CellNodes extends CellRecord {
  readonly nodes: TestNode[] = [];
  /** How often the supervisor has started a node. */
  restarts = 0;
  protected readonly options: NodesOptions;
  protected isSupervising = true;
  readonly #supervisor = setInterval(() => this.#supervise(), SUPERVISOR_MS);
  readonly #restarting = new Map<TestNode, Promise<unknown>>();
  readonly #proxies = new AsyncDisposableStack();

  protected constructor(place: CellLocation, options: NodesOptions) {
    super(place, options);
    this.options = options;
  }

  get nodeOptions(): Partial<NodeConfig> {
    const { defaultTiming, options } = this.options;
    // The effects of these handlers are not late, so no test waits for the 30 s that a check has by default.
    const timing = defaultTiming ? { effectSettleMs: 2_000 } : TEST_TIMING;
    return { startAt: "earliest", ...timing, ...options, kafkaGroupId: this.name };
  }

  /** Resolves before the nodes are ready. */
  async start(count: number, more: NodeOptions = {}): Promise<TestNode[]> {
    const started: TestNode[] = [];
    while (started.length < count) started.push(await this.startNode(more));
    return started;
  }

  async startNode(more: NodeOptions = {}): Promise<TestNode> {
    const modules = more.modules ?? this.options.modules ?? [TASK_MODULE];
    const { program = "node.ts", wrapper, proxies, linkDelayMs } = this.options;
    const [peerPort = 0, httpPort = 0] = await freePorts(2);
    const [outer, inner] = [PROXY_HOST, "127.0.0.1"].map((host) => ({ host, port: peerPort }));
    const proxy = proxies ? this.#proxies.use(await PeerProxy.start(outer!, inner!)) : null;
    if (linkDelayMs !== undefined) this.#proxies.adopt(slowLink(outer!, linkDelayMs), (link) => void link.close());
    const reached = proxies || linkDelayMs !== undefined ? { advertiseHost: PROXY_HOST } : {};
    const name = `n${this.nodes.length + 1}`;
    const options = { ...this.nodeOptions, ...more.options };
    const backends = { ...this.backends, ...(options.coordinator === "kafka" && { zookeeper: "" }) };
    const config = { ...options, nodeId: name, ...backends, ...reached };
    const flags = nodeFlags(this.folder, name, { ...config, ...more.identity }, [peerPort, httpPort]);
    const argv = [
      ...(more.entry === undefined ? [more.program ?? program, "run", ...modules] : [more.entry]),
      ...flags,
    ];
    const setting = { [SETTING_ENVIRONMENT]: this.#writeSetting(name, more.tasks) };
    const environment = { ...this.options.environment, ...more.environment, ...setting };
    const logFile = join(this.folder, `${name}.log`);
    const { vouch } = more;
    const node = new TestNode({ name, argv, wrapper, vouch, environment, httpPort, peerPort, proxy, logFile });
    this.nodes.push(node);
    return node;
  }

  #writeSetting(node: string, more: Partial<TaskSetting> = {}): string {
    const path = join(this.folder, `${node}-tasks.json`);
    const setting: TaskSetting = { node, folder: this.folder, topics: this.topics, ...this.options.tasks, ...more };
    writeFileSync(path, JSON.stringify(setting, null, 2));
    return path;
  }

  async restart(node: TestNode, more: Partial<TaskSetting> = {}): Promise<void> {
    this.#writeSetting(node.name, more);
    await node.restart();
  }

  /** Starts the nodes that have ended. Resolves before they are ready. */
  async restartAll(more: Partial<TaskSetting> = {}): Promise<void> {
    await Promise.all(this.nodes.filter((node) => !node.alive()).map((node) => this.restart(node, more)));
  }

  #supervise(): void {
    const { supervise } = this.options;
    if (supervise === undefined || !this.isSupervising) return;
    for (const node of this.nodes) {
      if (this.#restarting.has(node) || (supervise === "all" ? node.alive() : !node.endedByItself)) continue;
      this.say(`${node.name} has ended and is started again: ${lastError(this.logLines([node]))}`);
      this.restarts++;
      const restarted = node.restart().finally(() => this.#restarting.delete(node));
      this.#restarting.set(node, restarted);
    }
  }

  node(name: string): TestNode {
    const found = this.nodes.find((node) => node.name === name);
    if (found === undefined) throw new Error(`no node ${name}`);
    return found;
  }

  alive(): TestNode[] {
    return this.nodes.filter((node) => node.alive());
  }

  /** Returns how many handlers run, or ran when their node died. */
  running(nodes: readonly TestNode[] = this.nodes): number {
    return nodes.reduce((sum, node) => sum + this.record.runningIn(node.pid), 0);
  }

  /** Returns how many handlers ran. */
  async killAll(): Promise<number> {
    const killed = this.alive();
    await Promise.all(killed.map((node) => node.kill()));
    return this.running(killed);
  }

  /** Pauses an embedded node while it writes nothing. If it held the lock of a file, all other nodes would stand still. */
  async pauseEmbedded(node: TestNode): Promise<void> {
    using stack = new DisposableStack();
    const data = join(this.folder, "data");
    for (const file of readdirSync(data).filter((name) => name.endsWith(".sqlite")))
      stack.use(new Database(join(data, file))).run("pragma busy_timeout = 30000; begin immediate");
    node.pause();
    await waitUntil("the pause", () => /\) T /.test(readFileSync(`/proc/${node.pid}/stat`, "utf8")), 30_000, 1);
  }

  /** Returns how many handlers ran. The kill timer may end the process meanwhile, and the supervisor start another. */
  async freeze(node: TestNode, ms: number): Promise<number> {
    const { pid } = node;
    node.pause();
    await Bun.sleep(ms);
    const running = this.record.runningIn(pid);
    node.continue();
    await Bun.sleep(NOTICE_MS);
    return running;
  }

  /** Returns the exit codes: 0 if the node drained, -1 if it was killed after `graceMs`. */
  async drainAll(graceMs = DRAIN_MS): Promise<number[]> {
    const timer = setTimeout(() => void this.killAll(), graceMs);
    const codes = await Promise.all(this.alive().map((node) => node.drain()));
    clearTimeout(timer);
    return codes;
  }

  async drainCleanly(): Promise<void> {
    const codes = await this.drainAll();
    if (codes.some((code) => code !== 0)) throw new Error(`exit codes after SIGTERM: ${codes.join(" ")}`);
  }

  logLines(nodes: readonly TestNode[] = this.nodes): string[] {
    const files = nodes.map(({ spec }) => spec.logFile!).filter((file) => existsSync(file));
    return files.flatMap((file) => readFileSync(file, "utf8").split("\n"));
  }

  output(): string {
    return this.logLines().join("\n");
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#supervisor);
    await Promise.all(this.#restarting.values());
    await Promise.all(this.nodes.map((node) => node.stop()));
    await this.#proxies.disposeAsync();
    await super[Symbol.asyncDispose]();
  }
}
