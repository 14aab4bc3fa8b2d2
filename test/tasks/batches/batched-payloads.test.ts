/** A batch changes its payloads and fails. Its tasks are then called alone, and must not see those changes. */
import { expect, test } from "bun:test";
import { AttemptResult } from "../../../src/core/protocol/events.ts";
import { batched, NothingHappened, OutcomeUnknown, type Task, type TaskDefinition } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { Bench, record } from "../../node/handlers/support.ts";

const OFFSETS = [...Array(20).keys()];
const BAD = 7;
const { success, failure, notStarted } = AttemptResult;

interface Payment {
  amount: number;
}

class Transfer implements Payment {
  amount = 5;
}

/** No copy could reach its amount. */
class Money implements Payment {
  #amount = 5;
  get amount(): number {
    return this.#amount;
  }
  set amount(amount: number) {
    this.#amount = amount;
  }
}

function openBank(badOffset: number | null = BAD) {
  const paid: number[] = [];
  const execute = batched<Payment>(
    (tasks) => {
      for (const { payload } of tasks) payload.amount *= 100;
      if (tasks.some(({ offset }) => offset === badOffset)) throw new NothingHappened("a bad row");
      paid.push(...tasks.map(({ payload }) => payload.amount));
    },
    { size: OFFSETS.length, waitMs: 1_000 },
  );
  return { paid, execute };
}

async function runAll(definition: Partial<TaskDefinition<Payment>>): Promise<number[]> {
  await using node = new Bench(definition, { record: (_, offset) => record(offset, '{"amount":5}') });
  return await node.outcomes(OFFSETS);
}

test.each([
  ["JSON", {}],
  ["a class", { decode: () => new Money() }],
  ["an asynchronous decode", { decode: async () => new Money() }],
])("with %s, the 19 good tasks pay what was sent, in the same attempt", async (_, more) => {
  const { paid, execute } = openBank();
  expect(await runAll({ execute, ...more })).toEqual(OFFSETS.map((offset) => (offset === BAD ? failure : success)));
  expect(paid).toEqual(Array(19).fill(500));
});

test.each<[string, (task: Task<Payment>) => Task<Payment>]>([
  ["in place", (task) => (task.payload.amount++, task)],
  ["in a new task", (task) => ({ ...task, payload: { amount: task.payload.amount + 1 } })],
])("a fee that a wrapper of batched has added %s is paid once", async (_, addFee) => {
  const { paid, execute } = openBank();
  await runAll({ execute: (task, context) => execute(addFee(task), context) });
  expect(paid).toEqual(Array(19).fill(600));
});

test("behind a wrapper, a task whose instance of a class was changed starts anew, and uses no attempt", async () => {
  const { paid, execute } = openBank();
  await using node = new Bench({ decode: () => new Transfer(), execute: (task, context) => execute(task, context) });
  const first = await node.outcomes(OFFSETS);
  expect([paid, first]).toEqual([[], Array(20).fill(notStarted)]);
  await using again = new Bench({ decode: () => new Transfer(), execute: (task, context) => execute(task, context) });
  await again.outcomes(OFFSETS);
  expect(paid).toEqual(Array(19).fill(500));
});

test("a wrapper runs once if the failed batch has only read its instances", async () => {
  const execute = batched<Payment>((tasks) => {
    if (tasks.length > 1) throw new NothingHappened("a bad row");
  });
  const outcomes = await runAll({ decode: () => new Transfer(), execute: (task, context) => execute(task, context) });
  expect(outcomes).toEqual(Array(20).fill(success));
});

