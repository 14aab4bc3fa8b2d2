/** R23b: the errors that real clients throw when a server takes their request and gives no usable response. */
import { request } from "node:http";
import { type AddressInfo, createServer, type Socket } from "node:net";
import axios from "axios";
import { describe, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import pg from "pg";
// Bun replaces the bare name "undici" with its own fetch.
import undici from "undici/index.js";
import { isTemporaryFailure, classifyThrown } from "../../../src/tasks/errors/outcome-errors.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const HOST = "127.0.0.1";
/** Only for servers that stay silent. */
const PATIENCE_MS = 100;

type Fault = (socket: Socket) => unknown;
/** Greets the client as its protocol demands, and calls `fault` when the request has come. */
type Protocol = (socket: Socket, fault: Fault) => unknown;
type Client = (port: number, timeoutMs: number) => Promise<unknown>;

const BREAKS: Record<string, Fault> = {
  closes: (socket) => socket.end(),
  resets: (socket) => socket.resetAndDestroy(),
};
const SILENT: Record<string, Fault> = { "stays silent": () => undefined };

const answers =
  (head: string, body = "", length = body.length): Fault =>
  (socket) =>
    socket.end(`HTTP/1.1 ${head}\r\nconnection: close\r\ncontent-length: ${length}\r\n\r\n${body}`);

const HTTP_BREAKS: Record<string, Fault> = {
  ...BREAKS,
  ...SILENT,
  "sends half an answer": answers("200 OK", '{"paid"', 50),
  "sends no HTTP": (socket) => socket.end("what?\r\n\r\n"),
  "sends a bad chunk": (socket) => socket.end("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n"),
};
const BAD_ANSWERS: Record<string, Fault> = {
  "sends an empty 200": answers("200 OK"),
  "sends HTML": answers("200 OK", "<p>Thanks"),
  "sends bad gzip": answers("200 OK\r\ncontent-encoding: gzip", "this is no gzip"),
  "sends bad Brotli": answers("200 OK\r\ncontent-encoding: br", "not gzip at!"),
  "redirects to no URL": answers("303 See Other\r\nlocation: http://["),
  "redirects to an app": answers("303 See Other\r\nlocation: shop://receipt"),
  "redirects for ever": answers("303 See Other\r\nlocation: /receipt"),
};

const direct: Protocol = (socket, fault) => socket.once("data", () => fault(socket));

function postgresMessage(type: string, body: string): Buffer {
  return Buffer.from(`${type}\0\0\0${String.fromCharCode(body.length + 4)}${body}`, "latin1");
}

const postgres: Protocol = (socket, fault) =>
  socket.once("data", () => {
    socket.write(Buffer.concat([postgresMessage("R", "\0\0\0\0"), postgresMessage("Z", "I")]));
    direct(socket, fault);
  });

function mysqlPacket(number: number, body: string): Buffer {
  return Buffer.concat([Buffer.of(body.length, 0, 0, number), Buffer.from(body, "latin1")]);
}

const mysql: Protocol = (socket, fault) => {
  const abilities = `\xff\xf7\x2d\x02\0\x0f\0\x15${"\0".repeat(10)}`;
  socket.write(mysqlPacket(0, `\n8.0.0\0\x01\0\0\0abcdefgh\0${abilities}ijklmnopqrst\0mysql_native_password\0`));
  socket.on("data", (packet: Buffer) =>
    packet.includes("INSERT") ? fault(socket) : socket.write(mysqlPacket(packet[3]! + 1, "\0\0\0\x02\0\0\0")),
  );
};

const redis: Protocol = (socket, fault) =>
  socket.once("data", () => {
    socket.write("%1\r\n+proto\r\n:3\r\n");
    direct(socket, fault);
  });

const urlOf = (port: number): string => `http://${HOST}:${port}/`;
const post = (ms: number) => ({ method: "POST", signal: AbortSignal.timeout(ms) }) as const;

const HTTP_CLIENTS: Record<string, Client> = {
  fetch: async (port, ms) => ((await (await fetch(urlOf(port), post(ms))).json()) as { id: string }).id,
  "undici's fetch": async (port, ms) => (await undici.fetch(urlOf(port), post(ms))).json(),
  "undici's request": async (port, ms) => (await undici.request(urlOf(port), post(ms))).body.json(),
  axios: async (port, timeout) =>
    JSON.parse((await axios.post(urlOf(port), "", { timeout, proxy: false, responseType: "text" })).data),
  "node:http": async (port, ms) => {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let text = "";
    request(urlOf(port), post(ms), (response) => {
      response.on("data", (part) => (text += part));
      response.on("end", () => resolve(text)).on("error", reject);
    })
      .on("error", reject)
      .end();
    return JSON.parse(await promise);
  },
};

const sql =
  (scheme: string): Client =>
  async (port) => {
    await using database = new Bun.SQL(`${scheme}://user:password@${HOST}:${port}/bank`, { max: 1 });
    await database.unsafe("INSERT INTO payments VALUES (1)");
  };

const nodePostgres: Client = async (port) => {
  const client = new pg.Client({ host: HOST, port, user: "user" }).on("error", () => undefined);
  await client.connect();
  await client.query("INSERT INTO payments VALUES (1)").finally(() => client.end());
};

const bunRedis: Client = async (port) => {
  const client = new Bun.RedisClient(`redis://${HOST}:${port}`, { autoReconnect: false });
  await client.incr("paid").finally(() => client.close());
};

const kafkajs: Client = async (port, requestTimeout) => {
  const options = { requestTimeout, enforceRequestTimeout: true, retry: { retries: 0 }, logLevel: logLevel.NOTHING };
  const admin = new Kafka({ brokers: [`${HOST}:${port}`], connectionTimeout: requestTimeout, ...options }).admin();
  try {
    await admin.connect();
  } finally {
    await admin.disconnect();
  }
};

async function listen(onSocket: (socket: Socket) => unknown) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => undefined));
    onSocket(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
  return {
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

const errorOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => expect.unreachable("the client did not throw"),
    (thrown: unknown) => thrown,
  );

/** `isTemporary`: whether `decode` is called again after such an error. null if clients differ. */
function isUnknownAfter(client: Client, protocol: Protocol, faults: Record<string, Fault>, isTemporary: true | null) {
  test.each(Object.entries(faults))("the run is unknown if the server %s", async (name, fault) => {
    await using server = await listen((socket) => protocol(socket, fault));
    const thrown = await errorOf(client(server.port, name in SILENT ? PATIENCE_MS : 60_000));
    expect(classifyThrown(thrown, false), Bun.inspect(thrown)).toBe("threw");
    if (isTemporary) expect(isTemporaryFailure(thrown), Bun.inspect(thrown)).toBe(true);
  });
}

function hasFailedIfRefused(client: Client) {
  test("nothing happened if the connection is refused", async () => {
    const server = await listen(() => undefined);
    await server[Symbol.asyncDispose]();
    const thrown = await errorOf(client(server.port, 60_000));
    expect([classifyThrown(thrown, false), isTemporaryFailure(thrown)], Bun.inspect(thrown)).toEqual(["failed", true]);
  });
}

describe.each(Object.entries(HTTP_CLIENTS))("%s:", (_, client) => {
  isUnknownAfter(client, direct, HTTP_BREAKS, true);
  isUnknownAfter(client, direct, BAD_ANSWERS, null);
  hasFailedIfRefused(client);
});

const POSTGRES_BREAKS: Record<string, Fault> = {
  ...BREAKS,
  "shuts down": (socket) => socket.end(postgresMessage("E", "SFATAL\0C57P01\0Madministrator command\0\0")),
};

describe("pg:", () => {
  isUnknownAfter(nodePostgres, postgres, POSTGRES_BREAKS, null);
  hasFailedIfRefused(nodePostgres);
});

describe("kafkajs:", () => {
  isUnknownAfter(kafkajs, direct, { ...BREAKS, ...SILENT }, true);
  hasFailedIfRefused(kafkajs);
});

if (process.versions["bun"] !== undefined) {
  describe("Bun.SQL with PostgreSQL:", () => {
    isUnknownAfter(sql("postgres"), postgres, POSTGRES_BREAKS, true);
    hasFailedIfRefused(sql("postgres"));
  });

  describe("Bun.SQL with MySQL:", () => {
    const goodbye = mysqlPacket(1, "\xff\x1d\x04#08S01Server shutdown in progress");
    isUnknownAfter(sql("mysql"), mysql, { ...BREAKS, "shuts down": (socket) => socket.end(goodbye) }, true);
    hasFailedIfRefused(sql("mysql"));
  });

  // This client throws the same error after a refused connection as after a broken one.
  describe("Bun's Redis client:", () => isUnknownAfter(bunRedis, redis, BREAKS, true));

  test.each([
    [500, "InternalError", true],
    [503, "SlowDown", true],
    [503, "ServiceUnavailable", true],
    [400, "RequestTimeout", true],
    [404, "NoSuchKey", false],
  ])("Bun's S3 client gives no status, so its code decides: %d %s", async (status, code, isTrouble) => {
    const body = `<Error><Code>${code}</Code><Message>sorry</Message></Error>`;
    using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(body, { status }) });
    const s3 = new Bun.S3Client({ endpoint: server.url.origin, bucket: "b", accessKeyId: "a", secretAccessKey: "s" });
    const reading = s3.file("payload").text();
    const thrown = await reading.catch((error: unknown) => error);
    expect([isTemporaryFailure(thrown), classifyThrown(thrown, false)]).toEqual([
      isTrouble,
      isTrouble ? "threw" : "failed",
    ]);
  });
}

alsoInNodejs(import.meta.path);
