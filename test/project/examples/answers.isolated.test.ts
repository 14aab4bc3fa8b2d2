/** R23a, R23b: how a task ends after each response of its service. A mistake in an example could pay twice. */
import { afterAll, expect, test } from "bun:test";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import type { Task, TaskContext, TaskDefinition } from "../../../src/index.ts";
import { serve, type Served } from "../../support/serve.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

let answer: { readonly status: number; readonly body?: string; readonly headers?: object } = { status: 200 };
let breakOff = false;
const service: Served = await serve(async (request) => {
  if (breakOff) await service.stop(); // closes the connection without an answer
  if (request.url.endsWith("/elsewhere")) return new Response("busy", { status: 429 });
  const { status, body = "as ordered", headers } = answer;
  const location = new URL("/elsewhere", request.url).href;
  return new Response(status === 204 ? null : body, { status, headers: { location, ...headers } });
});
const url: string = service.url;
for (const name of ["PROVIDER_URL", "BANK_URL", "MAIL_URL", "SINK_URL"]) process.env[name] = url;

afterAll(() => service.stop());

async function definition(example: string): Promise<TaskDefinition> {
  const module = (await import(`${import.meta.dir}/../../../examples/${example}/tasks.ts`)) as {
    readonly default: TaskDefinition | readonly TaskDefinition[];
  };
  return [module.default].flat()[0]!;
}

const task = {
  id: "t-1",
  reference: "topic/t-1",
  payload: { url: `${url}/hook`, lookUp: `${url}/events` },
} as unknown as Task<unknown>;
const context = { signal: new AbortController().signal, token: "1-1" } as unknown as TaskContext;

async function ending(tasks: TaskDefinition): Promise<string> {
  try {
    await tasks.execute(task, context);
    return "done";
  } catch (error) {
    return classifyThrown(error, tasks.check !== undefined || tasks.onError === "unknown");
  }
}

const DEAD = "failed-for-good";
/** A service or its proxy can send each of these after the effect. */
const IN_DOUBT = Object.fromEntries([302, 303, 408, 409, 499, 500, 502, 503, 504].map((code) => [code, "threw"]));
const EXPECTED: readonly (readonly [example: string, endings: Readonly<Record<number, string>>])[] = [
  ["payments", { 200: "done", 201: "done", 404: "threw", 422: DEAD, 429: "failed", ...IN_DOUBT }],
  ["accounts", { 200: "done", 404: "threw", 422: DEAD, 429: "failed", ...IN_DOUBT }],
  ["emails", { 200: "done", 404: "failed", 422: DEAD, 429: "failed", ...IN_DOUBT }],
  ["webhooks", { 200: "done", 204: "done", 404: DEAD, 410: DEAD, 429: "failed", ...IN_DOUBT }],
];

for (const [example, endings] of EXPECTED) {
  test(`${example}: after the answers ${Object.keys(endings).join(", ")} the task ends as expected`, async () => {
    const tasks = await definition(example);
    for (const [code, expected] of Object.entries(endings)) {
      answer = { status: Number(code) };
      expect({ code, ending: await ending(tasks) }).toEqual({ code, ending: expected });
    }
  });
}

test.each(EXPECTED.map(([example]) => example))(
  "%s: a busy service gets the pause that it asks for",
  async (example) => {
    const tasks = await definition(example);
    for (const status of [429, 503]) {
      answer = { status, headers: { "retry-after": "7" } };
      const thrown = await (tasks.execute(task, context) as Promise<void>).catch((error: unknown) => error);
      expect(findServiceFailure(thrown)).toEqual({ retryAfterMs: 7_000 });
    }
  },
);

test.each(["payments", "accounts", "webhooks", "token-sink"])(
  '%s: only a list without the task means "not-executed"',
  async (example) => {
    const tasks = await definition(example);
    const listOf = (id: string): string => JSON.stringify([{ id, reference: `topic/${id}` }]);
    for (const [status, body, expected] of [
      [200, listOf("t-1"), "executed"],
      [200, "[]", "not-executed"],
      [200, listOf("T-1"), "not-executed"],
      [200, "<html>Please log in</html>", "no answer"],
      ...[404, 401, 429, 500, 503].map((code) => [code, "[]", "no answer"] as const),
    ] as const) {
      answer = { status, body };
      const said = await Promise.resolve(tasks.check!(task, context)).catch(() => "no answer");
      expect({ status, body, said }).toEqual({ status, body, said: expected });
    }
  },
);

test("after a broken connection the check or onUnknown decides; after a refused connection the task is tried again", async () => {
  answer = { status: 200 };
  const definitions = await Promise.all(["payments", "emails", "webhooks"].map(definition));
  breakOff = true;
  const [payments, emails, webhooks] = definitions;
  expect(await ending(emails!)).toBe("threw");
  expect(await ending(emails!)).toBe("failed"); // the service has stopped, so the connection is refused
  expect([await ending(payments!), await ending(webhooks!)]).toEqual(["threw", "failed"]);
  const refused = await (webhooks!.execute(task, context) as Promise<void>).catch((error: unknown) => error);
  expect(findServiceFailure(refused)).toEqual({ retryAfterMs: null });
});

alsoInNodejs(import.meta.path);
