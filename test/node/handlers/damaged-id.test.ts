import { describe, expect, test } from "bun:test";
import type { OwnRecord } from "../../../src/tasks/definition/own-record.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { withIdWarnings } from "../../../src/tasks/records/task-id.ts";
import { TaskIdProblem } from "../../../src/tasks/definition/task-type.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { record } from "./support.ts";

type Make = (value: Record<string, number>) => unknown;

function idOf(taskId: ((record: OwnRecord) => unknown) | undefined, value: string, more = {}) {
  const exported = { topic: "orders", onUnknown: "park", onError: "retry", execute() {}, taskId };
  const id = resolveTasks([{ name: "m", exported }])[0]!.taskId(record(1, value, more));
  return id instanceof TaskIdProblem ? { problem: id.message } : id;
}

const made = (make: Make, value: string, more = {}) => idOf((one) => make(JSON.parse(String(one.value))), value, more);
const given = (id: string) => idOf(undefined, "{}", { headers: { "task-id": Buffer.from(id) } });
const problem = (text: string) => ({ problem: expect.stringContaining(text) });

describe("an id that was made from a rounded number", () => {
  const ORDER = '{"id":1876543210987654321}';

  test("is refused as a number", () => {
    expect(made(({ id }) => id, ORDER)).toEqual(problem("too large to be exact"));
    for (const id of [2 ** 53, -(2 ** 53), 1e21, Infinity]) expect(made(() => id, "{}")).toEqual(problem("too large"));
    expect(made(({ id }) => id, '{"id":9007199254740991}')).toBe("9007199254740991");
  });

  test("is refused as a text, a part of a text or a bigint", () => {
    const makes: Make[] = [({ id }) => String(id), ({ id }) => `order-${id}-x`, ({ id }) => BigInt(id!)];
    for (const make of makes) expect(made(make, ORDER)).toEqual(problem("made from 1876543210987654321"));
    expect(made(({ id }) => `o${id}`, '{"id":1234567890123456789012345}')).toEqual(problem("cannot hold"));
    expect(made(({ id }) => id, '{"id":1700000000.123456789}')).toEqual(problem("cannot hold"));
    expect(made(({ id }) => `o${Number(id)}`, '{"id":"1876543210987654321"}')).toEqual(problem("cannot hold"));
  });

  test("is told apart from long numbers that are exact", () => {
    const value = '{"id":"1876543210987654400","parent":1876543210987654321}';
    expect(made(({ id }) => id, value)).toBe("1876543210987654400");
    expect(made(({ id }) => BigInt(id!), '{"id":"1876543210987654321"}')).toBe("1876543210987654321");
    expect(made(({ id }) => id, '{"id":1503435956.00024700}')).toBe("1503435956.000247");
    expect(made(({ a, b }) => a! + b!, '{"a":"1000000000","b":"000000000"}')).toBe("1000000000000000000");
  });
});

describe("an id that was made from a missing value", () => {
  test.each<Make>([
    ({ id }) => `order-${id}`,
    ({ id, shop }) => `${shop}:${id}:paid`,
    ({ id, shop }) => `${shop}-${Number(id)}`,
    ({ id, shop }) => `${shop}/${String(new Date(id!))}`,
    ({ id }) => ["order", id].join("-"),
    ({ none }) => `order-${none}`,
    ({ none }) => `shop-order-${none}`,
    (all) => `7-${all as unknown as string}`,
  ])("is refused if a function makes it: %#", (make) => {
    expect(made(make, '{"shop":7,"none":null}')).toEqual(problem("made from a missing value"));
  });

  test.each(["7-[object Object]", "[object Promise]"])("is refused in a header: %s", (id) =>
    expect(given(id)).toEqual(problem("made from a missing value")),
  );

  test.each([
    "undefined-behaviour-7",
    "annulled",
    "check-throws-undefined",
    "throws-null",
    "7-null",
    "null-7",
    "V1StGXR8_Z5jdHi6B-NaN",
    "aBc-",
  ])("is told apart from %s", (id) => {
    expect(given(id)).toBe(id);
    expect(made((value) => value.id, JSON.stringify({ id }))).toBe(id);
  });

  test("is told apart from a composite id with a null, and from a hash in base64", () => {
    expect(made(({ a, b }) => `${a}-${b}`, '{"a":7,"b":null}')).toBe("7-null");
    expect(made(() => "x7Kq-NaN_0pLmZ3vRt8wYb", "{}")).toBe("x7Kq-NaN_0pLmZ3vRt8wYb");
  });

  test.each<Make>([
    ({ id }) => ["order", id].join("-"),
    ({ shop, id }) => [shop, id].join("-"),
    ({ shop, id }) => [shop, id].join(":"),
    ({ shop, id }) => [shop, id].join("/"),
    ({ id }) => `7-${id}`,
  ])("is refused although a longer text of the record contains it: %#", (make) => {
    const value = '{"type":"order-created","note":"a - b / c","undefinedFields":0}';
    expect(made(make, value)).toEqual(problem("made from a missing value"));
  });

  test("is told apart from a path, and from a title in lower case", () => {
    expect(made(({ path }) => path, '{"path": "/"}')).toBe("/");
    expect(idOf(({ key }) => String(key), "{}", { key: Buffer.from("/") })).toBe("/");
    expect(made(({ title }) => String(title).toLowerCase(), '{"title":"Undefined Terms"}')).toBe("undefined terms");
  });

  test("is kept by a dead letter that is redriven", () => {
    const headers = { "vouch-task-id": Buffer.from("order-undefined") };
    expect(idOf(undefined, "{}", { headers })).toBe("order-undefined");
  });
});

test("an id that was decoded from bytes that are not UTF-8 is refused, but not one that has U+FFFD itself", () => {
  const value = Buffer.from('{"id":"Müller"}', "latin1");
  expect(made(({ id }) => id, "", { value })).toEqual(problem("not UTF-8"));
  expect(idOf(({ key }) => String(key), "{}", { key: Uint8Array.of(0, 200) })).toEqual(problem("not UTF-8"));
  expect(made(({ id }) => id, '{"id":"a\ufffd"}')).toBe("a\ufffd");
  expect(made(({ id }) => id, '{"id":"a\\uFFFD"}')).toBe("a\ufffd");
});

test("ids in a header that may lack a value are used, with one warning for their topic", () => {
  const warnings: string[] = [];
  const { taskId } = withIdWarnings(tasksOf()[0]!, (message) => warnings.push(message));
  const read = (id: string) => taskId(record(1, "{}", { headers: { "task-id": Buffer.from(id) } }));
  read("annulled");
  expect(taskId(record(1))).toBeNull();
  expect(warnings).toEqual([]);
  for (const id of ["order-undefined", "Order:null", "ORDER_NaN"]) expect(read(id)).toBe(id);
  expect(warnings).toEqual([expect.stringContaining("topic orders: a task id is one word followed by")]);
});

test("records for which taskId returns null all run, with one warning for their topic", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1" }, { value: "2" }, { key: "k", value: "3" }, { value: "4" }]);
  const ran: unknown[] = [];
  const all = Promise.withResolvers();
  const execute = ({ payload }: { payload: unknown }) => {
    if (ran.push(payload) === 4) all.resolve();
  };
  await cell.start(tasksOf({ taskId: ({ key }) => key, execute }));
  await all.promise;
  expect(new Set(ran)).toEqual(new Set([1, 2, 3, 4]));
  const warnings = cell.logged.filter(({ message }) => message!.includes("topic orders: taskId returned null"));
  expect(warnings.map(({ level }) => level)).toEqual(["warn"]);
});
