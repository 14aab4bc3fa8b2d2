import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectPlain, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { connect } from "node:tls";
import { throughNodes } from "../../../../src/sdk/client/destinations.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { Nodes } from "../../../../src/sdk/client/nodes.ts";
import { clientSettings } from "../../../../src/sdk/client/options.ts";
import { SendQueue } from "../../../../src/tasks/sending/send-queue.ts";
import { outgoingTask } from "../../../../src/tasks/sending/outgoing-task.ts";
import { getJson } from "../../../../src/admin/requests/node-request.ts";
import { NodeTrust } from "../../../../src/admin/requests/node-trust.ts";
import { TlsFiles } from "../../../../src/util/files/tls-files.ts";
import { runHere } from "../../../cli/run-here.ts";
import { runInNode } from "../../../sdk/client/in-node.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { type Certificate, newAuthority } from "../../../support/certificates.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { until } from "../../../support/until.ts";
import { JSON_TYPE, TestPort } from "./port.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";
const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
const [authority, stranger] = await Promise.all([newAuthority(cell.path), newAuthority(cell.path, "stranger")]);
/** As in Kubernetes, no certificate has the address of its node. */
const names = "DNS:localhost,DNS:*.vouch.shop.svc";
const [first, second, other, loopback] = await Promise.all([
  authority.issue("first", { names }),
  authority.issue("second", { names }),
  authority.issue("other", { names: "DNS:localhost,DNS:billing.shop.svc" }),
  authority.issue("loopback"),
]);
const caFile = authority.certFile;
const ca = readFileSync(caFile, "utf8");

const filesOf = (certificate: Certificate): TlsFiles => new TlsFiles({ prefix: "--http", caFile, ...certificate });

function servedName(port: number): Promise<unknown> {
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, ca, servername: "localhost" }, () => {
      resolve(socket.getPeerCertificate().subject.CN);
      socket.destroy();
    }).on("error", resolve);
  });
}

test("a new certificate is served once its key has come; open streams go on, and end with the port", async () => {
  const own = { certFile: join(cell.path, "tls.crt"), keyFile: join(cell.path, "tls.key") };
  copyFileSync(first.certFile, own.certFile);
  copyFileSync(first.keyFile, own.keyFile);
  const tls = filesOf(own);
  const port = new TestPort({ tls });
  const watching = await fetch(`https://127.0.0.1:${port.port}/watch`, { tls: { ca, serverName: "localhost" } });
  let ticks = 0;
  const ended = (async () => {
    for await (const _chunk of watching.body!) ticks++;
  })().catch(() => undefined);

  copyFileSync(second.certFile, own.certFile);
  await until(() => tls.problems().length > 0, { timeoutMs: 10_000 });
  expect(await servedName(port.port)).toBe("first");
  copyFileSync(second.keyFile, own.keyFile);
  await waitUntil("the new certificate", async () => (await servedName(port.port)) === "second", 60_000, 100);
  const before = ticks;
  await until(() => ticks > before + 2, { timeoutMs: 10_000 });
  await port[Symbol.asyncDispose]();
  await ended;
  expect(await servedName(port.port)).toMatchObject({ code: "ECONNREFUSED" });
});

test("without a token, the node's own dashboard may act over TLS, and a page without TLS may not", async () => {
  await using port = new TestPort({ tls: filesOf(loopback) });
  const host = `127.0.0.1:${port.port}`;
  const post = async (origin: string): Promise<number> =>
    (await fetch(`https://${host}/act`, { method: "POST", headers: { ...JSON_TYPE, origin }, tls: { ca } })).status;
  expect([await post(`https://${host}`), await post(`http://${host}`)]).toEqual([200, 403]);
});

test("a node asks no server that has a certificate of its authority for other names", async () => {
  await using port = new TestPort({ tls: filesOf(other) });
  const files = filesOf(first);
  const trust = new NodeTrust({ files, serverName: "", own: () => files.certificate });
  expect((await getJson(`https://127.0.0.1:${port.port}`, "/look", 30_000, { trust })).error).toStartWith(
    "its certificate is for DNS:localhost, DNS:billing.shop.svc, not for 127.0.0.1 or node.vouch.shop.svc; ",
  );
});

test("a certificate for the host that is asked is accepted too, and one connection serves many requests", async () => {
  const trust = new NodeTrust({ files: filesOf(first), serverName: "any.vouch.shop.svc" });
  await using port = new TestPort({ tls: filesOf(loopback) });
  expect((await getJson(`https://127.0.0.1:${port.port}`, "/look", 30_000, { trust })).error).toBe("");

  const clientPorts = new Set<number>();
  using counting = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert: Bun.file(first.certFile), key: Bun.file(first.keyFile) },
    fetch: (request, server) => (clientPorts.add(server.requestIP(request)!.port), Response.json({})),
  });
  for (let count = 0; count < 10; count++)
    expect((await getJson(counting.url.href, "/", 30_000, { trust })).error).toBe("");
  expect(clientPorts.size).toBeLessThan(5);
});

