/**
 * An outbox row becomes a task whose handler fetches a page through an undici dispatcher, and parses it with jsdom. Its
 * follow-up is a task of `postgresTasks`. The caller passes the package in, as its own loader has resolved it.
 */
const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { setTimeout: sleep } = require("node:timers/promises");
const api = require("@opentelemetry/api");
const { AsyncLocalStorageContextManager } = require("@opentelemetry/context-async-hooks");
const { UndiciInstrumentation } = require("@opentelemetry/instrumentation-undici");
const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require("@opentelemetry/sdk-trace");
const { JSDOM } = require("jsdom");
const { Pool } = require("pg");
const undici = require("undici");

module.exports = async function scene({ startNode, defineTasks }, postgres) {
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  api.trace.setGlobalTracerProvider(provider);
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  new UndiciInstrumentation().setTracerProvider(provider);

  const site = createServer(({ headers }, response) => response.end(`<title>${String(headers["x-via"])}</title>`));
  await once(site.listen(0, "127.0.0.1"), "listening");
  const marking = (dispatch) => (request, handler) =>
    dispatch({ ...request, headers: { "x-via": "dispatcher" } }, handler);
  const dispatcher = new undici.Agent().compose(marking);

  const pool = new Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
  await pool.query("DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE titles (title text)");
  for (const sql of [postgres.TABLE_SQL, postgres.OUTBOX_SQL]) await pool.query(sql);

  const pages = defineTasks({
    topic: "pages",
    onUnknown: "park",
    onError: "unknown",
    async execute({ payload: url }, context) {
      const html = await (await undici.fetch(url, { dispatcher, signal: context.signal })).text();
      await context.send("titles", new JSDOM(html).window.document.title, { name: "title" });
    },
  });
  const titles = postgres.postgresTasks({
    topic: "titles",
    pool,
    concurrency: 2,
    execute: async ({ payload }, tx) => {
      await tx.query("INSERT INTO titles VALUES ($1)", [payload]);
    },
  });
  const options = {
    singleNode: true,
    dataDir: `data-${randomUUID()}`,
    peerListen: "127.0.0.1:0",
    httpListen: "127.0.0.1:0",
  };
  const node = await startNode(options, [pages, titles, postgres.outboxRelay({ pool })]);

  const tx = await pool.connect();
  await tx.query("BEGIN");
  await postgres.enqueue(tx, "pages", `http://127.0.0.1:${site.address().port}/`, { id: "page-1" });
  await tx.query("COMMIT").finally(() => tx.release());
  const stored = async () => (await pool.query("SELECT title FROM titles")).rows.map(({ title }) => title).join();
  while ((await stored()) === "") await sleep(50);
  assert.equal((await node.stop()).clean, true);
  assert.equal(await stored(), "dispatcher");

  const spans = exporter.getFinishedSpans();
  const request = spans.find(({ name }) => name === "GET");
  const parent = spans.find((span) => span.spanContext().spanId === request.parentSpanContext.spanId);
  assert.match(parent.name, /pages/);
  site.close();
  await Promise.all([pool.end(), dispatcher.close(), provider.shutdown()]);
  process.stdout.write("all handlers have worked\n");
};