/** Has no getter, so nothing shows its amount. */
class Purse {
  #cents = 5;
  multiply(factor: number): number {
    return (this.#cents *= factor);
  }
}

const AMOUNTS = new WeakMap<object, number>();
/** What a compiler for an older JavaScript makes of `Purse`. */
class CompiledPurse {
  readonly currency = "EUR";
  constructor() {
    AMOUNTS.set(this, 5);
  }
  multiply(factor: number): number {
    return AMOUNTS.set(this, AMOUNTS.get(this)! * factor).get(this)!;
  }
}

type Fields = Pick<URLSearchParams, "get" | "set">;
const inFields = (fields: Fields, factor: number): number => {
  fields.set("amount", String(Number(fields.get("amount")) * factor));
  return Number(fields.get("amount"));
};
const inProperty = (payment: Payment, factor: number): number => (payment.amount *= factor);
const byMethod = (purse: Purse, factor: number): number => purse.multiply(factor);

/** Each amount has the same function, as in currency.js, and the same formatter. */
const SETTINGS = { round: (amount: number) => Math.round(amount), format: new Intl.NumberFormat("en") };

/** Where the amount is, how to make a payload, and how to multiply its amount. */
type Holder = [string, () => unknown, (payload: never, factor: number) => number];
const READABLE: Holder[] = [
  ["a #private field with a getter", () => new Money(), inProperty],
  ["a #private field of a base class", () => new (class extends Money {})(), inProperty],
  ["URLSearchParams", () => new URLSearchParams("amount=5"), inFields],
  ["a URL", () => new URL("http://bank.example/?amount=5"), (url, factor) => inFields(url.searchParams, factor)],
  ["Headers", () => new Headers({ amount: "5" }), inFields],
  ["FormData", (form = new FormData()) => (form.set("amount", "5"), form), inFields],
  ["an ArrayBuffer", () => Int32Array.of(5).buffer, (bytes, factor) => (new Int32Array(bytes)[0]! *= factor)],
  ["a hidden property", () => Object.defineProperty(new Transfer(), "amount", { enumerable: false }), inProperty],
  ["an instance with settings that all tasks share", () => Object.assign(new Transfer(), SETTINGS), inProperty],
];
const UNREADABLE: Holder[] = [
  ["a #private field without a getter", () => new Purse(), byMethod],
  ["a WeakMap", () => new CompiledPurse(), byMethod],
  ["a closure", (cents = 5) => ({ multiply: (factor: number) => (cents *= factor) }), byMethod],
  [
    "a closure whose calls can be chained",
    (cents = 5) => ({
      multiply(factor: number, report: (cents: number) => void) {
        report((cents *= factor));
        return this;
      },
    }),
    (purse, factor, cents = 0) => (purse.multiply(factor, (now) => (cents = now)), cents),
  ],
  [
    "the last of 2,000 lines",
    () => new Set(Array.from({ length: 2_000 }, () => ({ sum: { amount: 5 } }))),
    (lines, factor) => inProperty([...lines].at(-1).sum, factor),
  ],
];

function openWrappedBank([, make, multiply]: Holder, factor: number) {
  const paid: number[] = [];
  const pay = batched<{ held: unknown }>(
    (tasks) => {
      const amounts = tasks.map(({ payload }) => multiply(payload.held as never, factor));
      if (tasks.some(({ offset }) => offset === BAD)) throw new NothingHappened("a bad row");
      paid.push(...amounts);
    },
    { size: OFFSETS.length, waitMs: 1_000 },
  );
  return { paid, pay, decode: () => ({ held: make() }) };
}

test.each([...READABLE, ...UNREADABLE])("behind a wrapper, an amount in %s is multiplied once", async (...holder) => {
  const { paid, pay, decode } = openWrappedBank(holder.slice(0, 3) as Holder, 100);
  await using node = new Bench({ decode, execute: (task, context) => pay(task as never, context) });
  const first = await node.outcomes(OFFSETS);
  await node.outcomes(OFFSETS.filter((offset) => first[offset] === notStarted));
  expect(paid).toEqual(Array(19).fill(500));
  expect(node.lines[0]!.message).toContain("may have changed a payload");
});

test.each(READABLE)(
  "a wrapper that wraps errors parks no good task whose amount in %s is the same",
  async (...holder) => {
    const { paid, pay, decode } = openWrappedBank(holder.slice(0, 3) as Holder, 1);
    const wrap = (cause: unknown) => Promise.reject(new OutcomeUnknown("the payment failed", { cause }));
    await using node = new Bench({ decode, execute: (task, context) => pay(task as never, context).catch(wrap) });
    await node.outcomes(OFFSETS);
    expect(paid).toEqual(Array(19).fill(5));
  },
);

test("a batch that succeeds decodes each payload once, and copies none", async () => {
  const seen = { decodes: 0, copies: 0 };
  const decode = (): Payment => {
    seen.decodes++;
    return new Proxy({ amount: 5 }, { ownKeys: (target) => (seen.copies++, Reflect.ownKeys(target)) });
  };
  await runAll({ execute: openBank(null).execute, decode });
  expect(seen).toEqual({ decodes: 20, copies: 0 });
});

test("a task whose second decode fails is not called, and is not in doubt", async () => {
  const { paid, execute } = openBank();
  let decodes = 0;
  const decode = async () => (++decodes > OFFSETS.length ? Promise.reject(new Error("no registry")) : new Money());
  expect([await runAll({ execute, decode }), paid]).toEqual([Array(20).fill(failure), []]);
});

test("a test cell pays the same", async () => {
  const { paid, execute } = openBank();
  const tasks = {
    topic: "payments",
    onUnknown: "park",
    onError: "retry",
    retry: { attempts: 2, delaysMs: [200] },
    decode: () => new Money(),
    execute,
  } as const;
  await using cell = await startTestCell(tasks, { timeoutMs: 60_000 });
  await cell.sendMany(
    "payments",
    OFFSETS.map(() => ({ payload: Buffer.from("5") })),
  );
  await cell.settle();
  expect(paid).toEqual(Array(19).fill(500));
});
