/** Tests that run in Node.js, with the package as an application gets it. The argument is a folder with certificates. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync } from "node:fs";
import http from "node:http";
import { createConnection } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { Agent, getGlobalDispatcher, setGlobalDispatcher } from "undici";
import * as vouch from "vouch";
import { createClient } from "vouch/client";

const { folder, ca, certificates } = JSON.parse(process.argv[2]);
const TOPIC = { topic: "jobs", onUnknown: "park", onError: "unknown" };
const ownNames = () => [globalThis, Map.prototype, WeakMap.prototype].flatMap(Object.getOwnPropertyNames);
const namesAtStart = ownNames();

async function until(condition) {
  while (!(await condition())) await sleep(20);
}

async function start(tasks, options = {}) {
  const lines = [];
  const log = (message, fields) => lines.push(`${message} ${JSON.stringify(fields)}`);
  const ports = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" };
  const place = { singleNode: true, dataDir: mkdtempSync(join(folder, "data-")), ...ports };
  const node = await vouch.startNode({ ...place, logger: { info: log, warn: log, error: log }, ...options }, tasks);
  await until(() => node.status().core.role === "leader");
  const url = `http://${node.httpAddress}`;
  const client = createClient({ node: url });
  const run = async (id, payload) => {
    await client.send("jobs", payload, { id });
    return (await client.wait("jobs", id)).outcome;
  };
  return { node, url, client, run, lines, [Symbol.asyncDispose]: () => client.close().then(() => node.stop()) };
}

await test("a handler runs with the application's classes, sends follow-ups, and no global changes", async () => {
  const seen = [];
  await using cell = await start({
    ...TOPIC,
    retry: { attempts: 2, delaysMs: [1] },
    async execute({ id, payload }, context) {
      seen.push([payload, context.attempt, context.token instanceof vouch.FencingToken]);
      if (id !== "first") return;
      if (context.attempt === 1) throw new vouch.NothingHappened("busy");
      await context.send("jobs", "follow-up", { name: "next" });
    },
  });
  assert.equal(await cell.run("first", "one"), "executed");
  await until(() => seen.length === 3);
  assert.deepEqual(seen.map(String), ["one,1,true", "one,2,true", "follow-up,1,true"]);
  assert.deepEqual(ownNames(), namesAtStart);
  assert.deepEqual(await cell.node.stop(), { clean: true, reason: "drained", error: null });
});

await test("the dashboard gets its files and its events, and a stop ends that stream", async () => {
  await using cell = await start({ ...TOPIC, execute() {} });
  for (const path of ["/", "/page.js", "/page.css", "/preact.js", "/overview", "/metrics"]) {
    const response = await fetch(cell.url + path);
    assert.deepEqual([path, response.status, (await response.text()).length > 100], [path, 200, true]);
  }
  const events = (await fetch(`${cell.url}/events`)).body.getReader();
  assert.equal((await events.read()).done, false);
  assert.equal((await cell.node.stop()).clean, true);
  await until(() => events.read().then(({ done }) => done, Boolean));
});

await test("a wrong option, and a port that is taken, are refused with the application's error classes", async () => {
  const tasks = { ...TOPIC, execute() {} };
  await assert.rejects(start(tasks, { concurrency: 0 }), vouch.ConfigurationError);
  await assert.rejects(vouch.startNode(), /expected an object, got nothing/);
  await assert.rejects(start(tasks, { logger: {} }), /logger.info: expected a function, got nothing/);
  await assert.rejects(start({ ...tasks, setup: () => assert.fail("no pool") }), /no pool \(at \/\w/);
  await using cell = await start(tasks);
  for (const option of ["httpListen", "peerListen"]) {
    const error = await start(tasks, { [option]: cell.node.httpAddress }).catch((thrown) => thrown);
    assert(error instanceof vouch.VouchError);
    assert.match(error.message, /-listen 127.0.0.1:\d+ cannot be opened: another process has this port/);
  }
});

await test("the HTTP port takes a renewed certificate, and a stop waits for no handshake", async () => {
  const files = { httpCertFile: join(folder, "port.crt"), httpKeyFile: join(folder, "port.key") };
  const install = ({ certFile, keyFile }) => {
    copyFileSync(certFile, files.httpCertFile);
    copyFileSync(keyFile, files.httpKeyFile);
  };
  install(certificates.old);
  await using cell = await start({ ...TOPIC, execute() {} }, files);
  const servedName = async () => {
    const socket = connect({ host: "127.0.0.1", port: new URL(cell.url).port, ca: readFileSync(ca) });
    await once(socket, "secureConnect");
    const { subject } = socket.getPeerCertificate();
    socket.destroy();
    return subject.CN;
  };
  assert.equal(await servedName(), "old");
  install(certificates.renewed);
  await until(async () => (await servedName().catch(() => "")) === "renewed");

  // This caller begins a long TLS record, and sends it byte by byte.
  const slow = createConnection(new URL(cell.url).port, "127.0.0.1").on("error", () => {});
  slow.write(Uint8Array.of(22, 3, 1, 63, 0, 1, 0, 62, 252));
  const trickle = setInterval(() => slow.write("x"), 200).unref();
  await servedName(); // so the node has accepted that caller
  assert.equal(slow.destroyed, false);
  await cell.node.stop();
  clearInterval(trickle);
  slow.destroy();
});

await test("httpTasks sends one POST for a 421, and passes the application's dispatcher by", async (t) => {
  const posts = [];
  const service = http.createServer((request, response) => {
    posts.push(request.headers["idempotency-key"]);
    response.writeHead([204, 421][posts.length - 1] ?? 200).end("text");
  });
  await once(service.listen(0, "127.0.0.1"), "listening");
  const dispatched = [];
  const usual = getGlobalDispatcher();
  const spy = (dispatch) => (request, handler) => (dispatched.push(request.path), dispatch(request, handler));
  setGlobalDispatcher(new Agent().compose(spy));
  t.after(() => (service.close(), setGlobalDispatcher(usual)));
  const execute = `http://127.0.0.1:${service.address().port}/pay`;
  await using cell = await start(
    vouch.httpTasks({ topic: "jobs", onUnknown: "park", retry: { attempts: 1, delaysMs: [1] }, execute }),
  );
  assert.deepEqual([await cell.run("a", 1), await cell.run("b", 2)], ["executed", "dead"]);
  await fetch(`${execute}?own`);
  assert.equal(posts.filter(Boolean).length, 2);
  assert.deepEqual(
    dispatched.filter((path) => path.startsWith("/pay")),
    ["/pay?own"],
  );
});

await test("a response that is not JSON parks its task, and the log does not quote it", async () => {
  let runs = 0;
  const execute = () => (runs++, vouch.parseJson('{"card": secret}'));
  await using cell = await start({ ...TOPIC, onError: "retry", retry: { attempts: 2, delaysMs: [1] }, execute });
  assert.deepEqual([await cell.run("a", 1), runs], ["parked", 1]);
  assert.match(cell.lines.join(), /Unexpected token 's', the text is not valid JSON/);
  assert.doesNotMatch(cell.lines.join(), /"card/);
});
