/**
 * A test's cell of node processes, on real servers or embedded ones. This file queries the nodes, and waits for states
 * of the cell. `nodes.ts` starts the processes, and `topics.ts` writes the tasks.
 */
import type { CoreCounters, DoubtsSettled } from "../../../../src/core/counters.ts";
import { isLater, partitionOf } from "../../../../src/core/protocol/identity.ts";
import type { CoreStatus } from "../../../../src/admin/api/core-status.ts";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import { readiness } from "../../../../src/admin/cell-health/readiness.ts";
import type { TestNode } from "../../../support/cluster-node.ts";
import { type ClusterServers, sharedServers } from "../../../support/cluster-servers.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/servers/processes.ts";
import { vouch } from "../../../support/vouch-command.ts";
import { type Counts, countTasks } from "./counts.ts";
import { lastError, logEntries, positionsIn } from "./log-lines.ts";
import { CellNodes, type NodeOptions, type NodesOptions } from "./nodes.ts";

export type { TestNode } from "../../../support/cluster-node.ts";

const WAIT_MS = 60_000;
/** A condition that asks nodes or servers costs their processor time too, so it is asked less often. */
const POLL_MS = { files: 25, network: 100, most: 200 };
const LOG_LAG_MS = 300;
const WORKING_MIN = 8;
const EFFECTS_SHOWN = 60;

export interface CellOptions extends NodesOptions {
  /** This many nodes are ready when the cell is open. Default: 3. */
  readonly nodes?: number;
  readonly embedded?: boolean;
  /** Default: the shared servers. */
  readonly servers?: ClusterServers;
  /** A folder that outlives the cell. */
  readonly folder?: string;
}

type Condition = () => boolean | Promise<boolean>;

let cells = 0;

/** Prints the nodes' logs if the test fails, and always ends every process. */
export async function withCell(options: CellOptions, body: (cell: LiveCell) => Promise<void>): Promise<void> {
  await using cell = await LiveCell.open(options);
  await body(cell).catch((error: unknown) => {
    cell.printLogs();
    throw error;
  });
}

const taskPartitions = ({ partitions }: CoreStatus): number[] =>
  partitions.flatMap(({ pid }) => (isLater(pid) ? [] : [pid]));

export class LiveCell extends CellNodes implements AsyncDisposable {
  #temporary: TemporaryFolder | null = null;
  #hasPrinted = false;

  static async open(options: CellOptions = {}): Promise<LiveCell> {
    const servers = options.embedded ? undefined : (options.servers ?? (await sharedServers()));
    const temporary = options.folder === undefined ? await temporaryFolder("vouch-cell") : null;
    const place = { name: `t${process.pid}-${++cells}`, folder: options.folder ?? temporary!.path, servers };
    await using stack = new AsyncDisposableStack();
    const cell = stack.use(new LiveCell(place, options));
    cell.#temporary = temporary;
    for (const topic of cell.topics) await cell.createTopic(topic, cell.partitions);
    if (options.nodes !== 0) await cell.addNodes(options.nodes ?? 3);
    stack.move();
    return cell;
  }

  /** Starts a node, and waits until the cell is ready. */
  async addNode(more?: NodeOptions): Promise<TestNode> {
    return (await this.addNodes(1, more))[0]!;
  }

  async addNodes(count: number, more?: NodeOptions): Promise<TestNode[]> {
    const added = await this.start(count, more);
    await this.ready();
    return added;
  }

  async statuses(): Promise<NodeStatus[]> {
    return (await Promise.all(this.alive().map((node) => node.status()))).filter((answer) => answer !== null);
  }

  /** By the names of the nodes that answer. */
  async cores(): Promise<Map<string, CoreStatus>> {
    const answers = await Promise.all(this.alive().map(async (node) => [node.name, await node.status()] as const));
    return new Map(answers.flatMap(([name, status]) => (status === null ? [] : [[name, status.core]])));
  }

