/**
 * Creates the kafkajs clients of the consumer, the admin and the connection pools. Each gets Vouch's time-outs, the
 * patches of `kafkajs-connections.ts`, and a way to close all of its sockets at once.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type ISocketFactory, Kafka, logLevel, type RetryOptions } from "kafkajs";
import type Cluster from "kafkajs/src/cluster";
import { HOST_LOOKUP } from "../../../../util/host-lookup.ts";
import { LogThrottle } from "../../../../util/log-throttle.ts";
import type { KafkaAccess } from "../access/kafka-access.ts";
import { BrokerHealth } from "./broker-health.ts";
import { patchClient } from "./kafkajs-connections.ts";
import { newCluster } from "./kafkajs-hooks.ts";

export interface KafkaConnection extends KafkaAccess {
  readonly brokers: readonly string[];
  readonly clientId: string;
  /** Shared by the clients of one task log. */
  readonly health?: BrokerHealth;
  /** Takes the place of the usual time-outs for a connection and for a request. */
  readonly timeoutMs?: number | undefined;
}

export interface KafkaClient {
  readonly kafka: Kafka;
  /** For the requests that are not a consumer's. */
  readonly cluster: Cluster;
  /** Closes all connections for good. Requests that wait for a response fail at once. */
  closeSockets(): void;
}

const CONNECTION_TIMEOUT_MS = 3_000;
const AUTHENTICATION_TIMEOUT_MS = 5_000;
const REQUEST_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_MS = 60_000;
const CLOSED = "the client is closed";
const SAME_WARNING_EVERY_MS = 5_000;

/** Sets every option, because kafkajs's defaults depend on NODE_ENV. */
export const CLIENT_RETRY: Readonly<Required<Omit<RetryOptions, "restartOnFailure">>> = {
  initialRetryTime: 100,
  maxRetryTime: 1_000,
  factor: 0.2,
  multiplier: 2,
  retries: 4,
};

export function createClient(connection: KafkaConnection, onWarning: (message: string) => void): KafkaClient {
  const sockets = new Set<Socket>();
  let closed = false;
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    if (closed) throw new Error(CLOSED);
    const serverName = isIP(host) === 0 ? { servername: host } : {};
    const socket = connection.tls
      ? connectTls({ host, port, ...HOST_LOOKUP, ...serverName, ...connection.tls.options() }, onConnect)
      : connect({ host, port, ...HOST_LOOKUP }, onConnect);
    socket.setKeepAlive(true, KEEP_ALIVE_MS).setNoDelay(true);
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    // kafkajs calls this at each disconnect. On a destroyed socket, each call would add a listener for "connect".
    const unref = socket.unref.bind(socket);
    socket.unref = () => (socket.destroyed ? socket : unref());
    return socket;
  };
  const { health = new BrokerHealth(connection.brokers) } = connection;
  const kafka = new Kafka({
    brokers: health.bootstrapList,
    clientId: connection.clientId,
    // A placeholder that turns SASL on. `kafkajs-login.ts` replaces it with the current credentials at each login.
    sasl: connection.login && { mechanism: "plain", username: "", password: "" },
    connectionTimeout: connection.timeoutMs ?? CONNECTION_TIMEOUT_MS,
    authenticationTimeout: AUTHENTICATION_TIMEOUT_MS,
    requestTimeout: connection.timeoutMs ?? REQUEST_TIMEOUT_MS,
    enforceRequestTimeout: true,
    retry: CLIENT_RETRY,
    logLevel: logLevel.ERROR,
    logCreator: () => warningLog((message) => (closed ? undefined : onWarning(message))),
    socketFactory,
  });
  patchClient(kafka, connection, health);
  return {
    kafka,
    cluster: newCluster(kafka),
    closeSockets() {
      closed = true;
      for (const socket of sockets) socket.destroy(new Error(CLOSED));
    },
  };
}

/** The parts of kafkajs whose log lines are dropped, because Vouch reports their errors itself. */
const EXPLAINED_ELSEWHERE = /^(BrokerPool|Consumer|ConsumerGroup|Runner|SaslAuthenticator.*)$/;

interface LogEntry {
  readonly namespace: string;
  readonly log: { readonly message: string; readonly [extra: string]: unknown };
}

function warningLog(onWarning: (message: string) => void): (entry: LogEntry) => void {
  const warn = withoutRepeats(onWarning);
  return ({ namespace, log }) => {
    if (EXPLAINED_ELSEWHERE.test(namespace) || log.message.startsWith("Response ")) return;
    const broker = typeof log["broker"] === "string" ? ` ${log["broker"]}` : "";
    warn(`Kafka${broker}: ${log.message}`);
  };
}

export function withoutRepeats(onWarning: (message: string) => void): (message: string) => void {
  const throttle = new LogThrottle(() => performance.now(), SAME_WARNING_EVERY_MS);
  return (message) => {
    if (throttle.pass(message) !== null) onWarning(message);
  };
}

export interface KafkaTaskLogOptions extends KafkaConnection {
  /** Set if the coordinator's beats can share a quota with this log. Then its producers have pacers. */
  readonly isPaced?: boolean;
  readonly onWarning: (message: string) => void;
}
