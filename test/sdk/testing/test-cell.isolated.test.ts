import { afterAll, beforeAll, describe, expect, jest, test } from "bun:test";
import { defineTasks, FailedForGood, NothingHappened, type TaskContext, type Task } from "../../../src/definitions.ts";
import { startTestCell, type TestCell } from "../../../src/sdk/testing/index.ts";

const [HOUR, DAY] = [3_600_000, 86_400_000];
const PATIENT = { timeoutMs: 60_000 };

type Script = (task: Task<unknown>, context: TaskContext) => unknown;

/** What the handler and the check do, by task id. Without a script, they book and look up. */
const handlers = new Map<string, Script>();
const checks = new Map<string, Script>();
const booked: string[] = [];
const execute: Script = (task, context) => (handlers.get(task.id) ?? (() => void booked.push(task.id)))(task, context);
const check: Script = (task, context) =>
  (checks.get(task.id) ?? (() => (booked.includes(task.id) ? "executed" : "not-executed")))(task, context);
const refusal = (error: unknown) => () => Promise.reject(error);
const failureOf = (work: Promise<unknown>): Promise<string> => work.then(() => "no failure", String);

const definitions = [
  defineTasks({ topic: "payments", onUnknown: "park", execute, check: check as never, effectSettleMs: HOUR }),
  defineTasks({
    topic: "mails",
    onUnknown: "park",
    onError: "retry",
    execute,
    retry: { attempts: 3, delaysMs: [DAY] },
  }),
  defineTasks({
    topic: "orders",
    onUnknown: "drop",
    onError: "retry",
    taskId: ({ value }) => String(value).split(";")[0],
    decode: async ({ value }) => new Map([["cents", BigInt(String(value).split(";")[1]!)]]),
    execute,
  }),
  defineTasks({
    topic: "invoices",
    onUnknown: "park",
    onError: "unknown",
    retry: { attempts: 5, delaysMs: [200] },
    execute,
  }),
  defineTasks({ topic: "polls", onUnknown: "execute", execute }),
  defineTasks({
    topic: "events",
    onUnknown: "park",
    onError: "retry",
    filter: ({ offset }) => offset > 0,
    taskId: "key",
    execute,
  }),
];

