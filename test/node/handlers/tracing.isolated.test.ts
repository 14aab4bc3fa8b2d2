import { describe, expect, test } from "bun:test";
import { type Context, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import {
  BasicTracerProvider,
  NoopSpanProcessor,
  type ReadableSpan,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-base";
import type { TaskContext, TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import type { CheckEffect } from "../../../src/node/handlers/runner.ts";
import { flushSpans } from "../../../src/node/handlers/tracing/sdk.ts";
import { OtelSdk, PRODUCER, type SdkParts, TRACEPARENT } from "../../support/otel-sdk.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { Bench, executeEffect, PID, record } from "./support.ts";

const CHECK = { type: "check", partitionId: PID, offset: 1, epoch: 7, grantNumber: 1 } as CheckEffect;

const WAIT_MS = 120_000;
const throwing = (thrown: unknown) => (): never => {
  throw thrown;
};
const untilAborted = (_task: unknown, { signal }: TaskContext): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener("abort", () => reject(new RangeError("cancelled"))));

function withHeaders(headers: Record<string, string | Uint8Array>) {
  const entries = Object.entries(headers).map(([name, value]) => [name, Buffer.from(value)]);
  return { record: (_pid: number, offset: number) => record(offset, "{}", { headers: Object.fromEntries(entries) }) };
}

/** The outcome or the answer, `error.type`, and the types of the exceptions. */
function endOf({ attributes, events, status }: ReadableSpan): unknown[] {
  expect(status.code).toBe("error.type" in attributes ? SpanStatusCode.ERROR : SpanStatusCode.UNSET);
  const exceptions = events.map((event) => event.attributes!["exception.type"]);
  return [attributes["vouch.outcome"] ?? attributes["vouch.check.answer"], attributes["error.type"], exceptions];
}

test("an attempt has a span by the messaging conventions, which links to the producer's span", async () => {
  using sdk = new OtelSdk();
  await using bench = new Bench({}, withHeaders({ "task-id": "p-7", traceparent: TRACEPARENT, tracestate: "a=1,b=2" }));
  await bench.outcomes([5], { attempts: Uint8Array.of(2) });
  expect(sdk.spans).toHaveLength(1);
  const span = sdk.spans[0]!;
  expect([span.name, span.kind, span.parentSpanContext]).toEqual(["process payments", SpanKind.CONSUMER, undefined]);
  expect(span.instrumentationScope).toMatchObject({ name: "vouch", version: "1.2.3" });
  expect(span.attributes).toEqual({
    "messaging.system": "kafka",
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.destination.name": "payments",
    "messaging.destination.partition.id": "3",
    "messaging.kafka.offset": 5,
    "messaging.kafka.message.key": "k5",
    "messaging.message.id": "p-7",
    "messaging.consumer.group.name": "vouch",
    "messaging.client.id": "n1",
    "vouch.attempt": 2,
    "vouch.outcome": "executed",
  });
  expect(span.links).toMatchObject([{ context: { ...PRODUCER, traceFlags: 1, isRemote: true } }]);
  expect(span.links[0]!.context.traceState!.serialize()).toBe("a=1,b=2");
});

test("a binary key is left out, and a record without a value is a tombstone", async () => {
  using sdk = new OtelSdk();
  const odd = record(1, null, { key: Uint8Array.of(0xff, 0xfe) });
  await using bench = new Bench({ decode: () => null }, { record: () => odd });
  await bench.outcomes([1]);
  const { attributes } = sdk.spans[0]!;
  expect([attributes["messaging.kafka.message.key"], attributes["messaging.kafka.message.tombstone"]]).toEqual([
    undefined,
    true,
  ]);
});

test.each<[string, string | Uint8Array, number]>([
  ["a later version with more fields", `01${TRACEPARENT.slice(2)}-more`, 1],
  ["spaces around it", ` ${TRACEPARENT} `, 1],
  ["nothing in it", "", 0],
  ["bytes that are not UTF-8", Uint8Array.of(0, 0, 0xff, 0xfe, 1), 0],
  ["version ff", `ff${TRACEPARENT.slice(2)}`, 0],
  ["version 00 with more fields", `${TRACEPARENT}-more`, 0],
  ["upper case", TRACEPARENT.toUpperCase(), 0],
  ["a short span id", TRACEPARENT.replace("2e", ""), 0],
  ["a trace id of zeros", TRACEPARENT.replaceAll("1f", "00"), 0],
  ["a span id of zeros", TRACEPARENT.replaceAll("2e", "00"), 0],
])("a traceparent with %s: the task runs, with a link only if the header is valid", async (_, traceparent, links) => {
  using sdk = new OtelSdk();
  await using bench = new Bench({}, withHeaders({ traceparent, tracestate: Uint8Array.of(0xff) }));
  expect(await bench.outcomes([1])).toEqual([AttemptResult.success]);
  expect([sdk.spans.map((span) => span.links.length), bench.lines]).toEqual([[links], []]);
});

test("the spans of a handler and its `decode` are children of its own attempt, also after an await", async () => {
  using sdk = new OtelSdk();
  const tracer = trace.getTracer("user");
  const definition: Partial<TaskDefinition> = {
    decode: async ({ offset }) => tracer.startSpan("decode", { attributes: { offset } }).end(),
    async execute({ offset }) {
      await Bun.sleep(3 - offset);
      tracer.startSpan("charge", { attributes: { offset } }).end();
    },
  };
  // The span that is active while the node starts is no parent of tasks.
  await using bench = tracer.startActiveSpan("start", () => new Bench(definition));
  await bench.outcomes([1, 2]);
  const attempts = sdk.spans.filter(({ name }) => name === "process payments");
  expect(attempts.map((span) => span.parentSpanContext)).toEqual([undefined, undefined]);
  for (const attempt of attempts) {
    const children = sdk.spans.filter((span) => span.parentSpanContext?.spanId === attempt.spanContext().spanId);
    const offset = attempt.attributes["messaging.kafka.offset"];
    expect(children.map(({ name, attributes }) => [name, attributes])).toEqual([
      ["decode", { offset }],
      ["charge", { offset }],
    ]);
  }
  expect(trace.getActiveSpan()).toBeUndefined();
});

describe("the span of an attempt ends once", () => {
  const refused = Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
  test.each<[string, Partial<TaskDefinition>, unknown[]]>([
    ["nothing happened", { execute: throwing(new NothingHappened("no")) }, ["failed", "NothingHappened"]],
    ["a lost answer", { execute: () => Promise.reject(new OutcomeUnknown("lost")) }, ["in-doubt", "OutcomeUnknown"]],
    ["a failure for good", { execute: throwing(new FailedForGood("never")) }, ["failed-for-good", "FailedForGood"]],
    ["a bad response", { execute: () => new Response("", { status: 400 }) }, ["failed", "ResponseNotOk"]],
    ["a bad payload", { decode: throwing(new SyntaxError("bad")) }, ["invalid", "InvalidRecord"]],
    ["a decoder whose server is down", { decode: () => Promise.reject(refused) }, ["not-decoded", "Error"]],
  ])("%s", async (_, definition, [outcome, type]) => {
    using sdk = new OtelSdk();
    await using bench = new Bench(definition);
    await bench.outcomes([1]);
    expect(sdk.spans.map(endOf)).toEqual([[outcome, type, [type]]]);
  });

  test("an error: the span has its message, its cause and its stack", async () => {
    using sdk = new OtelSdk();
    await using bench = new Bench({ execute: throwing(new TypeError("no card", { cause: new Error("expired") })) });
    await bench.outcomes([1]);
    expect(sdk.spans[0]!.status.message).toBe("no card: expired");
    expect(sdk.spans[0]!.events[0]!.attributes).toEqual({
      "exception.type": "TypeError",
      "exception.message": "no card: expired",
      "exception.stacktrace": expect.stringContaining("tracing.isolated.test.ts"),
    });
  });

  test("`throw undefined`", async () => {
    using sdk = new OtelSdk();
    await using bench = new Bench({ execute: throwing(undefined) });
    await bench.outcomes([1]);
    expect(sdk.spans.map(endOf)).toEqual([["failed", "_OTHER", []]]);
  });

  test("a time-out is the error, not what the handler throws after it", async () => {
    using sdk = new OtelSdk();
    await using bench = new Bench({ execute: untilAborted, handlerTimeoutMs: 100 });
    await bench.outcomes([1]);
    expect(sdk.spans.map(endOf)).toEqual([["in-doubt", "TimeoutError", ["TimeoutError", "RangeError"]]]);
  });

  test("an abort, after which the handler returns", async () => {
    using sdk = new OtelSdk();
    await using bench = new Bench({ execute: (task, context) => untilAborted(task, context).catch(() => undefined) });
    bench.runner.execute(executeEffect([1]));
    bench.runner.abortAll("the node stops");
    await bench.runner.idle();
    expect(sdk.spans.map(endOf)).toEqual([["unknown", "AbortError", ["AbortError"]]]);
  });

  test("a node that stops during `decode`", async () => {
    using sdk = new OtelSdk();
    await using bench = new Bench({ decode: () => Bun.sleep(1) });
    bench.runner.execute(executeEffect([1]));
    await bench.runner.close();
    expect(sdk.spans.map(endOf)).toEqual([["not-started", undefined, []]]);
  });

  test("a hang, although the handler ends later", async () => {
    using sdk = new OtelSdk();
    const bank = Promise.withResolvers<void>();
    await using bench = new Bench({ execute: () => bank.promise, handlerTimeoutMs: 100, abortGraceMs: 1 });
    bench.runner.execute(executeEffect([1]));
    await waitUntil("the hang", () => bench.hangs.length > 0, WAIT_MS);
    expect(sdk.spans).toHaveLength(1);
    bank.reject(new Error("late"));
    await waitUntil("the outcome", () => bench.batches.length > 0, WAIT_MS);
    expect(sdk.spans.map(endOf)).toEqual([["hangs", "TimeoutError", ["TimeoutError"]]]);
  });

  test("an uncaught error, which is still traced to its task", async () => {
    using sdk = new OtelSdk();
    const execute: TaskDefinition["execute"] = (task, context) => {
      setTimeout(() => bench.runner.attempts.blame(new URIError("in a callback")));
      return untilAborted(task, context);
    };
    await using bench: Bench = new Bench({ execute });
    expect(await bench.outcomes([1])).toEqual([AttemptResult.threw]);
    expect(sdk.spans.map(endOf)).toEqual([["in-doubt", "URIError", ["URIError", "RangeError"]]]);
  });
});

describe("the span of a check", () => {
  test("links to the producer, and is the parent of the check's own spans", async () => {
    using sdk = new OtelSdk();
    const check = async (): Promise<"executed"> => {
      await Bun.sleep(1);
      trace.getTracer("user").startSpan("ask").end();
      return "executed";
    };
    await using bench = new Bench({ check }, withHeaders({ traceparent: TRACEPARENT }));
    bench.runner.check(CHECK);
    await bench.runner.idle();
    expect(sdk.spans).toMatchObject([
      { name: "ask", parentSpanContext: sdk.spans[1]!.spanContext() },
      { name: "check payments", kind: SpanKind.INTERNAL, links: [{ context: PRODUCER }] },
    ]);
  });

  test.each<[string, unknown, unknown[]]>([
    ["does not know", () => "unknown", ["unknown", undefined, []]],
    ["throws", throwing(new RangeError("down")), ["none", "RangeError", ["RangeError"]]],
    ["answers something else", () => true, ["none", "TypeError", ["TypeError"]]],
    ["is too slow", untilAborted, ["none", "TimeoutError", ["TimeoutError"]]],
  ])("that %s ends once", async (_, check, expected) => {
    using sdk = new OtelSdk();
    let now = 0;
    await using bench = new Bench({ check: check as () => "executed", checkTimeoutMs: 100 }, { now: () => now });
    bench.runner.check(CHECK);
    now = 101;
    await waitUntil("the answer", () => bench.checks.length > 0 && bench.overdue.length !== 1, WAIT_MS);
    expect(sdk.spans.map(endOf)).toEqual([expected]);
  });
});

describe("the outcomes of tasks stay, and each handler is called once", () => {
  const broken = throwing(new Error("the SDK is broken"));
  const processor = (methods: object): SdkParts => ({
    processor: () => Object.assign(new NoopSpanProcessor(), methods),
  });
  const manager = (call: (context: Context, run: () => unknown) => unknown): SdkParts => ({
    contextManager: Object.assign(new AsyncLocalStorageContextManager(), { with: call }),
  });
  const exporter = { export: broken, shutdown: async () => undefined };
  test.each<[string, SdkParts, number]>([
    ["the sampler throws", { config: { sampler: { shouldSample: broken } } }, 1],
    ["a processor throws at the start", processor({ onStart: broken }), 1],
    ["a processor throws at the end", processor({ onEnd: broken }), 1],
    ["the context manager throws at once", manager(broken), 1],
    ["the context manager throws after the handler", manager((_, run) => [run(), broken()]), 1],
    ["the exporter throws", { processor: () => new SimpleSpanProcessor(exporter) }, 0],
  ])("if %s", async (_, parts, warnings) => {
    using _sdk = new OtelSdk(parts);
    const called: number[] = [];
    const execute: TaskDefinition["execute"] = ({ offset }) => {
      called.push(offset);
      if (offset === 2) throw new NothingHappened("no");
      return offset === 3 ? Bun.sleep(1) : undefined;
    };
    await using bench = new Bench({ execute, check: () => "executed" });
    bench.runner.check(CHECK);
    expect(await bench.outcomes([1, 2, 3])).toEqual([
      AttemptResult.success,
      AttemptResult.failure,
      AttemptResult.success,
    ]);
    expect([called, bench.checks.map(({ answer }) => answer)]).toEqual([[1, 2, 3], ["executed"]]);
    expect(bench.lines.filter(({ message }) => message.includes("OpenTelemetry"))).toHaveLength(warnings);
  });
});

test("an SDK that is registered later, or replaced, gets the spans from the next batch on", async () => {
  await using bench = new Bench({});
  await bench.outcomes([1]);
  for (const offset of [2, 3]) {
    using sdk = new OtelSdk();
    await bench.outcomes([offset]);
    expect(sdk.spans.map(({ attributes }) => attributes["messaging.kafka.offset"])).toEqual([offset]);
  }
  expect(bench.lines).toEqual([]);
});

test("an SDK on an API that is too old: the log says once why there are no spans", async () => {
  using stack = new DisposableStack();
  const registry = Symbol.for("opentelemetry.js.api.1");
  Reflect.set(globalThis, registry, { version: "1.4.0", trace: new BasicTracerProvider() });
  stack.defer(() => void Reflect.deleteProperty(globalThis, registry));
  await using bench = new Bench({});
  await bench.outcomes([1]);
  await bench.outcomes([2]);
  expect(bench.lines.map(({ message }) => message)).toEqual([expect.stringContaining("got 1.4.0")]);
});

test("a flush that fails is logged with its reason", async () => {
  const forceFlush = (): Promise<void> => Promise.reject(new Error("no collector"));
  using _sdk = new OtelSdk({ processor: () => Object.assign(new NoopSpanProcessor(), { forceFlush }) });
  const lines: string[] = [];
  await flushSpans((_level, message) => lines.push(message));
  expect(lines).toEqual(["the last spans may be lost: no collector"]);
});
