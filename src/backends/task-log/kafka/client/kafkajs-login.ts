/**
 * Controls when and how one connection of kafkajs 2.2.4 authenticates with SASL. `kafkajs-connections.ts` sends all
 * requests of such a connection through a `ConnectionLogin`. Without it, kafkajs
 *
 * - keeps the first password for ever;
 * - authenticates again while other requests are still being written, for which the broker closes the connection;
 * - authenticates before each request if the session is shorter than 10 s, which the broker refuses;
 * - fails if a new token has another principal, which a broker accepts only on a new connection;
 * - hashes a password for SCRAM in the thread pool, where the login waits behind the work of the handlers;
 * - reports a connection that breaks during SASL as a wrong password, and hides which mechanisms the broker offers.
 */
import { pbkdf2Sync } from "node:crypto";
import type { Mechanism } from "kafkajs";
import type { Protocol } from "kafkajs/src/broker";
import { DIGESTS, SCRAM } from "kafkajs/src/broker/saslAuthenticator/scram";
import { KafkaJSConnectionError, KafkaJSSASLAuthenticationError } from "kafkajs/src/errors";
import type Connection from "kafkajs/src/network/connection";
import { causeChain, describeError, VouchError } from "../../../../util/errors.ts";
import { optionName } from "../../../../util/files/tls-files.ts";
import type { Login, LoginAttempt } from "../access/logins.ts";
import type { BrokerHealth } from "./broker-health.ts";
import { isUnreachable, withCode } from "./kafka-errors.ts";

/** The class of such an error tells only whether to retry (see `#failure`), so they are marked here. */
const loginFailures = new WeakSet<Error>();

export function isLoginFailure(thrown: unknown): boolean {
  return causeChain(thrown).some((each) => each instanceof Error && loginFailures.has(each));
}

const RENEW_EARLY_MS_MAX = 10_000;
/** A broker refuses two logins of one connection within a second. */
const LOGINS_APART_MS = 1_200;

/** Amazon MSK limits the rate of logins, and refuses the rest with the same error code as wrong credentials. */
const RATE_LIMITED = /too many (connect|request)|rate exceeded/i;

const isIllegalState = withCode("ILLEGAL_SASL_STATE");
const isOtherMechanism = withCode("UNSUPPORTED_SASL_MECHANISM");

export interface LoginParts {
  readonly connection: Connection;
  readonly address: string;
  readonly login: Login;
  readonly prefix: string;
  readonly health: BrokerHealth;
  /** Runs kafkajs's own SASL exchange, with the credentials in `connection.sasl`. */
  readonly authenticate: () => Promise<void>;
}

type Send = <T>(protocol: Protocol<T>) => Promise<T>;

export class ConnectionLogin {
  readonly #parts: LoginParts;
  /** The running login, which all requests wait for. */
  #loggingIn: Promise<void> | null = null;
  #inFlight = 0;
  #onIdle: (() => void) | null = null;
  /** The mechanisms that the broker listed in its last SASL handshake. */
  #offeredMechanisms: readonly string[] = [];
  /** The network error that interrupted the current login; null if there was none. */
  #networkError: unknown = null;
  /** The socket of the last successful login. A further login on it is a re-authentication. */
  #authenticatedSocket: Connection["socket"] | null = null;

  constructor(parts: LoginParts) {
    this.#parts = parts;
  }

