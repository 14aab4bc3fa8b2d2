/**
 * Verifies a node's certificate when the command line, the client or another node sends it a request over TLS. Nothing
 * here switches verification off.
 */
import { X509Certificate } from "node:crypto";
import { Agent } from "node:https";
import { isIP } from "node:net";
import { directFetch, KEEP_ALIVE } from "../../util/direct-fetch.ts";
import { tlsCause } from "../../util/files/tls-cause.ts";
import type { TlsFiles, TlsOptions } from "../../util/files/tls-files.ts";

const WRONG_NAME = "ERR_TLS_CERT_ALTNAME_INVALID";

export interface TrustOptions {
  /** The files with the trusted certificate authorities. */
  readonly files: TlsFiles;
  /**
   * A certificate for this name is accepted at every address, because no certificate has the address of a pod. "" if
   * there is no such name.
   */
  readonly serverName: string;
  /** Returns the certificate of the node on this machine. Without `serverName`, its first name is used instead. */
  readonly own?: () => X509Certificate | null;
  /** True if the request goes to that very node. Then its certificate is trusted without an authority. */
  readonly targetsOwnNode?: boolean;
}

interface Verification extends Omit<TlsOptions, "cert" | "key"> {
  readonly checkServerIdentity?: (host: string, certificate: { readonly raw: Uint8Array }) => Error | undefined;
}

/** The code of an error in the TLS handshake. Its message gives the cause. The request itself was not sent. */
export const NO_HANDSHAKE = "NO_HANDSHAKE";

export class NodeTrust {
  readonly #options: TrustOptions;
  /** In Node.js. A shared one could hand out a connection that was verified for another name. */
  #agent: Agent | null = null;

  constructor(options: TrustOptions) {
    this.#options = options;
  }

  /** `url` must begin with `https:`, and a body must be a string. */
  async fetch(url: URL, init: BunFetchRequestInit): Promise<Response> {
    const { files, serverName, targetsOwnNode = false } = this.#options;
    const own = this.#options.own?.() ?? null;
    const name = serverName || (own === null ? "" : firstName(own));
    const ca = (files.options().ca ?? "") + (targetsOwnNode && own !== null ? own.toString() : "");
    const signed: Verification = { rejectUnauthorized: true, ...(ca !== "" && { ca, allowPartialTrustChain: true }) };
    const checkServerIdentity: Verification["checkServerIdentity"] = (host, { raw }) =>
      nameError(new X509Certificate(raw), [host.replace(/^\[|\]$/g, ""), name]);
    const tls = name === "" ? signed : { ...signed, checkServerIdentity };
    try {
      if (process.versions["bun"] === undefined)
        return await directFetch(url, init, { ...tls, agent: (this.#agent ??= new Agent(KEEP_ALIVE)) });
      if (name === "" || isIP(name) !== 0) return await fetch(url, { ...init, tls });
      // With `checkServerIdentity`, Bun opens a new connection for each request. So it is used only in a second try.
      return await fetch(url, { ...init, tls: { ...signed, serverName: name } }).catch((error: unknown) =>
        Object(error).code === WRONG_NAME ? fetch(url, { ...init, tls }) : Promise.reject(error),
      );
    } catch (error) {
      const cause = this.#describeHandshakeError(error);
      throw cause === null ? error : Object.assign(new Error(cause), { code: NO_HANDSHAKE });
    }
  }

  /** Explains a failed handshake. Returns null for any other error. */
  #describeHandshakeError(thrown: unknown): string | null {
    const { code, mismatch = "its certificate is for another name" } = Object(thrown) as Record<
      string,
      string | undefined
    >;
    if (code === "EPROTO") return "the TLS handshake failed; if it has no certificate, its URL begins with http://";
    if (code !== WRONG_NAME) return tlsCause(thrown, this.#options.files);
    return `${mismatch}; give a name that it has in ${this.#options.files.option("server-name")}`;
  }
}

function nameError(certificate: X509Certificate, names: readonly string[]): Error | undefined {
  if (names.some((name) => isFor(certificate, name))) return undefined;
  const mismatch = `its certificate is for ${certificate.subjectAltName ?? "no name"}, not for ${names.join(" or ")}`;
  // The runtime's own error has the same code, but no `mismatch`.
  return Object.assign(new Error(mismatch), { code: WRONG_NAME, mismatch });
}

function isFor(certificate: X509Certificate, name: string): boolean {
  return (
    (isIP(name) === 0 ? certificate.checkHost(name, { subject: "never" }) : certificate.checkIP(name)) !== undefined
  );
}

/**
 * Picks the name by which the nodes of a cell recognise each other. Unrelated certificates of one authority often have
 * `localhost` too, so that is the last choice. In a wildcard name, `*` is replaced by an arbitrary label.
 */
function firstName({ subjectAltName = "" }: X509Certificate): string {
  const names = [...subjectAltName.matchAll(/(?:^|, )(?:DNS|IP Address):([\w*.:-]+)(?=, |$)/g)].map(
    (match) => match[1]!,
  );
  const [first = names[0] ?? ""] = names.filter((name) => !/^(localhost$|127\.|(0:){7}1$)/.test(name));
  return first.replace(/^\*/, "node");
}
