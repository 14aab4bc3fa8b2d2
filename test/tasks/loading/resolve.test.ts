import { describe, expect, test } from "bun:test";
import { VouchError } from "../../../src/util/errors.ts";
import { defineTasks, type TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { TaskIdProblem } from "../../../src/tasks/definition/task-type.ts";
import { resolveTasks, TASK_DEFAULTS } from "../../../src/tasks/loading/resolve.ts";
import { record } from "../../node/handlers/support.ts";

const good = { topic: "payments", execute: () => undefined, onUnknown: "park", onError: "retry" };

function violationsOf(...exported: unknown[]): string[] {
  try {
    resolveTasks(exported.map((value, index) => ({ name: `m${index}`, exported: value })));
    return [];
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(VouchError);
    expect((thrown as VouchError).code).toBe("task-module");
    return (thrown as VouchError).message.split("\n  - ").slice(1);
  }
}

describe("a definition is refused", () => {
  const aDefinition = "expected a task definition (an object with topic, execute and onUnknown), got";
  const aName = 'topic: expected a name of 1 to 242 letters, digits, ".", "_" or "-", got';
  const long = "x".repeat(243); // leaves no room for ".parked"
  const endless = Number.POSITIVE_INFINITY;
  const refused: [unknown, string][] = [
    [undefined, `${aDefinition} nothing`],
    [null, `${aDefinition} null`],
    [() => good, `${aDefinition} a function`],
    [[], `${aDefinition} nothing`],
    [{ ...good, execute: undefined }, "execute: expected a function, got nothing"],
    [{ ...good, check: "executed" }, 'check: expected a function, got "executed"'],
    [{ ...good, decode: null }, "decode: expected a function, got null"],
    [{ ...good, topic: undefined }, `${aName} nothing`],
    [{ ...good, topic: "a b" }, `${aName} "a b"`],
    [{ ...good, topic: long }, `${aName} a text of 243 characters`],
    [{ ...good, topic: ".." }, `${aName} ".."`],
    [{ ...good, deadTopic: "a b" }, `${aName.replace("topic", "deadTopic").replace("242", "249")} "a b"`],
    [{ ...good, taskId: { headers: "x" } }, 'taskId: expected "key", { header: "name" } or a function, got an object'],
    [{ ...good, concurrency: 1.5 }, "concurrency: expected a whole number from 1 to 100000, got 1.5"],
    [{ ...good, concurrency: 100_001 }, "concurrency: expected a whole number from 1 to 100000, got 100001"],
    [
      { ...good, handlerTimeoutMs: endless },
      "handlerTimeoutMs: expected a whole number from 1 to 86400000, got Infinity",
    ],
    [{ ...good, effectSettleMs: "2000" }, 'effectSettleMs: expected a whole number from 0 to 86400000, got "2000"'],
  ];
  for (const [exported, expected] of refused) {
    test(expected, () => expect(violationsOf(exported)).toEqual([`m0: ${expected}`]));
  }

  for (const onUnknown of [undefined, "retry", null, "Park"]) {
    test(`R20: with onUnknown ${String(onUnknown)}, even if it has a check`, () => {
      const found = violationsOf({ ...good, check: () => "executed", onUnknown });
      expect(found).toHaveLength(1);
      expect(found[0]).toStartWith('m0: onUnknown: expected "execute", "drop" or "park", got ');
      expect(found[0]).toEndWith("and has no default");
    });
  }

  test("with a misspelt key, and the error lists the right ones", () => {
    const found = violationsOf({ ...good, onUnkown: "park" });
    expect(found).toHaveLength(1);
    expect(found[0]).toStartWith('m0: unknown key "onUnkown"; known are topic, taskId, onUnknown, onError, onConflict');
  });

  test("with all violations of all modules in one error", () => {
    const found = violationsOf([good, { topic: 7, timeout: 5 }], { ...good, topic: "orders", concurrency: 0 }, good);
    expect(found.map((line) => line.split(":").slice(0, 2).join(":"))).toEqual([
      'm0[1]: unknown key "timeout"; known are topic, taskId, onUnknown, onError, onConflict, startAt, order, limits, coalesce, retry, schedules, allowCompaction, allowExpiry, deadTopic, parkedTopic, laterTopic, execute, check, onFailed, decode, filter, setup, close, schema, concurrency, handlerTimeoutMs, abortGraceMs, checkTimeoutMs, effectSettleMs, dedupWindowMs, initialPartitions',
      "m0[1]: topic",
      "m0[1]: execute",
      "m0[1]: onUnknown",
      "m1: concurrency",
      'm2: topic "payments" is already defined by m0[0]',
    ]);
  });

  test("if its dead letters would go to a topic that has tasks itself", () => {
    const parked = { ...good, topic: "payments.parked" };
    expect(violationsOf(good, parked, { ...good, topic: "orders", deadTopic: "orders" })).toEqual([
      'm0: parkedTopic "payments.parked" has tasks of its own, in m1; choose another topic, or work on that one in a cell of its own',
      'm2: deadTopic "orders" has tasks of its own, in m2; choose another topic, or work on that one in a cell of its own',
    ]);
  });

  test("without any module", () => expect(violationsOf()).toEqual(["no task module was given"]));
});

describe("a definition that is accepted", () => {
  test("gets defaults for the options that it does not set", () => {
    const [type] = resolveTasks([{ name: "m", exported: { ...good, handlerTimeoutMs: 5 } }]);
    expect(type).toMatchObject({
      ...TASK_DEFAULTS,
      effectSettleMs: 2_000,
      topic: "payments",
      deadTopic: "payments.dead",
      parkedTopic: "payments.parked",
      onUnknown: "park",
      onError: "retry",
      handlerTimeoutMs: 5,
      attemptsMax: 30,
      retryDelaysMs: [1_000, 10_000, 60_000, 300_000],
      check: null,
    });
  });

  test("R19: gets its index by its topic's name, so that all nodes use the same index", () => {
    const exported = ["b", "a", "B", "a.b"].map((topic) => ({ ...good, topic }));
    expect(resolveTasks([{ name: "m", exported }]).map((type) => type.topic)).toEqual(["B", "a", "a.b", "b"]);
  });

  test("is `this` in its own methods", () => {
    const definition = {
      ...good,
      execute(): void {
        return this as never;
      },
      decode(): unknown {
        return this;
      },
    };
    const [type] = resolveTasks([{ name: "m", exported: definition }]);
    expect(type!.execute({} as never, {} as never)).toBe(definition);
    expect(type!.decode(record(1))).toBe(definition);
  });

  test("decodes JSON by default", () => {
    const [type] = resolveTasks([{ name: "m", exported: good }]);
    expect(type!.decode(record(1, '{"a":[1]}'))).toEqual({ a: [1] });
    expect(() => type!.decode(record(1, null))).toThrow("the record has no value; to work without one, set `decode`");
    expect(() => type!.decode(record(1, "{"))).toThrow();
  });

  test("may be an array with different payload types", () => {
    const tasks = [
      defineTasks<{ amount: number }>({
        topic: "a",
        execute: (task) => void task.payload.amount.toFixed(2),
        onUnknown: "park",
        onError: "retry",
      }),
      defineTasks<string[]>({
        topic: "b",
        execute: (task) => void task.payload.join(),
        onUnknown: "drop",
        onError: "retry",
      }),
    ];
    expect(resolveTasks([{ name: "m", exported: tasks }])).toHaveLength(2);
  });
});

describe("the task id", () => {
  const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
  const found = (taskId: unknown, more: Parameters<typeof record>[2]): unknown => {
    const exported = { ...good, ...(taskId === undefined ? {} : { taskId }) };
    const [type] = resolveTasks([{ name: "m", exported }]);
    const id = type!.taskId(record(5, "{}", more));
    return id instanceof TaskIdProblem ? { problem: id.message } : id;
  };
  const idOf = (taskId: unknown, more: Parameters<typeof record>[2]): string | null => {
    const id = found(taskId, more);
    if (typeof id !== "string") throw new Error(JSON.stringify(id));
    return id;
  };

  test("is the header task-id, in upper or lower case, or null", () => {
    expect(found(undefined, { headers: { "task-id": bytes("p-1") } })).toBe("p-1");
    expect(found(undefined, { headers: { other: bytes("no"), "Task-Id": bytes("p-1") } })).toBe("p-1");
    expect(found(undefined, {})).toBeNull();
  });

  test("is another header, or the key", () => {
    expect(found({ header: "order" }, { headers: { order: bytes("o-1"), "task-id": bytes("no") } })).toBe("o-1");
    expect(found({ header: "toString" }, {})).toEqual({ problem: "the record has no header toString" });
    expect(found("key", {})).toBe("k5");
    expect(found("key", { key: null })).toEqual({ problem: "the record has no key" });
  });

  test("is the text, number or bytes that a function returns", () => {
    expect(found((one: { offset: number }) => `n${one.offset}`, {})).toBe("n5");
    expect(found((one: { offset: number }) => one.offset, {})).toBe("5");
    expect(found(() => 12345678901234567890n, {})).toBe("12345678901234567890");
    const fromHeader = (one: { headers: Record<string, Uint8Array> }): unknown => one.headers["x"];
    expect(found(fromHeader, { headers: { x: bytes("ü") } })).toBe("ü");
  });

  test("is reported as a problem if it names no task, because nothing would stop a second run", () => {
    for (const text of ["", "undefined", "null", "NaN", "[object Object]"]) {
      const problem = `is ${JSON.stringify(text)}, which names no task`;
      expect(found(undefined, { headers: { "task-id": bytes(text) } })).toEqual({
        problem: `the header task-id ${problem}`,
      });
      expect(found(() => text, {})).toEqual({ problem: `the id that taskId returned ${problem}` });
    }
    expect(found(() => undefined, {})).toEqual({
      problem: "taskId returned undefined, expected a text, a number or bytes",
    });
    expect(found(() => Promise.resolve("x"), {})).toEqual({
      problem: "taskId returned a promise, expected a text, a number or bytes",
    });
    expect(found(() => Number.NaN, {})).toMatchObject({ problem: expect.stringContaining('"NaN"') });
    const throwing = (): never => {
      throw new Error("no order");
    };
    expect(found(throwing, {})).toEqual({ problem: "taskId threw: no order" });
  });

  test("is replaced by a hash when it is longer than 256 bytes", () => {
    const long = "x".repeat(257);
    const id = idOf(() => long, {});
    expect(id).toMatch(/^sha256:[0-9a-f]{64}$/);
    expect(idOf("key", { key: bytes(long) })).toBe(id!);
    expect(idOf(() => "ü".repeat(128), {})).toBe("ü".repeat(128));
    expect(idOf(() => `${"ü".repeat(128)}x`, {})).toStartWith("sha256:");
  });

  test("J6: is taken from a dead letter's header, if the dead letter was redriven to its own topic", () => {
    const letter = (id: string | null, origin = "payments:3:5") => ({
      headers: { "task-id": bytes("p-1"), "vouch-task-id": bytes(id ?? ""), "vouch-origin": bytes(origin) },
    });
    const ids = [
      "payments@one:3:5",
      "\ufeffx",
      "ü".repeat(128),
      idOf(() => "x".repeat(257), {}),
      idOf(() => "\ud800", {}),
    ];
    for (const id of ids) {
      expect(found(undefined, letter(id))).toBe(id);
      expect(found(() => "other", letter(id))).toBe(id);
    }
    expect(found(undefined, letter("order-7", "payments.eu:3:5"))).toBe("p-1");
    expect(found("key", letter("order-7", "orders:3:5"))).toBe("k5");
    expect(found("key", { headers: { "Vouch-Task-Id": bytes("order-7") } })).toBe("order-7");
    expect(found(undefined, letter("x".repeat(257)))).toStartWith("sha256:");
    expect(found(undefined, letter(""))).toEqual({ problem: 'the header vouch-task-id is "", which names no task' });
  });

  test("stays different for ids with lone surrogates, invalid UTF-8 or a text that looks like a hash", () => {
    const tail = "x".repeat(60);
    const high = idOf(() => `\ud800${tail}`, {})!;
    const low = idOf(() => `\udfff${tail}`, {})!;
    const invalid = (byte: number): string => idOf("key", { key: Uint8Array.of(byte, 0x78) })!;
    const ids = [high, low, `\ufffd${tail}`, invalid(0xfe), invalid(0xff), "\ufffdx", "\ufeffx", "x"];
    // In UTF-16 the text of the first id has the same bytes as the key of the last id.
    ids.push(
      idOf(() => "\ud8fe", {})!,
      invalid(0xfe),
      idOf("key", { key: Uint8Array.of(0xfe, 0xd8) })!,
    );
    ids.push(...[high, invalid(0xff)].map((text) => idOf(() => text, {})!));
    expect(new Set(ids).size).toBe(ids.length - 1); // the list has the id 0xfe twice
    for (const id of ids) {
      expect(id.isWellFormed()).toBe(true);
      expect(Buffer.byteLength(id)).toBeLessThanOrEqual(256);
    }
  });
});

test("forEach with an async function is refused, since its errors would be lost", () => {
  // oxlint-disable-next-line typescript/no-misused-promises
  const execute: TaskDefinition<number[]>["execute"] = ({ payload }) => payload.forEach(async (ms) => Bun.sleep(ms));
  expect(() =>
    resolveTasks([{ name: "m.ts", exported: { topic: "t", onUnknown: "park", onError: "retry", execute } }]),
  ).toThrow("execute: forEach does not wait for an async function");
});
