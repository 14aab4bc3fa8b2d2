/**
 * Patches the connections of one client of kafkajs 2.2.4, for `createClient`. Only that client's objects are changed,
 * and no prototype, because the application may use the same copy of kafkajs. Without the patches:
 *
 * - A connection that breaks within a response keeps the first bytes, and takes the next socket's bytes for the rest.
 * - A connection is used for ever, even if the broker has stopped responding on it.
 * - A new client does not try another broker if the first one accepts the connection and then is silent or closes it.
 * - The address of a bootstrap broker is cut at its first colon, which breaks IPv6.
 * - An error does not explain why the connection failed.
 * - A connection sets a new timer every millisecond, even when no request is waiting, and looks for time-outs ten
 *   times a second.
 * - Each response is copied, and stays in memory until the next one.
 *
 * Each connection also gets the method `exchange` for `direct-request.ts`, and the login of `kafkajs-login.ts`.
 */

import type { Kafka } from "kafkajs";
import type Broker from "kafkajs/src/broker";
import type { MetadataResponse, Protocol } from "kafkajs/src/broker";
import type Cluster from "kafkajs/src/cluster";
import { KafkaJSConnectionError } from "kafkajs/src/errors";
import type Connection from "kafkajs/src/network/connection";
import type RequestQueue from "kafkajs/src/network/requestQueue";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { formatAddress } from "../../../../util/address.ts";
import { describeError } from "../../../../util/errors.ts";
import type { KafkaAccess } from "../access/kafka-access.ts";
import { type BrokerHealth, hostAndPort } from "./broker-health.ts";
import { SocketHistory } from "./connection-cause.ts";
import { isTimedOut, isUnreachable } from "./kafka-errors.ts";
import { CREATE_CLUSTER, ERROR, privateKey, rethrowAfterDisconnect } from "./kafkajs-hooks.ts";
import { ConnectionLogin } from "./kafkajs-login.ts";
import { requestMetadata } from "./metadata-requests.ts";
import { type DirectConnection, type DirectRequest, RequestWriter, type Throttled } from "./direct-request.ts";

interface SocketState {
  connecting: Promise<unknown> | null;
  readonly history: SocketHistory;
  /**
   * True once a JoinGroup or an OffsetCommit was sent on this socket. Such a socket stays open after a time-out, until
   * the `GroupSession` closes its client. A commit that is delayed on it could otherwise overwrite a newer commit that
   * was sent on a new socket (rule C1). Also, a join may take longer than the time-out of the requests behind it.
   */
  carriesGroup: boolean;
}

/** Callbacks for the end of one request. They update the socket's history and the broker's health. */
interface RequestObserver {
  readonly answered: <T>(response: T) => T;
  /** Returns the error to throw. */
  readonly failed: (error: unknown) => unknown;
}

const SIZE_BYTES = 4;
/** The size of a request's header, without the client id. */
const HEADER_BYTES = 14;
const PENDING_CHECK_MS = 10;
const BEFORE_LOGIN: ReadonlySet<string> = new Set(["ApiVersions", "SaslHandshake", "SaslAuthenticate"]);

export function patchClient(kafka: Kafka, access: KafkaAccess, health: BrokerHealth): void {
  const bootstrapBrokers = health.bootstrapList;
  wrapPrivate<(options: unknown) => Cluster>(kafka, CREATE_CLUSTER, (createCluster) => (options) => {
    const cluster = createCluster(options);
    const { createBroker } = cluster.brokerPool;
    cluster.brokerPool.createBroker = (brokerOptions) => patchBroker(createBroker(brokerOptions), access, health);
    const { build } = cluster.connectionPoolBuilder;
    let tries = 0;
    cluster.connectionPoolBuilder.build = (broker) =>
      build(broker ?? hostAndPort(bootstrapBrokers[tries++ % bootstrapBrokers.length]!));
    return cluster;
  });
}

function wrapPrivate<F>(object: object, name: string, wrap: (original: F) => F): void {
  const key = privateKey(object, name);
  Reflect.set(object, key, wrap(Reflect.get(object, key) as F));
}

