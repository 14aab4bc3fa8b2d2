/**
 * A cell of node processes on a real Kafka and a real ZooKeeper. Use `withCluster`: it prints the nodes' logs when the
 * test fails, and always ends every process.
 */
import { join } from "node:path";
import { DEMO_TIMING } from "../../src/cli/demo/plan.ts";
import type { NodeConfig } from "../../src/config/option-table.ts";
import type { CoreCounters, DoubtsSettled } from "../../src/core/counters.ts";
import { isLater, partitionOf } from "../../src/core/protocol/identity.ts";
import type { CoreStatus } from "../../src/inspect/core-status.ts";
import { openKafkaTaskLog } from "../../src/task-log/kafka/index.ts";
import { nodeFlags, ROOT, TestNode } from "./cluster-node.ts";
import { type ClusterServers, sharedServers, TICK_MS } from "./cluster-servers.ts";
import { type CheckMode, SETTING_ENVIRONMENT, type TaskSetting, type TaskWork } from "./cluster-tasks.ts";
import { LiveCell, type NewRecord } from "./live-cell.ts";
import { PeerProxy } from "./proxy.ts";
import { freePorts, temporaryFolder, type TemporaryFolder } from "./servers/processes.ts";

export { TestNode } from "./cluster-node.ts";
export type { TaskWork } from "./cluster-tasks.ts";
export type { PassingFrame } from "./proxy.ts";
export type NewTask = NewRecord<TaskWork>;

/** Times that are as short as two busy CPU cores allow. */
export const TEST_TIMING: Partial<NodeConfig> = { ...DEMO_TIMING, coordinatorTickMs: TICK_MS, commitIntervalMs: 50 };

const TASK_MODULE = join(ROOT, "test/support/cluster-task-module.ts");
/** Each proxy listens at this address, on the port of its node. */
const PROXY_HOST = "127.0.0.2";

export interface ClusterOptions {
  readonly nodes?: number;
  readonly partitions?: number;
  readonly options?: Partial<NodeConfig>;
  readonly check?: CheckMode;
  readonly onUnknown?: TaskSetting["onUnknown"];
  readonly proxies?: boolean;
  readonly servers?: ClusterServers;
}

export interface AddNodeOptions {
  readonly options?: Partial<NodeConfig>;
  /** A script that runs instead of `node.ts run <tasks>`, with the same flags and environment. */
  readonly entry?: string;
  readonly tasks?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** For a node that does not belong to this cluster. */
  readonly identity?: { readonly cell?: string; readonly nodeId?: string; readonly kafkaBrokers?: string };
  readonly topic?: string;
  readonly waitUntilReady?: boolean;
}

let clusters = 0;

export async function withCluster(options: ClusterOptions, body: (cluster: Cluster) => Promise<void>): Promise<void> {
  await using cluster = await Cluster.open(options);
  try {
    await cluster.start();
    await body(cluster);
  } catch (error) {
    cluster.printLogs();
    throw error;
  }
}

export class Cluster extends LiveCell<TaskWork> {
  readonly cell: string;
  readonly servers: ClusterServers;
  readonly #options: ClusterOptions;

  private constructor(options: ClusterOptions, servers: ClusterServers, folder: TemporaryFolder) {
    const name = `t${process.pid}-${++clusters}`;
    super({
      folder,
      log: openKafkaTaskLog({ brokers: [servers.kafka.brokers], clientId: name, onWarning: () => undefined }),
      topic: `${name}-tasks`,
      group: `${name}-group`,
      partitions: options.partitions ?? 6,
      supervised: false,
    });
    this.cell = name;
    this.servers = servers;
    this.#options = options;
  }

