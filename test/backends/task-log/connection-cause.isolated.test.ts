import { expect, spyOn, test } from "bun:test";
import { Socket } from "node:net";
import { passwordLogin } from "../../../src/backends/task-log/kafka/access/logins.ts";
import { BrokerHealth } from "../../../src/backends/task-log/kafka/client/broker-health.ts";
import { createClient } from "../../../src/backends/task-log/kafka/client/client.ts";
import { SocketHistory } from "../../../src/backends/task-log/kafka/client/connection-cause.ts";
import { freePorts, waitUntil } from "../../support/servers/processes.ts";

type Event = readonly [name: string, value?: unknown];

const [OPEN, END]: [Event, Event] = [["connect"], ["end"]];
const failure = (code: string): Event => ["error", Object.assign(new Error(code), { code })];
const bytes = (text: string): Event => ["data", Buffer.from(text, "latin1")];

/** The events are made up, because a real look-up of a name would leave the machine. */
function causeOf(address: string, events: readonly Event[], health = new BrokerHealth(["given:1"])): string | null {
  const history = new SocketHistory(address);
  const socket = new Socket();
  history.watch(socket, false);
  for (const [name, value] of events) socket.emit(name, value);
  socket.destroy();
  return history.cause({ prefix: "kafka" }, health)?.text ?? null;
}

test.each<[string, string, Event[]]>([
  ["cannot resolve the broker's name", "given:1", [failure("ENOTFOUND")]],
  ["use inner:1, which this machine cannot resolve", "inner:1", [failure("EAI_AGAIN")]],
  ["use inner:1, which this machine cannot reach", "inner:1", []],
  ["expected kafkaTls or kafkaCaFile", "given:1", [OPEN, bytes("\x15\x03\x03"), END]],
  ["does not speak Kafka's protocol", "given:1", [OPEN, bytes("HTTP/1.1 400")]],
  ["is this port ZooKeeper's", "given:1", [OPEN, failure("ECONNRESET")]],
])("a failed connection is explained: %s", (cause, address, events) => {
  expect(causeOf(address, events)).toContain(cause);
});

test("a broker that has worked and then stops is not blamed on the options", () => {
  const health = new BrokerHealth(["given:1"]);
  health.recordAccepted("inner:1");
  expect(causeOf("inner:1", [failure("ECONNREFUSED")], health)).toBeNull();
  expect(causeOf("given:1", [OPEN, END], health)).toBeNull();
});

test("the error for a refused password points out white space at its start or end", async () => {
  const refusal = async (password: string): Promise<string> =>
    (await passwordLogin("plain", "ann", () => password).attempt()).refused("no");
  expect(await refusal("a b")).toBe("the broker refused user ann or its password: no");
  for (const password of ["hush\n", " hush"])
    expect(await refusal(password)).toEndWith(": no; the password begins or ends with a space or a line break");
});

test("a closed socket gathers no listeners, however often kafkajs disconnects it during an outage", async () => {
  using opened = spyOn(Socket.prototype, "setKeepAlive");
  const [port] = await freePorts(1);
  const client = createClient({ brokers: [`127.0.0.1:${port}`], clientId: "test" }, () => {});
  client.kafka
    .admin()
    .connect()
    .catch(() => undefined);
  await waitUntil("the refusal", () => (opened.mock.contexts[0] as Socket | undefined)?.closed === true, 120_000, 5);
  client.closeSockets();
  const socket = opened.mock.contexts[0] as Socket;
  await new Promise(setImmediate);
  const before = socket.listenerCount("connect");
  for (let i = 0; i < 20; i++) socket.end().unref();
  expect(socket.listenerCount("connect")).toBe(before);
});

test("a destroyed socket gathers no listeners before it has emitted its close", async () => {
  using opened = spyOn(Socket.prototype, "setKeepAlive");
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const client = createClient({ brokers: [`127.0.0.1:${silent.port}`], clientId: "test" }, () => {});
  client.kafka
    .admin()
    .connect()
    .catch(() => undefined);
  await waitUntil(
    "the connection",
    () => (opened.mock.contexts[0] as Socket | undefined)?.connecting === false,
    120_000,
    5,
  );
  const socket = opened.mock.contexts[0] as Socket;
  client.closeSockets();
  const before = socket.listenerCount("connect");
  for (let i = 0; i < 20; i++) socket.end().unref();
  expect(socket.listenerCount("connect")).toBe(before);
});