function patchBroker(broker: Broker, access: KafkaAccess, health: BrokerHealth): Broker {
  const address = formatAddress(broker.connectionPool);
  for (const connection of broker.connectionPool.pool) patchConnection(broker, connection, access, health);
  broker.metadata = async (topics = []) => {
    const response = keepUsableTopics(await requestMetadata(broker, topics));
    health.setAdvertised(response.brokers.map(formatAddress));
    return response;
  };
  const connect = broker.connect.bind(broker);
  broker.connect = async () => {
    try {
      await connect();
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      health.recordFailure(address);
      // kafkajs goes on to the next broker only after an error with exactly this name.
      if ((error as Error).name === "KafkaJSConnectionError") throw error;
      throw new KafkaJSConnectionError(`${address}: ${describeError(error)}`);
    }
  };
  return broker;
}

/**
 * kafkajs discards all metadata if one partition has no leader, or if this user may not read one topic. Here the other
 * topics stay usable: such a partition gets the leader -1, and such a topic has no partitions.
 */
function keepUsableTopics(response: MetadataResponse): MetadataResponse {
  const topicMetadata = response.topicMetadata.map((topic) => {
    const { topicErrorCode } = topic;
    if (topicErrorCode === ERROR.topicForbidden && response.topicMetadata.length > 1)
      return { ...topic, topicErrorCode: 0, partitionMetadata: [] };
    if (topicErrorCode !== 0) throw createErrorFromCode(topicErrorCode);
    return topic;
  });
  return { ...response, topicMetadata };
}

function patchConnection(broker: Broker, connection: Connection, access: KafkaAccess, health: BrokerHealth): void {
  const address = formatAddress(connection);
  const newState = (): SocketState => ({ connecting: null, history: new SocketHistory(address), carriesGroup: false });
  let current = newState();
  connection.broker = address;
  connection.requestQueue.scheduleCheckPendingRequests = scheduleCheckIfPending;
  connection.requestQueue.scheduleRequestTimeoutCheck = sleepUntilTimeout;
  const processData = connection.processData.bind(connection);
  connection.processData = (chunk) => {
    processData(chunk);
    if (connection.bytesBuffered === 0) connection.chunks.length = 0;
  };

  const withCause = (message: string, { history }: SocketState): string => {
    const cause = history.cause(access, health);
    if (cause === null || message.includes(cause.text)) return message;
    if (cause.isAboutCredentials) health.recordRefusal(address, cause.text);
    return `${message.trim()}: ${cause.text}`;
  };
  const { logError } = connection;
  connection.logError = (message) =>
    logError(message.startsWith("Connection ") ? withCause(message, current) : message);
  const explained = (error: unknown, state: SocketState): unknown => {
    if (!(error instanceof Error) || !isUnreachable(error)) return error;
    const { message } = error;
    error.message = withCause(message, state);
    // kafkajs logs the other errors itself.
    if (error.message !== message && !message.startsWith("Connection ")) logError(error.message);
    return error;
  };

  const connect = connection.connect.bind(connection);
  connection.connect = () => {
    if (connection.isConnected()) return connect();
    if (current.connecting) return current.connecting;

    // The events of the old socket must not reach the new one's requests.
    const old = connection.socket;
    old?.removeAllListeners("data").removeAllListeners("end").removeAllListeners("error");
    old?.on("error", () => undefined).destroy();
    Object.assign(connection, { chunks: [], bytesBuffered: 0, bytesNeeded: SIZE_BYTES });

    const state = (current = newState());
    const connecting = connect();
    if (connection.socket !== old) state.history.watch(connection.socket!, access.tls !== undefined);
    return (state.connecting = connecting
      .catch((error: unknown) => Promise.reject(explained(error, state)))
      .finally(() => (state.connecting = null)));
  };

  const observe = (apiName: string): RequestObserver => {
    const state = current;
    const { socket } = connection;
    state.carriesGroup ||= apiName === "JoinGroup" || apiName === "OffsetCommit";
    return {
      answered(response) {
        if (state.history.answered !== "work") {
          state.history.answered = BEFORE_LOGIN.has(apiName) ? "versions" : "work";
          if (state.history.answered === "work") health.recordAccepted(address);
        }
        const { clientSideThrottleTime } = response as Partial<Throttled>;
        if (clientSideThrottleTime) health.recordThrottling(apiName, clientSideThrottleTime);
        return response;
      },
      failed(error) {
        if (isTimedOut(error) && !state.carriesGroup) {
          health.recordFailure(address);
          socket?.destroy(new Error(`no answer to ${apiName}`));
        }
        return explained(error, state);
      },
    };
  };
  const send = connection.send.bind(connection);
  const sendNow = <T>(protocol: Protocol<T>): Promise<T> => {
    const { answered, failed } = observe(apiNameOf(protocol));
    return (send(protocol) as Promise<T>).then(answered, (error: unknown) => Promise.reject(failed(error)));
  };
  connection.send = sendNow;
  const exchangeNow: DirectConnection["exchange"] = (request) =>
    enqueue(broker, connection, request, observe(request.apiName));
  let exchange = exchangeNow;
  (connection as Connection & DirectConnection).exchange = (request) =>
    connection.isConnected() ? exchange(request) : connection.connect().then(() => exchange(request));

  const { login, prefix = "--kafka" } = access;
  if (login === undefined) return;
  wrapPrivate<() => Promise<void>>(connection, "private:Connection:authenticate", (authenticate) => {
    const own = new ConnectionLogin({ connection, address, login, prefix, health, authenticate });
    connection.authenticate = () => own.ensure();
    connection.send = (protocol) =>
      BEFORE_LOGIN.has(apiNameOf(protocol))
        ? own.sendLoginStep(protocol, sendNow)
        : own.sendAuthenticated(protocol, sendNow);
    exchange = (request) => own.sendAuthenticated(request, exchangeNow);
    return async () => undefined; // disables kafkajs's own re-authentication
  });
}

