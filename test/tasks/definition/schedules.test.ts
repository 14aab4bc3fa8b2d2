import { expect, test } from "bun:test";
import { z } from "zod";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";

function resolve(schedules: unknown, more: object = {}) {
  const exported = { topic: "reports", onUnknown: "park", onError: "retry", execute() {}, schedules, ...more };
  return resolveTasks([{ name: "tasks.ts", exported }])[0]!;
}

const cron = "0 3 * * *";
const circle: Record<string, unknown> = {};
circle["self"] = circle;

test.each([
  [[{ cron }], "schedules: expected an object like"],
  [new Map([["a", { cron }]]), "schedules: expected an object like"],
  [Object.fromEntries(Array.from({ length: 101 }, (_, i) => [`s${i}`, { cron }])), "expected at most 100, got 101"],
  [{ "every night": { cron } }, 'begin with a letter or digit, got "every night"'],
  [{ "": { cron } }, "expected names of 1 to 64"],
  [{ a: cron }, 'schedules.a: expected an object like { cron: "0 3 * * *" }, got "0 3 * * *"'],
  [{ a: { cron, timezone: "UTC" } }, 'schedules.a: unknown key "timezone"; known are cron, timeZone, payload, key'],
  [{ a: {} }, "with the second in front, got nothing"],
  [{ a: { cron: "0 3 * *" } }, "schedules.a.cron: expected five fields"],
  [{ a: { cron: "0 0 3 * * * 2027" } }, "schedules.a.cron: expected five fields"],
  [{ a: { cron: "2027-01-01T00:00:00" } }, "schedules.a.cron: expected five fields"],
  [{ a: { cron: "0 24 * * *" } }, 'got "0 24 * * *": Invalid value for hour: 24'],
  [{ a: { cron: "*/0 * * * *" } }, "illegal stepping"],
  [{ a: { cron: "@reboot" } }, "@reboot is not supported"],
  [{ a: { cron: "@often" } }, 'got "@often"'],
  [{ a: { cron: "0 0 30 2 *" } }, "which names no day that exists"],
  [{ a: { cron: "CRON_TZ=Asia/Tokyo 0 3 * * *" } }, "name the zone in timeZone"],
  [
    { a: { cron, timeZone: "Europe/Berln" } },
    'timeZone: expected "UTC" or a name like "Europe/Berlin", got "Europe/Berln"',
  ],
  [{ a: { cron, timeZone: "EST" } }, 'got "EST"'],
  [{ a: { cron, timeZone: 2 } }, "got 2"],
  [{ a: { cron, key: 7 } }, "schedules.a.key: expected a text of at most 1000 characters, got 7"],
  [{ a: { cron, payload: () => 1 } }, "it is Function; the handler finds the tick's time in task.timestampMs"],
  [{ a: { cron, payload: { n: 1n } } }, 'payload: expected a JSON value or bytes: "n" is BigInt'],
  [{ a: { cron, payload: { n: NaN } } }, '"n" is NaN'],
  [{ a: { cron, payload: { ids: new Set([1]) } } }, '"ids" is Set'],
  [{ a: { cron, payload: { at: new Date(NaN) } } }, '"at" is Date'],
  [{ a: { cron, payload: { file: Buffer.from("x") } } }, '"file" is Uint8Array'],
  [{ a: { cron, payload: [undefined] } }, '"0" is Undefined'],
  [{ a: { cron, payload: circle } }, "expected a JSON value or bytes"],
  [{ a: { cron, payload: "x".repeat(900_000) } }, "expected at most 900000 bytes, got 900002"],
])("wrong schedules are refused: %#", (schedules, message) => {
  expect(() => resolve(schedules)).toThrow(message);
});

test("a payload that the topic could never decode is refused, and the user's decode is not called", () => {
  const schema = z.object({ day: z.string() });
  expect(() => resolve({ a: { cron, payload: { day: 1 } } }, { schema })).toThrow(
    "schedules.a.payload: a tick could not run: payload.day: Invalid input",
  );
  expect(() => resolve({ a: { cron } }, { schema })).toThrow("schedules.a.payload");
  expect(() => resolve({ a: { cron, payload: Buffer.from("no json") } })).toThrow("schedules.a.payload");
  const decode = (): never => expect.unreachable();
  expect(resolve({ a: { cron, payload: Buffer.from("no json") } }, { schema, decode }).schedules).toHaveLength(1);
});

test("a schedule gets its defaults, and its payload is copied", () => {
  const payload = { at: new Date(0), unset: undefined };
  const { schedules } = resolve({ a: { cron: " 0  3 * * * " }, constructor: { cron: "@hourly", payload, key: "k" } });
  expect(schedules).toEqual([
    { name: "a", cron, timeZone: "UTC", valueBase64: btoa("null"), key: null },
    {
      name: "constructor",
      cron: "@hourly",
      timeZone: "UTC",
      valueBase64: btoa('{"at":"1970-01-01T00:00:00.000Z"}'),
      key: "k",
    },
  ]);
});

test.each([
  ["0 12 * * ? *", "0 12 * * *"],
  ["cron(15 10 ? * 2-6 *)", "15 10 * * MON-FRI"],
  ["0 8 ? * 2 *", "0 8 * * MON"],
  ["5/15 * 1 * ? 2027", "5-59/15 * 1 * *"],
  ["0 9 ? * 3#2 *", "0 9 * * TUE#2"],
  ["0 9 ? * 6L *", "0 9 * * FRIL"],
  ["0 9 ? * 1-5 *", "0 9 * * SUN-THU"],
])("%s of AWS is refused, and the error has %s", (aws, meant) => {
  expect(() => resolve({ a: { cron: aws } })).toThrow(`write "${meant}"`);
  expect(resolve({ a: { cron: meant } }).schedules).toHaveLength(1);
});
