/** What real clients throw carries secrets. None of them may reach anything that a node writes or answers. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import axios from "axios";
import { afterAll, expect, test } from "bun:test";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import express from "express";
import { Pool } from "pg";
// Bun replaces the bare name "undici" with its own fetch.
import undici from "undici/index.js";
import { createHandler } from "../../../src/sdk/http/index.ts";
import { httpTasks } from "../../../src/tasks/http/http-tasks.ts";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { OtelSdk } from "../../support/otel-sdk.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const SECRETS = {
  path: "T0-path-secret",
  query: "query-secret",
  password: "pass-secret",
  iban: "DE89370400440532",
  variable: "variable-secret",
};
process.env["PROVIDER_API_KEY"] = SECRETS.variable;
const ANY_SECRET = new RegExp(`.{0,80}(${Object.values(SECRETS).join("|")})`);
const TARGET = `/hooks/${SECRETS.path}?api_key=${SECRETS.query}`;

/** Quotes the request, as many frameworks do. It is no PostgreSQL server either, so a query to it fails. */
const provider = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  fetch({ url }) {
    if (url.endsWith("&loop")) return Response.redirect(url);
    return new Response(`Cannot POST ${new URL(url).pathname}: no hook ${SECRETS.path} at ${url}`, { status: 500 });
  },
});
afterAll(() => provider.stop(true));
const ORIGIN = provider.url.origin;
const HOOK = ORIGIN + TARGET;

/** Has no routes. */
const app = express().listen(0, "127.0.0.1");
afterAll(() => void app.close());

async function quoteExpress(): Promise<never> {
  const response = await fetch(`http://127.0.0.1:${(app.address() as AddressInfo).port}${TARGET}`, { method: "POST" });
  throw new Error(`${response.status} ${await response.text()}`);
}

async function failWith(cause: unknown): Promise<never> {
  throw new Error("the provider refused", { cause: await cause });
}

function postWithAxios(adapter: "http" | "fetch"): Promise<unknown> {
  const auth = { username: "me", password: SECRETS.password };
  return axios.post(TARGET, "", { baseURL: ORIGIN, adapter, auth, proxy: false, validateStatus: null });
}

const SUPABASE_ERROR = {
  code: "23502",
  details: `Failing row contains (2, ${SECRETS.iban}, null).`,
  hint: null,
  message: 'null value in column "amount" of relation "payout" violates not-null constraint',
};

/** By task id: a handler, and what its error still says. */
const FAILURES: Record<string, readonly [() => unknown, string]> = {
  "response-as-cause": [() => failWith(fetch(HOOK)), `the provider refused: HTTP 500 from ${ORIGIN}`],
  "response-returned": [() => fetch(HOOK), "500"],
  "response-in-data": [async () => failWith({ response: await fetch(HOOK) }), `HTTP 500 from ${ORIGIN}`],
  "fetch-redirects": [() => fetch(`${HOOK}&loop`, { redirect: "error" }), ORIGIN],
  "undici-response": [() => failWith(undici.fetch(HOOK)), `HTTP 500 from ${ORIGIN}`],
  "undici-credentials": [() => undici.fetch(HOOK.replace("//", `//me:${SECRETS.password}@`)), ORIGIN],
  "undici-no-url": [() => undici.fetch(`undefined${TARGET}`), "Failed to parse URL"],
  "axios-error": [() => axios.post(HOOK, "", { proxy: false }), "status code 500"],
  "axios-response": [() => failWith(postWithAxios("http")), `HTTP 500 from ${ORIGIN}`],
  "axios-fetch-response": [() => failWith(postWithAxios("fetch")), `HTTP 500 from ${ORIGIN}`],
  drizzle: [
    () => drizzle(new Pool({ host: "127.0.0.1", port: provider.port })).execute(sql`select ${SECRETS.iban}`),
    "Failed query: select $1",
  ],
  prisma: [
    () =>
      failWith(
        new Error(
          `\nInvalid \`db.payout.create()\` invocation:\n\n{\n  iban: "${SECRETS.iban}"\n}\n\nArgument \`amount\` is missing.`,
        ),
      ),
    "Argument `amount` is missing",
  ],
  "supabase-thrown": [() => Promise.reject(SUPABASE_ERROR), "23502"],
  "supabase-returned": [() => ({ data: null, error: SUPABASE_ERROR }), "null value in column"],
  "encoded-url": [() => failWith(`bad target ${encodeURIComponent(HOOK)}`), `bad target ${ORIGIN}`],
  program: [() => execFileSync("false", [`--password=${SECRETS.password}`, "--order=4711"]), "--order=4711"],
  express: [quoteExpress, "Cannot POST /hooks/"],
  variable: [() => failWith(`order 4711: unknown key ${SECRETS.variable}`), "order 4711: unknown key"],
};

