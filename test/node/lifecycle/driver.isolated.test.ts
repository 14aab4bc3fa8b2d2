import { afterEach, expect, jest, test } from "bun:test";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { BUSY_INTERVAL_MS, Driver, IDLE_INTERVAL_MS } from "../../../src/node/lifecycle/driver.ts";

const drivers: Driver[] = [];
afterEach(() => {
  for (const driver of drivers.splice(0)) driver.stop();
});

function onFault(error: Error): never {
  throw error;
}

interface Made {
  readonly driver: Driver;
  readonly events: CoreEvent[];
  readonly effects: CoreEffect[];
  readonly log: string[];
}

function make(
  step: (event: CoreEvent) => readonly CoreEffect[] = () => [],
  extra: { preStepHooks?: (() => CoreEvent | null)[]; carryOut?: (effect: CoreEffect, driver: Driver) => void } = {},
): Made {
  const events: CoreEvent[] = [];
  const effects: CoreEffect[] = [];
  const log: string[] = [];
  const driver: Driver = new Driver({
    core: {
      step(event) {
        events.push(event);
        log.push(event.type);
        return step(event);
      },
    },
    now: () => 0,
    carryOut: (effect) => {
      effects.push(effect);
      log.push(`-> ${effect.type}`);
      extra.carryOut?.(effect, driver);
    },
    preStepHooks: extra.preStepHooks ?? [],
    onTimer: () => log.push("on tick"),
    onFault,
  });
  drivers.push(driver);
  return { driver, events, effects, log };
}

/** For each step, `mores` says whether another event follows in the same pass. */
function makePasses(preStepHooks: (() => CoreEvent | null)[] = [], stepMs = 0): { driver: Driver; mores: boolean[] } {
  const mores: boolean[] = [];
  const core = {
    step: (_event: CoreEvent, _now: number, more: boolean): readonly CoreEffect[] => {
      mores.push(more);
      return [];
    },
  };
  const now = (): number => mores.length * stepMs;
  const driver = new Driver({ core, now, carryOut: () => undefined, preStepHooks, onTimer: () => undefined, onFault });
  drivers.push(driver);
  return { driver, mores };
}

const lost: CoreEvent = { type: "group-left" };
const jump: CoreEvent = { type: "clock-jump" };
const dial: CoreEffect = { type: "dial", peer: "b/1" };
const leave: CoreEffect = { type: "leave-group" };

test("posted events are handled in order within one pass, each with its effects", async () => {
  const { driver, log } = make((event) => (event.type === "drain" ? [dial, leave] : []));
  driver.start();
  driver.post({ type: "drain" });
  driver.post(lost);
  expect(log).toEqual([]);
  await Promise.resolve();
  expect(log).toEqual(["drain", "-> dial", "-> leave-group", "group-left"]);
});

test("an event that is posted before the start waits for the start", async () => {
  const { driver, log } = make();
  driver.post(lost);
  await Promise.resolve();
  expect(log).toEqual([]);
  driver.start();
  await Promise.resolve();
  expect(log).toEqual(["group-left"]);
});

test("an event that an effect causes is handled after the other effects of its step", async () => {
  const { driver, log } = make((event) => (event.type === "drain" ? [dial, leave] : []), {
    carryOut: (effect, self) => effect.type === "dial" && self.post(lost),
  });
  driver.start();
  driver.post({ type: "drain" });
  await Promise.resolve();
  expect(log).toEqual(["drain", "-> dial", "-> leave-group", "group-left"]);
});

test("R17: before every event the driver runs its hooks (deadline, clock), and handles their events first", async () => {
  let at = 0;
  const deadline = (): CoreEvent | null => (at++ % 2 === 0 ? { type: "coordinator-deadline", at } : null);
  const { driver, log } = make(() => [], { preStepHooks: [deadline, () => (at === 3 ? jump : null)] });
  driver.start();
  driver.post(lost);
  driver.post(lost);
  driver.post(lost);
  await Promise.resolve();
  expect(log).toEqual([
    "coordinator-deadline",
    "group-left",
    "group-left",
    "coordinator-deadline",
    "clock-jump",
    "group-left",
  ]);
});

test("events that are posted together share a pass of the core, up to 16 of them", async () => {
  const { driver, mores } = makePasses([() => (mores.length === 0 ? jump : null)]);
  driver.start();
  driver.post(lost);
  await Promise.resolve();
  expect(mores).toEqual([true, false]);
  mores.length = 0;
  for (let count = 0; count < 20; count++) driver.post(lost);
  await Promise.resolve();
  const turns = mores.flatMap((more, index) => (more ? [] : [index]));
  expect(turns).toEqual([16, 20]);
});

