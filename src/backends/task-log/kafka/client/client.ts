/**
 * Creates the kafkajs clients of the consumer, the admin and the connection pools. Each gets Vouch's time-outs, the
 * patches of `kafkajs-connections.ts`, and a way to close all of its sockets at once.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type Admin, type ISocketFactory, Kafka, logLevel, type RetryOptions } from "kafkajs";
import { endsWithin } from "../../../../util/waiting.ts";
import type { KafkaAccess } from "../access/kafka-access.ts";
import { BrokerHealth } from "./broker-health.ts";
import { patchClient } from "./kafkajs-connections.ts";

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
  /** Closes all connections for good. Requests that wait for a response fail at once. */
  closeSockets(): void;
}

const CONNECTION_TIMEOUT_MS = 3_000;
const AUTHENTICATION_TIMEOUT_MS = 5_000;
const REQUEST_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_MS = 60_000;
const CLOSED = "the client is closed";
const ADMIN_CLOSE_MS = 2_000;
const SAME_WARNING_EVERY_MS = 5_000;
const WARNINGS_REMEMBERED_MAX = 100;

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
      ? connectTls({ host, port, ...serverName, ...connection.tls.options() }, onConnect)
      : connect({ host, port }, onConnect);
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
    closeSockets() {
      closed = true;
      for (const socket of sockets) socket.destroy(new Error(CLOSED));
    },
  };
}

/** Runs one request on a kafkajs admin client that is connected only for this call. */
export async function withAdmin<T>(kafka: Kafka, send: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafka.admin({ retry: CLIENT_RETRY });
  try {
    await admin.connect();
    return await send(admin);
  } finally {
    await endsWithin(admin.disconnect(), ADMIN_CLOSE_MS);
  }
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
  const lastMs = new Map<string, number>();
  return (message) => {
    const nowMs = performance.now();
    if (nowMs - (lastMs.get(message) ?? Number.NEGATIVE_INFINITY) < SAME_WARNING_EVERY_MS) return;
    if (lastMs.size >= WARNINGS_REMEMBERED_MAX) lastMs.clear();
    lastMs.set(message, nowMs);
    onWarning(message);
  };
}

export interface KafkaTaskLogOptions extends KafkaConnection {
  /** Set if the coordinator's beats can share a quota with this log. Then its producers have pacers. */
  readonly isPaced?: boolean;
  readonly onWarning: (message: string) => void;
}
