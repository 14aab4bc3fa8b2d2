import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer } from "node:http";
import { z } from "zod";
import { judgeThrown } from "../../../src/tasks/errors/outcome-errors.ts";
import {
  batched,
  FailedForGood,
  httpTasks,
  NothingHappened,
  OutcomeUnknown,
  Snooze,
} from "../../../src/definitions.ts";
import type { TaskContext, TaskDefinition, Tasks } from "../../../src/definitions.ts";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { SERVICE_KEYS } from "../../../src/tasks/http/service-keys.ts";
import { outboxRelay, postgresTasks } from "../../../src/sdk/postgres/index.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { rejectOnAbort } from "../../../src/util/waiting.ts";
import { rawService, reply } from "../../tasks/http/raw-service.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { freePort, startProcess, waitUntil } from "../../support/servers/processes.ts";
import { ask, callOf, type Given, listen, postByHand, run, SILENT } from "../postgres/support.ts";

const secret = "a-secret-of-this-test";
const base = { topic: "orders", onUnknown: "park", execute() {} } as const;
const stack = new DisposableStack();
afterAll(() => stack.dispose());

function nodeSide(url: string, more: object = {}): TaskDefinition {
  return httpTasks({ ...base, execute: url, check: url, headers: { authorization: `Bearer ${secret}` }, ...more });
}

async function serve(definition: Partial<TaskDefinition>, logger = SILENT) {
  const handler = createHandler({ ...base, ...definition }, { secret, logger });
  handler.ready.catch(() => undefined);
  const server = stack.adopt(
    createServer((...call) => void handler(...call)),
    (each) => each.close(),
  );
  const url = `http://127.0.0.1:${await listen(server)}/`;
  return { handler, url, node: nodeSide(url) };
}

test.each(["a/b c+d%2F&e=?", "größe-🙂", "注".repeat(80), "x".repeat(256), "x".repeat(300)])(
  "handler and check see the task as in a node: id %#",
  async (id) => {
    const seen: unknown[] = [];
    const { node } = await serve({
      execute: (...call) => seen.push(call),
      check: (task) => (seen.push(task.id), "executed"),
    });
    const given = { id, value: '{"n":9007199254740993}', attempt: 5, isLastAttempt: true, group: "büro" };
    expect([await run(node, given), await ask(node, given)]).toEqual([null, "executed"]);
    const [{ header: _, headers: __, ...task }, { token }] = callOf({ ...base, onError: "unknown" }, given);
    expect(seen).toMatchObject([[task, { token, attempt: 5, isLastAttempt: true, group: "büro" }], task.id]);
  },
);

test.each([
  new NothingHappened("no"),
  new NothingHappened("busy", { retryAfterMs: 7_000 }),
  new FailedForGood("never"),
  new Snooze(0),
  new Snooze(3 * 86_400_000),
])("the node judges the error %# as if its own handler had thrown it", async (error) => {
  const inBatch = batched((tasks) => Promise.allSettled(tasks.map(async () => error)));
  for (const execute of [() => Promise.reject(error), () => error, inBatch]) {
    const { node } = await serve({ execute });
    expect(judgeThrown(await run(node), true)).toEqual(judgeThrown(error, true));
  }
});

test.each([
  [new Snooze(5_000), { snoozeMs: 5_000 }],
  [new NothingHappened("busy", { retryAfterMs: 7_000 }), { snoozeMs: null, serviceFailure: { retryAfterMs: 7_000 } }],
])("with a check, the pause of a batch reaches the node, and its tasks are in doubt: %#", async (error, pause) => {
  const execute = batched(() => Promise.reject(error), { size: 2, waitMs: 30_000 });
  const { node } = await serve({ execute, check: () => "not-executed" });
  for (const thrown of await Promise.all([run(node, { id: "a" }), run(node, { id: "b" })]))
    expect(judgeThrown(thrown, true)).toMatchObject({ end: "threw", isNothingHappened: false, ...pause });
});