  async leader(): Promise<TestNode> {
    return (await this.#nodesThat("an active leader", (core) => core.leaderStatus?.active === true, Infinity)).at(-1)!;
  }

  async followers(): Promise<TestNode[]> {
    const leader = await this.leader();
    return this.alive().filter((node) => node !== leader);
  }

  async owner(partition: number): Promise<TestNode> {
    const owns = (core: CoreStatus): boolean => core.partitions.some(({ pid }) => partitionOf(pid) === partition);
    return (await this.#nodesThat(`one owner of partition ${partition}`, owns, 1))[0]!;
  }

  async #nodesThat(what: string, holds: (core: CoreStatus) => boolean, most: number): Promise<TestNode[]> {
    let found: TestNode[] = [];
    await this.waitFor(what, async () => {
      found = [...(await this.cores())].flatMap(([name, core]) => (holds(core) ? [this.node(name)] : []));
      return found.length >= 1 && found.length <= most;
    });
    return found;
  }

  async owners(): Promise<Map<string, number[]>> {
    return new Map([...(await this.cores())].map(([name, core]) => [name, taskPartitions(core).map(partitionOf)]));
  }

  /** The sum over all processes, including the last fetched status of dead ones. `doubtsSettled` sums alike. */
  counter(name: Exclude<keyof CoreCounters, "limitHits">): number {
    return this.#samples().reduce((sum, { counters }) => sum + counters[name], 0);
  }

  doubtsSettled(how: keyof DoubtsSettled): number {
    return this.#samples().reduce((sum, { doubtsSettled }) => sum + doubtsSettled[how], 0);
  }

  #samples(): CoreStatus[] {
    return this.nodes.flatMap((node) => [...node.samples.values()].map((status) => status.core));
  }

  async unreadable(): Promise<string[]> {
    return (await this.statuses()).flatMap(({ unreadable }) => unreadable);
  }

  async notReady(): Promise<string[]> {
    return (await this.statuses()).flatMap((status) => readiness(status).flatMap(({ detail }) => detail || []));
  }

  /** The logged alarms that name a partition. */
  alarms(): string[] {
    const entries = logEntries(this.logLines()).filter(({ alarm, partition }) => alarm !== undefined && partition);
    return [...new Set(entries.map(({ message }) => String(message)))];
  }