test("a send that ends in a handshake, after a refused certificate, is not stored", async () => {
  await using port = new TestPort({ tls: filesOf(loopback) });
  const stalled = Promise.withResolvers<void>();
  let connections = 0;
  const relay = createServer((socket) => {
    if (++connections === 1) return void pipeline(socket, connectPlain(port.port, LOCAL.host), socket, () => undefined);
    socket.on("error", () => undefined).resume();
    stalled.resolve();
  });
  await once(relay.listen(0, LOCAL.host), "listening");
  const node = `https://${LOCAL.host}:${(relay.address() as AddressInfo).port}`;
  const sendQueue = new SendQueue(throughNodes(new Nodes(clientSettings({ node, httpCaFile: stranger.certFile }))));
  const failure = sendQueue.send("orders", [outgoingTask(1)], 60_000).catch((error: unknown) => error);
  await stalled.promise;
  await sendQueue.abort("its time is over");
  relay.close();
  expect(await failure).toMatchObject({ mayBeStored: false });
});

const adminTokenFile = join(cell.path, "token");
writeFileSync(adminTokenFile, TOKEN);
await cell.produce("orders", [], 2);
const ran: string[] = [];
const tasks = tasksOf({ execute: ({ id }) => void ran.push(id) });
const shared = { singleNode: false, minInSync: 2, heartbeatMs: 100, kafkaHeartbeatMs: 100, adminTokenFile };
const [a] = await Promise.all(
  Object.entries({ a: first, b: second }).map(([nodeId, { certFile: httpCertFile, keyFile: httpKeyFile }]) =>
    cell.start(tasks, { ...shared, nodeId, httpListen: LOCAL, httpCaFile: caFile, httpCertFile, httpKeyFile }),
  ),
);
const url = `https://${a!.httpAddress}`;
const token = { VOUCH_ADMIN_TOKEN_FILE: adminTokenFile };
const ofTheNode = { ...token, VOUCH_HTTP_LISTEN: a!.httpAddress, VOUCH_HTTP_CERT_FILE: first.certFile };
const trusting = ["--http-ca-file", caFile, "--http-server-name", "any.vouch.shop.svc"];

test("vouch health needs only the variables of its node, and takes no other certificate for the node's", async () => {
  expect(await runHere(["health"], ofTheNode)).toMatchObject({ code: 0, err: "" });
  expect(await runHere(["health"], { ...ofTheNode, VOUCH_HTTP_CERT_FILE: second.certFile })).toMatchObject({
    code: 3,
    err: expect.stringContaining("name its authority with --http-ca-file"),
  });
});

test("the client sends under Bun and Node.js; nodes and commands ask each other", async () => {
  await waitUntil("readiness", async () => (await runHere(["health", "--ready"], ofTheNode)).code === 0, 60_000, 100);
  const options = { node: url, adminToken: TOKEN, httpCaFile: caFile, httpServerName: "any.vouch.shop.svc" };
  const client = createClient(options);
  await client.send("orders", 1, { id: "from-bun" });
  await client.close();
  const program = `
    const options = ${JSON.stringify(options)};
    const failure = (more) => createClient({ ...options, ...more, timeoutMs: 2500 }).send("orders", 3, { id: "never" })
      .catch(({ message, mayBeStored }) => ({ message, mayBeStored }));
    await createClient(options).send("orders", 2, { id: "from-node" });
    return Promise.all([{ httpCaFile: ${JSON.stringify(stranger.certFile)} }, { httpServerName: "billing" }].map(failure));`;
  const careless = { NODE_TLS_REJECT_UNAUTHORIZED: "0", NODE_NO_WARNINGS: "1" };
  expect(await runInNode(cell.path, "cjs", program, careless)).toEqual([
    { mayBeStored: false, message: expect.stringContaining("not signed by an authority in httpCaFile") },
    { mayBeStored: false, message: expect.stringContaining("or billing; give a name that it has in httpServerName") },
  ]);
  await waitUntil("both tasks", () => ran.length === 2, 60_000);
  expect(ran.toSorted()).toEqual(["from-bun", "from-node"]);

  for (const [whom, environment] of [
    [[], ofTheNode],
    [["--node", url, ...trusting], token],
    [["--data-dir", cell.path, ...trusting], token],
  ] as const) {
    const run = (...argv: string[]) => runHere([...argv, ...whom], environment);
    expect((await run("task", "from-node")).out).toContain("2 of 2 nodes answered");
    expect((await run("status")).out).not.toMatch(/certificate|cannot be asked/);
    expect(await run("history")).toMatchObject({ code: 0 });
  }
  expect(await runHere(["pause", "orders", "--why", "a test", "--node", url, ...trusting], token)).toMatchObject({
    code: 0,
  });
  const { members } = JSON.parse((await runHere(["status", "--json"], ofTheNode)).out);
  expect(members).toMatchObject(
    ["a", "b"].map((nodeId) => ({ nodeId, url: expect.stringMatching(/^https:/), error: "" })),
  );
});

test.each([
  [[url], "name its authority with --http-ca-file"],
  [
    [url, "--http-ca-file", caFile],
    "its certificate is for another name; give a name that it has in --http-server-name",
  ],
  [[url.replace("https", "http")], "if it has a certificate, its URL begins with https://"],
])("a command that cannot verify a node says why (%#)", async (flags, why) => {
  expect(await runHere(["status", "--node", ...flags], token)).toMatchObject({
    code: 3,
    err: expect.stringContaining(why),
  });
});