test("without a check, NothingHappened for a whole batch lets the node park each task", async () => {
  const execute = batched(() => Promise.reject(new NothingHappened("a bad row")), { size: 2, waitMs: 30_000 });
  const { node } = await serve({ execute });
  for (const thrown of await Promise.all(["a", "b"].map((id) => run(node, { id }))))
    expect(judgeThrown(thrown, true)).toMatchObject({ end: "threw", isReturned: true });
});

test("a handler's lines go to the service's logger, and one warning says that its progress does not", async () => {
  const lines: string[] = [];
  const write = (line: string): void => void lines.push(line);
  const execute = (_: unknown, { progress, log }: TaskContext): void => {
    progress(0.5, "half");
    log.info("page 1");
  };
  const { node } = await serve({ execute }, { ...SILENT, info: write, warn: write });
  expect([await run(node), await run(node)]).toEqual([null, null]);
  expect(lines).toEqual([expect.stringMatching(/context.progress needs a node.*startNode/), "page 1", "page 1"]);
});

test("a handler that yields its turn lets the service's other work go first", async () => {
  const steps: string[] = [];
  const { node } = await serve({
    async execute(_, { yieldTurn }) {
      setImmediate(() => steps.push("other"));
      await yieldTurn!();
      steps.push("handler");
    },
  });
  expect([await run(node), steps]).toEqual([null, ["other", "handler"]]);
});

test("the abort of one task ends the whole call of a service's batch, and puts the other task in doubt", async () => {
  const stop = new AbortController();
  const execute = batched((_, { signal }) => (stop.abort(), rejectOnAbort(signal)), { size: 2, waitMs: 30_000 });
  const { node } = await serve({ execute });
  const [, other] = await Promise.all([run(node, { id: "a", signal: stop.signal }), run(node, { id: "b" })]);
  expect(other).toBeInstanceOf(OutcomeUnknown);
});

test("with a check, the pause of a refusal reaches the node also if the batch has only one task", async () => {
  const cause = new Response("", { status: 429, headers: { "retry-after": "7" } });
  const execute = batched(() => Promise.reject(new Error("the import has failed", { cause })));
  const { node } = await serve({ execute, check: () => "not-executed" });
  expect(judgeThrown(await run(node), false)).toMatchObject({ end: "threw", serviceFailure: { retryAfterMs: 7_000 } });
});

test.each<Partial<TaskDefinition>>([
  { execute: () => Promise.reject(new OutcomeUnknown("lost")) },
  { execute: () => Promise.reject(Object.assign(new Error("of another service"), { status: 404 })) },
  { execute: () => Promise.reject(new Error("wrapped", { cause: new FailedForGood() })) },
  { execute: () => new Response("", { status: 429 }) },
  { execute: () => new OutcomeUnknown("returned, not thrown") },
  { execute: (task) => task.key },
  { handlerTimeoutMs: 20, execute: (_, { signal }) => once(signal, "abort") },
  {
    handlerTimeoutMs: 20,
    execute: (_, { signal }) => once(signal, "abort").then(() => Promise.reject(new FailedForGood())),
  },
])("any other error, and any end after an abort, answers 500: %#", async (definition) => {
  expect(await run((await serve(definition)).node)).toMatchObject({ name: "OutcomeUnknown", status: 500 });
});

