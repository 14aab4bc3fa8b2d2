import { expect, test } from "bun:test";
import { runInNewContext } from "node:vm";
import { parseJson } from "../../../src/tasks/definition/json.ts";
import { parseTaskLine } from "../../../src/cli/produce/task-object.ts";
import { createClient, SendError } from "../../../src/sdk/client/index.ts";
import { clientSettings } from "../../../src/sdk/client/options.ts";
import { outgoingTask } from "../../../src/tasks/sending/outgoing-task.ts";
import { requestedTasks, tasksRequest } from "../../../src/tasks/sending/tasks-request.ts";

const cycle: Record<string, unknown> = {};
cycle["a"] = { back: cycle };
const nested = (levels: number, wrap: (inner: unknown) => unknown): unknown =>
  Array.from({ length: levels }).reduce(wrap, 1);

test.each<[string, unknown]>([
  ["payload: expected a JSON value, got undefined", undefined],
  ["payload.list[1]: expected a JSON value, got undefined", { list: [1, undefined] }],
  ["payload.cents: expected a finite number, got NaN", { cents: Number.NaN }],
  ['payload["a b"]: expected a finite number, got Infinity', { "a b": Infinity }],
  ["payload.n: expected an integer that a number holds exactly", { n: 2 ** 60 }],
  ["payload.a.back: expected a JSON value, got an object that contains itself", cycle],
  ["payload.at: expected a JSON value, got an invalid Date", { at: new Date("soon") }],
  ["payload.tags: expected a JSON value, got a Set", { tags: new Set([1]) }],
  ["got a Promise; is an await missing?", { user: Promise.resolve(1) }],
  ["payload.file: expected a JSON value, got a Uint8Array; send it in base64", { file: Buffer.from("x") }],
  ["expected at most 500 levels", nested(100_000, (inner) => [inner])],
  ["payload: expected at most 1000000 bytes, got more", nested(60, (inner) => [inner, inner])],
  ["the task: expected at most 1000000 bytes, got 1000045", "é".repeat(500_000)],
])("a payload is refused: %s", (message, payload) => {
  expect(() => outgoingTask(payload)).toThrow(message);
});

test.each<[string, unknown]>([
  ['options: expected only id, key, runAt, urgent, headers, got "delay"', { delay: 5 }],
  ['options: expected an object, got "order-1"', "order-1"],
  ["id: expected a text that is not empty, or a whole number, got undefined", { id: undefined }],
  ["or a whole number, got null", { id: null }],
  ["or a whole number, got 7.5", { id: 7.5 }],
  ["got 9007199254740992, which may be rounded", { id: 2 ** 53 }],
  ['got "order-undefined"; is a value missing?', { id: "order-undefined" }],
  ['got ""; is a value missing?', { id: "" }],
  ["half of a surrogate pair", { id: "a\ud800" }],
  ["key: expected a text, a whole number or bytes, got NaN", { key: Number.NaN }],
  ["got an invalid Date", { runAt: new Date("soon") }],
  ['urgent: expected true or false, got "yes"', { urgent: "yes" }],
  ["got 60000", { runAt: 60_000 }],
  ["got 1800000000", { runAt: 1_800_000_000 }],
  ['got "2027-01-31T08:00:00"', { runAt: "2027-01-31T08:00:00" }],
  ['got "2027-02-30T08:00:00Z"', { runAt: "2027-02-30T08:00:00Z" }],
  ['got "Task-Id"; use the option id', { headers: { "Task-Id": "x" } }],
  ['no header that Vouch uses itself, got "vouch-decision"', { headers: { "vouch-decision": "run" } }],
  ['headers["n"]: expected a text, a whole number or bytes, got a list', { headers: { n: [] } }],
  ["headers: expected an object, got a Map", { headers: new Map() }],
])("options are refused: %s", (message, options) => {
  expect(() => outgoingTask({}, options)).toThrow(message);
});

