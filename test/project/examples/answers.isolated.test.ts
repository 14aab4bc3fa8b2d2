/** R23a, R23b: how a task ends after each response of its service. A mistake in an example could pay twice. */
import { afterAll, expect, test } from "bun:test";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import type { Task, TaskContext, TaskDefinition } from "../../../src/index.ts";

let status = 200;
let breakOff = false;
const service = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch(request, server) {
    if (breakOff) await server.stop(true); // closes the connection without an answer
    const headers = { location: new URL("/elsewhere", request.url).href, "retry-after": "7" };
    return new Response("as ordered", { status, headers });
  },
});
const url = service.url.origin;
for (const name of ["PROVIDER_URL", "MAIL_URL", "RECEIVER_URL"]) process.env[name] = url;

afterAll(() => service.stop(true));

async function definition(example: string): Promise<TaskDefinition> {
  const module = (await import(`../../../examples/${example}/tasks.ts`)) as {
    readonly default: TaskDefinition | readonly TaskDefinition[];
  };
  return [module.default].flat()[0]!;
}

const task = { id: "t-1", payload: { url: `${url}/hook`, lookUp: `${url}/events` } } as unknown as Task<unknown>;
const context = { signal: new AbortController().signal } as TaskContext;

async function ending(tasks: TaskDefinition): Promise<string> {
  try {
    await tasks.execute(task, context);
    return "done";
  } catch (error) {
    return classifyThrown(error, tasks.check !== undefined || tasks.onError === "unknown");
  }
}

const DEAD = "failed-for-good";
const EXPECTED: readonly (readonly [example: string, endings: Readonly<Record<number, string>>])[] = [
  ["payments", { 200: "done", 201: "done", 404: DEAD, 422: DEAD, 500: "threw", 502: "threw", 503: "failed" }],
  ["emails", { 200: "done", 303: "threw", 404: DEAD, 500: "threw", 502: "threw", 503: "failed" }],
  ["webhooks", { 200: "done", 204: "done", 302: DEAD, 404: DEAD, 410: DEAD }],
  ["webhooks", { 408: "failed", 429: "failed", 500: "threw", 502: "threw", 503: "failed" }],
];

for (const [example, endings] of EXPECTED) {
  test(`${example}: after the answers ${Object.keys(endings).join(", ")} the task ends as expected`, async () => {
    const tasks = await definition(example);
    for (const [code, expected] of Object.entries(endings)) {
      status = Number(code);
      expect({ code, ending: await ending(tasks) }).toEqual({ code, ending: expected });
    }
  });
}

test.each(["payments", "emails", "webhooks"])("%s: a busy service gets the pause that it asks for", async (example) => {
  const tasks = await definition(example);
  for (status of [429, 503]) {
    const thrown = await (tasks.execute(task, context) as Promise<void>).catch((error: unknown) => error);
    expect([
      classifyThrown(thrown, tasks.check !== undefined || tasks.onError === "unknown"),
      findServiceFailure(thrown),
    ]).toEqual(["failed", { retryAfterMs: 7_000 }]);
  }
});

for (const example of ["payments", "webhooks"]) {
  test(`${example}: only a 404 of the look-up means "not-executed"`, async () => {
    const tasks = await definition(example);
    for (const [code, expected] of [
      [200, "executed"],
      [404, "not-executed"],
      [401, "no answer"],
      [429, "no answer"],
      [500, "no answer"],
      [503, "no answer"],
    ] as const) {
      status = code;
      const answer = await Promise.resolve(tasks.check!(task, context)).catch(() => "no answer");
      expect({ code, answer }).toEqual({ code, answer: expected });
    }
  });
}

test("after a broken connection the check or onUnknown decides; after a refused connection the task is tried again", async () => {
  status = 200;
  const definitions = await Promise.all(["payments", "emails", "webhooks"].map(definition));
  breakOff = true;
  const [payments, emails, webhooks] = definitions;
  expect(await ending(emails!)).toBe("threw");
  expect(await ending(emails!)).toBe("failed"); // the service has stopped, so the connection is refused
  expect([await ending(payments!), await ending(webhooks!)]).toEqual(["threw", "failed"]);
  const refused = await (webhooks!.execute(task, context) as Promise<void>).catch((error: unknown) => error);
  expect(findServiceFailure(refused)).toEqual({ retryAfterMs: null });
});
