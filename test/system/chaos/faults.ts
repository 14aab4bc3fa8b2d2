/** The kinds of faults in a chaos run, and the plan that orders them. run.ts carries the plan out. */
import type { Random } from "../simulation/random.ts";
import type { TestNode } from "../../support/cluster-node.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { type ChaosCluster, type CoordinatorKind, SPARE_NODE } from "./cluster.ts";
import type { KafkaClient } from "./kafka-client.ts";
import type { Impairment, Service } from "./network.ts";

const JOIN_MS = 180_000;
/** More than lease and grace, also with Kafka as the coordinator. */
const KILL_TIMER_MS = 90_000;
const CELL_TOPIC = "vouch.cell";
/**
 * With Kafka as the coordinator, running handlers outlast an outage of this length. Lease and grace then leave about 15
 * s in which Kafka must find its leaders again, and the cell its own.
 */
const OUTAGE_MS = 30_000;

export interface Scene {
  readonly cluster: ChaosCluster;
  readonly client: KafkaClient;
  readonly random: Random;
  /** The node to hit. It is the leader in at least half of the faults. */
  readonly node: TestNode;
  /** Writes what was hit into the timeline, and waits for as long as the fault lasts, or for `ms`. */
  readonly hold: (what: string, ms?: number) => Promise<void>;
  /** Once the other fault of a pair is over, sends a delayed task to each partition. Throws unless they all run. */
  readonly expectDelayedTasksToRun: () => Promise<void>;
}

interface Fault {
  /** The two faults of a pair have different targets. */
  readonly target: string;
  /** True if the fault can leave the end of a run unknown. Only such a fault allows a task to be parked. */
  readonly doubts: boolean;
  /** Long handlers are started before the fault. It happens only alone, because a second fault may abort them. */
  readonly hitsLongHandlers?: true;
  /** No handler may be aborted during the fault. */
  readonly sparesHandlers?: true;
  /** Causes the fault, holds it, and repairs it. */
  readonly run: (scene: Scene) => Promise<void>;
}

type Faults = Readonly<Record<string, Fault>>;

const OF_BROKERS: Faults = {
  "broker-restart": { target: "brokers", doubts: false, run: (scene) => stopBroker(scene, "SIGTERM") },
  "broker-kill": { target: "brokers", doubts: false, run: (scene) => stopBroker(scene, "SIGKILL") },
  "broker-pause": { target: "brokers", doubts: false, run: (scene) => stopBroker(scene, "SIGSTOP") },
  "leaders-moved": { target: "brokers", doubts: false, run: moveLeaders },
  "former-leader-lags": { target: "brokers", doubts: false, run: stallFormerLeader },
};

const OF_NODES: Faults = {
  "node-kill": { target: "nodes", doubts: true, run: (scene) => stopNodes(scene, [scene.node], "SIGKILL") },
  "node-drain": { target: "nodes", doubts: false, run: (scene) => stopNodes(scene, [scene.node], "SIGTERM") },
  "all-nodes-kill": { target: "nodes", doubts: true, run: (scene) => stopNodes(scene, scene.cluster.nodes, "SIGKILL") },
  "all-nodes-drain": {
    target: "nodes",
    doubts: false,
    run: (scene) => stopNodes(scene, scene.cluster.nodes, "SIGTERM"),
  },
  "node-pause": { target: "nodes", doubts: true, run: pauseNode },
  "node-frozen": { target: "nodes", doubts: true, hitsLongHandlers: true, run: freezeUntilKilled },
  "node-join": { target: "nodes", doubts: false, run: joinAndLeave },
  "secret-replaced": { target: "secret", doubts: false, run: replaceSecret },
  ...linkFaults("peers", true),
};

const OUTAGE = { doubts: false, hitsLongHandlers: true, sparesHandlers: true } as const;

export const FAULTS: Readonly<Record<CoordinatorKind, Faults>> = {
  zookeeper: {
    ...OF_BROKERS,
    "zookeeper-kill": { target: "zookeeper", doubts: false, run: (scene) => killZooKeepers(scene, 1) },
    "zookeeper-quorum-lost": { target: "zookeeper", doubts: true, run: (scene) => killZooKeepers(scene, 2) },
    ...OF_NODES,
    ...linkFaults("kafka", false),
    ...linkFaults("zookeeper", true),
  },
  kafka: {
    "coordinator-leader-kill": { target: "brokers", ...OUTAGE, run: killCoordinatorLeader },
    "all-brokers-away": { target: "brokers", ...OUTAGE, run: pauseAllBrokers },
    ...OF_BROKERS,
    ...OF_NODES,
    ...linkFaults("kafka", true), // these are the node's links to its coordinator too
  },
};

async function killCoordinatorLeader({ cluster, client, hold }: Scene): Promise<void> {
  const leader = await client.leaderOf(CELL_TOPIC);
  const broker = cluster.kafka.servers.find(({ nodeId }) => nodeId === leader)!;
  await broker.kill("SIGKILL");
  await hold(`broker ${leader}`, OUTAGE_MS);
  await broker.restart();
}

/** The brokers are frozen, not killed: the time of a restart depends on the machine. */
async function pauseAllBrokers({ cluster: { kafka }, hold }: Scene): Promise<void> {
  await Promise.all(kafka.servers.map((broker) => broker.kill("SIGSTOP")));
  await hold("all brokers", OUTAGE_MS);
  await Promise.all(kafka.servers.map((broker) => broker.kill("SIGCONT")));
}

