/** The servers and the folder that all samples of a run share. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type Admin, Kafka, logLevel } from "kafkajs";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import type { TaskAdmin, TaskLog } from "../../src/backends/task-log/task-log.ts";
import { checkOut } from "../../test/support/check-out.ts";
import { NEVER_KILLED } from "../../test/support/cluster-servers.ts";
import { type KafkaServer, startKafka } from "../../test/support/servers/kafka.ts";
import { temporaryFolder } from "../../test/support/servers/processes.ts";
import { startZooKeeper, type ZooKeeperServer } from "../../test/support/servers/zookeeper.ts";
import { UsageError } from "./options.ts";
import { say } from "./report.ts";
import { type Delays, Network, NO_DELAYS } from "./network.ts";
import "./calm-kafkajs.ts";

export interface Stage extends AsyncDisposable {
  readonly kafka: KafkaServer;
  readonly zookeeper: ZooKeeperServer;
  readonly network: Network;
  /** Where the measured processes reach Kafka. The benchmark's own requests have no delay. */
  readonly brokers: string;
  readonly log: TaskLog;
  readonly admin: TaskAdmin;
  readonly groups: Pick<Admin, "describeGroups">;
  readonly folder: string;
  /** Each process writes a CPU profile into the folder, which then stays. */
  readonly isProfiled: boolean;
}

/** `joinMs`: how long a new consumer group waits for a further member. */
export async function openStage(isProfiled: boolean, joinMs = 500, delays: Delays = NO_DELAYS): Promise<Stage> {
  await using stack = new AsyncDisposableStack();
  const folder = isProfiled
    ? mkdtempSync(join(tmpdir(), "vouch-bench-"))
    : stack.use(await temporaryFolder("vouch-bench")).path;
  if (isProfiled) stack.defer(() => say(`the profiles are in ${folder}`));
  const properties = { ...NEVER_KILLED.properties, "group.initial.rebalance.delay.ms": String(joinMs) };
  const network = stack.use(new Network(delays));
  let delayedPort: number | undefined;
  const DELAYED = async (port: number): Promise<number> => (delayedPort = await network.portFor("kafka", port));
  const proxied: Record<string, typeof DELAYED> = delays.kafka === 0 ? {} : { DELAYED };
  const kafka = stack.use(await startKafka({ fullCompiler: true, heapMb: 1_024, properties, proxied }));
  const brokers = `127.0.0.1:${delayedPort ?? kafka.port}`;
  const zookeeper = stack.use(await startZooKeeper({ tickMs: 2_000 }));
  const client = { brokers: [kafka.brokers], clientId: "bench" };
  const log = stack.adopt(openKafkaTaskLog({ ...client, onWarning: say }), (opened) => opened.close());
  const groups = stack.adopt(new Kafka({ ...client, logLevel: logLevel.NOTHING }).admin(), (own) => own.disconnect());
  await groups.connect();
  await groups.describeGroups(["none"]); // Kafka creates its topic of commits now, and not during a sample
  const opened = stack.move();
  const parts = { kafka, zookeeper, network, brokers, log, admin: log.admin(), groups, folder, isProfiled };
  return { ...parts, [Symbol.asyncDispose]: () => opened.disposeAsync() };
}

export function withoutDelays(stage: Stage): Stage {
  return { ...stage, network: new Network(NO_DELAYS), brokers: stage.kafka.brokers };
}

/** Unpacks a commit, and returns its folder. */
export async function sourcesOf(commit: string): Promise<string> {
  const { path } = await temporaryFolder("vouch-bench");
  const entry = await checkOut(commit, join(path, "sources")).catch(() => {
    throw new UsageError(`--against: expected a commit that this clone has, got ${JSON.stringify(commit)}`);
  });
  return dirname(entry);
}
