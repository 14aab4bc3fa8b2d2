import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  clockTime,
  inLocalTime,
  compactJson,
  duration,
  indentJson,
  percent,
  relativeTime,
  roundUp,
  typedId,
  typedTime,
} from "../../../src/admin/dashboard/format.ts";
import { idText } from "../../../src/util/escape.ts";
import { timeText } from "../../../src/admin/text/words.ts";

test("a duration has one unit", () => {
  const given = [-5, 1_234, 9_990, 89_000, 240_000, 7_200_000, 172_800_000];
  expect(given.map(duration)).toEqual(["0 s", "1.2 s", "10 s", "89 s", "4 min", "2 h", "2 days"]);
});

test("a share is never rounded to none or to all", () => {
  expect([0, 0.000_01, 0.012, 0.61, 0.999, 1].map(percent)).toEqual([
    "0 %",
    "< 0.1 %",
    "1.2 %",
    "61 %",
    "99 %",
    "100 %",
  ]);
});

test("a time is before or after the node's clock", () => {
  const now = Date.parse("2030-01-01T12:00:00Z");
  const given = ["11:56:00", "11:59:59", "14:00:00"].map((time) => relativeTime(`2030-01-01T${time}Z`, now));
  expect(given).toEqual(["4 min ago", "just now", "in 2 h"]);
});

test("an axis ends at a round number above its values", () => {
  expect([2, 3, 10, 81, 12_010].map(roundUp)).toEqual([2, 4, 10, 100, 20_000]);
});

test("JSON is indented as JSON.stringify does it", async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ maxDepth: 5 }), (value) => {
      expect(indentJson(JSON.stringify(value, null, "\t"))).toBe(JSON.stringify(value, null, 2));
    }),
  );
});

test("indenting keeps large numbers, repeated keys and other text, and deep JSON stays small", () => {
  expect(indentJson('{"a":12345678901234567890,"a":1.0}')).toBe('{\n  "a": 12345678901234567890,\n  "a": 1.0\n}');
  expect(indentJson('{"cut": [1, 2')).toBe('{"cut": [1, 2');
  expect(indentJson("[".repeat(1_000) + "]".repeat(1_000)).length).toBeLessThan(100_000);
});

test("an id that is copied from the page finds its task", async () => {
  const ids = fc.string({ unit: fc.constantFrom('"', " ", "\\", "\n", "\u00a0", "\u202e", "a") });
  await fc.assert(fc.property(ids, (id) => typedId(` ${idText(id)} `) === id));
});

test("a typed payload loses its white space, and nothing else", () => {
  expect(compactJson('{ "a": [12345678901234567891, 1.0],\n "b \\" c": " $1 " }')).toBe(
    '{"a":[12345678901234567891,1.0],"b \\" c":" $1 "}',
  );
  expect(() => compactJson("1 2")).toThrow(SyntaxError);
});

test("a typed time without a zone is in the local one, and any other text is left to the node", () => {
  const local = (hour: number): string => new Date(2027, 0, 31, hour).toISOString();
  expect(["2027-01-31 03:00", "2027-01-31t03:00:00,0", "2027-01-31"].map((text) => typedTime(text))).toEqual(
    [3, 3, 0].map(local),
  );
  const others = [
    "2027-01-31T03:00:00+01:00",
    "2027-01-31 03:00Z",
    "2027-02-30 03:00",
    "2027-01-31 25:00",
    "30 Feb 03:00",
  ];
  expect(others.map((text) => typedTime(text))).toEqual(others);
});

test("each time that the page shows can be typed", () => {
  const nowMs = new Date(2027, 0, 31, 12).getTime();
  const months = Array.from({ length: 12 }, (_, month) => new Date(2026, month, 9, 3, 4, 5));
  for (const at of [...months, new Date(2027, 0, 31, 3)].map((date) => date.toISOString()))
    expect(typedTime(clockTime(at, nowMs), nowMs)).toBe(at);
  expect(typedTime("30 Dec 14:05", nowMs)).toBe(new Date(2026, 11, 30, 14, 5).toISOString());
});

test("a task's time keeps its milliseconds, also in a sentence, so that it selects the task", () => {
  const end = new Date(2030, 0, 1, 14, 3, 5, 40);
  expect(clockTime(end.toISOString(), end.getTime())).toBe("14:03:05.040");
  expect(inLocalTime(`executed at ${timeText(end.getTime())}`, end.getTime())).toBe("executed at 14:03:05.040");
});