async function stopBroker({ cluster, random, hold }: Scene, signal: NodeJS.Signals): Promise<void> {
  const broker = random.pick(cluster.kafka.servers);
  await broker.kill(signal);
  await hold(`broker ${broker.nodeId}`);
  await (signal === "SIGSTOP" ? broker.kill("SIGCONT") : broker.restart());
}

async function moveLeaders({ client, hold }: Scene): Promise<void> {
  await client.moveLeaders();
  await hold("all partitions");
}

/**
 * A reader that stays with the former leader gets no error, and no new record. It would catch up unnoticed after the
 * repair, so the cell must show its progress while the fault lasts.
 */
async function stallFormerLeader({ cluster, client, random, hold, expectDelayedTasksToRun }: Scene): Promise<void> {
  const { nodeId } = random.pick(cluster.kafka.servers);
  await client.moveLeaders();
  using _stalled = cluster.network.stallFollower(nodeId);
  await hold(`broker ${nodeId}`);
  await expectDelayedTasksToRun();
}

async function killZooKeepers({ cluster, random, hold }: Scene, count: number): Promise<void> {
  const servers = shuffled(cluster.zookeeper.servers, random).slice(0, count);
  const modes = await Promise.all(servers.map((server) => server.mode()));
  await Promise.all(servers.map((server) => server.kill("SIGKILL")));
  await hold(modes.join(" and "));
  await Promise.all(servers.map((server) => server.restart()));
}

async function stopNodes({ hold }: Scene, nodes: readonly TestNode[], signal: "SIGKILL" | "SIGTERM"): Promise<void> {
  await Promise.all([...nodes.map((node) => node.kill(signal)), hold(nodes.map(({ name }) => name).join(", "))]);
  await Promise.all(nodes.map((node) => node.restart()));
}

async function pauseNode({ node, hold }: Scene): Promise<void> {
  node.pause();
  await hold(node.name);
  node.continue();
}

/**
 * R12: a frozen process runs no code, and nobody signals this one. So only its kill timer can end it. The node is never
 * the one on Node.js, so that each run with compiled nodes tries their timer.
 */
async function freezeUntilKilled({ cluster, node: drawn, hold }: Scene): Promise<void> {
  const node = drawn.spec.vouch === undefined ? drawn : cluster.nodes[0]!;
  node.pause();
  try {
    await hold(node.name);
    await waitUntil(`the kill timer to end ${node.name}`, () => !node.alive(), KILL_TIMER_MS, 100);
  } finally {
    node.continue();
  }
}

async function joinAndLeave({ cluster, hold }: Scene): Promise<void> {
  const node = await cluster.startNode(SPARE_NODE);
  await waitUntil(`${node.name} to join`, async () => (await node.readyz()).code === 200, JOIN_MS, 500);
  await hold(node.name);
  await node.drain();
  cluster.nodes.splice(cluster.nodes.indexOf(node), 1);
}

async function replaceSecret({ cluster, hold }: Scene): Promise<void> {
  cluster.addSecret();
  await hold("two are valid");
  cluster.removeOldSecret();
}

function linkFaults(service: Service, doubts: boolean): Record<string, Fault> {
  const fault = (...ways: Impairment[]): Fault => ({
    target: `links to ${service}`,
    doubts,
    async run({ cluster, random, node, hold }) {
      const how = random.pick(ways);
      using _impaired = cluster.network.impair({ service, node: node.name, how });
      await hold(`${node.name}, ${how}`);
    },
  });
  return {
    [`${service}-link-cut`]: fault("cut"),
    [`${service}-link-stalled`]: fault("stalled"),
    [`${service}-link-one-way`]: fault("mute", "deaf"),
  };
}

/** The faults that happen at the same time. */
export type Step = readonly string[];

/**
 * Each kind of fault once alone, and at least once in a pair. Those that hit long handlers come only alone, and
 * first, so that a short run has them too.
 */
function drawRound(faults: Faults, random: Random): Step[] {
  const first = Object.keys(faults).filter((name) => faults[name]!.hitsLongHandlers);
  const others = Object.keys(faults).filter((name) => !first.includes(name));
  const targets = Map.groupBy(shuffled(others, random), (name) => faults[name]!.target);
  // Faults with the same target are neighbours here, so two that are half the list apart have different targets.
  const names = shuffled([...targets.values()], random).flat();
  const half = Math.floor(names.length / 2);
  const pairs = names.slice(half).map((name, index) => shuffled([name, names[index]!], random));
  return [...first.map((name) => [name]), ...shuffled([...names.map((name) => [name]), ...pairs], random)];
}

/** A round fills this time, however many kinds of faults there are. */
const ROUND_MINUTES = 20;

export function drawPlan(faults: Faults, minutes: number, random: Random): Step[] {
  const rounds = Array.from({ length: Math.ceil(minutes / ROUND_MINUTES) }, () => drawRound(faults, random));
  return rounds.flat().slice(0, Math.ceil((rounds[0]!.length * minutes) / ROUND_MINUTES));
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  const left = [...items];
  return items.map(() => left.splice(random.below(left.length), 1)[0]!);
}
