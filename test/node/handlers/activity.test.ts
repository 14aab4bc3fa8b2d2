import { expect, test } from "bun:test";
import { batched } from "../../../src/definitions.ts";
import { Activity } from "../../../src/node/handlers/activity.ts";
import type { Attempt } from "../../../src/node/handlers/attempt.ts";
import { TaskNotes } from "../../../src/node/handlers/task-notes.ts";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { Bench, PID } from "./support.ts";

/** Runs a handler, which must succeed, and returns what its attempt has kept. */
async function keptAfter(use: (context: Attempt) => unknown): Promise<Activity | null> {
  let attempt: Attempt | undefined;
  await using bench = new Bench({ execute: (_, context) => void use((attempt = context as Attempt)) });
  expect(await bench.outcomes([0])).toEqual([AttemptResult.success]);
  return attempt!.activity;
}

function refuse(): never {
  throw new Error("refused");
}

const circular: Record<string, unknown> = {};
circular["self"] = circular;
const revoked = Proxy.revocable({}, {});
revoked.revoke();

test("an attempt that neither reports nor logs keeps nothing", async () => {
  expect(await keptAfter(({ progress, log }) => [progress, log])).toBeNull();
});

test.each<[string, unknown]>(
  [
    ["undefined", undefined],
    ["null", null],
    ["NaN", NaN],
    ["Infinity", Infinity],
    ["a bigint", 1n],
    ["a symbol", Symbol("s")],
    ["a circular object", circular],
    ["an object without a prototype", Object.create(null)],
    ["a getter that throws", Object.defineProperty({}, "a", { get: refuse, enumerable: true })],
    ["conversions that throw", { toJSON: refuse, toString: refuse, valueOf: refuse }],
    ["a revoked proxy", revoked.proxy],
    ["10 MB of text", "🙂".repeat(2_500_000)],
    ["many bytes", Buffer.alloc(10_000)],
  ].map(([name, value]) => [name as string, { value }]),
)("%s in any argument fails no task, and is kept short", async (_, given) => {
  const { value } = given as { value: never };
  const kept = await keptAfter(({ progress, log }) => {
    progress(0.5, value);
    progress(value);
    progress(value);
    log.info(value, value);
    log.error("nested", { value });
  });
  const { progress, lines } = kept!;
  expect(progress!.fraction).toBe(0.5);
  expect(Buffer.byteLength(progress!.text)).toBeLessThanOrEqual(200);
  expect(lines.map(({ level }) => level)).toEqual(["warn", "info", "error"]);
  expect(lines[0]!.text).toStartWith("context.progress: expected a fraction from 0 to 1, got ");
  for (const { text } of lines) {
    expect(Buffer.byteLength(text)).toBeLessThanOrEqual(500);
    expect(text).not.toContain("\ufffd");
  }
});

test.each([
  [-1, 0],
  [50, 1],
])("the fraction %d counts as %d, with a warning", async (given, fraction) => {
  const kept = await keptAfter(({ progress }) => progress(given));
  expect(kept).toMatchObject({ progress: { fraction, text: "" }, lines: [{ level: "warn" }] });
});

test("a line has its details as they were at the call, and an error without its stack", async () => {
  const kept = await keptAfter(({ log }) => {
    const rows = [1];
    log.info("read", { rows });
    rows.push(2);
    log.warn("retrying", new Error("disk full"));
    log.info("file", "a.csv");
  });
  expect(kept!.lines.map(({ text }) => text)).toEqual([
    "read rows=[1]",
    "retrying error=disk full",
    "file details=a.csv",
  ]);
});

test("of 1,000 lines the last 20 are kept", () => {
  const activity = new Activity();
  for (let line = 1; line <= 1_000; line++) activity.addLine("info", `${line}`, {});
  expect([activity.lines.length, activity.lines[0]!.text, activity.earlierLines]).toEqual([20, "981", 980]);
});

/** Runs a handler on a clock that only `pass` moves. Returns the error for its dead letter, and the one in its story. */
async function errorsOf(handler: (context: Attempt, bench: Bench, pass: (ms: number) => void) => unknown) {
  let nowMs = 0;
  const notes = new TaskNotes(false);
  const execute = (_: unknown, context: unknown) =>
    Bun.sleep(0).then(() => handler(context as Attempt, bench, (ms) => (nowMs += ms)));
  await using bench: Bench = new Bench({ execute }, { now: () => nowMs, notes });
  await bench.outcomes([0]);
  return [bench.runner.failures.errorOf(PID, 0)?.message, notes.of(PID, 0)?.calls?.[0]?.[4]];
}

test.each<[string, Parameters<typeof errorsOf>[0]]>([
  ["times out", (context, _, pass) => (pass(60_000), context.poll())],
  ["an operator aborts", (_, { runner }) => runner.attempts.abort(PID, 0, { by: "anna" })],
  ["its node aborts", (_, { runner }) => runner.abortAll("cut off")],
])("an attempt that %s keeps its last fraction, but not the text, however its handler ends", async (_, abort) => {
  for (const end of [(signal: AbortSignal) => signal.throwIfAborted(), refuse, () => {}]) {
    const errors = await errorsOf((context, ...more) => {
      for (const fraction of [0.1, 0.4]) context.progress(fraction, "ines");
      abort(context, ...more);
      end(context.signal);
    });
    expect(errors).toEqual(Array(2).fill(expect.stringMatching(/^[^%]+ \(at 40 % progress\)$/)));
    expect(String(errors)).not.toContain("ines");
  }
});

test("each task of a batch that times out keeps its own fraction", async () => {
  let nowMs = 0;
  const execute = batched(
    async (_, { contexts, signal }) => {
      for (const [i, { progress }] of contexts.entries()) progress(i / 2);
      await Bun.sleep(0);
      nowMs += 60_000;
      signal.throwIfAborted();
    },
    { size: 2 },
  );
  await using bench = new Bench({ execute }, { now: () => nowMs });
  await bench.outcomes([0, 1]);
  const percents = [0, 1].map((offset) => bench.runner.failures.errorOf(PID, offset)!.message.match(/\d+ %/g)?.join());
  expect(percents).toEqual(["0 %", "50 %"]);
});

test("the error of an attempt that fails by itself has no fraction", async () => {
  expect(await errorsOf(({ progress }) => (progress(0.4), refuse()))).toEqual(["refused", "Error: refused"]);
});

test.each([
  ["20,000 sends one by one", true, { chunk: 1, writeMs: 5, workMs: 0 }],
  ["sends in chunks to a slow log", false, { chunk: 10, writeMs: 1_000, workMs: 0 }],
  ["slow work between quick sends", false, { chunk: 1, writeMs: 5, workMs: 1_000 }],
])("a time-out after %s hints at Promise.all: %p", async (_, hints, { chunk, writeMs, workMs }) => {
  const errors = await errorsOf(async ({ send }, { producer }, pass) => {
    producer.guard = async () => pass(writeMs);
    for (let id = 0; id < 20_000; pass(workMs))
      await Promise.all(Array.from({ length: chunk }, () => send("rows", 1, { id: id++ })));
  });
  for (const error of errors) {
    expect(error).toContain("handlerTimeoutMs");
    expect(error!.includes("await Promise.all")).toBe(hints);
  }
});
