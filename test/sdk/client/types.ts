/** What must compile, and what must not. `types.test.ts` checks this file. */
import { type } from "arktype";
import * as v from "valibot";
import { z } from "zod";
import {
  enqueue,
  type OutboxTransaction,
  outboxRelay,
  type PostgresPool,
  type PostgresTaskDefinition,
  postgresTasks,
} from "../../../src/sdk/postgres/index.ts";
import { createTestContext } from "../../../src/sdk/testing/index.ts";
import { type Client, createClient } from "../../../src/sdk/client/index.ts";
import {
  type TaskContext,
  type BatchContext,
  batched,
  defineTasks,
  httpTasks,
  type Task,
  type TaskDefinition,
  type Tasks,
} from "../../../src/definitions.ts";

const mails = defineTasks({
  topic: "mails",
  onUnknown: "park",
  onError: "retry",
  execute: (task: Task<{ to: string }>) => task,
});
const payments = defineTasks<{ cents: number }, "payments">({
  topic: "payments",
  onUnknown: "park",
  onError: "retry",
  async execute(_, { send }) {
    await send("anything", 1);
    await send<typeof mails>("mails", { to: "anna" }, { name: "receipt" });
    // @ts-expect-error
    await send<typeof mails>("mails", { to: 1 });
  },
});
const unnamed = defineTasks<{ n: number }>({
  topic: "counts",
  onUnknown: "park",
  onError: "retry",
  execute: (_, context: TaskContext) => context,
});
const list = [mails, payments];
export const all: Tasks = [...list, unnamed];

export async function enqueues(tx: OutboxTransaction, pool: PostgresPool): Promise<Tasks> {
  const withRelay = [payments, outboxRelay({ setup: async () => ({ pool }), pool: (app) => app.pool })];
  await enqueue(tx, "anything", 1);
  await enqueue<typeof withRelay>(tx, "payments", { cents: 1 });
  // @ts-expect-error
  await enqueue<typeof withRelay>(tx, "payment", { cents: 1 });
  // @ts-expect-error
  await createClient<typeof withRelay>({}).send("payments", { cents: "1" });
  return withRelay;
}

export async function sends(): Promise<void> {
  const client = createClient<typeof list>({});
  await client.send("payments", { cents: 1 });
  await client.sendMany("mails", [{ payload: { to: "anna" }, id: "a" }, { payload: new Uint8Array(1) }]);
  // @ts-expect-error
  await client.send("payment", { cents: 1 });
  // @ts-expect-error
  await client.send("payments", { to: "anna" });
  // @ts-expect-error
  await client.cancel("payment", "a");
  await createClient<typeof unnamed>({}).send("any", { n: 1 });
  // @ts-expect-error
  await createClient<typeof unnamed>({}).send("any", { n: "1" });
  await createClient({}).send("any", new Date());
}

export async function polls(): Promise<void> {
  const client: Client<typeof list> = createClient<typeof list>({});
  await client.status("payments", 1);
  (await client.status("payments", 1, { withError: true })).error satisfies string | undefined;
  await Promise.all(["a"].map(client.status.bind(null, "payments")));
  // @ts-expect-error
  await client.status("payment", 1);
}

export function callsItsHandler(task: Task<{ cents: number }>): void {
  const annotated: TaskDefinition<{ cents: number }> = payments;
  payments.execute(task, createTestContext());
  annotated.execute(task, createTestContext({ attempt: 2 }));
  const shop = defineTasks({
    topic: "shop",
    onUnknown: "execute",
    setup: () => ({ name: "shop" }),
    execute: (_, { app }) => app.name,
  });
  shop.execute(task, createTestContext({ app: { name: "test" } }));
  // @ts-expect-error
  shop.execute(task, createTestContext({ app: { name: 1 } }));
}

export function reportsProgress(pool: PostgresPool): Tasks {
  const base = { topic: "exports", onUnknown: "park", onError: "retry" } as const;
  return [
    defineTasks({ ...base, execute: (_, context) => context.progress(0.5) }),
    defineTasks({ ...base, schema: z.string(), execute: ({ payload }, { progress }) => progress(0.5, payload) }),
    defineTasks({ ...base, execute: batched((_, { contexts }) => contexts.forEach(({ progress }) => progress(1))) }),
    postgresTasks({ ...base, pool, execute: (_, __, { progress }) => progress(0.5) }),
    // @ts-expect-error
    defineTasks({ ...base, execute: (_, { progress }) => progress("50 %") }),
  ];
}

