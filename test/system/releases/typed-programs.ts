/** Code that compiled with 0.7.0 or 0.8.0, and that a change of a signature can break. It is never run. */
import type { Pool } from "pg";
import { z } from "zod";
import { postgresTasks } from "../../../src/sdk/postgres/index.ts";
import type { CancelOptions, Client } from "../../../src/sdk/client/index.ts";
import {
  type AppContext,
  type batched,
  defineTasks,
  type HandlerContext,
  httpTasks,
  type YieldingContext,
} from "../../../src/definitions.ts";
import type { TestCell } from "../../../src/sdk/testing/index.ts";

declare const client: Client;
declare const cell: Required<TestCell>;
declare const pool: Pool;
const schema = z.object({ cents: z.number() });
type Shop = { readonly name: string };
const base = { topic: "a", onUnknown: "park", schema, setup: () => ({ name: "shop" }) } as const;
const url = "http://127.0.0.1:8000/pay";

export const of070 = [
  ["a", "b"].map(client.cancel.bind(client, "t")),
  ["a", "b"].map(cell.cancel.bind(cell, "t")),
  httpTasks<typeof schema, "a">({
    ...base,
    execute: url,
    onFailed: ({ payload }, { app }: AppContext<Shop>) => [payload?.cents, app.name],
  }),
  httpTasks<typeof schema>({ ...base, execute: url, onFailed: (_, { app }: HandlerContext<Shop>) => app.name }),
  postgresTasks<typeof schema, "a", Pool>({
    ...base,
    pool,
    execute: ({ payload }, tx, { app }: HandlerContext<Shop>) => tx.query(app.name, [payload.cents]),
    onFailed: (_, { app }: HandlerContext<Shop>) => app.name,
  }),
  defineTasks<typeof schema, "a">({ ...base, execute: (_, { app }: HandlerContext<Shop>) => app.name }),
];

declare function note(options?: CancelOptions): void;
declare function render(context: YieldingContext): void;

export const of080 = [
  (...args: Parameters<Client["cancel"]>) => args[2]?.force,
  ((topic, id, options) => {
    note(options);
    return client.cancel(topic, id, { ...options, force: options?.force ?? true });
  }) satisfies Client["cancel"],
  ((topic: string, id: string | number | bigint, options?: CancelOptions) =>
    client.cancel(topic, id, options)) satisfies Client["cancel"],
  ((_, { yieldTurn }) => yieldTurn()) satisfies Parameters<typeof batched<number>>[0],
  httpTasks<typeof schema, "a">({ ...base, execute: url, onFailed: (_, { yieldTurn }) => yieldTurn() }),
  httpTasks<typeof schema, "a", AppContext<Shop>>({ ...base, execute: url, onFailed: (_, { app }) => app.name }),
  httpTasks({ ...base, execute: url, onFailed: (_, { app }: AppContext<Shop>) => app.name }),
  postgresTasks({ ...base, pool, execute: ({ payload }, tx, { app }) => tx.query(app.name, [payload.cents]) }),
  postgresTasks<typeof schema, "a", Pool>({ ...base, pool, execute: (_task, _tx, { yieldTurn }) => yieldTurn() }),
  defineTasks({ ...base, execute: (_, context) => render(context) }),
  client.cancel("t", "a", { force: true, closeDead: true, why: "has left" }),
  // @ts-expect-error
  client.cancel("t", "a", true),
  // @ts-expect-error
  client.cancel("t", "a", { forced: true }),
];
