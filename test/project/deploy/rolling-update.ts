/**
 * The manifest's pods under load, through a new certificate, a crash and a rolling update. kubernetes.long.test.ts starts
 * this in namespaces of its own, with the arguments: the root of the pods, a folder, and 4 or 6 for the version of IP.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { createClient } from "../../../src/sdk/client/index.ts";
import { formatAddress } from "../../../src/util/address.ts";
import type { CellView } from "../../../src/admin/requests/cell-status.ts";
import { type Certificate, newAuthority } from "../../support/certificates.ts";
import { adminOf, createTaskTopics } from "../../support/foreign-client.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { startZooKeeper } from "../../support/servers/zookeeper.ts";
import { container, portNamed, statefulSet } from "./manifest.ts";
import { Network, Pod, writeSecret } from "./pods.ts";
import { readJson } from "../../support/typed.ts";

const WAIT_MS = 120_000;
const SERVICE = "vouch-http.shop.svc";
const [root = "", folder = "", version] = process.argv.slice(2);
const isIpv6 = version === "6";
const read = (path: string): string => readFileSync(path, "utf8");

const network = new Network(isIpv6);
await network.open();
const at = (port: number): string => formatAddress({ host: network.gateway, port });
writeFileSync(join(root, "etc/hosts"), `${network.gateway} kafka zookeeper\n`);
const changes: Record<string, string> = isIpv6 ? { KAFKA_BROKERS: at(9093), ZOOKEEPER_CONNECT: at(2181) } : {};

const authority = await newAuthority(folder);
const ca = read(authority.certFile);
const secretOf = ({ certFile, keyFile }: Certificate) => ({
  "ca.crt": ca,
  "tls.crt": read(certFile),
  "tls.key": read(keyFile),
});
const adminToken = crypto.randomUUID();
const secrets = {
  "cell-secret": crypto.randomUUID(),
  "admin-token": adminToken,
  "zookeeper-auth": "vouch:s3cret-word",
};
writeSecret(root, "vouch-cell", secrets);
writeSecret(root, "vouch-kafka", secretOf(await authority.issue("vouch")));
writeSecret(root, "vouch-http", secretOf(await authority.issue("first", { names: `DNS:${SERVICE}` })));

const broker = await authority.issue("broker", { names: `DNS:kafka,IP:${network.gateway}` });
writeFileSync(join(folder, "broker.pem"), read(broker.keyFile) + read(broker.certFile));
const [kafka, zookeeper] = await Promise.all([
  startKafka({
    listeners: {
      PODS: {
        protocol: "SSL",
        host: at(9093).replace(/:\d+$/, ""),
        port: 9093,
        advertised: changes.KAFKA_BROKERS ?? "kafka:9093",
      },
    },
    properties: {
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": join(folder, "broker.pem"),
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": authority.certFile,
      "ssl.client.auth": "required",
    },
  }),
  startZooKeeper({ tickMs: 2_000 }),
]);
createServer((pod) => {
  const server = connect(zookeeper.port, "127.0.0.1");
  for (const [from, to] of [
    [pod, server],
    [server, pod],
  ] as const)
    from.on("error", () => to.destroy()).pipe(to);
}).listen(2181, network.gateway);
{
  await using admin = await adminOf({ kafka });
  await createTaskTopics(admin, [{ topic: "payments", numPartitions: 6 }]);
}

/** The bank pays as often as it is told to. */
const paid: { readonly id: string; readonly payer: string }[] = [];
const bank = Bun.serve({
  hostname: network.gateway,
  port: 0,
  fetch(request, server) {
    const id = new URL(request.url).pathname.slice(1);
    if (request.method === "POST") paid.push({ id, payer: server.requestIP(request)!.address });
    return new Response(paid.some((payment) => payment.id === id) ? "executed" : "not-executed");
  },
});
writeFileSync(
  join(root, container["args"][1]),
  `import { writeFileSync } from "node:fs";
  import { defineTasks } from "vouch";
  try { writeFileSync("/tmp/file", ""); } catch (error) { console.error("user", process.getuid(), error.code); }
  export default defineTasks({
    topic: "payments",
    startAt: "earliest",
    onUnknown: "park",
    effectSettleMs: 2_000,
    async execute({ id }) { await Bun.sleep(200); await fetch("http://${at(bank.port!)}/" + id, { method: "POST" }); },
    check: async ({ id }) => (await fetch("http://${at(bank.port!)}/" + id)).text(),
  });`,
);

