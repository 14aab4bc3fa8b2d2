/** Without a check, Vouch guesses what an error means only if the definition asks for that, or accepts repeats (R23b). */
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { httpTasks, NothingHappened, type TaskDefinition } from "../../../src/definitions.ts";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { postgresTasks } from "../../../src/sdk/postgres/index.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { Bench } from "../../node/handlers/support.ts";
import { listen, SILENT } from "../../sdk/postgres/support.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const BARE = { topic: "mails", execute: () => undefined };
const NAMES_THE_CURE = /throw NothingHappened, and set limits/;
/** As the clients of Stripe and OpenAI throw it. */
const tooMany = (): Error => Object.assign(new Error("slow down"), { status: 429, headers: {} });

const resolve = (exported: unknown) => resolveTasks([{ name: "tasks.ts", exported }])[0]!;

function throwing(error: unknown): () => never {
  return () => {
    throw error;
  };
}

test.each(["park", "drop"])('without a check or onError, "%s" is refused with both choices', (onUnknown) => {
  expect(() => resolve({ ...BARE, onUnknown })).toThrow(
    /tasks\.ts: expected a check or onError beside onUnknown: .*onError: "retry" can repeat .*onError: "unknown" leaves/,
  );
});

test("the refusal comes together with the definition's other violations", () => {
  expect(() => resolve({ ...BARE, onUnknown: "park", order: "key", concurrency: 0 })).toThrow("3 task module errors");
});

test('under "execute", onError defaults to "retry", also beside retry', () => {
  expect(resolve({ ...BARE, onUnknown: "execute" }).onError).toBe("retry");
  expect(resolve({ ...BARE, onUnknown: "execute", retry: { delaysMs: [1_000] } }).onError).toBe("retry");
});

test("a check, httpTasks, postgresTasks and createHandler need no onError", async () => {
  const base = { topic: "mails", onUnknown: "park" } as const;
  const pool = { connect: () => Promise.reject(new Error("never called")) };
  expect(resolve({ ...BARE, ...base, check: () => "unknown" }).check).not.toBeNull();
  expect(resolve(httpTasks({ ...base, execute: "http://127.0.0.1/never-called" })).onError).toBe("unknown");
  expect(resolve(postgresTasks({ ...BARE, ...base, pool } as never)).check).not.toBeNull();
  await createHandler({ ...BARE, ...base }, { secret: "s", logger: SILENT }).close();
});

test("a test cell refuses the definition as a node does", async () => {
  expect(await startTestCell({ ...BARE, onUnknown: "park" }).catch(String)).toContain("expected a check or onError");
});

test('under onError: "unknown", an effect happens once, whether a TypeError or a 429 follows it', async () => {
  const effects: string[] = [];
  const failures: string[] = [];
  const tasks: TaskDefinition = {
    topic: "mails",
    onError: "unknown",
    onUnknown: "park",
    execute({ id }) {
      effects.push(id);
      throw id === "bug" ? new TypeError("undefined is not an object") : tooMany();
    },
    onFailed: ({ id, outcome, error }) => void failures.push(`${id} ${outcome}: ${error.message}`),
  };
  await using cell = await startTestCell(tasks, { logger: SILENT, timeoutMs: 60_000 });
  for (const id of ["bug", "quota"]) await cell.send("mails", {}, { id });
  await cell.settle();
  expect(effects.sort()).toEqual(["bug", "quota"]);
  expect(failures.sort()).toEqual(["bug parked: undefined is not an object", expect.stringMatching(NAMES_THE_CURE)]);
});

const UNKNOWN = { onError: "unknown", onUnknown: "park" } as const;

test.each<[string, Partial<TaskDefinition>, boolean]>([
  ["parks its task", UNKNOWN, true],
  ["drops its task", { ...UNKNOWN, onUnknown: "drop" }, true],
  ["is returned", { onUnknown: "execute", execute: () => ({ error: { statusCode: 429, message: "slow" } }) }, true],
  ["is left to a check", { ...UNKNOWN, check: () => "not-executed" }, false],
  ["leads to a retry", { ...UNKNOWN, onError: "retry" }, false],
  ["is a NothingHappened", { ...UNKNOWN, execute: throwing(new NothingHappened("no", { cause: tooMany() })) }, false],
])("a 429 that %s: the log names NothingHappened and limits only if they help", async (_, definition, isNamed) => {
  await using bench = new Bench({ execute: throwing(tooMany()), ...definition });
  await bench.outcomes([1]);
  expect(bench.lines.map(({ message }) => NAMES_THE_CURE.test(message))).toEqual([isNamed]);
});

test("behind createHandler, the error of a task that a 429 has parked names NothingHappened and limits", async () => {
  const base = { topic: "mails", onUnknown: "park" } as const;
  const handler = createHandler({ ...base, execute: throwing(tooMany()) }, { secret: "s", logger: SILENT });
  await using server = createServer((...call) => void handler(...call));
  const execute = `http://127.0.0.1:${await listen(server)}/`;
  const tasks = httpTasks({ ...base, execute, headers: { authorization: "Bearer s" } });
  await using cell = await startTestCell(tasks, { logger: SILENT, timeoutMs: 60_000 });
  await cell.send("mails", {}, { id: "m1" });
  expect(await cell.settle()).toMatchObject([
    { result: "parked", error: { message: expect.stringMatching(NAMES_THE_CURE) } },
  ]);
});

alsoInNodejs(import.meta.path);