describe("one cell", () => {
  let cell: TestCell<typeof definitions>;
  beforeAll(async () => void (cell = await startTestCell(definitions, PATIENT)));
  afterAll(() => cell.close());

  test("a task runs once, its duplicate does not, and another payload with its id is parked", async () => {
    const first = await cell.run("payments", { cents: 1 }, { id: "a" });
    expect(first).toMatchObject({ topic: "payments", id: "a", result: "executed", attempts: 1, checks: [] });
    expect(await cell.run("payments", { cents: 1 }, { id: "a" })).toMatchObject({ result: "duplicate", attempts: 0 });
    expect(await cell.run("payments", { cents: 2 }, { id: "a" })).toMatchObject({
      result: "parked",
      reason: "conflict",
    });
    expect(booked).toEqual(["a"]);
  });

  test("the handler gets the task and the context that a node gives", async () => {
    let seen: unknown[] = [];
    handlers.set("b", ({ reference, payload, key, header }, { attempt, isLastAttempt, token, signal }) => {
      seen = [reference, payload, key, header("Tenant"), attempt, isLastAttempt, token.epoch > 0, signal.aborted];
    });
    await cell.run("payments", { text: "ü" }, { id: "b", key: "k", headers: { tenant: "t" } });
    expect(seen).toEqual(["payments/b", { text: "ü" }, Buffer.from("k"), "t", 1, false, true, false]);
  });

  test.each([
    ["a bug", new TypeError("no field"), { result: "parked", attempts: 1 }],
    ["a 429", new Response("", { status: 429, headers: { "retry-after": "60" } }), { result: "parked", attempts: 1 }],
    ["NothingHappened", new NothingHappened(), { result: "dead", attempts: 5 }],
  ])('with onError "unknown", %s ends the task as in a node', async (id, thrown, outcome) => {
    handlers.set(id, refusal(thrown));
    expect(await cell.run("invoices", {}, { id })).toMatchObject(outcome);
  });

  test.each<[(typeof definitions)[number]["topic"], Script]>([
    ["mails", ({ topic, id }, { send }) => send(topic, 1, { id })],
    ["payments", ({ topic, id }, { send }) => send(topic, 1, { id }).catch(() => undefined)],
    ["polls", ({ topic, id }, { send }) => send(topic, 1, { id, runAt: Date.now() + DAY })],
    ["orders", ({ topic, value, headers, key }, { send }) => send(topic, value, { headers, key })],
  ])("a task of %s that sends its own id is parked after one run, whatever its policy", async (topic, script) => {
    handlers.set("7", script);
    const outcome = await cell.run(topic, Buffer.from(topic === "orders" ? "7;1" : "7"), { id: "7" });
    expect(outcome).toMatchObject({ result: "parked", attempts: 1, followUps: [] });
    expect(String(outcome.error)).toContain(`expected another id than its parent's, got "7"`);
  });

  test("the definition's taskId and decode run in the test, and a record that decode refuses is dead", async () => {
    let payload: unknown;
    handlers.set("o1", (task) => void (payload = task.payload));
    expect(await cell.run("orders", Buffer.from("o1;5"))).toMatchObject({ id: "o1", result: "executed" });
    expect(payload).toEqual(new Map([["cents", 5n]]));
    const invalid = await cell.run("orders", Buffer.from("o2;five"));
    expect(invalid).toMatchObject({ id: "o2", result: "dead", reason: "invalid", attempts: 0 });
    expect(String(invalid.error)).toContain("its payload cannot be decoded");
  });

  test("after a lost answer or request the check decides, and without a check onUnknown", async () => {
    const answer = await cell.run("payments", {}, { id: "c", lose: "answer" });
    expect(answer).toMatchObject({ result: "checked", attempts: 1, checks: ["executed"] });
    expect(answer.elapsedMs).toBeGreaterThanOrEqual(HOUR);
    const request = await cell.run("payments", {}, { id: "d", lose: "request" });
    expect(request).toMatchObject({ result: "executed", attempts: 1, checks: ["not-executed"] });
    expect(await cell.run("mails", {}, { lose: "answer" })).toMatchObject({ result: "parked", reason: "unknown" });
  });

  test("a wrong check pays twice, and one that does not know parks", async () => {
    checks.set("e", () => "not-executed").set("f", () => "unknown");
    await cell.run("payments", {}, { id: "e", lose: "answer" });
    expect(booked.filter((id) => id === "e")).toHaveLength(2);
    const unknown = await cell.run("payments", {}, { id: "f", lose: "answer" });
    expect(unknown).toMatchObject({ result: "parked", checks: ["unknown", "unknown", "unknown"] });
  });

  test("errors count as in a node, back-offs of a day are skipped, and the outcome has the error itself", async () => {
    const error = new RangeError("no such mailbox");
    handlers.set("g", refusal(error)).set("h", refusal(new FailedForGood("never")));
    handlers.set("i", refusal(Object.assign(new Error("reset"), { code: "ECONNRESET" })));
    const dead = await cell.run("mails", {}, { id: "g" });
    expect(dead).toMatchObject({ result: "dead", reason: "attempts", attempts: 3 });
    expect(dead.error).toBe(error);
    expect(dead.elapsedMs).toBeGreaterThanOrEqual(DAY);
    expect(await cell.run("mails", {}, { id: "h" })).toMatchObject({ reason: "failed-for-good", attempts: 1 });
    expect(await cell.run("mails", {}, { id: "i" })).toMatchObject({ result: "parked", attempts: 1 });
  });

  test("a pause that the service asks for wins over a shorter delay", async () => {
    const attempts: number[] = [];
    handlers.set("j", (_, { attempt }) => {
      if (attempts.push(attempt) < 3) throw new NothingHappened("busy", { retryAfterMs: 600_000 });
    });
    const { result, elapsedMs } = await cell.run("invoices", {}, { id: "j" });
    expect([result, attempts, Math.round(elapsedMs / 600_000)]).toEqual(["executed", [1, 2, 3], 2]);
  });

  test("delayed tasks run in the order of their times, none before skip reaches it, and a duplicate once", async () => {
    booked.length = 0;
    const delays = { year: 365 * DAY, hour: HOUR, day: DAY, seconds: 20_000, twoHours: 2 * HOUR };
    const tasks = Object.entries(delays).map(([id, ms]) => ({ id, payload: {}, runAt: Date.now() + ms }));
    await cell.sendMany("payments", [...tasks, tasks[2]!]);
    await cell.skip(HOUR - 300_000);
    expect(booked).toEqual(["seconds"]);
    await cell.skip(600_000);
    expect(booked).toEqual(["seconds", "hour"]);
    const outcomes = await cell.settle();
    expect(booked).toEqual(["seconds", "hour", "twoHours", "day", "year"]);
    expect(outcomes.slice(-3).map(({ result }) => result)).toEqual(["executed", "duplicate", "executed"]);
  });

  test("follow-ups are listed and run, and a lost answer shows whether the check sends them", async () => {
    const pay: Script = async ({ id }, { send }) => {
      booked.push(id);
      await send("mails", { to: id }, { runAt: Date.now() + DAY });
      await send("elsewhere", 1, { id: "x" });
    };
    for (const id of ["k", "l", "m"]) handlers.set(id, pay);
    checks.set("m", async (_, { send }) => (await send("mails", { to: "m" }), "executed"));
    const { followUps } = await cell.run("payments", {}, { id: "k" });
    expect(followUps).toEqual([
      { topic: "mails", id: expect.stringMatching(/^k~/), payload: { to: "k" }, runAt: expect.any(String) },
      { topic: "elsewhere", id: "x", payload: 1 },
    ]);
    const mail = (await cell.settle()).at(-1)!;
    expect([mail.id, mail.result, Math.round(mail.elapsedMs / HOUR)]).toEqual([followUps[0]!.id, "executed", 24]);
    expect((await cell.run("payments", {}, { id: "l", lose: "answer" })).followUps).toEqual([]);
    expect((await cell.run("payments", {}, { id: "m", lose: "answer" })).followUps).toHaveLength(1);
  });

  test("a follow-up that is refused fails its run, also if nobody awaits it", async () => {
    handlers.set("n", (_, { send }) => void send("mails", { cents: Number.NaN }));
    handlers.set("o", (_, { send }) => void send("no topic", {}));
    expect(String((await cell.run("mails", {}, { id: "n" })).error)).toContain("context.send failed");
    expect(await cell.run("mails", {}, { id: "o" })).toMatchObject({ result: "parked", error: expect.any(Error) });
  });

  test("as in a node, an error after a failed follow-up leaves the run in doubt, unless a repeat has stored it", async () => {
    const noReceipt = refusal(new Error("no receipt"));
    handlers.set("p", (_, { send }) => send("elsewhere", Number.NaN).catch(noReceipt));
    handlers.set("q", (_, { send }) => send("no topic", 1).catch(noReceipt));
    handlers.set("r", async (_, { send }) => {
      await send("elsewhere", 1n).catch(() => send("elsewhere", "1"));
    });
    const ends = await Promise.all(["p", "q", "r"].map((id) => cell.run("mails", {}, { id })));
    expect(ends.map(({ result, attempts }) => `${result} ${attempts}`)).toEqual(["parked 1", "parked 1", "executed 1"]);
  });

  test("a record that the filter skips needs no id, and a delayed task keeps its offset", async () => {
    expect(await cell.run("events", "noise")).toMatchObject({ result: "passed-by" });
    const delayed = await cell.run("events", "task", { key: "s", runAt: Date.now() + HOUR });
    expect(delayed).toMatchObject({ id: "s", result: "executed" });
  });

  test("fake timers of the test do not stop the cell", async () => {
    jest.useFakeTimers();
    const { result } = await cell.run("payments", {}, { lose: "answer" }).finally(() => jest.useRealTimers());
    expect(result).toBe("checked");
  });

  test("bad input is refused with what was expected", async () => {
    expect(await failureOf(cell.run("pay" as "payments", {}))).toContain(
      'expected one of this cell (events, invoices, mails, orders, payments, polls), got "pay"',
    );
    expect(await failureOf(cell.run("mails", {}, { lose: true as never }))).toContain('expected "answer" or "request"');
    expect(await failureOf(cell.skip(-1))).toContain("expected a number of milliseconds, got -1");
    expect(await failureOf(startTestCell(definitions, { timeout: 1 } as never))).toContain("timeout");
    expect(await failureOf(startTestCell({ topic: "t", execute() {} }))).toContain("onUnknown");
  });

  test("a second cell knows nothing of the first, and says why a task does not end", async () => {
    const started = Promise.withResolvers<AbortSignal>();
    const hangs = defineTasks({
      topic: "payments",
      onUnknown: "park",
      onError: "retry",
      execute: (_, { signal }) => new Promise(() => started.resolve(signal)),
    });
    const other = await startTestCell(hangs, { timeoutMs: 50 });
    await other.send("payments", { cents: 1 }, { id: "a" });
    const signal = await started.promise;
    expect(await failureOf(other.settle())).toMatch(
      /1 task has not ended after 50 ms.*the handler of payments\/a has not/s,
    );
    await other.close();
    expect(signal.aborted).toBe(true);
    expect(await failureOf(other.settle())).toContain("the test cell is closed");
  });
});

