/**
 * The cluster of a chaos run: three brokers and the nodes, with the product's default times. If ZooKeeper is the
 * coordinator, it has three ZooKeeper servers too.
 */
import { randomBytes } from "node:crypto";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { logEntries } from "../e2e/harness/log-lines.ts";
import { nodeFlags, type TestNode } from "../../support/cluster-node.ts";
import { NODEJS_COMMAND } from "../../support/nodejs/program.ts";
import { type KafkaCluster, startKafkaCluster } from "../../support/servers/kafka.ts";
import { freePort } from "../../support/servers/processes.ts";
import { startEnsemble, type ZooKeeperEnsemble } from "../../support/servers/zookeeper.ts";
import { NODE_TIMING } from "./features.ts";
import { Network, type Route } from "./network.ts";
import type { Halt } from "./policies.ts";
import { connectsFrom } from "./socket-owner.ts";
import { MonitoredNode } from "./monitored-node.ts";

export const NODES = ["node1", "node2", "node3"];
export const SPARE_NODE = "node4";
const ALL_NODES = [...NODES, SPARE_NODE];
/** Each node is reached through a proxy at this address, on the node's own port. */
const PEER_HOST = "127.0.0.2";
/** The default of the node option `coordinatorTickMs`. */
const ZOOKEEPER_TICK_MS = 2_000;

export type CoordinatorKind = "zookeeper" | "kafka";

export interface ClusterOptions {
  readonly coordinator: CoordinatorKind;
  /** A small dedup window instead of the default. */
  readonly remember: number | undefined;
  /** The last of `NODES` runs on Node.js. */
  readonly nodejs: boolean;
}

export class ChaosCluster implements AsyncDisposable {
  readonly network = new Network();
  readonly nodes: TestNode[] = [];
  readonly halts: Halt[] = [];
  kafka!: KafkaCluster;
  zookeeper!: ZooKeeperEnsemble;
  readonly #folder: string;
  readonly #coordinator: CoordinatorKind;
  readonly #remember: number | undefined;
  readonly #nodejs: boolean;
  readonly #stack = new AsyncDisposableStack();
  /** The addresses of the proxies, by service and node. */
  readonly #addresses = new Map<string, string[]>();
  readonly #logFiles = new Set<string>();
  /** The server of the broken tenant: nothing listens there. */
  #refusingUrl = "";
  #secrets: readonly string[] = [];

  constructor(folder: string, { coordinator, remember, nodejs }: ClusterOptions) {
    this.#nodejs = nodejs;
    this.#coordinator = coordinator;
    this.#remember = remember;
    this.#folder = folder;
    this.#stack.use(this.network);
    this.addSecret();
  }

  addSecret(): void {
    this.#writeSecrets([...this.#secrets, randomBytes(32).toString("hex")]);
  }

  removeOldSecret(): void {
    this.#writeSecrets(this.#secrets.slice(-1));
  }

  #writeSecrets(secrets: readonly string[]): void {
    const path = join(this.#folder, "cell-secret");
    this.#secrets = secrets;
    writeFileSync(`${path}.next`, secrets.join("\n"));
    renameSync(`${path}.next`, path);
  }

  async startServers(): Promise<void> {
    this.#refusingUrl = `http://127.0.0.1:${await freePort()}`;
    if (this.#coordinator === "zookeeper") await this.#startZooKeeper();
    // Each node has a listener of its own on each broker, so that the brokers name only that node's proxies to it.
    const listeners = ALL_NODES.map((node) => [node.toUpperCase(), (port: number) => this.#proxy("kafka", node, port)]);
    const properties = { "num.network.threads": "1", "replica.lag.time.max.ms": "10000" };
    const proxied = {
      ...Object.fromEntries(listeners),
      REPLICATION: (port: number) => this.network.proxyReplication(port),
    };
    this.kafka = this.#stack.use(await startKafkaCluster({ brokers: 3, properties, proxied }));
  }

  async #startZooKeeper(): Promise<void> {
    this.zookeeper = this.#stack.use(await startEnsemble(3, { tickMs: ZOOKEEPER_TICK_MS, heapMb: 64 }));
    for (const node of ALL_NODES)
      for (const { port } of this.zookeeper.servers) await this.#proxy("zookeeper", node, port);
  }

  async startNode(name: string): Promise<TestNode> {
    const peerPort = await freePort();
    const httpPort = await freePort();
    // A sealed link does not show who has dialled it.
    const ends: Route["ends"] = (clientPort) => ({
      client: this.nodes.find(({ pid }) => connectsFrom(pid, clientPort, peerPort))?.name,
      server: name,
    });
    await this.network.proxy({ service: "peers", host: PEER_HOST, port: peerPort, target: peerPort, ends });
    const options = {
      ...NODE_TIMING,
      ...(this.#remember === undefined ? {} : { remember: this.#remember }),
      nodeId: name,
      advertiseHost: PEER_HOST,
      cellSecretFile: join(this.#folder, "cell-secret"),
      kafkaGroupId: "vouch",
      kafkaBrokers: this.#addresses.get(`kafka ${name}`),
      ...(this.#coordinator === "kafka"
        ? { coordinator: "kafka" }
        : { zookeeper: this.#addresses.get(`zookeeper ${name}`)!.join(), zookeeperAuth: "chaos:a-password" }),
    };
    const flags = nodeFlags(this.#folder, name, options, [peerPort, httpPort]);
    const spec = {
      name,
      argv: ["node.ts", "run", join(import.meta.dir, "task-module.ts"), ...flags],
      ...(this.#nodejs && name === NODES.at(-1) && { vouch: NODEJS_COMMAND }),
      environment: {
        CHAOS_RECORD: join(this.#folder, "record"),
        CHAOS_NODE: name,
        CHAOS_REFUSING_URL: this.#refusingUrl,
      },
      httpPort,
      peerPort,
      logFile: join(this.#folder, `${name}.log`),
    };
    const node = new MonitoredNode(spec, this.halts);
    this.#stack.defer(() => node.stop());
    this.nodes.push(node);
    this.#logFiles.add(node.spec.logFile!);
    return node;
  }

  async leader(): Promise<TestNode | undefined> {
    const statuses = await Promise.all(this.nodes.map((node) => node.status()));
    return this.nodes.find((_, index) => statuses[index]?.core.role === "leader");
  }

  /** What each node that is not ready waits for. */
  async notReady(): Promise<string[]> {
    const answers = await Promise.all(this.nodes.map(async (node) => ({ node, ...(await node.readyz()) })));
    return answers.filter(({ code }) => code !== 200).map(({ node, text }) => `${node.name}: ${text || "no answer"}`);
  }

  /** The log lines with which nodes have raised the alarm `stalled`. */
  stalls(): string[] {
    const lines = [...this.#logFiles].flatMap((file) => readFileSync(file, "utf8").split("\n"));
    const entries = logEntries(lines.filter((line) => line.includes("stalled")));
    return entries
      .filter(({ alarm, over }) => alarm === "stalled" && over !== true)
      .map((each) => JSON.stringify(each));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  async #proxy(service: "kafka" | "zookeeper", node: string, target: number): Promise<number> {
    const port = await freePort();
    await this.network.proxy({ service, host: "127.0.0.1", port, target, ends: () => ({ client: node }) });
    const key = `${service} ${node}`;
    this.#addresses.set(key, [...(this.#addresses.get(key) ?? []), `127.0.0.1:${port}`]);
    return port;
  }
}
