/** Parses and checks the addresses of peer links, for `endpoint.ts`. */
import { ConfigurationError, VouchError } from "../../../util/errors.ts";
import { type Address, isLoopback } from "../../../util/address.ts";

/** Reads `127.0.0.1:7400` or `[::1]:7400`. @throws VouchError "configuration" */
export function parseAddress(text: string): Address {
  const match = /^(?:\[([^\]]+)\]|([^:\s]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2] ?? "";
  if (host === "" || port > 65_535) {
    throw new VouchError("configuration", `an address must look like 127.0.0.1:7400 or [::1]:7400, got "${text}"`);
  }
  return { host, port };
}

/**
 * For a node without a cell secret: refuses an address that other machines can reach, unless `insecure` is set. Any
 * program that reaches such a port could pose as a node, and for example report tasks as executed.
 * @throws ConfigurationError
 */
export function requireSafeBind(host: string, insecure: boolean): void {
  if (insecure || isLoopback(host)) return;
  throw new ConfigurationError([
    `peer-listen: expected a loopback address (127.0.0.1, ::1, localhost), got ${host}: the peer port is not ` +
      `authenticated, so anyone who reaches it could take part in votes; set cellSecretFile, or insecure to accept that`,
  ]);
}
