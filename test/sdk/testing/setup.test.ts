import { expect, test } from "bun:test";
import { z } from "zod";
import { batched, defineTasks, type Task, type TaskDefinition, type Tasks } from "../../../src/definitions.ts";
import { describeError } from "../../../src/util/errors.ts";
import { type AppsOptions, openApps } from "../../../src/tasks/definition/apps.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

test("a test cell gives one shared app to a handler, a check and a batch, and closes it after the handlers", async () => {
  const events: string[] = [];
  const began = Promise.withResolvers<void>();
  const setup = async (): Promise<string[]> => (events.push("setup"), events);
  const shared = { setup, close: (app: string[]) => app.push("close"), onUnknown: "park", onError: "retry" } as const;
  const tasks = [
    defineTasks({
      ...shared,
      topic: "one",
      schema: z.string(),
      execute: ({ payload }, { app }) => void app.push(payload),
      check: (_, { app }) => (app.push("check"), "executed"),
    }),
    defineTasks({ ...shared, topic: "many", execute: batched<null, string[]>((_, { app }) => void app.push("batch")) }),
    defineTasks({
      ...shared,
      topic: "slow",
      async execute({ payload }: Task<string>, { app, signal }) {
        began.resolve();
        await new Promise((resolve) => signal.addEventListener("abort", () => setTimeout(resolve, 50)));
        app.push(payload);
      },
    }),
  ] satisfies Tasks;
  await using cell = await startTestCell(tasks, { timeoutMs: 30_000 });
  await cell.run("one", "handler", { lose: "answer" });
  await cell.run("many", null);
  await cell.send("slow", "aborted");
  await began.promise;
  await cell.close();
  await cell.close();
  expect(events).toEqual(["setup", "handler", "check", "batch", "aborted", "close"]);
});

function open(definitions: Record<string, Partial<TaskDefinition>>, options: Partial<AppsOptions> = {}) {
  const events: string[] = [];
  const plain = {
    onUnknown: "park",
    onError: "retry",
    execute() {},
    close: (app: string) => events.push(`close ${app}`),
  };
  const exported = Object.entries(definitions).map(([topic, own]) => ({ ...plain, topic, ...own }));
  const onCloseError = (error: Error): void => void events.push(describeError(error).replace(/ \(at .*\)/, ""));
  return { events, opening: openApps(resolveTasks([{ name: "test", exported }]), { ...options, onCloseError }) };
}

test("a setup that fails closes the earlier ones, the last first, and starts no later one", async () => {
  const cause = new Error("no database");
  const { events, opening } = open({
    z: { setup: () => "pool" },
    y: { setup: () => "cache" },
    x: { setup: () => Promise.reject(cause) },
    w: { setup: () => events.push("too late") },
  });
  expect(await opening.catch((error: unknown) => error)).toMatchObject({
    cause,
    message: expect.stringContaining("setup of topic x failed"),
  });
  expect(events).toEqual(["close cache", "close pool"]);
});

test("a close that throws or hangs is reported, and the others run", async () => {
  const { events, opening } = open(
    {
      a: { setup: () => "pool" },
      b: { close: () => new Promise(() => {}) },
      c: { close: () => Promise.reject("busy") },
    },
    { closeTimeoutMs: 10 },
  );
  const close = await opening;
  await close();
  expect(events).toEqual([
    "the close of topic c failed: busy",
    "the close of topic b did not end within 10 ms",
    "close pool",
  ]);
});

test("a stop does not wait for a setup, whose late result is closed", async () => {
  const [stop, pool] = [new AbortController(), Promise.withResolvers<string>()];
  const { events, opening } = open({ a: { setup: () => pool.promise } }, { signal: stop.signal });
  stop.abort();
  expect(await opening.catch((error: unknown) => error)).toMatchObject({ code: "closed" });
  pool.resolve("pool");
  await Bun.sleep(0);
  expect(events).toEqual(["close pool"]);
});

test("the methods setup and close of a class are not called, but its fields are", async () => {
  const events: string[] = [];
  class Tickets {
    topic = "tickets";
    onUnknown = "park";
    onError = "retry";
    execute() {}
    setup() {
      events.push("method setup");
    }
    close() {
      events.push("method close");
    }
  }
  class Mails extends Tickets {
    override topic = "mails";
    override setup = () => void events.push("setup");
    override close = () => void events.push("close");
  }
  const types = resolveTasks([{ name: "test", exported: [new Tickets(), new Mails()] }]);
  await openApps(types, { onCloseError() {}, warn: (text) => events.push(text) }).then((close) => close());
  expect(events).toEqual([expect.stringContaining("setup of topic tickets is not called"), "setup", "close"]);
});
