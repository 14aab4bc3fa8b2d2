import { expect, jest, test } from "bun:test";
import { allInOrder, Periodic, WakeUp } from "../../src/util/waiting.ts";

test("an early run of a periodic action replaces the run of its timer, and a stop ends both", () => {
  jest.useFakeTimers();
  try {
    const [began, runs]: [number, number[]] = [performance.now(), []];
    const periodic = new Periodic(100, () => runs.push(Math.round(performance.now() - began)));
    for (const ms of [70, 10, 130]) {
      jest.advanceTimersByTime(ms);
      periodic.runIfNearlyDue();
    }
    periodic.stop();
    jest.advanceTimersByTime(500);
    periodic.runIfNearlyDue();
    expect(runs).toEqual([80, 180]);
  } finally {
    jest.useRealTimers();
  }
});

test("a wake-up without a pause ends the next pause, and two during a pause end only that one", async () => {
  const wakeUp = new WakeUp();
  wakeUp.wake();
  expect(await wakeUp.wait(60_000)).toBe(true);
  const pause = wakeUp.wait(60_000);
  wakeUp.wake();
  wakeUp.wake();
  expect([await pause, await wakeUp.wait(1)]).toEqual([true, false]);
});

test("of checks that run together, the first in the list decides the error, even if it fails last", async () => {
  const slow = Bun.sleep(1).then(() => Promise.reject(new Error("first")));
  await expect(allInOrder([Promise.resolve(1), slow, Promise.reject(new Error("second"))])).rejects.toThrow("first");
  expect(await allInOrder([Promise.resolve(1), false])).toEqual([1, false]);
});
