import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { resolveSchedules } from "../../../src/tasks/definition/schedules/schedules.ts";
import { scheduleWarnings } from "../../../src/node/schedules/schedule-warnings.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const folder = await temporaryFolder("vouch-zones");
afterAll(() => folder.remove());

function warningsOf(cron: string, timeZone = "UTC"): string[] {
  const tasks = [{ topic: "reports", schedules: resolveSchedules({ daily: { cron, timeZone } }) }];
  return scheduleWarnings(tasks, Date.UTC(2023, 0, 1, 12), folder.path);
}

/** A TZif file of a zone that has `hours` until 1 February 2023, and follows `footer` from then on. */
function zoneFile(hours: number, footer: string): Buffer {
  const data = Buffer.alloc(2 * 44 + 15);
  for (const at of [0, 44]) data.write("TZif2", at);
  for (const at of [76, 80]) data.writeUInt32BE(1, at);
  data.writeBigInt64BE(BigInt(Date.UTC(2023, 1) / 1_000), 88);
  data.writeInt32BE(hours * 3_600, 97);
  return Buffer.concat([data, Buffer.from(`\n${footer}\n`)]);
}

test.each([
  ["America/Vancouver", -8, "PST8PDT,M3.2.0,M11.1.0", null],
  ["America/Vancouver", -8, "MST7", "on 2023-02-01 it has UTC-08:00 in Bun, and UTC-07:00 in"],
  ["Europe/Dublin", 0, "IST-1GMT0,M10.5.0,M3.5.0/1", null],
  ["Australia/Lord_Howe", 11, "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", null],
  ["Asia/Tokyo", 8, "JST-9", "on 2023-01-01 it has UTC+09:00 in Bun, and UTC+08:00 in"],
  ["Asia/Tokyo", 8, "damaged", null],
])("the system has %s as %d and then %s: the warning is %p", async (zone, hours, footer, warning) => {
  await Bun.write(join(folder.path, zone), zoneFile(hours, footer));
  expect(warningsOf("0 9 * * *", zone.toLowerCase())).toEqual(
    warning === null ? [] : [expect.stringContaining(warning)],
  );
});

test("only a weekday that Quartz reads otherwise gets a warning", () => {
  expect(warningsOf("0 0 9 ? * 2-6")).toEqual([expect.stringContaining("write MON-FRI")]);
  for (const cron of ["0 0 9 ? * FRI#2", "0 9 * * 2", "0 0 9 ? * 0-4", "@daily"]) expect(warningsOf(cron)).toEqual([]);
});

test.each([
  ["0 9 1-7 * SAT", "write * as the day, and SAT#1 as the weekday", "0 9 * * SAT#1"],
  ["0 0 9 8,9,10,11,12,13,14 * 2", "and 2#2 as", "0 0 9 * * 2#2"],
  ["0 9 1-7,15-21 * MON", "and MON#1,MON#3 as", "0 9 * * MON#1,MON#3"],
  ["0 9 22-28 11 THU", "and THU#4 as", "0 9 * 11 THU#4"],
  ["0 9 25-31 * FRI", "and FRI#L as", "0 9 * * FRI#L"],
  ["0 9 1-31 * MON", "For the weekday alone, write * as the day", "0 9 * * MON"],
  ["0 0 31 * *", "day 31 is skipped in 5 of its 12 months. For the last day of each month, write L", "0 0 L * *"],
  ["0 0 15,30 * *", "day 30 is skipped in 1 of its 12 months", "0 0 15,L * *"],
  ["0 0 0 31 3,6,9,12 ?", "day 31 is skipped in 2 of its 4 months", "0 0 0 L 3,6,9,12 ?"],
])("the days of %p get a warning, and what it suggests gets none", (cron, warning, meant) => {
  expect(warningsOf(cron)).toEqual([expect.stringContaining(warning)]);
  expect(warningsOf(meant)).toEqual([]);
});

test("days that look intended get no warning", () => {
  const withWeekday = ["0 0 1 * MON", "0 0 1,15 * MON", "0 9 1-7 * *", "0 9 1-7 * ?", "0 9 1-7 * +SAT"];
  const late = ["0 0 31 12 *", "0 0 29 2 *", "0 0 28-31 * *", "0 0 */5 * *", "0 0 30 6,9 *", "0 0 30,L * *"];
  expect([...withWeekday, ...late, "31 0 * * *", "@monthly"].flatMap((cron) => warningsOf(cron))).toEqual([]);
});
