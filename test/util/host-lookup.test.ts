import { afterAll, expect, test } from "bun:test";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundleForNodejs } from "../support/nodejs/bundle.ts";
import { startProcess, temporaryFolder } from "../support/servers/processes.ts";

const [TYPE_A, SERVER_FAILURE, NO_SUCH_NAME] = [1, 2, 3];
const RECORDS: Readonly<Record<string, string>> = {
  "kafka.shop.svc.test": "127.0.0.2",
  "kafka.svc.test": "127.0.0.3",
  kafka: "127.0.0.4",
  "kafka.bank.svc.test": "127.0.0.5",
  "kafka.bank": "127.0.0.6",
  "listed.shop.svc.test": "127.0.0.7",
  "broken.svc.test": "127.0.0.8",
};

/** A DNS server (RFC 1035, section 4.1). The host "moving" has another address at each query. */
const server = createSocket("udp4");
let moves = 0;
server.on("message", (query, { port, address }) => {
  const labels: string[] = [];
  let at = 12;
  for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString("latin1", at + 1, at + 1 + query[at]!));
  const [name, wantsA] = [labels.join(".").toLowerCase(), query.readUInt16BE(at + 1) === TYPE_A];
  const found = name === "moving.shop.svc.test" ? `127.0.1.${wantsA ? ++moves : 0}` : RECORDS[name];
  const code = name === "broken.shop.svc.test" ? SERVER_FAILURE : found ? 0 : NO_SUCH_NAME;
  const answer = found && wantsA ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 14, 16, 0, 4, ...found.split(".").map(Number)] : [];
  const head = [query[0]!, query[1]!, 0x81, 0x80 | code, 0, 1, 0, Math.min(1, answer.length), 0, 0, 0, 0];
  server.send(Uint8Array.from([...head, ...query.subarray(12, at + 5), ...answer]), port, address);
});
await once(server.bind(0, "127.0.0.1"), "listening");
const folder = await temporaryFolder("vouch-lookup");
await bundleForNodejs(folder.path, join(import.meta.dir, "../../src/util/host-lookup.ts"));
afterAll(() => (server.close(), folder.remove()));

/** Returns the addresses of each host, or the code of its error. Only Node.js runs this code. */
async function resolveAll(resolvConf: string, hosts: readonly string[]): Promise<string[]> {
  writeFileSync(join(folder.path, "hosts"), "# 127.0.0.9 kafka\n127.0.0.10\tfirst Listed # kafka\n::1 listed\n");
  writeFileSync(join(folder.path, "resolv.conf"), resolvConf);
  const program = `
    import { Resolver } from "node:dns/promises";
    import { resolveWithoutPool } from "./host-lookup.mjs";
    for (const host of ${JSON.stringify(hosts)}) {
      const resolver = new Resolver();
      resolver.setServers(["127.0.0.1:${server.address().port}"]);
      const found = resolveWithoutPool(host, ".", resolver);
      console.log(await found.then((all) => all.map(({ address }) => address).join(), ({ code }) => code));
    }`;
  await using child = startProcess("node", ["node", "--input-type=module", "-e", program], { cwd: folder.path });
  await child.exited;
  return child.output().split("\n").slice(0, -1);
}

test("without the thread pool, a name is looked for in the hosts file, and then in each search domain", async () => {
  const expected = {
    LISTED: "127.0.0.10,::1",
    kafka: "127.0.0.2",
    "kafka.": "127.0.0.4",
    "kafka.bank": "127.0.0.5",
    unknown: "",
    broken: "ESERVFAIL", // and not the host of that name in the next domain
  };
  const resolvConf = "domain old.test\nsearch shop.svc.test svc.test\noptions timeout:1 ndots:5\n";
  expect(await resolveAll(resolvConf, Object.keys(expected))).toEqual(Object.values(expected));
});

test("a name with a dot is first tried as it is, and a host that has moved is found", async () => {
  const found = await resolveAll("search shop.svc.test svc.test\n", ["kafka.bank", "moving", "moving"]);
  expect(found).toEqual(["127.0.0.6", "127.0.1.1", "127.0.1.2"]);
});