  async ensure(): Promise<void> {
    if (this.#loggingIn === null && this.#parts.connection.isAuthenticated()) return;
    await (this.#loggingIn ??= this.#logIn().finally(() => (this.#loggingIn = null)));
  }

  /** Sends a regular request, after a login if the connection needs one. */
  async sendAuthenticated<R, T>(request: R, send: (request: R) => Promise<T>): Promise<T> {
    this.#parts.login.tokens?.renewIfDue?.();
    if (this.#loggingIn !== null || !this.#parts.connection.isAuthenticated()) await this.ensure();
    this.#inFlight++;
    try {
      return await send(request);
    } finally {
      if (--this.#inFlight === 0) this.#onIdle?.();
    }
  }

  /** Sends a request that is part of a login. */
  async sendLoginStep<T>(protocol: Protocol<T>, send: Send): Promise<T> {
    const parse = (response: T): Promise<T> => {
      this.#offeredMechanisms =
        (response as { readonly enabledMechanisms?: string[] }).enabledMechanisms ?? this.#offeredMechanisms;
      return protocol.response.parse(response);
    };
    try {
      return await send({ ...protocol, response: { ...protocol.response, parse } });
    } catch (error) {
      if (isUnreachable(error)) this.#networkError = error;
      throw error;
    }
  }

  async #logIn(): Promise<void> {
    const { connection, address, login, health, authenticate } = this.#parts;
    const attempt = await login.attempt().catch((error: unknown) => {
      throw this.#failure(describeError(error), error instanceof VouchError && error.retriable);
    });
    // Wait for the requests in flight. This costs no time, because the broker handles one request at a time anyway.
    if (this.#inFlight > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    const { socket } = connection;
    connection.sasl = withoutThreadPool(attempt.sasl);
    this.#networkError = null;
    try {
      await authenticate();
    } catch (error) {
      if (this.#networkError !== null) throw this.#networkError;
      // The broker closes the connection only after a delay. Until then, the next login would be sent on it.
      await connection.disconnect();
      socket?.destroy();
      // A failed re-authentication is repeated on a new socket: only a rejection there proves that the credentials are
      // wrong. The broker has responded to all earlier requests, so no commit can be overtaken (rule C1).
      if (socket === this.#authenticatedSocket) {
        this.#authenticatedSocket = null;
        await connection.connect();
        return this.#logIn();
      }
      if (RATE_LIMITED.test(describeError(error))) {
        const message = "the broker limits the rate of logins (too many connects)";
        connection.logError(message);
        throw new KafkaJSConnectionError(message);
      }
      throw this.#failure(this.#handshakeCause(error) ?? attempt.refused(describeError(error)), false);
    }
    this.#authenticatedSocket = socket;
    const sessionMs = Number(connection.sessionLifetime.toString());
    const earlyMs = Math.min(RENEW_EARLY_MS_MAX, sessionMs / 3, sessionMs - LOGINS_APART_MS);
    connection.reauthenticationThreshold = Math.max(0, Math.floor(earlyMs));
    health.recordAccepted(address);
  }

  #handshakeCause(error: unknown): string | null {
    const { login, prefix, health } = this.#parts;
    const given = `${optionName(prefix, "sasl-mechanism")} ${login.mechanism}`;
    if (isIllegalState(error) && !health.hasWorked)
      return `the broker does not ask for SASL at this port, but ${given} is given`;
    if (!isOtherMechanism(error)) return null;
    return `the broker does not offer this mechanism: expected ${this.#offeredMechanisms.join(" or ").toLowerCase()}, got ${given}`;
  }

  /**
   * Credentials that have never worked are a configuration error, which is not retried. If they have worked before,
   * the failure is treated like an outage: it becomes a connection error, which the callers retry.
   */
  #failure(cause: string, isRetriable: boolean): Error {
    const { connection, address, health } = this.#parts;
    const message = `authentication failed: ${cause}`;
    health.recordRefusal(address, message);
    const isOutage = isRetriable || health.hasWorked;
    if (isOutage) connection.logError(message);
    const error = isOutage ? new KafkaJSConnectionError(message) : new KafkaJSSASLAuthenticationError(message);
    loginFailures.add(error);
    return error;
  }
}

/** The hash takes a few milliseconds, because Kafka allows at most 16,384 iterations. */
function withoutThreadPool(sasl: LoginAttempt["sasl"]): LoginAttempt["sasl"] {
  if (!sasl.mechanism.startsWith("scram-")) return sasl;
  const digest = sasl.mechanism === "scram-sha-256" ? DIGESTS.SHA256 : DIGESTS.SHA512;
  const authenticationProvider: Mechanism["authenticationProvider"] = ({ host, port, logger, saslAuthenticate }) => {
    const scram = new SCRAM(sasl, host, port, logger, saslAuthenticate, digest);
    scram.saltPassword = async ({ s: salt, i: iterations }) =>
      pbkdf2Sync(scram.encodedPassword(), Buffer.from(salt, "base64"), Number(iterations), digest.length, digest.type);
    return scram;
  };
  return { mechanism: sasl.mechanism, authenticationProvider };
}