test("a check that reads the payload or returns no answer gives none, and a missing one says unknown", async () => {
  const answerOf = async (check?: TaskDefinition["check"]) => ask((await serve({ check })).node);
  expect(await answerOf(({ payload }) => (payload ? "executed" : "not-executed"))).toMatch(/500: .*task's payload/);
  expect(await answerOf(() => false as never)).toContain("500: the check answered false");
  expect(await answerOf()).toBe("unknown");
});

test("the node hangs up: the signal is aborted, and the task answers 409 until its handler ends", async () => {
  const [aborted, end] = [Promise.withResolvers(), Promise.withResolvers()];
  const hangUp = new AbortController();
  const { node } = await serve({
    execute(_, { signal }) {
      signal.addEventListener("abort", aborted.resolve);
      hangUp.abort();
      return end.promise;
    },
    check: () => "not-executed",
  });
  await Promise.all([run(node, { signal: hangUp.signal }), aborted.promise]);
  expect(await run(node)).toMatchObject({ status: 409 });
  expect(await ask(node)).toContain("got 409");
  expect(await ask(node, { id: "another" })).toBe("not-executed");
  end.resolve(null);
  expect(await ask(node)).toBe("not-executed");
});

test("a check gives no answer if a late POST has begun and ended meanwhile", async () => {
  const { node } = await serve({ check: (): Promise<"not-executed"> => run(node).then(() => "not-executed") });
  expect(await ask(node)).toContain("got 409");
});

test("a run holds up the check of its own group, and of every group if its node names none", async () => {
  const answers: string[] = [];
  const { node, url } = await serve({
    async execute() {
      for (const group of ["billing", "audit"]) answers.push(await ask(node, { group } as Given));
    },
    check: () => "not-executed",
  });
  await run(node, { group: "billing" } as Given);
  await postByHand(url, secret);
  expect(answers.map((answer) => answer.includes("got 409"))).toEqual([true, false, true, true]);
});

test("nothing runs without the secret, for another topic, with a bad payload, or if the node lacks a key", async () => {
  let calls = 0;
  const { url, node } = await serve({
    order: "key",
    schema: z.object({ n: z.number() }),
    execute: () => calls++,
  });
  for (const headers of [{}, { authorization: "Bearer another" }, { authorization: secret }]) {
    expect(String(await run(nodeSide(url, { headers })))).toMatch(/^NothingHappened.*401/);
    expect(await ask(nodeSide(url, { headers }))).toContain("got 401");
  }
  expect(String(await run(nodeSide(url, { topic: "mails" })))).toMatch(/^NothingHappened.*got one of mails/);
  expect(String(await run(node))).toMatch(/^NothingHappened.*only a node can apply order/);
  expect(String(await run(nodeSide(url, { order: "key", retry: { delaysMs: [] } })))).toMatch(
    /^FailedForGood.*payload\.n/,
  );
  expect((await fetch(url, { method: "POST", headers: { authorization: `Bearer ${secret}` } })).status).toBe(400);
  expect(calls).toBe(0);
  for (const none of [undefined, "", " \n"])
    expect(() => createHandler(base, { secret: none })).toThrow("secret: expected");
});

test("requests wait for setup, and close waits for them", async () => {
  const events: string[] = [];
  const end = Promise.withResolvers<void>();
  const { node, handler } = await serve({
    setup: () => Bun.sleep(30).then(() => "pool"),
    close: () => events.push("closed"),
    execute: (_, { app }: TaskContext<string>) => (events.push(app), end.promise),
  });
  const first = run(node);
  await waitUntil("the handler to begin", () => events.length > 0, 120_000);
  const closed = handler.close();
  expect(String(await run(node, { id: "late" }))).toMatch(/^NothingHappened.*503/);
  expect(events).toEqual(["pool"]);
  end.resolve();
  await closed;
  expect([await first, events]).toEqual([null, ["pool", "closed"]]);
});

test("after a failed setup, ready rejects and no task runs", async () => {
  const { node, handler } = await serve({ setup: () => Promise.reject(new Error("no database")) });
  expect(await handler.ready.catch((error) => error.cause.message)).toBe("no database");
  expect(String(await run(node))).toMatch(/^NothingHappened.*503/);
});

test("Express and Fastify serve it in Node.js, before and behind their body parsers", async () => {
  await using service = startProcess("service", ["node", `${import.meta.dir}/frameworks.mjs`, secret]);
  await service.waitForOutput(/^\[.*\]$/m, 120_000);
  for (const url of JSON.parse(/^\[.*\]$/m.exec(service.output())![0]) as string[]) {
    const node = nodeSide(url);
    const seen = async (value: string | Buffer) => (await run(node, { value }))?.message.replace(/^.* answered /, "");
    const isParsed = url.endsWith("parsed");
    expect(await seen('{"é":[1.5]}'), url).toBe('500: {"é":[1.5]}');
    expect(await seen("[9007199254740993]"), url).toMatch(isParsed ? /^422.*rounded/ : "500: [9007199254740993]");
    expect(await seen(Buffer.from('["é"]', "latin1")), url).toMatch(isParsed ? /^4/ : /^500/);
    if (url.endsWith("first")) expect(await seen("x".repeat(2_000_000)), url).toStartWith("500: xxx");

    const hangUp = new AbortController();
    void run(node, { id: url, signal: hangUp.signal });
    await service.waitForOutput(new RegExp(`began ${url}`), 120_000);
    expect(await ask(node, { id: url })).toContain("got 409");
    hangUp.abort();
    await waitUntil("the abort", async () => (await ask(node, { id: url })) === "executed", 120_000, 5);
  }
});

test("each key that a definition can have is applied, compared or refused", async () => {
  const refusal = await Promise.try(resolveTasks, [{ name: "test", exported: { ...base, other: 1 } }]).catch(String);
  const known = /known are (.*)/.exec(refusal as string)![1]!.split(", ");
  expect(Object.keys(SERVICE_KEYS).sort()).toEqual(known.sort());
});

const keysThatAre = (use: string): string[] => Object.keys(SERVICE_KEYS).filter((key) => SERVICE_KEYS[key] === use);

test("a key that belongs into the node's definition is refused, with the way out", () => {
  const refused = {
    onFailed() {},
    onConflict: "drop",
    retry: { delaysMs: [200] },
    concurrency: 5,
    abortGraceMs: 5,
    effectSettleMs: 0,
    dedupWindowMs: 5,
    initialPartitions: 5,
    allowCompaction: true,
    allowExpiry: true,
    startAt: "latest",
    deadTopic: "a",
    parkedTopic: "b",
    laterTopic: "c",
  };
  expect(Object.keys(refused)).toEqual(keysThatAre("refused"));
  const create = (tasks: Tasks) => () => createHandler(tasks, { secret });
  for (const [key, value] of Object.entries(refused)) {
    expect(create({ ...base, [key]: value })).toThrow(new RegExp(`orders: only a node can apply ${key}: .*startNode`));
    expect(create({ ...base, [key]: undefined })).not.toThrow();
  }
  const pool = () => undefined as never;
  expect(create([base, outboxRelay({ pool })])).toThrow(/outboxRelay.*startNode/);
  expect(create(postgresTasks({ ...base, pool }))).not.toThrow();
  expect(create(postgresTasks({ ...base, pool, effectSettleMs: 9 }))).toThrow("can apply effectSettleMs");
});

test("no task runs, and no attempt is used, while the node has another value of a compared key", async () => {
  const values: Record<string, [service: unknown, other: unknown]> = {
    check: [() => "executed", undefined],
    onUnknown: ["park", "execute"],
    filter: [() => true, undefined],
    taskId: [{ header: "task-id" }, undefined],
    order: ["key", undefined],
    limits: [
      { perSecond: 5, concurrency: 2 },
      { perSecond: 500, concurrency: 2 },
    ],
    coalesce: [{ gatherMs: 5 }, true],
    schedules: [{ nightly: { cron: "0 3 * * *" } }, { nightly: { cron: "0 4 * * *" } }],
  };
  expect(Object.keys(values)).toEqual(keysThatAre("compared"));
  for (const [key, [same, other]] of Object.entries(values)) {
    let calls = 0;
    const { url } = await serve({ [key]: same, execute: () => calls++ });
    const node = (value: unknown) => nodeSide(url, { retry: { delaysMs: [] }, [key]: value });
    const thrown = await run(node(other));
    expect(String(thrown)).toMatch(new RegExp(`421: only a node can apply ${key}: .*startNode`));
    expect([judgeThrown(thrown, true), calls]).toMatchObject([{ end: "failed", isUncounted: true }, 0]);
    expect([await run(node(key === "check" ? url : same)), calls]).toEqual([null, 1]);
  }
});

test("the order of a value's fields does not matter, and a check is answered although a key differs", async () => {
  const { url, node } = await serve({ limits: { perSecond: 5, concurrency: 2 }, check: () => "executed" });
  expect(await run(nodeSide(url, { limits: { concurrency: 2, perSecond: 5 } }))).toBeNull();
  expect(await ask(node)).toBe("executed");
});

test.each([
  ["retry", undefined, "failed"],
  [undefined, "retry", "failed"],
  ["retry", "unknown", "threw"],
  ["unknown", "retry", "threw"],
  [undefined, undefined, "threw"],
] as const)(
  "with onError %p in the service and %p in the node, an error counts as %s",
  async (onError, inNode, end) => {
    const { url } = await serve({ onError, execute: () => Promise.reject(new Error("no")) });
    expect(judgeThrown(await run(nodeSide(url, { onError: inNode })), false).end).toBe(end);
  },
);

test.each<Partial<TaskDefinition>>([
  { execute: (task) => task.key },
  { execute: (task) => task.header("tenant") },
  { execute: (_, context: TaskContext) => void context.send("other", 1) },
  { execute: (_, context: TaskContext) => Promise.try(() => context.send("other", 1)).catch(() => undefined) },
])('what needs a node leaves the task in doubt and names startNode, also under "retry": %#', async (definition) => {
  const thrown = await run((await serve({ ...definition, onError: "retry" })).node);
  expect(thrown).toMatchObject({ name: "OutcomeUnknown", status: 500, message: expect.stringContaining("startNode") });
});

test('under onError: "retry", an error is retried, but a lost response or a returned failure is parked', async () => {
  const { url } = await serve({
    onError: "retry",
    execute({ id }, { attempt }) {
      if (id === "returned") return { ok: false };
      if (id === "lost") throw Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
      if (attempt < 3) throw new Error("not yet");
      return undefined;
    },
  });
  await using cell = await startTestCell(nodeSide(url, { check: undefined }), { logger: SILENT, timeoutMs: 120_000 });
  for (const id of ["plain", "lost", "returned"]) await cell.send("orders", {}, { id });
  const ends = (await cell.settle()).map(({ id, result, attempts }) => `${id} ${result} ${attempts}`);
  expect(ends.sort()).toEqual(["lost parked 1", "plain executed 3", "returned parked 1"]);
});

test("in a node, a 409 uses no attempt, and the check is asked before each POST", async () => {
  const seen: string[] = [];
  using service = await rawService(({ method }) => {
    seen.push(method);
    return method === "GET" ? reply(200, "not-executed") : reply(seen.length < 4 ? 409 : 200);
  });
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1", headers: [["task-id", "o-1"]] }]);
  const exported = nodeSide(service.url, { retry: { attempts: 1, delaysMs: [] }, effectSettleMs: 0 });
  const node = await cell.start(resolveTasks([{ name: "test", exported }]));
  const end = async () => (await node.task({ id: "o-1", topic: "" }))!.journal!.ends[0]?.outcome;
  await waitUntil("its end", async () => (await end()) !== undefined, 120_000);
  // The last request tests the check on the success (R33).
  await waitUntil("its sample", () => seen.length === 7, 120_000);
  expect([await end(), seen.join(" ")]).toEqual(["executed", "POST GET POST GET GET POST GET"]);
});

test("a clean restart of the service under a backlog parks no task", async () => {
  const port = await freePort();
  const command = [process.execPath, `${import.meta.dir}/closing-service.mjs`, secret, String(port)];
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", Array(5_000).fill({ value: "1" }));
  const tasks = nodeSide(`http://127.0.0.1:${port}`, { check: undefined, concurrency: 20 });
  const ends = new Set<string>();
  const watched: TaskDefinition["execute"] = async (...call) => {
    try {
      await tasks.execute(...call);
    } catch (thrown) {
      ends.add((thrown as Error).name);
      throw thrown;
    }
  };
  await cell.start(resolveTasks([{ name: "test", exported: { ...tasks, execute: watched } }]));
  for (let round = 0; round < 2; round++) {
    await using service = startProcess("service", command);
    expect(await service.exited).toBe(0);
  }
  expect(ends).toEqual(new Set(["NothingHappened"]));
});