test("a handler that blocks beyond its time limit does not get the test killed [long]", async () => {
  const limits = { handlerTimeoutMs: 50, abortGraceMs: 50 };
  const blocks = defineTasks({
    topic: "t",
    onUnknown: "park",
    onError: "retry",
    ...limits,
    execute: () => Bun.sleepSync(2_000),
  });
  await using cell = await startTestCell(blocks, PATIENT);
  expect(await cell.run("t", {})).toMatchObject({ result: "parked", attempts: 1 });
});

test("a check that always throws is asked for a day, and then the task is parked", async () => {
  const tasks = defineTasks({ topic: "t", onUnknown: "park", execute() {}, check: refusal(new Error("down")) });
  await using cell = await startTestCell(tasks, PATIENT);
  const { result, elapsedMs, error, checks } = await cell.run("t", {}, { lose: "answer" });
  expect([result, Math.floor(elapsedMs / HOUR / 24), String(error)]).toEqual(["parked", 1, "Error: down"]);
  // Each takes real time, and all must fit into the default `timeoutMs`.
  expect(checks.length).toBeLessThan(50);
});

test("if its service stays down, a task with the default retry is dead after 30 attempts and two hours [long]", async () => {
  const down = refusal(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
  await using cell = await startTestCell(
    defineTasks({ topic: "t", onUnknown: "park", onError: "retry", execute: down }),
    PATIENT,
  );
  const { result, attempts, elapsedMs } = await cell.run("t", {});
  expect([result, attempts, Math.round(elapsedMs / HOUR)]).toEqual(["dead", 30, 2]);
});

test("each of 2,000 tasks that all fail at first gets its outcome [long]", async () => {
  const failed = new Set<string>();
  const execute: Script = ({ id }) => {
    if (failed.size < failed.add(id).size) throw new Error("not yet");
  };
  await using cell = await startTestCell(
    defineTasks({ topic: "t", onUnknown: "park", onError: "retry", execute }),
    PATIENT,
  );
  await cell.sendMany(
    "t",
    Array.from({ length: 2_000 }, (_, payload) => ({ payload })),
  );
  const outcomes = await cell.settle();
  expect(outcomes.filter(({ result, attempts }) => result === "executed" && attempts === 2)).toHaveLength(2_000);
});

test("a handler may report progress and yield its turn, and its lines go to the test's logger", async () => {
  const logger = { info: jest.fn(), warn: jest.fn(), error: jest.fn() };
  const tasks = defineTasks({
    topic: "t",
    onUnknown: "park",
    onError: "retry",
    async execute(_, { progress, log, yieldTurn }) {
      await yieldTurn();
      progress(0.5, "half");
      log.info("page 1");
    },
  });
  await using cell = await startTestCell(tasks, { ...PATIENT, logger });
  expect(await cell.run("t", {})).toMatchObject({ result: "executed", attempts: 1 });
  expect(logger.info.mock.calls).toEqual([["page 1"]]);
});

test("without skipWaits, the check is asked after effectSettleMs of real time [long]", async () => {
  let hasLanded = false;
  const tasks = defineTasks({
    topic: "t",
    onUnknown: "park",
    execute: () => void setTimeout(() => (hasLanded = true), 500),
    check: () => (hasLanded ? "executed" : "not-executed"),
  });
  await using cell = await startTestCell(tasks, { ...PATIENT, skipWaits: false });
  expect(await cell.run("t", {}, { lose: "answer" })).toMatchObject({ result: "checked", attempts: 1 });
});

test("a node option that is not valid is refused by its name [long]", async () => {
  expect(await failureOf(startTestCell(definitions, { checkAttemptsMax: 0 }))).toContain("checkAttemptsMax: expected");
});
