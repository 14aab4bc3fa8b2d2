/** Kafka for the failover benchmark, and ZooKeeper if it is the coordinator: one of each, or three with ACLs. */
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import type { TaskLog } from "../../src/backends/task-log/task-log.ts";
import { NEVER_KILLED } from "../../test/support/cluster-servers.ts";
import { adminOf, createTaskTopics } from "../../test/support/foreign-client.ts";
import { AUTHORIZER } from "../../test/support/acls.ts";
import { type KafkaServer, startKafka, startKafkaCluster } from "../../test/support/servers/kafka.ts";
import { allow, nodeAcls } from "../../test/support/servers/secured-kafka.ts";
import { startEnsemble } from "../../test/support/servers/zookeeper.ts";
import type { CoordinatorKind } from "../harness/options.ts";
import { say } from "../harness/report.ts";
import "../harness/calm-kafkajs.ts";

/** ZooKeeper's usual tickTime. A session ends up to one tick late. */
const TICK_MS = 2_000;
const USER = "node";
const PASSWORD = "bench";

export interface Servers extends AsyncDisposable {
  /** For the benchmark itself, which may do everything. */
  readonly log: TaskLog;
  /** The variables with which a node reaches the servers. */
  readonly environment: Readonly<Record<string, string>>;
  /** Creates the topic. With ACLs, the nodes get the documented ones for it, and for the group of the same name. */
  prepare(name: string, partitions: number): Promise<void>;
}

export async function openServers(isCluster: boolean, coordinator: CoordinatorKind): Promise<Servers> {
  await using stack = new AsyncDisposableStack();
  const [brokers, ofCoordinator] = await Promise.all([
    startBrokers(isCluster, stack),
    coordinator === "kafka" ? { VOUCH_COORDINATOR: "kafka" } : startZooKeeper(isCluster, stack),
  ]);
  const kafka = brokers[0]!;
  const client = { brokers: brokers.map((broker) => broker.brokers), clientId: "bench", onWarning: say };
  const log = stack.adopt(openKafkaTaskLog(client), (opened) => opened.close());
  const credentials = {
    KAFKA_SASL_MECHANISM: "plain",
    KAFKA_SASL_USERNAME: USER,
    KAFKA_SASL_PASSWORD: PASSWORD,
  };
  const opened = stack.move();
  return {
    log,
    environment: {
      KAFKA_BROKERS: brokers.map((broker) => (isCluster ? broker.saslBrokers : broker.brokers)).join(),
      ...ofCoordinator,
      ...(isCluster && credentials),
    },
    async prepare(name, partitions) {
      await using admin = await adminOf({ kafka });
      await createTaskTopics(admin, [{ topic: name, numPartitions: partitions }]);
      if (isCluster) await allow(kafka, USER, nodeAcls(name, name, coordinator === "kafka" ? [`${name}.cell`] : []));
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

/** Returns the variables with which a node reaches the ensemble. */
async function startZooKeeper(isCluster: boolean, stack: AsyncDisposableStack): Promise<Record<string, string>> {
  const { servers } = stack.use(await startEnsemble(isCluster ? 3 : 1, { tickMs: TICK_MS }));
  return {
    ZOOKEEPER_CONNECT: servers.map(({ address }) => address).join(),
    ...(isCluster && { ZOOKEEPER_AUTH: `${USER}:${PASSWORD}` }),
  };
}

async function startBrokers(isCluster: boolean, stack: AsyncDisposableStack): Promise<readonly KafkaServer[]> {
  if (!isCluster) return [stack.use(await startKafka(NEVER_KILLED))];
  const properties = {
    ...NEVER_KILLED.properties,
    ...AUTHORIZER,
    "allow.everyone.if.no.acl.found": "false",
    "super.users": "User:ANONYMOUS",
  };
  return stack.use(await startKafkaCluster({ brokers: 3, heapMb: 512, users: { [USER]: PASSWORD }, properties }))
    .servers;
}
