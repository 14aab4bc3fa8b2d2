import { type } from "arktype";
import { expect, test } from "bun:test";
import * as v from "valibot";
import { z } from "zod";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { OutcomeUnknown, type StandardSchema } from "../../../src/definitions.ts";
import { Bench, PID, record } from "../../node/handlers/support.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { committed, readDeadLetters } from "../loading/support.ts";

const MISMATCH = "its payload does not fit the schema: ";

async function attempt(definition: Partial<TaskDefinition>, value: string) {
  const payloads: unknown[] = [];
  const execute: TaskDefinition["execute"] = ({ payload }) => void payloads.push(payload);
  await using bench = new Bench({ execute, ...definition }, { record: (_, offset) => record(offset, value) });
  const [outcome] = await bench.outcomes([1]);
  return { outcome, payloads, error: bench.runner.failures.errorOf(PID, 1)?.message };
}

function schemaOf(validate: () => unknown): StandardSchema {
  return { "~standard": { version: 1, validate: validate as never } };
}

const isPositive = async (cents: number): Promise<boolean> => cents > 0;

const ORDERS = {
  zod: z.object({ lines: z.array(z.object({ cents: z.number().positive().transform(String) })) }),
  "async zod": z.object({ lines: z.array(z.object({ cents: z.number().refine(isPositive).transform(String) })) }),
  valibot: v.object({ lines: v.array(v.object({ cents: v.pipe(v.number(), v.minValue(1), v.transform(String)) })) }),
  "async valibot": v.objectAsync({
    lines: v.arrayAsync(
      v.objectAsync({ cents: v.pipeAsync(v.number(), v.checkAsync(isPositive), v.transform(String)) }),
    ),
  }),
  arktype: type({ lines: type({ cents: type("number > 0").pipe((cents) => String(cents)) }).array() }),
};

test.each(Object.entries(ORDERS))("%s transforms a payload, and names the path of an issue", async (_, schema) => {
  const order = (cents: number): string => JSON.stringify({ lines: [{ cents: 1 }, { cents }] });
  const valid = {
    outcome: AttemptResult.success,
    payloads: [{ lines: [{ cents: "1" }, { cents: "2" }] }],
    error: undefined,
  };
  expect(await attempt({ schema }, order(2))).toEqual(valid);
  const decode: TaskDefinition["decode"] = async ({ value }) => ({ lines: [{ cents: 1 }, { cents: Number(value) }] });
  expect(await attempt({ schema, decode }, "2")).toEqual(valid);
  expect(await attempt({ schema }, order(-2))).toEqual({
    outcome: AttemptResult.invalid,
    payloads: [],
    error: expect.stringMatching(/^its payload does not fit the schema: payload\.lines\[1\]\.cents: \w/),
  });
  expect((await attempt({ schema }, "null")).error).toStartWith(`${MISMATCH}payload: `);
  expect((await attempt({ schema }, '{"lines":[{"cents":9007199254740993}]}')).outcome).toBe(AttemptResult.invalid);
});

test("the error of many issues, of a long key and of a long message fits into a dead letter", async () => {
  const many = await attempt({ schema: z.array(z.string()) }, JSON.stringify(Array(5_000).fill(1)));
  expect(many.error).toMatch(/payload\[0\]: .*payload\[1\]: .*; and 499\d more$/);
  const long = await attempt(
    { schema: v.record(v.string(), v.number()) },
    JSON.stringify({ ["a b".repeat(9_999)]: "😀".repeat(9_999) }),
  );
  expect(long.error).toMatch(/payload\["a ba b[ab ]+\.\.\.: Invalid type.*\.\.\.$/);
  expect([long.error!.length < 500, long.error!.isWellFormed()]).toEqual([true, true]);
});

test.each([
  ["throws", () => JSON.parse("{"), AttemptResult.invalid],
  ["rejects", () => Promise.reject(new Error("a bug")), AttemptResult.invalid],
  ["returns nothing", () => undefined, AttemptResult.invalid],
  ["returns an empty list of issues", () => ({ issues: [], value: 1 }), AttemptResult.invalid],
  ["cannot reach its server", () => Promise.reject({ code: "ECONNREFUSED" }), AttemptResult.notYet],
  ["hangs", () => new Promise(() => undefined), AttemptResult.notYet],
])("the handler does not start if the validator %s", async (_, validate, outcome) => {
  expect(await attempt({ schema: schemaOf(validate), handlerTimeoutMs: 50 }, "1")).toMatchObject({
    outcome,
    payloads: [],
  });
});

test("the check of a task that the schema or the filter refuses ends unknown, not as invalid", async () => {
  for (const [schema, more] of [
    [z.string(), {}],
    [z.any(), { refusal: "the filter says no" }],
  ] as const) {
    const options = { record: () => record(1, "1", more) };
    await using bench = new Bench({ schema, check: () => "not-executed" }, options);
    bench.runner.check({ type: "check", partitionId: PID, offset: 1, epoch: 7, grantNumber: 1 });
    await bench.runner.idle();
    expect(bench.checks.map(({ answer }) => answer)).toEqual(["unknown"]);
  }
});

test("a schema that is no Standard Schema is refused at the start", () => {
  for (const schema of [{ type: "object" }, null, () => true, { "~standard": { version: 2, validate() {} } }])
    expect(() => tasksOf({ schema: schema as never })).toThrow("schema: expected a Standard Schema of version 1");
});

test.concurrent(
  "invalid tasks raise the alarm and die at once, and a task in doubt that a deploy makes invalid is parked [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    const task = (id: string, cents: number) => ({ value: JSON.stringify({ cents }), headers: { "task-id": id } });
    await cell.produce("orders", [task("in-doubt", 0)]);
    let [runs, checks] = [0, 0];
    const options = { checkBackoffMs: 10, doubtIntervalMs: 50, retryInPlaceMs: 1, drainTimeoutMs: 30_000 };
    const execute = (): void => {
      runs++;
      throw new OutcomeUnknown("no answer");
    };
    const common = { execute, effectSettleMs: 0, retry: { attempts: 5, delaysMs: [1] } };
    const old = await cell.start(tasksOf({ ...common, check: () => Promise.reject(new Error("down")) }), options);
    await until(() => runs === 1);
    await old.stop();

    const schema = z.object({ cents: z.number().positive() });
    await cell.produce(
      "orders",
      Array.from({ length: 50 }, (_, i) => task(`invalid-${i}`, -1)),
    );
    await cell.start(tasksOf({ ...common, schema, check: () => (checks++, "not-executed") }), options);
    await committed(cell, "orders", 51);
    await until(async () => (await readDeadLetters(cell, "orders.parked")).length > 0, { everyMs: 25 });
    expect(await readDeadLetters(cell, "orders.parked")).toMatchObject([
      {
        headers: {
          "vouch-task-id": "in-doubt",
          "vouch-reason": "unknown",
          "vouch-error": expect.stringContaining(MISMATCH),
        },
      },
    ]);
    expect([(await readDeadLetters(cell, "orders.dead")).length, runs, checks]).toEqual([50, 1, 0]);
    await until(() => cell.logged.some(({ alarm }) => alarm !== undefined));
    expect(cell.logged.flatMap(({ alarm }) => alarm ?? [])).toEqual(["topic-fails"]);
  },
);
