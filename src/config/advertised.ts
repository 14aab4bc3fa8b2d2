/**
 * Chooses the addresses that a node advertises to other nodes for its peer and HTTP ports, and warns of useless ones.
 */
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { type Address, formatAddress, isLoopback } from "../util/address.ts";
import type { NodeConfig } from "./option-table.ts";

type Ports = Pick<NodeConfig, "advertiseHost" | "peerListen" | "httpListen">;

const EVERY_ADDRESS = /^[0.:]+$/;
const LINK_LOCAL = /^(169\.254\.|fe[89ab].:)/i;

/**
 * Returns the address to advertise for a port that listens on `host`. The first of these that names one host is taken:
 * `--advertise-host`, the port's own host, the peer port's host, the machine's only address, the machine's name.
 * `machine` lists the addresses of this machine, except loopback; by default the system is asked.
 */
export function advertisedAddress(config: Ports, { host, port }: Address, machine?: readonly string[]): Address {
  const peerHost = config.peerListen.host;
  // A loopback port beside a reachable peer port is advertised as it is. If both ports are on loopback, a tunnel or a
  // proxy at the advertised host may forward to them, so `--advertise-host` applies.
  if (isLoopback(host) && !isLoopback(peerHost)) return { host, port };
  if (isOneHost(config.advertiseHost)) return { host: config.advertiseHost, port };
  if (isOneHost(host)) return { host, port };
  const takesIpv6 = isIP(host) === 6;
  if (isOneHost(peerHost) && !isLoopback(peerHost) && (takesIpv6 || isIP(peerHost) !== 6))
    return { host: peerHost, port };
  return { host: onlyAddress(machine ?? machineAddresses(), takesIpv6) ?? hostname(), port };
}

/**
 * Changes a listening host 0.0.0.0 to `::` if the advertised host is an IPv6 address, which 0.0.0.0 would not accept. A
 * pod's configuration cannot know beforehand which kind of address the pod gets.
 */
export function listeningWhereAdvertised<Config extends Ports>(config: Config): Config {
  if (isIP(config.advertiseHost) !== 6 || !isOneHost(config.advertiseHost)) return config;
  const widened = (address: Address): Address => (address.host === "0.0.0.0" ? { ...address, host: "::" } : address);
  return {
    ...config,
    peerListen: widened(config.peerListen),
    httpListen: config.httpListen && widened(config.httpListen),
  };
}

/** `peer` is the address that the node advertises for its peer port. */
export function addressWarnings(config: Ports, peer: Address = advertisedAddress(config, config.peerListen)): string[] {
  const { advertiseHost, peerListen, httpListen } = config;
  if (isLoopback(advertiseHost)) return [];
  if (isLoopback(peer.host) && !isLoopback(peerListen.host))
    return [
      `other nodes are told to connect to ${peer.host}, this machine's name, which works only on this machine; ` +
        "give --advertise-host",
    ];
  if (isLoopback(peerListen.host) && isOneHost(advertiseHost))
    return [
      `other nodes are told to connect to ${advertiseHost}, but --peer-listen ${formatAddress(peerListen)} is a ` +
        `loopback address; unless a proxy forwards to it, give --peer-listen 0.0.0.0:${peerListen.port}`,
    ];
  if (isLoopback(peerListen.host) || httpListen === null || !isLoopback(httpListen.host)) return [];
  return [
    `--http-listen ${formatAddress(httpListen)} is a loopback address, so nodes on other machines cannot ask this ` +
      `one, and their page and status lack it; give --http-listen 0.0.0.0:${httpListen.port} and --admin-token-file`,
  ];
}

/** False for "" (not given), and for the wildcards 0.0.0.0 and `::`. */
function isOneHost(host: string): boolean {
  return host !== "" && !EVERY_ADDRESS.test(host);
}

/** A container has one address, and often a name that only it can resolve. Among several, no guess is safe. */
function onlyAddress(machine: readonly string[], takesIpv6: boolean): string | undefined {
  const routed = machine.filter((address) => !LINK_LOCAL.test(address));
  const ipv4 = routed.filter((address) => isIP(address) === 4);
  const candidates = ipv4.length === 0 && takesIpv6 ? routed : ipv4;
  return candidates.length === 1 ? candidates[0] : undefined;
}

function machineAddresses(): readonly string[] {
  try {
    const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    return all.filter(({ internal }) => !internal).map(({ address }) => address);
  } catch {
    return []; // a sandbox can forbid this call
  }
}