  /** Returns the names of the alarms that `/metrics` shows as raised, once for each node. */
  async raisedAlarms(): Promise<string[]> {
    const pages = await Promise.all(this.alive().map(async ({ url }) => (await fetch(`${url}/metrics`)).text()));
    return [...pages.join("\n").matchAll(/^vouch_alarm\{.*\balarm="([^"]+)".*\} 1$/gm)].map(([, name]) => name!);
  }

  /** Runs a `vouch` command, such as "task", for this cell. Returns what it prints. */
  async ask(...argv: string[]): Promise<string> {
    const whom = ["--zookeeper", this.servers.zookeeper.address, "--cell", this.name];
    const { code, out, err } = await vouch([...argv, ...whom]);
    if (code !== 0) throw new Error(`vouch ${argv.join(" ")} ended with ${code}: ${err}`);
    return out;
  }

  /** Counts the tasks of all loads. A task that is not finished yet counts as lost. */
  async count(): Promise<Counts> {
    const { starts, effects } = this.record;
    const produced = this.allProduced();
    const parked = await this.readSideTopicReasons("parked");
    const dead = await this.readSideTopicReasons("dead");
    const drops = logEntries(this.logLines()).filter(({ message }) => /^dropped\b/.test(String(message)));
    const dropped = drops.flatMap(({ tasks }) => positionsIn(String(tasks))).flatMap((at) => this.taskAt(at) ?? []);
    return countTasks({ produced, starts, effects, parked, dead, loggedAsDropped: new Set(dropped) });
  }

  /** Waits until every node that is alive is a member of the cell and of the group. */
  async joined(timeoutMs?: number): Promise<void> {
    const haveJoined = async (): Promise<boolean> => {
      const statuses = await this.statuses();
      return statuses.length === this.alive().length && statuses.every((each) => each.core.member && each.groupJoined);
    };
    await this.waitFor("every node to be a member of the cell and the group", haveJoined, timeoutMs);
  }

  /** Waits until every partition has an owner, and these nodes are members with their share of the partitions. */
  async ready(nodes: readonly TestNode[] = this.options.supervise ? this.nodes : this.alive()): Promise<void> {
    const partitions = this.partitions * this.topics.length;
    const isReady = async (): Promise<boolean> => {
      const cores = await this.cores();
      const works = (core?: CoreStatus): boolean =>
        core?.member === true && taskPartitions(core).length >= Math.floor(partitions / nodes.length);
      const owned = new Set([...cores.values()].flatMap(taskPartitions));
      return owned.size === partitions && nodes.every(({ name }) => works(cores.get(name)));
    };
    await this.waitFor(`${nodes.map(({ name }) => name).join()} in the in-sync set, with their partitions`, isReady);
  }

  /** Returns the seconds that it waited. */
  async committed(timeoutMs = 120_000): Promise<number> {
    const began = performance.now();
    let seconds = 0;
    const isCommitted = async (): Promise<boolean> => {
      if ((await this.progress()).lag > 0) return false;
      seconds = (performance.now() - began) / 1_000; // without the time to read `<topic>.later`
      return !(await this.hasDivertedTasks());
    };
    await this.waitFor("every task to be committed", isCommitted, timeoutMs);
    await Bun.sleep(LOG_LAG_MS); // the log lines of a task can come after its commit
    return seconds;
  }

  /** Waits until every record is committed, and the nodes have nothing in flight or in doubt. */
  async settled(timeoutMs?: number): Promise<void> {
    const isSettled = async (): Promise<boolean> => {
      const offsets = (await Promise.all(this.topics.map((topic) => this.offsets(topic)))).flat();
      if (offsets.some(({ committed, logEnd }) => (committed ?? 0) < logEnd)) return false;
      const cores = [...(await this.cores()).values()];
      const answer = cores.length >= (this.options.supervise ? this.nodes.length : 1);
      const isCalm = answer && cores.every(({ inFlight, doubtful }) => inFlight === 0 && doubtful === 0);
      return isCalm && !(await this.hasDivertedTasks());
    };
    await this.waitFor("every record committed, nothing in flight, no doubts", isSettled, timeoutMs);
  }

  async started(count: number, timeoutMs?: number): Promise<void> {
    await this.waitFor(`${count} handler starts`, () => this.record.allStarts >= count, timeoutMs);
  }

  async working(node: TestNode, timeoutMs?: number): Promise<void> {
    await this.waitFor(`handlers on ${node.name}`, () => this.running([node]) >= WORKING_MIN, timeoutMs);
  }

  /** As `working`, but produces more tasks of `ms` if all have started before the node is at work. */
  async keepWorking(node: TestNode, ms: number): Promise<void> {
    const works = async (): Promise<boolean> => {
      if (this.running([node]) >= WORKING_MIN) return true;
      if (this.record.allStarts >= this.produced) await this.load(this.partitions * WORKING_MIN, () => ({ ms }));
      return false;
    };
    await this.waitFor(`handlers on ${node.name}`, works, WAIT_MS + ms);
  }

  async watermarksWritten(): Promise<void> {
    await Bun.sleep(2 * (this.nodeOptions.watermarkPersistMs ?? 10_000));
  }

  /** The supervisor starts no node until only `count` are alive. */
  async restartOnlyAt(count: number): Promise<void> {
    this.isSupervising = false;
    await this.waitFor(`${count} living nodes`, () => this.alive().length <= count, 2 * WAIT_MS).finally(() => {
      this.isSupervising = true;
    });
  }

  /** If the condition stays false, returns after `limitMs` without an error. */
  async secondsUntil(condition: Condition, limitMs: number): Promise<number> {
    const began = performance.now();
    while (performance.now() - began < limitMs && !(await condition())) await Bun.sleep(POLL_MS.most);
    return (performance.now() - began) / 1_000;
  }

  async waitFor(what: string, condition: Condition, timeoutMs = WAIT_MS): Promise<void> {
    for (const deadline = performance.now() + timeoutMs; ;) {
      const answer = condition();
      if (await answer) return;
      const ended = this.options.supervise ? undefined : this.nodes.find((node) => node.endedByItself);
      if (ended !== undefined)
        this.#fail(`waited for ${what}; ${ended.name} ended by itself: ${lastError(this.logLines([ended]))}`);
      if (performance.now() > deadline)
        this.#fail(`waited ${timeoutMs / 1_000} s for ${what}; ${await this.#standing()}`);
      const pollMs = answer instanceof Promise ? POLL_MS.network : POLL_MS.files;
      await Bun.sleep(this.options.defaultTiming ? POLL_MS.most : pollMs);
    }
  }

  #fail(message: string): never {
    if (this.#temporary !== null) this.printLogs();
    throw new Error(message);
  }

  async #standing(): Promise<string> {
    const lines = [...(await this.cores())].map(([name, core]) => {
      const { role, epoch, running, inFlight, doubtful, waitingFor } = core;
      const tasks = `${running} running, ${inFlight} in flight, ${doubtful} in doubt`;
      const waits = waitingFor === "" ? "" : `, waits for ${waitingFor}`;
      return `${name} is ${role} in epoch ${epoch}: ${taskPartitions(core).length} partitions, ${tasks}${waits}`;
    });
    const { committed, lag } = await this.progress();
    return [`${committed} committed, ${lag} not`, ...lines].join("; ");
  }

  printLogs(): void {
    if (this.#hasPrinted) return;
    this.#hasPrinted = true;
    const effects = this.effects().slice(-EFFECTS_SHOWN);
    const lines = effects.map(({ kind, taskId, node, token }) => `${kind} ${taskId} ${node} ${token}`);
    const logs = this.nodes.map((node) => node.logTail());
    process.stderr.write(`\n${[...logs, "--- record of effects", ...lines].join("\n")}\n`);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    await this.#temporary?.remove();
  }
}
