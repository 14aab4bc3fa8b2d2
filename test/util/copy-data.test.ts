import { expect, test } from "bun:test";
import { parseJson } from "../../src/tasks/definition/json.ts";
import { copyData } from "../../src/util/copy-data.ts";

test("no change of the original reaches the copy", () => {
  const make = () => ({ lines: [{ cents: 5n }], due: new Date(1), bytes: Buffer.of(1), note: null });
  const original = make();
  const copy = copyData(original);
  original.lines[0]!.cents++;
  original.due.setTime(2);
  original.bytes.fill(2);
  expect(copy).toStrictEqual(make());
});

test("a cycle, an instance of a class and the key __proto__ stay what they are", () => {
  const original = JSON.parse('{"__proto__":{"cents":5}}');
  const copy = copyData(Object.assign(original, { self: original, pattern: /a/ }));
  expect(copy.self).toBe(copy);
  expect(copy.pattern).toBe(original.pattern);
  expect([copy.cents, Object.keys(copy)]).toEqual([undefined, Object.keys(original)]);
});

test("a payload's large integers can still be written as JSON", () => {
  const text = '{"id":9007199254740993,"ids":[9007199254740995]}';
  expect(JSON.stringify(copyData(parseJson(text)))).toBe(text);
});
