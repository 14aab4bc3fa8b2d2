/** A host and a port, as options and messages have them. */
import { isIP } from "node:net";

/** Port 0 means any free port. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** False for every host name except localhost, because a name may resolve to any address. */
export function isLoopback(host: string): boolean {
  const plain = host.toLowerCase();
  return plain === "localhost" || plain === "::1" || (isIP(plain) === 4 && plain.startsWith("127."));
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns the URL at which a node that listens on this address is reached from its own machine. */
export function localUrl({ host, port }: Address, certFile: string = ""): string {
  return `${certFile === "" ? "http" : "https"}://${formatAddress({ host: host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host, port })}`;
}

/** Bun has opened a port when `listen` or `serve` returns. In Node.js, that and its failure come later. */
export async function whenListening(listener: object): Promise<void> {
  await (listener as { readonly listening?: Promise<void> }).listening;
}
