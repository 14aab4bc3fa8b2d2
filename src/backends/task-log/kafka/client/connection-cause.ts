/**
 * Guesses why a connection to a broker failed, from the events of its socket. A broker that disagrees with a client
 * about TLS or SASL usually just closes the connection. `kafkajs-connections.ts` appends the guess to the error.
 */
import type { Socket } from "node:net";
import { clientCertificateCause, tlsCause } from "../../../../util/files/tls-cause.ts";
import { optionName } from "../../../../util/files/tls-files.ts";
import type { KafkaAccess } from "../access/kafka-access.ts";
import type { BrokerHealth } from "./broker-health.ts";

// The first two patterns match the first two bytes that the server sent, in hex.
const TLS_RECORD = /^1[56]03/;
/** A Kafka response begins with its size. A size of 256 MiB or more means that the server speaks another protocol. */
const IMPLAUSIBLE_SIZE = /^[^0]/;
const HUNG_UP = /^(ECONNRESET|EPIPE)$/;
const UNRESOLVED = /ENOTFOUND|EAI_AGAIN|ESERVFAIL|ETIMEOUT/;

export interface Cause {
  readonly text: string;
  /** A certificate is the reason, not an address or a port. */
  readonly isAboutCredentials: boolean;
}

/** What happened on one socket. */
export class SocketHistory {
  /** How far the broker has responded: not at all, to ApiVersions or a SASL step, or to a regular request. */
  answered: "nothing" | "versions" | "work" = "nothing";
  readonly #address: string;
  readonly #beganAtMs = performance.now();
  #isOpen = false;
  #hasHungUp = false;
  #error: NodeJS.ErrnoException | null = null;
  #firstBytes = "";

  constructor(address: string) {
    this.#address = address;
  }

  /** These listeners run before those of kafkajs, which fail the requests. */
  watch(socket: Socket, isTls: boolean): void {
    socket.prependOnceListener(isTls ? "secureConnect" : "connect", () => (this.#isOpen = true));
    socket.prependOnceListener("data", (bytes: Buffer) => (this.#firstBytes = bytes.toString("hex", 0, 2)));
    socket.prependOnceListener("end", () => (this.#hasHungUp = true));
    socket.prependOnceListener("error", (error: NodeJS.ErrnoException) => {
      this.#error = error;
      this.#hasHungUp ||= HUNG_UP.test(error.code ?? "");
    });
  }

  /** Returns null if the socket has worked, or if nothing points to a cause. */
  cause(access: KafkaAccess, health: BrokerHealth): Cause | null {
    if (this.answered === "work") return null;
    const ofCredentials = this.#certificateCause(access, health);
    const text = ofCredentials ?? this.#addressCause(health) ?? (health.hasWorked ? null : this.#portCause(access));
    return text === null ? null : { text, isAboutCredentials: ofCredentials !== null };
  }

  #certificateCause({ tls }: KafkaAccess, health: BrokerHealth): string | null {
    if (tls === undefined || this.answered !== "nothing") return null;
    // A broker that shuts down also closes connections during the handshake.
    if (this.#hasHungUp && !this.#isOpen && health.hasWorked) return null;
    const mayWantClientCertificate =
      this.#isOpen &&
      this.#hasHungUp &&
      (!health.hasWorked || (tls.certificate !== null && health.recordHangUp(this.#address, this.#beganAtMs)));
    return tlsCause(this.#error, tls) ?? (mayWantClientCertificate ? clientCertificateCause(tls) : null);
  }

  #addressCause(health: BrokerHealth): string | null {
    if (this.#isOpen) return null;
    const isUnresolved = UNRESOLVED.test(this.#error?.code ?? "");
    if (!health.isOnlyAdvertised(this.#address))
      return isUnresolved ? "this machine cannot resolve the broker's name" : null;
    return (
      `the cluster tells its clients to use ${this.#address}, which this machine cannot ` +
      `${isUnresolved ? "resolve" : "reach"}; if that broker runs, look at its advertised.listeners`
    );
  }

  #portCause({ tls, login, prefix = "--kafka" }: KafkaAccess): string | null {
    const option = (words: string): string => optionName(prefix, words);
    if (tls === undefined && TLS_RECORD.test(this.#firstBytes))
      return `the broker speaks TLS at this port: expected ${option("tls")} or ${option("ca-file")}, got neither`;
    if (IMPLAUSIBLE_SIZE.test(this.#firstBytes)) return "the server at this port does not speak Kafka's protocol";
    if (!this.#hasHungUp) return null;
    if (this.answered === "nothing")
      return `the server hung up without an answer; is this port ZooKeeper's, or does it need TLS (${option("tls")})?`;
    return login === undefined
      ? `the broker probably wants SASL at this port: expected ${option("sasl-mechanism")}, got none`
      : null;
  }
}
