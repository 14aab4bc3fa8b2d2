/**
 * Repairs the error paths of the connections of kafkajs 2.2.4. Other kafkajs clients in this process are not changed.
 *
 * - A connection that breaks inside an answer keeps the first bytes, and reads the next socket's answers as their rest.
 * - A connection is used for ever, also if it has stopped answering.
 * - A new client does not try another broker if the first one accepts the connection, and is silent or closes it.
 * - A connection that breaks during SASL is reported as a wrong password.
 */

import type { ISocketFactory } from "kafkajs";
import Broker, { type Protocol } from "kafkajs/src/broker";
import SaslAuthenticator from "kafkajs/src/broker/saslAuthenticator";
import { KafkaJSConnectionError } from "kafkajs/src/errors";
import Connection from "kafkajs/src/network/connection";
import { describeError } from "../../../support/errors.ts";
import type { BrokerHealth } from "./broker-health.ts";
import { isTimedOut, isUnreachable } from "./kafka-errors.ts";

/** Our own clients, by their socket factories. */
export const ownClients = new WeakMap<ISocketFactory, BrokerHealth>();

interface SocketState {
  connecting: Promise<unknown> | null;
  /** Why the last request failed, if the broker did not answer it. */
  broken: unknown;
  /**
   * Such a socket stays open after a time-out. A commit on it must not be overtaken by one on a new socket (C1), and a
   * join may take longer than the requests behind it wait. The group's session ends it.
   */
  carriesGroup: boolean;
}

const SIZE_BYTES = 4;
const sockets = new WeakMap<Connection, SocketState>();

const originalConnect = Connection.prototype.connect;
Connection.prototype.connect = function (): Promise<unknown> {
  if (!ownClients.has(this.socketFactory) || this.isConnected()) return originalConnect.call(this);
  const connecting = sockets.get(this)?.connecting;
  if (connecting) return connecting;

  // The events of the old socket must not reach the new one's requests.
  this.socket?.removeAllListeners("data").removeAllListeners("end").removeAllListeners("error");
  this.socket?.on("error", () => undefined).destroy();
  Object.assign(this, { chunks: [], bytesBuffered: 0, bytesNeeded: SIZE_BYTES });

  const state: SocketState = { connecting: null, broken: null, carriesGroup: false };
  sockets.set(this, state);
  return (state.connecting = originalConnect.call(this).finally(() => (state.connecting = null)));
};

const originalSend = Connection.prototype.send;
Connection.prototype.send = async function <T>(this: Connection, protocol: Protocol<T>): Promise<T> {
  const state = sockets.get(this);
  if (state === undefined) return originalSend.call(this, protocol) as Promise<T>;
  const health = ownClients.get(this.socketFactory)!;
  const { socket, broker } = this;
  const { apiName } = protocol.request as { readonly apiName: string };
  state.carriesGroup ||= apiName === "JoinGroup" || apiName === "OffsetCommit";
  try {
    const answer = (await originalSend.call(this, protocol)) as T & { readonly clientSideThrottleTime?: number };
    state.broken = null;
    if (answer.clientSideThrottleTime) health.throttled(apiName, answer.clientSideThrottleTime);
    return answer;
  } catch (error) {
    state.broken = isUnreachable(error) ? error : null;
    if (isTimedOut(error) && !state.carriesGroup) {
      health.failed(broker);
      socket?.destroy(new Error(`no answer to ${apiName}`));
    }
    throw error;
  }
};

const originalAuthenticate = SaslAuthenticator.prototype.authenticate;
SaslAuthenticator.prototype.authenticate = async function (): Promise<void> {
  const state = sockets.get(this.connection);
  try {
    await originalAuthenticate.call(this);
  } catch (error) {
    throw state?.broken ?? error;
  }
};

const originalBrokerConnect = Broker.prototype.connect;
Broker.prototype.connect = async function (): Promise<void> {
  const health = ownClients.get(this.connectionPool.socketFactory);
  try {
    await originalBrokerConnect.call(this);
  } catch (error) {
    if (health === undefined || !isUnreachable(error)) throw error;
    health.failed(this.brokerAddress);
    // kafkajs goes on to the next broker only after an error with exactly this name.
    if ((error as Error).name === "KafkaJSConnectionError") throw error;
    throw new KafkaJSConnectionError(`${this.brokerAddress}: ${describeError(error)}`);
  }
};
