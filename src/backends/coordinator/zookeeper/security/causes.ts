/** Explains the likely cause of a failure, for error messages. ZooKeeper itself only hangs up, or returns a code. */
import { codeOf, describeError } from "../../../../util/errors.ts";
import { clientCertificateCause, tlsCause } from "../../../../util/files/tls-cause.ts";
import { subjectOf, type TlsFiles } from "../../../../util/files/tls-files.ts";
import type { Credentials } from "../connection-port.ts";

const HUNG_UP = /^(ECONNRESET|EPIPE)$/;
const OTHERWISE = "or the port is not ZooKeeper's (Kafka's?), or the server has no quorum or too many connections";

/**
 * Why a connection ended before the server's first response. `error` is null after an orderly close. `wasOpen`: whether
 * the socket had connected, and finished its TLS handshake if there is one.
 */
export function unansweredCause(error: Error | null, tls: TlsFiles | undefined, wasOpen: boolean): string {
  const cause = tls && error && tlsCause(error, tls);
  if (cause) return cause;
  if (error !== null && !HUNG_UP.test(codeOf(error))) return describeError(error);
  if (tls && !wasOpen)
    return "the server closed the connection during the TLS handshake; it probably does not speak TLS at this port";
  const likely = tls ? clientCertificateCause(tls) : "it expects TLS at this port (--zookeeper-tls)";
  return `the connection was closed without an answer: ${likely}; ${OTHERWISE}`;
}

/**
 * Explains the error NO_AUTH. ZooKeeper accepts any password, and any certificate of its authority, at the login. So
 * wrong credentials show only when a protected record is accessed.
 */
export function noAuthCause({ auth, tls }: Credentials): string {
  if (auth !== null)
    return "the password or the user of --zookeeper-auth-file or ZOOKEEPER_AUTH is wrong, or that user has no permission there (to ZooKeeper, a wrong password is another user)";
  return tls?.certificate
    ? `the subject ${subjectOf(tls.certificate)} of --zookeeper-cert-file has no permission there; all nodes and commands of a cell need the same subject`
    : "it is protected: expected --zookeeper-auth-file or --zookeeper-cert-file, got neither";
}

/** Explains the error INVALID_ACL. */
export const NO_USER_CAUSE =
  "the server did not ask for the client certificate, so it knows no user to give the record to; " +
  "set its ssl.clientAuth to need, or use --zookeeper-auth-file";