export function declaresNarrowerContext(pool: PostgresPool): Tasks {
  const base = { topic: "pdfs", onUnknown: "park", onError: "retry", setup: () => ({ name: "shop" }) } as const;
  type Own = TaskContext<{ name: string }>;
  const schema = z.string().transform(Number);
  return [
    defineTasks<string>({ ...base, execute: ({ payload }, { app }: Own) => payload.concat(app.name) }),
    defineTasks({ ...base, schema, execute: ({ payload }, _context: Own & { tenant: string }) => payload.toFixed() }),
    postgresTasks<string>({ ...base, pool, execute: (_, __, { app }: Own) => app.name }),
    httpTasks({ ...base, execute: "http://pdfs", onFailed: (_, { app }: Own) => app.name }),
    httpTasks({
      ...base,
      execute: "http://pdfs",
      schema,
      onFailed: ({ payload }, _context: Own) => payload?.toFixed(),
    }),
  ];
}

export function returnsAnythingFromOnFailed(pool: PostgresPool, update: () => PromiseLike<{ id: number }>): Tasks {
  const base = { topic: "pdfs", onUnknown: "park", onError: "retry", execute() {} } as const;
  return [
    defineTasks({ ...base, onFailed: () => fetch("http://alerts") }),
    defineTasks({ ...base, execute: batched(() => {}), onFailed: update }),
    defineTasks({ ...base, onFailed: async ({ outcome }) => (outcome === "dead" ? "close" : update()) }),
    postgresTasks({ ...base, pool, onFailed: () => "close" }),
    httpTasks({ ...base, execute: "http://pdfs", onFailed: async () => "close" }),
  ];
}

export function yieldsItsTurn(pool: PostgresPool): Tasks {
  const base = { topic: "pdfs", onUnknown: "park", onError: "retry" } as const;
  const annotated = (_: Task<unknown>, context: TaskContext): void => context.progress(1);
  return [
    defineTasks({ ...base, execute: annotated, onFailed: (_, context) => context.yieldTurn() }),
    defineTasks({ ...base, schema: z.string(), execute: (_, { yieldTurn }) => yieldTurn() }),
    defineTasks({ ...base, execute: batched((_, { yieldTurn }) => yieldTurn()) }),
    defineTasks({ ...base, execute: batched((_, { contexts }) => contexts[0]!.yieldTurn()) }),
    postgresTasks({ ...base, pool, execute: (_, __, { yieldTurn }) => yieldTurn() }),
    postgresTasks({ ...base, pool, execute: () => undefined, onFailed: (_, { yieldTurn }) => yieldTurn() }),
    httpTasks({ ...base, execute: "http://pdfs", onFailed: (_, { yieldTurn }) => yieldTurn() }),
    httpTasks({ ...base, execute: "http://pdfs", schema: z.string(), onFailed: (_, { yieldTurn }) => yieldTurn() }),
  ];
}

type GivenDefinition = Parameters<typeof defineTasks>[0];
interface OwnDefinition extends GivenDefinition {
  readonly team: string;
}

export function passesDefinitionsOn(context: TaskContext, own: OwnDefinition): Tasks {
  own.execute(null!, context);
  const typed = {
    topic: "pdfs",
    onUnknown: "park",
    onError: "retry",
    schema: z.string(),
    setup: () => ({ name: "shop" }),
  } as const;
  return [
    defineTasks(own),
    defineTasks<z.ZodString>({ ...typed, execute: (_, { app }: TaskContext<{ name: string }>) => app.name }),
  ];
}

export function annotatesItsParts(own: PostgresTaskDefinition): Tasks {
  batched((_, { app, contexts }: BatchContext<string>) => {
    app satisfies string;
    contexts[0]!.app satisfies string;
  });
  return postgresTasks(own);
}

const withZod = defineTasks({
  topic: "zod",
  schema: z.object({ cents: z.string().transform(Number) }),
  filter: ({ value }) => value !== null,
  decode: async ({ value }) => String(value),
  onUnknown: "park",
  async execute({ payload }, { send }) {
    await send("anything", payload.cents satisfies number);
    // @ts-expect-error
    await send("anything", payload.cents satisfies string);
  },
  check: ({ payload }) => (payload.cents > 0 ? "executed" : "not-executed"),
});
const withValibot = defineTasks({
  topic: "valibot",
  schema: v.objectAsync({ to: v.string() }),
  onUnknown: "park",
  onError: "retry",
  // @ts-expect-error
  execute: ({ payload }) => [payload.to.length, payload.other],
});
const withArktype = defineTasks({
  topic: "arktype",
  schema: type({ n: "string.numeric.parse" }),
  onUnknown: "park",
  onError: "retry",
  // @ts-expect-error
  execute: ({ payload }) => payload.n satisfies string,
});
defineTasks<{ n: string }>({
  topic: "t",
  // @ts-expect-error
  schema: z.object({ n: z.number() }),
  onUnknown: "park",
  onError: "retry",
  execute() {},
});
const withSchemas = [withZod, withValibot, withArktype];
export const allWithSchemas: Tasks = withSchemas;

export async function sendsTheInputOfASchema(): Promise<void> {
  const client = createClient<typeof withSchemas>({});
  await client.send("zod", { cents: "5" });
  await client.send("arktype", { n: "5" });
  // @ts-expect-error
  await client.send("zod", { cents: 5 });
}
