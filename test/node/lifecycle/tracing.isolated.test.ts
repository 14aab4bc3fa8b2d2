/** Spans on whole nodes. The SDK is global, so these tests do not run at the same time. */
import { expect, test } from "bun:test";
import { BatchSpanProcessor, NoopSpanProcessor, type SpanExporter } from "@opentelemetry/sdk-trace-base";
import { NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { hashedTaskId } from "../../../src/tasks/records/task-id.ts";
import { OtelSdk, PRODUCER, TRACEPARENT } from "../../support/otel-sdk.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";

const WAIT_MS = 50_000;
const START = { startAt: "earliest" } as const;

test("the link survives a delay, a retry through `.later`, and a dead letter that is sent back", async () => {
  using sdk = new OtelSdk();
  await using cell = await EmbeddedCell.open();
  const headers = { traceparent: TRACEPARENT, tracestate: "a=1", "task-id": "o-1", "run-at": String(Date.now() + 700) };
  await cell.produce("orders", [{ value: "{}", headers }]);
  let failures = 2;
  const execute = (): void => {
    if (failures-- > 0) throw new NothingHappened("no");
  };
  const retries = { retry: { attempts: 2, delaysMs: [20] } };
  await cell.start(tasksOf({ execute, ...retries }), { ...START, retryInPlaceMs: 1 });
  await waitUntil(
    "the dead letter",
    () => cell.logged.some((line) => JSON.stringify(line).includes("a task is dead")),
    WAIT_MS,
  );
  const log = openEmbeddedTaskLog({ directory: cell.path });
  await waitUntil("the stored letter", async () => (await readTopicOf(log, "orders.dead")).length > 0, 50_000);
  const deadLetters = await readTopicOf(log, "orders.dead");
  await log.close();
  await cell.produce("orders", [{ value: "{}", headers: deadLetters[0]!.headers }]);
  await waitUntil("the third span", () => sdk.spans.length === 3, WAIT_MS);
  expect(sdk.spans.map(({ attributes }) => attributes)).toMatchObject([
    { "messaging.destination.name": "orders", "messaging.kafka.offset": 0, "vouch.attempt": 1 },
    { "messaging.destination.partition.id": "0", "messaging.kafka.offset": 0, "vouch.attempt": 2 },
    { "messaging.message.id": "o-1", "vouch.outcome": "executed" },
  ]);
  for (const { links } of sdk.spans) {
    expect(links).toMatchObject([{ context: PRODUCER }]);
    expect(links[0]!.context.traceState!.get("a")).toBe("1");
  }
});

test("with hashed ids, no span has the readable id, although the key and the error do", async () => {
  using sdk = new OtelSdk();
  await using cell = await EmbeddedCell.open();
  const id = "ada@example.org";
  await cell.produce("orders", [{ key: id, value: "{}" }]);
  const tasks = tasksOf({
    taskId: "key",
    execute: ({ key }) => Promise.reject(new RangeError(`no account of ${String(key)}`)),
    check: () => "executed",
    retry: { attempts: 5, delaysMs: [20] },
    effectSettleMs: 0,
  });
  await cell.start(tasks, { ...START, journalIds: "hashed" });
  await waitUntil("an attempt and a check", () => sdk.spans.length === 2, WAIT_MS);
  expect(sdk.spans.map(({ attributes }) => attributes)).toMatchObject([
    { "messaging.message.id": hashedTaskId(id), "error.type": "RangeError" },
    { "messaging.message.id": hashedTaskId(id), "vouch.check.answer": "executed" },
  ]);
  const said = sdk.spans.map(({ name, attributes, events, status, links }) => [
    name,
    attributes,
    events,
    status,
    links,
  ]);
  expect(JSON.stringify(said)).not.toContain(id);
});

test("a node that has stopped has exported the spans that the SDK held back", async () => {
  const slow = (to: SpanExporter): SpanExporter => ({
    export: (spans, done) => void setTimeout(() => to.export(spans, done), 50),
    shutdown: () => to.shutdown(),
  });
  using sdk = new OtelSdk({ processor: (to) => new BatchSpanProcessor(slow(to), { scheduledDelayMillis: 3_600_000 }) });
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", Array(3).fill({ value: "{}" }));
  let ran = 0;
  const node = await cell.start(
    tasksOf({
      execute: () => {
        ran++;
      },
    }),
    START,
  );
  await waitUntil("the tasks", () => ran === 3, WAIT_MS);
  expect(sdk.spans).toHaveLength(0);
  await node.stop();
  expect(sdk.spans).toHaveLength(3);
});

test("an SDK that never ends its flush: the node stops cleanly, and warns [long]", async () => {
  const forceFlush = (): Promise<void> => new Promise(() => undefined);
  using _sdk = new OtelSdk({ processor: () => Object.assign(new NoopSpanProcessor(), { forceFlush }) });
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "{}" }]);
  const node = await cell.start(tasksOf(), START);
  expect(await node.stop()).toMatchObject({ clean: true });
  expect(JSON.stringify(cell.logged)).toContain("did not export them within 3000 ms");
});

test("a handler hangs: the node begins a flush when it stops, but does not wait for it [long]", async () => {
  using stack = new DisposableStack();
  const [flush, bank] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let flushes = 0;
  const forceFlush = (): Promise<void> => (flushes++, flush.promise);
  stack.use(new OtelSdk({ processor: () => Object.assign(new NoopSpanProcessor(), { forceFlush }) }));
  stack.defer(() => [flush, bank].forEach(({ resolve }) => resolve()));
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "{}" }]);
  const tasks = tasksOf({ execute: () => bank.promise, handlerTimeoutMs: 100, abortGraceMs: 5_000 });
  const node = await cell.start(tasks, START);
  await waitUntil("the hang", () => node.status()!.hanging.length > 0, WAIT_MS);
  await node.stop();
  expect(flushes).toBe(1);
  expect(JSON.stringify(cell.logged)).not.toContain("did not export");
});