  static async open(options: ClusterOptions): Promise<Cluster> {
    const servers = options.servers ?? (await sharedServers());
    const cluster = new Cluster(options, servers, await temporaryFolder("vouch-cluster"));
    try {
      await cluster.admin.createTopic(cluster.topic, cluster.partitions);
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  async start(): Promise<void> {
    const { nodes = 3 } = this.#options;
    if (nodes > 0) await this.addNodes(nodes);
  }

  async addNodes(count: number, more: AddNodeOptions = {}): Promise<void> {
    for (let i = 0; i < count; i++) await this.addNode({ ...more, waitUntilReady: false });
    await this.ready();
  }

  async addNode(more: AddNodeOptions = {}): Promise<TestNode> {
    const name = `n${this.nodes.length + 1}`;
    const [peerPort = 0, httpPort = 0] = await freePorts(2);
    const proxy = this.#options.proxies === true ? await startProxy(peerPort) : null;
    const identity = { ...this.#identity(name, proxy), ...more.identity };
    const options = { startAt: "earliest", ...TEST_TIMING, ...this.#options.options, ...more.options, ...identity };
    const flags = nodeFlags(this.folder, name, options, [peerPort, httpPort]);
    const program = more.entry === undefined ? ["node.ts", "run", more.tasks ?? TASK_MODULE] : [more.entry];
    const setting: TaskSetting = {
      ...this.places,
      topic: more.topic ?? this.topic,
      node: name,
      check: this.#options.check ?? "truth",
      onUnknown: this.#options.onUnknown ?? "park",
    };
    const environment = { ...more.environment, [SETTING_ENVIRONMENT]: JSON.stringify(setting) };
    const node = new TestNode({ name, argv: [...program, ...flags], environment, httpPort, peerPort, proxy });
    this.nodes.push(node);
    if (more.waitUntilReady !== false) await this.ready();
    return node;
  }

  #identity(nodeId: string, proxy: PeerProxy | null): Record<string, unknown> {
    const { kafka, zookeeper } = this.servers;
    return {
      nodeId,
      cell: this.cell,
      kafkaBrokers: kafka.brokers,
      kafkaGroupId: this.group,
      zookeeper: zookeeper.address,
      ...(proxy === null ? {} : { advertiseHost: PROXY_HOST }),
    };
  }

  async followers(): Promise<TestNode[]> {
    const leader = await this.leader();
    return this.alive().filter((node) => node !== leader);
  }

  async owners(): Promise<Map<string, number[]>> {
    const statuses = [...(await this.statuses())];
    const own = ({ partitions }: CoreStatus): number[] =>
      partitions.flatMap(({ pid }) => (isLater(pid) ? [] : [partitionOf(pid)]));
    return new Map(statuses.map(([name, status]) => [name, own(status)]));
  }

  async drainAll(): Promise<void> {
    const nodes = this.alive();
    const codes = await Promise.all(nodes.map((node) => node.drain()));
    if (codes.some((code) => code !== 0)) throw new Error(`exit codes after SIGTERM: ${codes.join(" ")}`);
  }

  async restartAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.restart()));
    await this.ready();
  }

  async recordsIn(topic: string): Promise<number> {
    if ((await this.admin.describeTopic(topic)) === null) return 0;
    const ends = await this.admin.groupOffsets(this.group, topic);
    return ends.reduce((sum, { logStart, logEnd }) => sum + logEnd - logStart, 0);
  }

  /** Returns the sum over all processes, including dead processes. */
  counter(name: Exclude<keyof CoreCounters, "limitHits">): number {
    return this.#samples().reduce((sum, { counters }) => sum + counters[name], 0);
  }

  doubtsSettled(how: keyof DoubtsSettled): number {
    return this.#samples().reduce((sum, { doubtsSettled }) => sum + doubtsSettled[how], 0);
  }

  #samples(): CoreStatus[] {
    return this.nodes.flatMap((node) => [...node.samples.values()].map((status) => status.core));
  }
}

function startProxy(port: number): Promise<PeerProxy> {
  return PeerProxy.start({ host: PROXY_HOST, port }, { host: "127.0.0.1", port });
}
