/** `retry` in a test cell, alone and with each kind of handler. */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { batched, defineTasks, FailedForGood, httpTasks, Snooze } from "../../../src/definitions.ts";
import { startTestCell, type TaskOutcome } from "../../../src/sdk/testing/index.ts";
import { rejectOnAbort } from "../../../src/util/waiting.ts";
import { listen, SILENT } from "../postgres/support.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const OPTIONS = { timeoutMs: 120_000 };
const BASE = {
  topic: "dues",
  onUnknown: "park",
  retry: { delaysMs: [DAY, 3 * DAY, 7 * DAY] },
  check: () => "not-executed" as const,
} as const;

function summarize({ result, attempts, elapsedMs }: TaskOutcome): string {
  return `${result} after ${attempts} runs and ${Math.floor(elapsedMs / DAY)} days`;
}

test("a timeout uses an attempt, a snooze none, and `FailedForGood` all; a lost answer is found at once", async () => {
  let snoozes = 5;
  const tasks = [
    defineTasks({
      ...BASE,
      topic: "slow",
      handlerTimeoutMs: 50,
      abortGraceMs: 60_000,
      // On a busy machine, the 50 ms can be over before the handler begins.
      execute: (_, { signal }) => (signal.aborted ? Promise.reject(signal.reason) : rejectOnAbort(signal)),
    }),
    defineTasks({
      ...BASE,
      topic: "early",
      execute: () => (snoozes-- > 0 ? Promise.reject(new Snooze(HOUR)) : undefined),
    }),
    defineTasks({ ...BASE, topic: "hopeless", execute: () => Promise.reject(new FailedForGood("closed")) }),
    defineTasks({ ...BASE, topic: "paid", execute() {}, check: () => "executed" }),
  ];
  await using cell = await startTestCell(tasks, OPTIONS);
  expect(summarize(await cell.run("slow", {}))).toBe("dead after 4 runs and 11 days");
  expect(summarize(await cell.run("early", {}))).toBe("executed after 6 runs and 0 days");
  expect(summarize(await cell.run("hopeless", {}))).toBe("dead after 1 runs and 0 days");
  expect(summarize(await cell.run("paid", {}, { lose: "answer" }))).toBe("checked after 1 runs and 0 days");
});

test("an ordered task holds up its key for its delay, and a tick is retried like any task [long]", async () => {
  const runs: string[] = [];
  const tasks = defineTasks({
    ...BASE,
    order: "key",
    retry: { delaysMs: [2 * HOUR] },
    schedules: { daily: { cron: "0 0 * * *" } },
    execute({ id }, { attempt }) {
      runs.push(`${id.split(":")[0]} ${attempt}`);
      if (attempt === 1 && id !== "second") throw new Error("declined");
    },
  });
  await using cell = await startTestCell(tasks, OPTIONS);
  for (const id of ["first", "second"]) await cell.send("dues", {}, { id, key: "account" });
  await cell.settle();
  await cell.skip(DAY);
  expect((await cell.settle()).map(({ elapsedMs }) => Math.round(elapsedMs / HOUR))).toEqual([2, 2, 2]);
  expect(runs).toEqual(["first 1", "first 2", "second 1", "daily 1", "daily 2"]);
});

test('a tick that waits for its retry holds up a schedule with overlap: "skip" [long]', async () => {
  const attempts: number[] = [];
  const tasks = defineTasks({
    ...BASE,
    retry: { delaysMs: [2.5 * DAY] },
    schedules: { daily: { cron: "0 0 * * *", overlap: "skip" } },
    execute(_, { attempt }) {
      if (attempts.push(attempt) === 1) throw new Error("declined");
    },
  });
  await using cell = await startTestCell(tasks, OPTIONS);
  await cell.skip(5 * DAY);
  expect(attempts).toEqual([1, 2, 1, 1]);
});

test("under createHandler, a provider's 429 uses an attempt, and a batch's other error none", async () => {
  const secret = "a-secret-of-this-test";
  const busy = new Error("busy", { cause: new Response(null, { status: 429 }) });
  const refused = defineTasks({ ...BASE, execute: () => Promise.reject(busy) });
  const execute = batched((all) => (all.length > 1 ? Promise.reject(new Error("a bug")) : undefined), {
    size: 2,
    waitMs: 30_000,
  });
  const served = [refused, { ...BASE, topic: "rows", execute }].map((each) => ({ ...each, retry: undefined }));
  const handler = createHandler(served, { secret, logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  const url = `http://127.0.0.1:${await listen(server)}/`;
  const headers = { authorization: `Bearer ${secret}` };
  const tasks = ["dues", "rows"].map((topic) => httpTasks({ ...BASE, topic, execute: url, check: url, headers }));
  await using cell = await startTestCell(tasks, OPTIONS);
  await cell.sendMany("rows", [{ payload: 1 }, { payload: 2 }]);
  expect((await cell.settle()).map(summarize)).toEqual(Array(2).fill("executed after 2 runs and 0 days"));
  expect(summarize(await cell.run("dues", {}))).toBe("dead after 4 runs and 11 days");
});

test("over HTTP, a 409 and a closing service are free, and a 429 and a 500 are not", async () => {
  const closing = { status: 503, headers: { "retry-after": "1", "vouch-closing": "old" } };
  const answers = [{ status: 409 }, closing, { status: 429 }, { status: 500 }, { status: 200 }];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ method }) => (method === "GET" ? new Response("not-executed") : new Response("", answers.shift())),
  });
  await using cell = await startTestCell(httpTasks({ ...BASE, execute: server.url, check: server.url }), OPTIONS);
  expect(summarize(await cell.run("dues", {}))).toBe("executed after 5 runs and 4 days");
});

test("tasks that fail together are retried together, without jitter", async () => {
  const execute = (): Promise<void> => Promise.reject(new Error("declined"));
  await using cell = await startTestCell(
    defineTasks({ ...BASE, retry: { delaysMs: [DAY] }, effectSettleMs: 2_000, execute }),
    OPTIONS,
  );
  for (let task = 0; task < 10; task++) await cell.send("dues", {});
  await cell.skip(1_000);
  await cell.skip(DAY);
  expect((await cell.skip(5_000)).map(summarize)).toEqual(Array(10).fill("dead after 2 runs and 1 days"));
});

/** The README's `retry`. The handler's pause stands for a busy machine: all attempts take over 4 s. */
const HOPELESS = defineTasks({
  ...BASE,
  retry: { attempts: 30, delaysMs: [1_000, 10_000, 60_000, 300_000] },
  execute: () => Bun.sleep(140).then(() => Promise.reject(new Error("a bug"))),
});

test("the default time limit starts anew with each attempt [long]", async () => {
  await using cell = await startTestCell(HOPELESS);
  expect(await cell.run("dues", {})).toMatchObject({ result: "dead", attempts: 30 });
});

test("a given time limit does not start anew, and a snooze does not extend the default [long]", async () => {
  await using limited = await startTestCell(HOPELESS, { timeoutMs: 2_000 });
  expect(await limited.run("dues", {}).catch(String)).toContain("after 2000 ms");
  await using cell = await startTestCell({ ...BASE, execute: () => Promise.reject(new Snooze(HOUR)) });
  expect(await cell.run("dues", {}).catch(String)).toContain("after 4000 ms");
});
