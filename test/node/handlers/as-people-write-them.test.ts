/** How tasks end if their authors have not read the documentation. */
import { AsyncLocalStorage } from "node:async_hooks";
import { gunzipSync } from "node:zlib";
import { expect, test } from "bun:test";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import type { Task, TaskContext, TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { RunnerOptions } from "../../../src/node/handlers/runner.ts";
import { Bench, executeEffect, headerTexts, record } from "./support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";
import { serve } from "../../support/serve.ts";

const { success, failure, notStarted, threw, invalid, notYet } = AttemptResult;
const check = (): "not-executed" => "not-executed";
type Execute = (task: Task<unknown>, context: TaskContext) => unknown;

async function endOf(
  execute: Execute,
  more: Partial<TaskDefinition> = {},
  options: Partial<RunnerOptions> = {},
): Promise<number> {
  await using bench = new Bench({ execute: execute as TaskDefinition["execute"], ...more }, options);
  const [outcome] = await bench.outcomes([1]);
  return outcome!;
}

const valueOf = (value: string | null): Partial<RunnerOptions> => ({ record: (_pid, offset) => record(offset, value) });

test("a handler that returns a failed HTTP response ends as if it had thrown", async () => {
  const answers =
    (status: number): Execute =>
    async () =>
      new Response("", { status });
  expect(await endOf(answers(201))).toBe(success);
  expect(await endOf(answers(503))).toBe(threw);
  expect(await endOf(answers(503), { check })).toBe(threw);
  expect(await endOf(answers(404))).toBe(failure);
  for (const status of [301, 302, 303]) expect(await endOf(answers(status))).toBe(threw);
  for (const status of [307, 308]) expect(await endOf(answers(status))).toBe(failure);
  const undici: Execute = async () => ({ statusCode: 500, headers: {}, body: null });
  expect(await endOf(undici)).toBe(threw);
});

test("a handler that returns a successful HTTP response is executed", async () => {
  await using server = await serve(() => new Response("booked"));
  for (const execute of [() => fetch(server.url), () => ({ statusCode: 204, headers: {} })]) {
    await using bench = new Bench({ execute });
    expect([await bench.outcomes([1]), bench.lines]).toEqual([[success], []]);
  }
});

test("a record without the task id that its definition expects is never run", async () => {
  let runs = 0;
  const count: Execute = () => {
    runs++;
  };
  expect(await endOf(count, { taskId: (() => undefined) as never })).toBe(invalid);
  expect(await endOf(count, { taskId: () => 17 })).toBe(success);
  expect(runs).toBe(1);
});

test("a record that cannot be decoded is never run, and its dead record says why", async () => {
  let runs = 0;
  const count: Execute = () => {
    runs++;
  };
  for (const value of ["{", "", null]) expect(await endOf(count, {}, valueOf(value))).toBe(invalid);
  const decode = (): never => {
    throw new Error("cents: expected a number");
  };
  await using bench = new Bench({
    decode,
    execute: () => {
      runs++;
    },
  });
  expect(await bench.outcomes([1])).toEqual([invalid]);
  const aside = {
    type: "side-topic-write",
    kind: "dead",
    partitionId: executeEffect([]).partitionId,
    offset: 1,
    reason: "invalid",
  } as const;
  bench.runner.moveToSideTopic({ ...aside, attempts: 0, conflict: null });
  await bench.runner.idle();
  expect(headerTexts(bench.producer.sent[0]!.records[0]!)).toContainEqual([
    "vouch-error",
    "InvalidRecord: its payload cannot be decoded: cents: expected a number",
  ]);
  expect(runs).toBe(0);
});

test("an integer that is too large for a number is a bigint, and nothing else is", async () => {
  const seen: unknown[] = [];
  const keep: Execute = ({ payload }) => void seen.push(payload);
  for (const value of ["9007199254740992", "9007199254740991", '"1234567890123456789"', "[1e300, 12345678901234567.5]"])
    expect(await endOf(keep, {}, valueOf(value))).toBe(success);
  expect(seen).toEqual([9007199254740992n, 9007199254740991, "1234567890123456789", [1e300, 12345678901234568]]);
});

test("an async decode is awaited, and tried again when its server is down", async () => {
  const seen: unknown[] = [];
  const keep: Execute = ({ payload }) => void seen.push(payload);
  expect(await endOf(keep, { decode: async () => ({ cents: 5 }) })).toBe(success);
  expect(seen).toEqual([{ cents: 5 }]);
  const rejects = (error: Error): Partial<TaskDefinition> => ({ decode: () => Promise.reject(error) });
  expect(await endOf(keep, rejects(new Error("no such schema")))).toBe(invalid);
  expect(await endOf(keep, rejects(Object.assign(new Error("down"), { code: "ECONNREFUSED" })))).toBe(notYet);
  expect(seen).toHaveLength(1);
});

test("a record that decode refuses is dead, whatever words the error has", async () => {
  for (const words of ['"timeout" must be a number', "status must not be 503", "unknown reason ECONNRESET"]) {
    const decode = (): never => {
      throw new Error(words);
    };
    expect([words, await endOf(() => undefined, { decode })]).toEqual([words, invalid]);
  }
  expect(await endOf(() => undefined, {}, valueOf("timeout"))).toBe(invalid);
  expect(await endOf(() => undefined, { decode: ({ value }) => gunzipSync(value!) })).toBe(invalid);
});

test("if the node is cut off during a slow decode, the handler does not start", async () => {
  for (const isCutOff of [false, true]) {
    let now = 0;
    const decode = async (): Promise<void> => void (now = 5_000);
    let started = 0;
    const execute = (): void => {
      started++;
    };
    await using bench = new Bench({ decode, execute }, { now: () => now, isCutOff: () => isCutOff && now > 0 });
    expect(await bench.outcomes([1], { validUntil: 1_500 })).toEqual([isCutOff ? notStarted : success]);
    expect(started).toBe(isCutOff ? 0 : 1);
  }
});

test("a decode that never ends is tried again", async () => {
  const hangs = { decode: () => new Promise<never>(() => undefined), handlerTimeoutMs: 20 };
  expect(await endOf(() => undefined, hangs)).toBe(notYet);
});

test("a decode that blocks beyond the time limit, and then never ends, is tried again", async () => {
  let now = 0;
  const decode = (): Promise<never> => new Promise(() => (now += 21));
  expect(await endOf(() => undefined, { decode, handlerTimeoutMs: 20 }, { now: () => now })).toBe(notYet);
});

test("after an error in its callback a handler counts as running until it ends, and hangs after its time limit", async () => {
  const [blamed, bank] = [Promise.withResolvers<AbortSignal>(), Promise.withResolvers<void>()];
  let now = 0;
  const execute: TaskDefinition["execute"] = (_task, { signal }) => {
    setTimeout(() => bench.runner.attempts.blame(new Error("in a callback")) && blamed.resolve(signal));
    return bank.promise;
  };
  await using bench = new Bench({ execute, handlerTimeoutMs: 100, abortGraceMs: 1 }, { now: () => now });
  bench.runner.execute(executeEffect([1]));
  expect((await blamed.promise).aborted).toBe(true);
  now = 99;
  await Bun.sleep(50);
  expect([bench.runner.attempts.size, bench.hangs, bench.batches]).toEqual([1, [], []]);
  now = 101;
  while (bench.hangs.length === 0) await Bun.sleep(5);
  expect([bench.runner.attempts.size, bench.batches]).toEqual([1, []]);
  bank.resolve();
  while (bench.batches.length === 0) await Bun.sleep(5);
  expect(bench.batches).toMatchObject([{ outcomes: [threw] }]);
});

test("`taskId` and `decode` get copies of the record's bytes", async () => {
  const kept = record(1, '{"orderId":7}');
  const seen: unknown[] = [];
  const definition: Partial<TaskDefinition> = {
    taskId: ({ value }) => JSON.parse(String(value)).orderId,
    decode({ value }) {
      expect(value!.buffer.byteLength).toBe(value!.length);
      const text = String(value);
      value!.fill(0);
      return JSON.parse(text);
    },
  };
  for (let attempt = 0; attempt < 2; attempt++)
    expect(await endOf(({ id, payload }) => void seen.push(id, payload), definition, { record: () => kept })).toBe(
      success,
    );
  expect(seen).toEqual(["7", { orderId: 7 }, "7", { orderId: 7 }]);
});

test("a record that is no JSON stays in doubt: an earlier definition may have decoded it", async () => {
  await using bench = new Bench({ check }, valueOf("no JSON"));
  bench.runner.check({
    type: "check",
    partitionId: executeEffect([1]).partitionId,
    offset: 1,
    epoch: 7,
    grantNumber: 1,
  });
  await bench.runner.idle();
  expect(bench.checks).toMatchObject([{ offset: 1, answer: "unknown" }]);
});

test("each attempt gets its own copy of the task's bytes", async () => {
  const kept = record(1, '{"a":1}');
  const seen: string[] = [];
  const spoils: Execute = ({ value }) => {
    seen.push(value!.toString());
    value!.reverse();
    expect(new DataView(value!.buffer, value!.byteOffset).getUint8(0)).toBe("}".charCodeAt(0));
  };
  for (let attempt = 0; attempt < 2; attempt++) await endOf(spoils, {}, { record: () => kept });
  expect(seen).toEqual(['{"a":1}', '{"a":1}']);
});

test("a task can be spread, destructured and written as JSON", async () => {
  let seen: unknown[] = [];
  const headers = { "Tenant-Id": new TextEncoder().encode("t1") };
  const takes: Execute = (task) => {
    const { header, payload } = task;
    const written = JSON.parse(JSON.stringify(task)) as { readonly id: string };
    seen = [{ ...task }.payload, { ...task }.id, written.id, payload, header("tenant-id")];
    seen.push(String({ ...task }.headers["Tenant-Id"]));
  };
  expect(await endOf(takes, {}, { record: () => record(1, "5", { headers }) })).toBe(success);
  const id = "payments@one:3:1";
  expect(seen).toEqual([5, id, id, 5, "t1", "t1"]);
});

test("a handler does not see the async context of another handler", async () => {
  const tenant = new AsyncLocalStorage<string>();
  const found: unknown[] = [];
  await using bench = new Bench({
    execute: async ({ offset }) => {
      found.push(tenant.getStore());
      tenant.enterWith(`tenant ${offset}`);
      await Bun.sleep(1);
      found.push(tenant.getStore());
    },
  });
  await bench.outcomes([1, 2]);
  expect(found).toEqual([undefined, undefined, "tenant 1", "tenant 2"]);
});

test("an error that a handler logs keeps its text and stack", async () => {
  await using bench = new Bench({
    execute: (_task, { log }) => log.error("charge failed", new Error("card refused")),
  });
  await bench.outcomes([1]);
  expect(bench.lines[0]).toMatchObject({
    message: "charge failed",
    fields: { error: "card refused", task: "payments:3:1" },
  });
  expect(String(bench.lines[0]!.fields["stack"])).toContain("as-people-write-them");
});

alsoInNodejs(import.meta.path);
