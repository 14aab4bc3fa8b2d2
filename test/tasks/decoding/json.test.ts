import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { encodeJsonPayload } from "../../../src/tasks/sending/payload.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { parseJson } from "../../../src/definitions.ts";
import { Bench, record } from "../../node/handlers/support.ts";
import { tasksOf } from "../../support/embedded-cell.ts";
import { change } from "../loading/support.ts";

async function outcomeOf<T>(value: string, execute: TaskDefinition<T>["execute"]): Promise<number> {
  await using bench = new Bench({ execute }, { record: (_, offset) => record(offset, value) });
  return (await bench.outcomes([1]))[0]!;
}

test("a change event with ts_ns runs, and is passed on with the same digits", async () => {
  const { value } = change("c", "1", 200);
  const seen: unknown[] = [];
  const outcome = await outcomeOf<Record<string, unknown>>(value, ({ payload }) => {
    seen.push(payload.ts_ns, payload.ts_us, JSON.stringify(payload), encodeJsonPayload(payload, "payload"));
  });
  expect([outcome, ...seen]).toEqual([AttemptResult.success, 1766000000142317209n, 1766000000142317, value, value]);
});

test("every integer keeps its digits, in the payload, in JSON and in a task id", async () => {
  const { taskId } = tasksOf({ taskId: ({ value }) => `order-${parseJson<{ id: bigint }>(value).id}` })[0]!;
  const near = (edge: bigint) => fc.bigInt({ min: edge - 9n, max: edge + 9n });
  await fc.assert(
    fc.property(fc.oneof(fc.bigInt(), near(2n ** 53n), near(-(2n ** 53n)), near(10n ** 400n)), (id) => {
      const text = `{"id":${id},"all":[1.5,${id}],"text":"${id}"}`;
      const payload = parseJson<{ id: number | bigint }>(Buffer.from(text));
      expect(payload.id).toBe(Number.isSafeInteger(Number(id)) ? Number(id) : id);
      expect([JSON.stringify(payload), Object.keys(payload)]).toEqual([text, ["id", "all", "text"]]);
      expect(taskId(record(1, text))).toBe(
        tasksOf({ taskId: "key" })[0]!.taskId(record(1, "", { key: Buffer.from(`order-${id}`) })),
      );
    }),
  );
});

test("an id that was rounded after parseJson is refused", () => {
  const { taskId } = tasksOf({ taskId: ({ value }) => `order-${Number(parseJson(value))}` })[0]!;
  expect(taskId(record(1, "9007199254740993"))).toMatchObject({ message: expect.stringContaining("cannot hold") });
});

test("fields named toJSON and __proto__ stay data", () => {
  expect(parseJson<object>('{"toJSON":1,"n":9007199254740993}')).toEqual({ toJSON: 1, n: 9007199254740993n });
  const text = '{"__proto__":9007199254740993}';
  expect(JSON.stringify(parseJson(text))).toBe(text);
});

test("what parseJson cannot read gets an error that says why", () => {
  expect(() => parseJson(`{"n":${"9".repeat(1_001)}}`)).toThrow('the field "n" has 1001 digits, expected at most 1000');
  expect(() => parseJson(null)).toThrow("parseJson: expected bytes or a text, got null");
  expect(() => parseJson(Uint8Array.of(0x22, 0xe4, 0x22))).toThrow("expected UTF-8, got 0xE4 as byte 2");
});

test.each<[string, (n: number) => unknown]>([
  ["adds", (n) => n + 1],
  ["rounds", (n) => Math.round(n)],
  ["formats", (n) => n.toFixed(2)],
  ["writes", (n) => JSON.stringify({ n })],
])("a handler that %s a bigint as a number ends unknown, because its effect may have come first", async (_, use) => {
  expect(await outcomeOf<number>("9007199254740993", ({ payload }) => void use(payload))).toBe(AttemptResult.threw);
});
