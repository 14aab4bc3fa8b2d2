/**
 * Starts real Kafka brokers for tests. A test file should start one for all its tests, because a start takes seconds.
 */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type JavaServer, startJava, withFreshPorts } from "./java.ts";
import { freePort, freePorts, temporaryFolder } from "./processes.ts";

const START_MS = 180_000;
const DATA = "data";

export interface KafkaOptions {
  /** Passwords by user name. With them the broker has a second listener, which asks for a password. */
  readonly users?: Readonly<Record<string, string>>;
  readonly properties?: Readonly<Record<string, string>>;
  /** The new broker joins the cluster of this broker. */
  readonly joins?: KafkaServer;
  readonly heapMb?: number;
  /** For benchmarks: compile hot code fully, at the price of a slower start. */
  readonly fullCompiler?: boolean;
  readonly javaFlags?: readonly string[];
  /** More folders for the broker's Java class path, such as the folder of a policy class that `properties` names. */
  readonly classPath?: readonly string[];
  /**
   * More listeners, by name. A function gets its listener's port, and returns the port to advertise: a proxy's.
   * The brokers reach each other through the one that is named REPLICATION, if there is one.
   */
  readonly proxied?: Readonly<Record<string, (port: number) => Promise<number>>>;
  /** More listeners, by name. `properties` has their settings. */
  readonly listeners?: Readonly<Record<string, Listener>>;
  /** The name of 127.0.0.1 that the first listener advertises. */
  readonly advertisedHost?: string;
}

export interface Listener {
  readonly protocol: "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";
  readonly port: number;
  /** Default: 127.0.0.1. */
  readonly host?: string;
  /** As `host:port`. Default: where it listens. */
  readonly advertised?: string;
}

interface Quorum {
  readonly id: string;
  readonly controllerPort: number;
  started: number; // the number of started servers, which is also the `node.id` of the newest
}

export interface KafkaServer extends JavaServer {
  readonly brokers: string;
  readonly port: number;
  /** "127.0.0.1:port" of the listener that asks for a password, or "" without `users`. */
  readonly saslBrokers: string;
  readonly nodeId: number;
  readonly quorum: Quorum;
  readonly dataFolder: string;
}

export interface KafkaCluster extends AsyncDisposable {
  /** The addresses of all brokers, with commas between them. */
  readonly brokers: string;
  /** Each broker can be killed, because the controller is a process of its own. */
  readonly servers: readonly KafkaServer[];
  stop(): Promise<void>;
}

export function startKafka(options: KafkaOptions = {}): Promise<KafkaServer> {
  return startServer(options.joins === undefined ? "broker,controller" : "broker", options);
}

/** Topics have a replica on every broker by default, and a write needs all brokers but one. */
export async function startKafkaCluster(
  options: Omit<KafkaOptions, "joins"> & { readonly brokers: number },
): Promise<KafkaCluster> {
  const replicas = String(options.brokers);
  const inSyncMin = String(Math.max(1, options.brokers - 1));
  const properties = {
    "default.replication.factor": replicas,
    "offsets.topic.replication.factor": replicas,
    "transaction.state.log.replication.factor": replicas,
    "min.insync.replicas": inSyncMin,
    "transaction.state.log.min.isr": inSyncMin,
    "broker.session.timeout.ms": "4000", // a busy machine must not look like a dead broker
    ...options.properties,
  };
  await using stack = new AsyncDisposableStack();
  const joins = stack.use(await startServer("controller", { ...options, properties, heapMb: 128, proxied: {} }));
  const starting = Array.from({ length: options.brokers }, async () =>
    stack.use(await startKafka({ heapMb: 256, ...options, properties, joins })),
  );
  await Promise.allSettled(starting);
  const servers = await Promise.all(starting);
  const running = stack.move();
  const stop = (): Promise<void> => running.disposeAsync();
  return { brokers: servers.map((server) => server.brokers).join(), servers, stop, [Symbol.asyncDispose]: stop };
}

type Roles = "broker" | "controller" | "broker,controller";

