import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { CheckEffect } from "../../../src/node/handlers/runner.ts";
import { Bench, PID } from "./support.ts";

const effect: CheckEffect = { type: "check", partitionId: PID, offset: 8, epoch: 2, grantNumber: 31 };

const answers: [string, unknown, string][] = [
  ["executed", () => "executed", "executed"],
  ["not-executed", () => "not-executed", "not-executed"],
  ["unknown", () => "unknown", "unknown"],
  ["a promise of an answer", async () => "executed", "executed"],
  ["nothing", () => undefined, "none"],
  ["true", () => true, "none"],
  ["another word", async () => "done", "none"],
  ["an object", () => ({ executed: true }), "none"],
  ["an error", () => expect.unreachable("the sink is down"), "none"],
  ["a rejection", () => Promise.reject(new Error("sink down")), "none"],
  [
    "a rejection without a prototype",
    () => Promise.reject(new Proxy({}, { getPrototypeOf: () => expect.unreachable() })),
    "none",
  ],
];
for (const [name, check, expected] of answers) {
  test(`R6: a check that answers ${name} gives the answer "${expected}"`, async () => {
    await using bench = new Bench({ check: check as NonNullable<TaskDefinition["check"]> });
    bench.runner.check(effect);
    expect(bench.checks).toEqual([]);
    await bench.runner.idle();
    expect(bench.checks as unknown[]).toEqual([{ offset: 8, grantNumber: 31, answer: expected }]);
    expect(bench.lines.length).toBe(expected === "none" ? 1 : 0);
  });
}

test("R6: a check that takes too long is aborted, and its late answer is ignored", async () => {
  const gate = Promise.withResolvers<"executed">();
  let aborted = false;
  await using bench = new Bench({
    checkTimeoutMs: 20,
    check: (_task, context) => {
      const { signal } = context;
      aborted = signal.aborted; // on a busy machine, the time can be over before the check begins
      signal.addEventListener("abort", () => (aborted = true));
      return gate.promise;
    },
  });
  bench.runner.check(effect);
  await bench.runner.idle();
  expect(bench.checks).toEqual([{ offset: 8, grantNumber: 31, answer: "none" }]);
  expect(aborted).toBe(true);
  gate.resolve("executed");
  await Bun.sleep(5);
  expect(bench.checks).toHaveLength(1);
  expect(bench.lines.map(({ message }) => message)).toEqual([expect.stringContaining("it ran longer than")]);
});

test("a check gets the task, and the token of its adoption", async () => {
  let seen = "";
  await using bench = new Bench({
    check: (task, context) => {
      seen = `${task.offset} ${context.token.epoch}-${context.token.sequence} ${context.attempt}`;
      return "executed";
    },
  });
  bench.runner.check(effect);
  await bench.runner.idle();
  expect(seen).toBe("8 2-31 0");
});

test("without a check the answer is unknown, and without the record there is no answer", async () => {
  await using without = new Bench({});
  without.runner.check(effect);
  await without.runner.idle();
  expect(without.checks[0]!.answer).toBe("unknown");
  await using lost = new Bench({ check: () => "executed" }, { record: () => null });
  lost.runner.check(effect);
  await lost.runner.idle();
  expect(lost.checks[0]!.answer).toBe("none");
  expect(lost.lines[0]!.message).toContain("not kept any more");
});

test("R12: the watchdog gets a check's time limit before the check starts", async () => {
  const told: number[] = [];
  let inside = 0;
  const guard = { work: (running: number) => void told.push(running), setCurrentTask() {}, healthyUntil: () => 1e9 };
  await using bench = new Bench(
    {
      check: () => {
        inside = told.at(-1)!;
        return "executed";
      },
    },
    { guard },
  );
  bench.runner.check(effect);
  expect(inside).toBe(1);
  expect(told.at(-1)).toBe(0);
});

test.each([
  ["answers", "check", "resolve"],
  ["throws", "check", "reject"],
  ["is decoded", "decode", "resolve"],
  ["cannot be decoded", "decode", "reject"],
] as const)("R21: a check that passes its time limit is overdue until it %s", async (_, slow, end) => {
  const gate = Promise.withResolvers<"executed">();
  let now = 0;
  const definition = { checkTimeoutMs: 20, abortGraceMs: 10, check: () => "executed" as const };
  await using bench = new Bench({ ...definition, [slow]: () => gate.promise }, { now: () => now });
  bench.runner.check(effect);
  now = 20;
  await bench.runner.idle();
  expect([bench.overdue, bench.runner.checks.hanging()]).toEqual([[1], []]);
  now = 35;
  expect(bench.runner.checks.hanging()).toMatchObject([{ task: "payments:3:8", ageMs: 35, hangsForMs: 5 }]);
  gate[end]("executed");
  await Bun.sleep(0);
  expect([bench.overdue, bench.runner.checks.hanging()]).toEqual([[1, -1], []]);
  await bench.runner.idle();
  expect(bench.checks).toMatchObject([{ answer: "none" }]);
});

test("R23b: if the user's decode refuses a task in doubt, nobody knows whether it ran: it is no dead letter", async () => {
  // The same record may have been decoded, and run, while the decoder's database was up.
  const refuse = () => {
    throw new Error("Connection terminated unexpectedly");
  };
  for (const decode of [refuse, async () => refuse()]) {
    await using bench = new Bench({ decode, check: () => "executed" });
    bench.runner.check(effect);
    await bench.runner.idle();
    expect(bench.checks).toMatchObject([{ offset: 8, answer: "unknown" }]);
  }
});
