/** How a schedule's record keeps its missed ticks, also when nodes of 0.11.0 change it. */
import { expect, test } from "bun:test";
import type { ScheduleRecord } from "../../../src/backends/coordinator/coordinator.ts";
import {
  readMissed,
  ticksIn,
  withinShare,
  withMadeUpTick,
  withOutage,
  withSendingTick,
} from "../../../src/node/schedules/missed-ticks.ts";
import { withTriggeredTick } from "../../../src/node/schedules/triggered-ticks.ts";
import { Cron } from "../../../src/tasks/definition/schedules/cron.ts";

const START_MS = Date.UTC(2027, 0, 1);
const ticks = new Cron("* * * * *", "UTC");
const at = (minute: number): number => START_MS + minute * 60_000;
const NEW = { topic: "t", name: "often", cron: "* * * * *", timeZone: "UTC", content: "", node: "a" };
const BEGUN: ScheduleRecord = { ...NEW, sinceMs: at(0), throughMs: at(0) };

/** Misses the minutes `first` and `first + 1`. */
function miss(record: ScheduleRecord, first: number): ScheduleRecord {
  return { ...withOutage({ ...record, throughMs: at(first - 1) }, ticks, at(first + 2) - 1), throughMs: at(first + 2) };
}

/** 0.11.0 writes the same, but leaves `missed` as it is. */
function missInOldRelease(record: ScheduleRecord, first: number): ScheduleRecord {
  const { missed: _, ...rest } = miss(record, first);
  return { ...rest, ...(record.missed && { missed: record.missed }) };
}

function listed(record: ScheduleRecord): string {
  const { spans, hasMore } = readMissed(record, ticks);
  return [...(hasMore ? ["…"] : []), ...ticksIn(spans, ticks).map((ms) => (ms - START_MS) / 60_000)].join(" ");
}

test("a fourth and a fifth outage keep the runs of the first", () => {
  expect(listed([10, 20, 30, 40, 50].reduce(miss, BEGUN))).toBe("10 11 20 21 30 31 40 41 50 51");
});

test("a triggered tick stays missed until Kafka has it", () => {
  const triggered = withTriggeredTick(withSendingTick(miss(BEGUN, 10), ticks, at(10)), at(10), []);
  expect(listed(miss(triggered, 20))).toBe("10 11 20 21");
  expect(listed(withMadeUpTick(triggered, ticks, at(10)))).toBe("11");
});

test("1,200 runs that were made up stay so, although the record keeps 1,000 triggers", () => {
  let record: ScheduleRecord = { ...withOutage(BEGUN, ticks, at(1_202)), throughMs: at(1_203) };
  for (let minute = 2; minute <= 1_201; minute++)
    record = withMadeUpTick(
      withTriggeredTick(withSendingTick(record, ticks, at(minute)), at(minute), []),
      ticks,
      at(minute),
    );
  expect(listed(record)).toBe("1 1202");
});

test("100 schedules that have made up 1,000 runs each still fit into one ZooKeeper node", () => {
  const triggeredMs = Array.from({ length: 1_000 }, (_, minute) => at(minute + 1));
  const missed = { spans: [], throughMs: at(1_000), sendingMs: [], hasMore: false };
  const outages = [{ fromMs: at(1), toMs: at(1_000) }];
  const record = withinShare({ ...BEGUN, throughMs: at(1_001), outages, missed, triggeredMs }, 100);
  expect(100 * JSON.stringify(record).length).toBeLessThan(500_000);
  expect([listed(record), record.triggeredMs!.at(-1)]).toEqual(["", at(1_000)]);
});

test("the outages and triggers of 0.11.0 count, and it makes no run get lost", () => {
  const mixed = [50, 60].reduce(missInOldRelease, [10, 20, 30, 40].reduce(miss, BEGUN));
  const triggered = [11, 50].reduce((record, minute) => withTriggeredTick(record, at(minute), []), mixed);
  expect(listed(triggered)).toBe("10 20 21 30 31 40 41 51 60 61");
  expect(listed(miss(triggered, 70))).toBe("10 20 21 30 31 40 41 51 60 61 70 71");
});

test("the count is a lower bound if 0.11.0 may have forgotten an outage", () => {
  const old = [10, 20, 30, 40].reduce(missInOldRelease, BEGUN);
  expect(listed(old)).toBe("… 20 21 30 31 40 41");
  expect(listed(miss(old, 50))).toBe("… 20 21 30 31 40 41 50 51");
});

test("in a cell of 1,000 schedules each keeps three outages, and its count is a lower bound then", () => {
  const record = [10, 20, 30, 40].reduce(miss, BEGUN);
  expect(listed(withinShare(record, 500))).toBe("10 11 20 21 30 31 40 41");
  expect(listed(withinShare(record, 1_000))).toBe("… 20 21 30 31 40 41");
});