function startServer(roles: Roles, options: KafkaOptions): Promise<KafkaServer> {
  return withFreshPorts(async () => {
    const [port = 0, controllerPort = 0, saslPort = 0] = await freePorts(3);
    const folder = await temporaryFolder("vouch-kafka");
    const quorum = options.joins?.quorum ?? { id: newId(), controllerPort, started: 0 };
    const nodeId = ++quorum.started;
    const listeners = await listenerProperties(roles, { port, controllerPort, saslPort }, options);
    await writeStorage(folder.path, nodeId, quorum, { "process.roles": roles, ...listeners, ...options.properties });
    const server = await startJava({
      name: `Kafka on port ${port}`,
      folder,
      heapMb: options.heapMb ?? 512,
      fullCompiler: options.fullCompiler ?? false,
      flags: options.javaFlags ?? [],
      classPath: options.classPath ?? [],
      command: ["kafka.Kafka", join(folder.path, "server.properties")],
      serving: (child) => child.waitForOutput(/Kafka Server started/, START_MS),
    });
    return Object.assign(server, {
      nodeId,
      quorum,
      brokers: `127.0.0.1:${port}`,
      port,
      saslBrokers: options.users === undefined ? "" : `127.0.0.1:${saslPort}`,
      dataFolder: join(folder.path, DATA),
    });
  });
}

interface Ports {
  readonly port: number;
  readonly controllerPort: number;
  readonly saslPort: number;
}

async function listenerProperties(
  roles: Roles,
  { port, controllerPort, saslPort }: Ports,
  { users, proxied = {}, listeners: more, advertisedHost = "127.0.0.1" }: KafkaOptions,
): Promise<Record<string, string>> {
  const controller = `CONTROLLER://127.0.0.1:${controllerPort}`;
  if (roles === "controller") return { listeners: controller };
  const first: Listener = { protocol: "PLAINTEXT", port, advertised: `${advertisedHost}:${port}` };
  const byName: Record<string, Listener> = { PLAINTEXT: first, ...more };
  if (users !== undefined) byName["SASL"] = { protocol: "SASL_PLAINTEXT", port: saslPort };
  for (const [name, proxy] of Object.entries(proxied)) {
    const own = await freePort();
    byName[name] = { protocol: "PLAINTEXT", port: own, advertised: `127.0.0.1:${await proxy(own)}` };
  }
  const listeners = Object.entries(byName);
  const addressOf = ({ host = "127.0.0.1", port }: Listener): string => `${host}:${port}`;
  const bound = listeners.map(([name, each]) => `${name}://${addressOf(each)}`);
  const protocols = listeners.map(([name, { protocol }]) => `${name}:${protocol}`);
  return {
    listeners: (roles === "broker" ? bound : [...bound, controller]).join(),
    "advertised.listeners": listeners.map(([name, each]) => `${name}://${each.advertised ?? addressOf(each)}`).join(),
    "listener.security.protocol.map": [...protocols, "CONTROLLER:PLAINTEXT"].join(),
    "inter.broker.listener.name": "REPLICATION" in byName ? "REPLICATION" : "PLAINTEXT",
    ...(users === undefined ? {} : saslProperties(users)),
  };
}

async function writeStorage(
  folder: string,
  nodeId: number,
  { id, controllerPort }: Quorum,
  given: Readonly<Record<string, string>>,
): Promise<void> {
  const data = join(folder, DATA);
  await mkdir(data);
  const properties: Record<string, string> = {
    "node.id": String(nodeId),
    "controller.quorum.voters": `1@127.0.0.1:${controllerPort}`,
    "controller.listener.names": "CONTROLLER",
    "log.dirs": data,
    "num.partitions": "4",
    "auto.create.topics.enable": "false",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "group.initial.rebalance.delay.ms": "0",
    "group.min.session.timeout.ms": "1000",
    // After a kill, the restarted broker waits until its old session with the controller ends. So keep sessions short.
    "broker.session.timeout.ms": "1500",
    "broker.heartbeat.interval.ms": "300",
    "num.network.threads": "2",
    "num.io.threads": "2",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "log.initial.task.delay.ms": "500",
    ...given,
  };
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}`);
  await writeFile(join(folder, "server.properties"), `${lines.join("\n")}\n`);
  await writeFile(
    join(data, "meta.properties"),
    `version=1\nnode.id=${nodeId}\ncluster.id=${id}\ndirectory.id=${newId()}\n`,
  );
}

/** An id in Kafka's format: 16 random bytes, and no dash at the beginning. */
function newId(): string {
  return Buffer.from(crypto.getRandomValues(new Uint8Array(16)))
    .toString("base64url")
    .replace(/^-/, "A");
}

function saslProperties(users: Readonly<Record<string, string>>) {
  const logins = Object.entries(users).map(([user, password]) => ` user_${user}="${password}"`);
  return {
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required${logins.join("")};`,
  };
}