/**
 * Encodes a direct request and pushes it into kafkajs's request queue, which writes it at once unless the broker
 * throttles. Using the same queue as all other requests keeps them in order, which commits rely on (rule C1).
 */
function enqueue<T extends Throttled>(
  broker: Broker,
  connection: Connection,
  request: DirectRequest<T>,
  observer: RequestObserver,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const { apiName, apiKey, apiVersion } = request;
    const { clientId, requestQueue } = connection;
    // The queue calls this while it is changing its lists, so the handling of the error is deferred.
    const fail = (error: unknown): void =>
      queueMicrotask(() => resolve(rethrowAfterDisconnect(broker, observer.failed(error))));
    if (!connection.isConnected()) return fail(new KafkaJSConnectionError("Not connected"));
    const read = ({ payload }: { readonly payload: Buffer }): void => {
      try {
        const response = request.read(payload);
        requestQueue.maybeThrottle(response.clientSideThrottleTime);
        resolve(observer.answered(response));
      } catch (error) {
        reject(error);
      }
    };
    const correlationId = connection.nextCorrelationId();
    const writer = new RequestWriter(HEADER_BYTES + clientId.length + request.expectedBytes);
    request.write(writer.int32(0).int16(apiKey).int16(apiVersion).int32(correlationId).string(clientId));
    writer.endLength(SIZE_BYTES);
    requestQueue.push({
      entry: { apiName, apiKey, apiVersion, correlationId, resolve: read, reject: fail },
      expectResponse: true,
      requestTimeout: request.timeoutMs,
      sendRequest: () => connection.socket!.write(writer.written()),
    });
  });
}

/**
 * Replaces kafkajs's polling for time-outs with one timer for the earliest deadline. No request has a shorter time-out
 * than the queue's own, so a request that is sent during the sleep cannot expire before the sleep ends.
 */
function sleepUntilTimeout(this: RequestQueue): void {
  clearTimeout(this.requestTimeoutIntervalId);
  let sleepMs = this.requestTimeout;
  for (const request of this.inflight.values()) {
    const leftMs = request.sentAt + request.requestTimeout - Date.now();
    if (leftMs <= 0) request.timeoutRequest();
    else sleepMs = Math.min(sleepMs, leftMs);
  }
  if (this.isConnected()) this.requestTimeoutIntervalId = setTimeout(() => this.scheduleRequestTimeoutCheck(), sleepMs);
}

function apiNameOf({ request }: Protocol<unknown>): string {
  return (request as { readonly apiName: string }).apiName;
}

/** Replaces kafkajs's method of the same purpose, which sets a timer even if no request is waiting to be sent. */
export function scheduleCheckIfPending(this: RequestQueue): void {
  if (this.pending.length === 0 || this.throttleCheckTimeoutId !== null) return;
  const delayMs = Math.max(this.throttledUntil - Date.now(), PENDING_CHECK_MS);
  this.throttleCheckTimeoutId = setTimeout(() => {
    this.throttleCheckTimeoutId = null;
    this.checkPendingRequests();
  }, delayMs);
}