test("no secret of a URL, a command or the environment, and no value of a query, is logged, stored, traced or shown", async () => {
  const definition = {
    onUnknown: "park",
    onError: "unknown",
    retry: { attempts: 1, delaysMs: [0] },
    effectSettleMs: 0,
    execute: ({ id }: { id: string }) => FAILURES[id]![0](),
  } as const;
  const served: unknown[] = [];
  const log = (...line: unknown[]): void => void served.push(line);
  const secret = "s".repeat(32);
  const handler = createHandler(
    { ...definition, topic: "served", retry: undefined, effectSettleMs: undefined },
    { secret, logger: { info: log, warn: log, error: log } },
  );
  await using service = createServer((...call) => void handler(...call)).listen(0, "127.0.0.1");
  await new Promise((resolve) => service.once("listening", resolve));
  const { execute: _, ...policy } = definition;
  const execute = `http://127.0.0.1:${(service.address() as AddressInfo).port}${TARGET}`;
  const tasks = tasksOf(
    { ...definition, topic: "own" },
    httpTasks({ ...policy, topic: "served", execute, headers: { authorization: `Bearer ${secret}` } }),
    httpTasks({ ...policy, topic: "posted", execute: HOOK }),
  );
  const expected = [
    ...["own", "served"].flatMap((topic) => Object.entries(FAILURES).map(([id, [, text]]) => ({ topic, id, text }))),
    { topic: "posted", id: "post", text: `POST ${ORIGIN} answered 500: Cannot POST [hidden]` },
  ];

  using sdk = new OtelSdk();
  await using cell = await EmbeddedCell.open();
  for (const { topic, id } of expected)
    await cell.produce(topic, [{ key: null, value: Buffer.from("{}"), headers: { "task-id": id } }]);
  const node = await cell.start(tasks, { httpListen: LOCAL });
  const url = `http://${node.httpAddress}`;
  const isDone = async (topic: string): Promise<boolean> =>
    (await cell.offsets(topic)).every(({ committed, logEnd }) => committed === logEnd);
  for (const topic of ["own", "served", "posted"]) await waitUntil(`the end of ${topic}`, () => isDone(topic));

  const answers: string[] = [];
  for (const { topic, id, text } of expected) {
    const { out, err } = await runHere(["task", id, "--topic", topic, "--node", url, "--json"]);
    expect(out + err).toContain(text);
    answers.push(out);
  }
  for (const path of ["/status", "/overview", "/failed", "/metrics"])
    answers.push(await (await fetch(url + path)).text());
  await node.stop();
  const stored = readdirSync(cell.path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "latin1"));
  const spans = sdk.spans.map(({ attributes, events, status }) => ({ attributes, events, status }));
  const places = { log: cell.logged, served, answers, stored, spans };
  for (const [place, content] of Object.entries(places)) {
    const text = Bun.inspect(content, { depth: 10 });
    expect([place, text.includes(ORIGIN), ANY_SECRET.exec(text)?.[0]]).toEqual([place, true, undefined]);
  }
});
