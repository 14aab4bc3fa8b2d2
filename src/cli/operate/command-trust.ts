/** How a command verifies the certificate of a node whose HTTP port has TLS. It never reads the node's private key. */
import type { X509Certificate } from "node:crypto";
import { type NodeConfig, nodeOptions } from "../../config/option-table.ts";
import { NodeTrust } from "../../admin/requests/node-trust.ts";
import { readFileAs } from "../../util/files/followed-file.ts";
import { certificatesIn, TlsFiles } from "../../util/files/tls-files.ts";

const { httpCaFile, httpCertFile, httpServerName } = nodeOptions;

export const trustOptions = { httpCaFile, httpCertFile, httpServerName };

/**
 * @param targetsOwnNode true if the command connects to the node on this machine, whose certificate is
 * `--http-cert-file`
 * @throws ConfigurationError
 */
export function commandTrust(values: Pick<NodeConfig, keyof typeof trustOptions>, targetsOwnNode: boolean): NodeTrust {
  const { httpCaFile: caFile, httpCertFile: certFile, httpServerName: serverName } = values;
  const files = new TlsFiles({ prefix: "--http", caFile, certFile: "", keyFile: "" });
  // With a server name and a CA, the certificate's file is not read. So a health check does not fail while it is
  // replaced.
  const needsOwn = certFile !== "" && (serverName === "" || caFile === "");
  const parse = (text: string): X509Certificate => certificatesIn(text)[0]!;
  const own = needsOwn ? readFileAs(certFile, { option: "--http-cert-file", parse, isPublic: true }) : null;
  return new NodeTrust({ files, serverName, own: () => own, targetsOwnNode });
}