const world = { network, root, changes, probeTls: { ca, serverName: SERVICE } };
const pods: Pod[] = [];
const everyPod: Pod[] = [];
async function startPod(ordinal: number): Promise<void> {
  const pod = await Pod.start(`vouch-${ordinal}`, world);
  everyPod.push((pods[ordinal] = pod));
  await waitUntil(`the start of ${pod.name}`, () => pod.passes("startupProbe"), WAIT_MS, 200);
}
const isReady = (pod: Pod): Promise<void> =>
  waitUntil(`${pod.name} to be ready`, () => pod.passes("readinessProbe"), WAIT_MS, 200);
async function pays(pod: Pod): Promise<void> {
  const before = paid.length;
  await waitUntil(`${pod.name} to pay`, () => paid.slice(before).some(({ payer }) => payer === pod.address), WAIT_MS);
  assert(await pod.passes("livenessProbe"));
}
function servedName({ address: host }: Pod): Promise<unknown> {
  return new Promise((resolve) => {
    const socket = connectTls({ host, port: portNamed("http"), ca, servername: SERVICE }, () => {
      resolve(socket.getPeerCertificate().subject.CN);
      socket.destroy();
    }).on("error", resolve);
  });
}

async function run(): Promise<void> {
  await startPod(0);
  assert(await pods[0]!.passes("livenessProbe"));
  assert(!(await pods[0]!.passes("readinessProbe")), "one pod alone is not ready, so none may wait for that");
  for (let ordinal = 1; ordinal < statefulSet["replicas"]; ordinal++) await startPod(ordinal);
  await Promise.all(pods.map(isReady));

  const client = createClient({ kafkaBrokers: kafka.brokers });
  const sent: string[] = [];
  let isLoading = true;
  const load = (async () => {
    for (; isLoading; await Bun.sleep(200)) {
      const fresh = Array.from({ length: 12 }, (_, index) => `t${sent.length + index}`);
      const repeated = sent.length === 0 ? [] : [sent[Math.floor(sent.length / 2)]!];
      await client.sendMany(
        "payments",
        [...fresh, ...repeated].map((id) => ({ id, key: id, payload: {} })),
      );
      sent.push(...fresh);
    }
  })();
  await Promise.all(pods.map(pays));

  writeSecret(root, "vouch-http", secretOf(await authority.issue("second", { names: `DNS:${SERVICE}` })));
  for (const pod of pods)
    await waitUntil("the new certificate", async () => (await servedName(pod)) === "second", WAIT_MS, 200);

  await pods[0]!.crash();
  for (const { process } of pods) await process.waitForOutput(/a process of vouch-0 is proven dead/, WAIT_MS);
  await isReady(pods[0]!);
  await Promise.all(pods.map(pays));

  for (const [ordinal, old] of [...pods.entries()].toReversed()) {
    assert.equal(await old.delete(), 0);
    await Promise.all(pods.filter((pod) => pod !== old).map(pays));
    await startPod(ordinal);
    await isReady(pods[ordinal]!);
    await Promise.all([Bun.sleep(statefulSet["minReadySeconds"] * 1_000), pays(pods[ordinal]!)]);
  }
  isLoading = false;
  await load;
  const throughPods = createClient({
    node: pods.map(({ url }) => url),
    adminToken,
    httpCaFile: authority.certFile,
    httpServerName: SERVICE,
  });
  sent.push((await throughPods.send("payments", {})).id);

  await waitUntil("every payment", () => new Set(paid.map(({ id }) => id)).size === sent.length, WAIT_MS, 200);
  assert.equal((await pods[0]!.exec("health", "--ready")).code, 0);
  assert.match((await pods[0]!.exec("task", "t0")).output, /3 of 3 nodes answered/);
  const seen = await fetch(`${pods[1]!.url}/cell`, {
    tls: world.probeTls,
    proxy: false,
    headers: { authorization: `Bearer ${adminToken}` },
  });
  assert.deepEqual(
    (await readJson<CellView>(seen)).members.map(({ url, error }) => ({ url, error })),
    pods.map(({ url }) => ({ url, error: "" })),
  );
  assert.deepEqual(await Promise.all(pods.map((pod) => pod.delete())), [0, 0, 0]);

  assert.deepEqual(paid.map(({ id }) => id).toSorted(), sent.toSorted());
  assert.equal(new Set(paid.map(({ payer }) => payer)).size, 2 * pods.length);
  for (const { process } of everyPod) {
    assert.match(process.output(), /^user 10001 EROFS$/m);
    for (const secret of [...Object.values(secrets), "PRIVATE KEY"]) assert(!process.output().includes(secret));
  }
  console.log(`${sent.length} tasks ran once each`);
}

try {
  await run();
  process.exit(0);
} catch (error) {
  for (const { name, address, process } of everyPod)
    console.error(`${name} at ${address}:\n${process.output().slice(-3_000)}`);
  console.error(error);
  process.exit(1);
}