test.each<[string, object]>([
  ['"id":17,"key":null,"runAt":null,"headers":null', { key: null, headers: { "task-id": "17" } }],
  [
    '"id":9007199254740993,"key":9007199254740995,"headers":{"n":9007199254740997,"none":null}',
    { key: "9007199254740995", headers: { "task-id": "9007199254740993", n: "9007199254740997" } },
  ],
  ['"id":0,"key":{"base64":"AP8"}', { key: Buffer.from([0, 255]), headers: { "task-id": "0" } }],
  ['"id":"a","urgent":true', { key: null, headers: { "task-id": "a", "run-first": "true" } }],
  ['"id":"a","urgent":false,"headers":{"Run-First":"true"}', { key: null, headers: { "task-id": "a" } }],
  ...['"2027-01-15 09:00:00+01"', "1800000000000", "1800000000000.0"].map((time): [string, object] => [
    `"id":"a","runAt":${time}`,
    { key: null, headers: { "task-id": "a", "run-at": "2027-01-15T08:00:00.000Z", "vouch-cancellable": "true" } },
  ]),
])("send, POST /tasks and produce make the same record of %s", (fields, expected) => {
  const line = `{"text":"1",${fields}}`;
  const [posted] = requestedTasks([JSON.parse(line)], Buffer.from(`{"tasks":[${line}]}`));
  for (const { key, headers } of [posted!, outgoingTask(1, parseJson(`{${fields}}`))])
    expect<object>({ key, headers: Object.fromEntries(headers) }).toEqual(expected);
  expect(parseTaskLine(line)).toEqual({ value: "1", ...expected });
});

test("a 64-bit integer of one payload keeps its digits in another", () => {
  const payload = parseJson<{ id: bigint }>('{"id":9007199254740993}');
  expect(outgoingTask({ ids: [payload.id], payload }).value).toBe(
    '{"ids":[9007199254740993],"payload":{"id":9007199254740993}}',
  );
});

test("dates, optional fields, shared objects and objects of another realm are sent as JSON has them", () => {
  const shared = { n: 1 };
  const payload = {
    at: new Date(0),
    none: undefined,
    two: [shared, shared],
    other: runInNewContext("({ a: [1e30] })"),
  };
  expect(outgoingTask(payload).value).toBe(JSON.stringify(payload));
});

test("a task is the same after its way to a node, and no later change of its bytes reaches it", () => {
  const bytes = Buffer.from([0xff, 0, 1]);
  const runAt = "2027-01-31T08:00+01:00";
  const tasks = [
    outgoingTask(bytes, { key: bytes, headers: { bytes, text: "é" }, runAt }),
    outgoingTask(1, { id: "a" }),
  ];
  bytes.fill(7);
  expect(tasks[0]).toMatchObject({ value: Buffer.from([0xff, 0, 1]), key: Buffer.from([0xff, 0, 1]) });
  expect(tasks[0]!.headers).toContainEqual(["run-at", "2027-01-31T07:00:00.000Z"]);
  const body = JSON.stringify(tasksRequest("t", tasks));
  expect(requestedTasks(JSON.parse(body).tasks, Buffer.from(body))).toEqual(tasks);
});

test.each<[string, unknown]>([
  ["expected kafkaBrokers, node or both, got neither", { node: undefined }],
  ['unknown option "brokers"', { brokers: ["127.0.0.1:1"] }],
  ['node: expected a URL like http://127.0.0.1:7480, or a list of them, got "ftp://…@a"', { node: "ftp://u:pw@a" }],
  ["kafkaSaslPassword: expected a text, got something else", { kafkaBrokers: "a:1", kafkaSaslPassword: 1234 }],
  ["expected kafkaSaslUsername and kafkaSaslPassword", { kafkaBrokers: "a:1", kafkaSaslMechanism: "plain" }],
  ['kafkaTls: expected true or false, got "maybe"', { kafkaBrokers: "a:1", kafkaTls: "maybe" }],
  ["timeoutMs: expected a whole number from 1 to 86400000, got NaN", { node: "a:1", timeoutMs: Number.NaN }],
  ["createClient: expected { kafkaBrokers } or { node }, got undefined", undefined],
])("a client is refused: %s", (message, options) => {
  expect(() => clientSettings(options)).toThrow(message);
});

test("bad input rejects before anything connects, and task and cancel say that they need a node", async () => {
  const client = createClient({ kafkaBrokers: "unused.invalid:1" });
  const error = await client.sendMany("orders", [{ payload: 1 }, { payload: [Number.NaN] }]).catch((e: unknown) => e);
  expect(error).toBeInstanceOf(SendError);
  expect(error).toMatchObject({
    code: "usage",
    mayBeStored: false,
    message: expect.stringContaining("tasks[1].payload[0]"),
  });
  await expect(client.send("", 1)).rejects.toThrow("topic: expected 1 to 249 letters");
  expect(await client.sendMany("orders", [])).toEqual([]);
  await expect(client.task("a")).rejects.toThrow("task() asks a node");
  await expect(client.cancel("orders", "a")).rejects.toThrow("give createClient the option node too");
  await client.close();
  await expect(client.send("orders", 1)).rejects.toThrow("is not stored: the client is closed");
});
