/**
 * Resolves host names for Vouch's connections in Node.js, also while handlers keep libuv's thread pool busy.
 *
 * `dns.lookup` runs in that pool, which has four threads and one queue. Example: 100 handlers hash passwords, and a
 * broker restarts. Each new connection would wait for 100 hashes, and time out, until the node has lost its session.
 *
 * So if `dns.lookup` is late, the name is also resolved without the pool, in the same steps: `/etc/hosts`, then DNS
 * with the search domains of `/etc/resolv.conf`. Nothing is cached, so a server that has moved is found. Only
 * `dns.lookup` can call a name unknown, because the system may have further sources, such as mDNS.
 */
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { isIP, type LookupFunction } from "node:net";
import { codeOf } from "./errors.ts";
import { endsWithin } from "./waiting.ts";

const LATE_MS = 100;
/** Ends before a connection to a broker times out. */
const QUERY = { timeout: 500, tries: 2 };
const NO_SUCH_RECORD = ["ENOTFOUND", "ENODATA"];

/** Options for `net.connect`, and for all that calls it. Bun resolves names in threads of their own. */
export const HOST_LOOKUP: { readonly lookup?: LookupFunction } = process.versions["bun"] ? {} : { lookup };

/** The calls of `dns.lookup` that are under way, by host. Otherwise each retry would make the pool's queue longer. */
const pending = new Map<string, { readonly found: Promise<LookupAddress[]>; readonly lateAtMs: number }>();

function lookup(host: string, options: LookupOptions, callback: Parameters<LookupFunction>[2]): void {
  findAddresses(host, options).then(
    (found) => (options.all ? callback(null, found) : callback(null, found[0]!.address, found[0]!.family)),
    (error: NodeJS.ErrnoException) => callback(error, []),
  );
}

async function findAddresses(host: string, options: LookupOptions): Promise<LookupAddress[]> {
  const { found, lateAtMs } = pending.get(host) ?? askSystem(host, options);
  if (await endsWithin(found, Math.max(0, lateAtMs - performance.now()))) return found;
  const own = resolveWithoutPool(host).catch(() => []);
  return Promise.race([found, own.then((addresses) => (addresses.length > 0 ? addresses : found))]);
}

function askSystem(host: string, options: LookupOptions): NonNullable<ReturnType<typeof pending.get>> {
  const found = new Promise<LookupAddress[]>((resolve, reject) =>
    dns.lookup(host, { ...options, all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses))),
  ).finally(() => pending.delete(host));
  const call = { found, lateAtMs: performance.now() + LATE_MS };
  pending.set(host, call);
  return call;
}

/**
 * Returns no address for an unknown name. Throws if a file cannot be read or DNS fails, because a later step could find
 * another host of the same name. A test gives its own `folder` and `resolver`.
 */
export async function resolveWithoutPool(
  host: string,
  folder: string = "/etc",
  resolver: Resolver = new Resolver(QUERY),
): Promise<LookupAddress[]> {
  const listed = readWords(`${folder}/hosts`)
    .filter(([address, ...names]) => isIP(address!) !== 0 && names.includes(host.toLowerCase()))
    .map(([address]) => address!);
  if (listed.length > 0) return listed.map(withFamily);
  for (const name of namesToTry(host, readWords(`${folder}/resolv.conf`))) {
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const addresses = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
    if (addresses.length > 0) return addresses.map(withFamily);
    for (const answer of answers)
      if (answer.status === "rejected" && !NO_SUCH_RECORD.includes(codeOf(answer.reason))) throw answer.reason;
  }
  return [];
}

/** See resolv.conf(5). With `search shop.svc`, "kafka" gives "kafka.shop.svc", and then "kafka". */
function namesToTry(host: string, resolvConf: readonly string[][]): string[] {
  if (host.endsWith(".")) return [host];
  const { LOCALDOMAIN, RES_OPTIONS = "" } = process.env;
  const search = resolvConf.findLast(([keyword]) => keyword === "search" || keyword === "domain")?.slice(1) ?? [];
  const domains = (LOCALDOMAIN?.split(/\s+/) ?? search).filter((domain) => domain !== "" && domain !== ".");
  const options = [...resolvConf.filter(([keyword]) => keyword === "options").flat(), ...RES_OPTIONS.split(/\s+/)];
  const dotsMin = Number(options.findLast((option) => option.startsWith("ndots:"))?.slice("ndots:".length) ?? 1);
  const inDomains = domains.map((domain) => `${host}.${domain}`);
  return host.split(".").length > dotsMin ? [host, ...inDomains] : [...inDomains, host];
}

/** The words of each line, in lower case and without comments. */
function readWords(file: string): string[][] {
  const lines = readFileSync(file, "utf8").toLowerCase().split("\n");
  return lines.map((line) => line.replace(/[#;].*/, "").trim()).map((line) => line.split(/\s+/));
}

function withFamily(address: string): LookupAddress {
  return { address, family: isIP(address) };
}