test("after 1,000 events the driver ends the core's pass and lets the event loop run", async () => {
  const { driver, mores } = makePasses();
  for (let count = 0; count < 1_005; count++) driver.post(lost);
  driver.start();
  await Promise.resolve();
  expect(mores.length).toBe(1_000);
  expect(mores.at(-1)).toBe(false);
  while (mores.length < 1_005) await Bun.sleep(1);
  expect(mores.at(-1)).toBe(false);
});

test("after 50 ms of events the driver ends the core's pass and lets the event loop run", async () => {
  const { driver, mores } = makePasses([], 20);
  for (let count = 0; count < 10; count++) driver.post(lost);
  driver.start();
  await Promise.resolve();
  expect(mores).toEqual([true, true, true, false]);
  while (mores.length < 10) await Bun.sleep(1);
});

test("the 50 ms add up across microtasks", async () => {
  const { driver, mores } = makePasses([], 20);
  driver.start();
  for (let count = 0; count < 10; count++) {
    driver.post(lost);
    await Promise.resolve();
  }
  expect(mores).toHaveLength(3);
});

test("an endless chain of events does not stop timers", async () => {
  const { driver, events } = make(() => [dial], { carryOut: (_effect, self) => self.post(lost) });
  driver.start();
  driver.post(lost);
  do await Bun.sleep(5);
  while (events.length <= 1_000);
  const before = events.length;
  driver.stop();
  await Bun.sleep(5);
  expect(events.length).toBe(before);
});

test("an endless chain of promises does not stop timers", async () => {
  const { driver, events } = make(() => [dial], {
    carryOut: (_effect, self) => void Promise.resolve().then(() => self.post(lost)),
  });
  driver.start();
  driver.post(lost);
  do await Bun.sleep(5);
  while (events.length <= 1_000);
});

test("the timer fires often while events arrive, and rarely otherwise", async () => {
  jest.useFakeTimers();
  try {
    const { driver, log } = make();
    const ticksIn = async (ms: number): Promise<number> => {
      const before = log.filter((line) => line === "timer").length;
      jest.advanceTimersByTime(ms);
      await Promise.resolve();
      return log.filter((line) => line === "timer").length - before;
    };
    driver.start();
    expect(await ticksIn(BUSY_INTERVAL_MS)).toBe(1);
    expect(log).toEqual(["on tick", "timer"]);
    expect(await ticksIn(IDLE_INTERVAL_MS - 1)).toBe(0);
    expect(await ticksIn(1)).toBe(1);
    driver.post(lost);
    await Promise.resolve();
    expect(await ticksIn(BUSY_INTERVAL_MS)).toBe(1);
    expect(await ticksIn(BUSY_INTERVAL_MS)).toBe(1);
    expect(await ticksIn(BUSY_INTERVAL_MS)).toBe(0);
  } finally {
    jest.useRealTimers();
  }
});

test.each([
  ["a task is due, but for that reason only once in the busy interval", false, [150, 170, 170, 170, 333]],
  ["a run-at has come, but for that reason only once in 4 ms", true, [150, 154, 158, 162, 333]],
])("the timer fires when %s", async (_, isRunAt, expected) => {
  jest.useFakeTimers();
  try {
    const dueTimes = [150, 151, 155, 162, 333];
    const startTimes: number[] = [];
    let now = 0;
    const step = (): CoreEffect[] => {
      for (; dueTimes[0]! <= now; dueTimes.shift()) startTimes.push(now);
      return [];
    };
    const nextDueAt = (): number => dueTimes[0] ?? Infinity;
    const core = { step, nextDueAt, ...(isRunAt && { nextRunAt: nextDueAt }) };
    const driver = new Driver({ core, now: () => now, carryOut() {}, preStepHooks: [], onTimer() {}, onFault });
    drivers.push(driver);
    driver.start();
    while (++now < 500) {
      jest.advanceTimersByTime(1);
      await Promise.resolve();
    }
    expect(startTimes).toEqual(expected);
  } finally {
    jest.useRealTimers();
  }
});

test("after the stop no event is handled, not even those that the last step posted", async () => {
  const { driver, log } = make(() => [dial], { carryOut: (_effect, self) => (self.post(lost), self.stop()) });
  driver.start();
  driver.post(lost);
  driver.post(lost);
  await Bun.sleep(2 * BUSY_INTERVAL_MS);
  driver.post(lost);
  await Bun.sleep(1);
  expect(log).toEqual(["group-left", "-> dial"]);
});
