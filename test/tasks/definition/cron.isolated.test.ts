import { expect, spyOn, test } from "bun:test";
import { Cron as Matcher } from "croner";
import { Cron } from "../../../src/tasks/definition/schedules/cron.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

function ticks(text: string, zone: string, from: string, count: number): string[] {
  const cron = new Cron(text, zone);
  let ms = Date.parse(from);
  return Array.from({ length: count }, () => new Date((ms = cron.after(ms))).toISOString().slice(5, 16));
}

test.each([
  [
    "a skipped time runs when the gap ends",
    "30 2 * * *",
    "Europe/Berlin",
    "2027-03-27T12:00Z",
    ["03-28T01:00", "03-29T00:30"],
  ],
  ["two skipped times run once", "15,45 2 * * *", "Europe/Berlin", "2027-03-27T12:00Z", ["03-28T01:00", "03-29T00:15"]],
  ["a repeated time runs once", "30 2 * * *", "Europe/Berlin", "2027-10-30T12:00Z", ["10-31T00:30", "11-01T01:30"]],
  ["also when asked in its second pass", "30 2 * * *", "Europe/Berlin", "2027-10-31T01:10Z", ["11-01T01:30"]],
  [
    "an interval goes on in the repeated hour",
    "*/30 * * * *",
    "Europe/Berlin",
    "2027-10-31T00:15Z",
    ["10-31T00:30", "10-31T01:00", "10-31T01:30", "10-31T02:00"],
  ],
  [
    "an hourly tick gets no extra one",
    "15 * * * *",
    "Europe/Berlin",
    "2027-03-28T00:00Z",
    ["03-28T00:15", "03-28T01:15"],
  ],
  ["a gap of half an hour", "15 2 * * *", "Australia/Lord_Howe", "2027-10-02T00:00Z", ["10-02T15:30", "10-03T15:15"]],
  ["a day without midnight", "@daily", "America/Santiago", "2026-09-05T12:00Z", ["09-06T04:00", "09-07T03:00"]],
  ["a day with two midnights", "0 0 * * *", "America/Havana", "2026-10-31T12:00Z", ["11-01T04:00", "11-02T05:00"]],
  ["a day that a country left out", "0 9 30 12 *", "Pacific/Apia", "2011-12-01T00:00Z", ["12-30T10:00", "12-29T19:00"]],
  ["the last day of February", "0 0 L 2 *", "UTC", "2027-01-01T00:00Z", ["02-28T00:00", "02-29T00:00"]],
  ["the first of March", "0 0 1 * *", "UTC", "2027-02-01T00:00Z", ["03-01T00:00", "04-01T00:00"]],
  ["a day or a weekday", "0 0 2 * MON", "UTC", "2027-01-31T00:00Z", ["02-01T00:00", "02-02T00:00", "02-08T00:00"]],
])("%s", (_, text, zone, from, expected) => {
  expect(ticks(text, zone, from, expected.length)).toEqual(expected);
});

const QUARTER = 15 * MINUTE;
const TEXTS: readonly (readonly [string, (hour: number, minute: number) => boolean])[] = [
  ["0 0 * * *", (hour, minute) => hour === 0 && minute === 0],
  ["30 23 * * *", (hour, minute) => hour === 23 && minute === 30],
  ["15,45 0-3 * * *", (hour, minute) => hour <= 3 && minute % 30 === 15],
  ["0 */2 * * *", (hour, minute) => hour % 2 === 0 && minute === 0],
  ["*/15 * * * *", () => true],
  ["45 * * * *", (_, minute) => minute === 45],
];

/** The reference for the ticks: steps through time by quarters of an hour, and reads the zone's clock at each. */
function walked(zone: string, moments: readonly number[], [text, matches]: (typeof TEXTS)[number]): number[] {
  const isTick = (wall: number): boolean => matches(new Date(wall).getUTCHours(), new Date(wall).getUTCMinutes());
  let latest = NaN;
  return moments.filter((ms) => {
    const wall = ms + Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(zone).offsetNanoseconds / 1e6;
    if (text.split(" ")[1] === "*") return isTick(wall);
    let found = false;
    for (latest ||= wall - QUARTER; latest < wall; latest += QUARTER) found ||= isTick(latest + QUARTER);
    return found;
  });
}

test.each([
  "Europe/Berlin",
  "Australia/Lord_Howe",
  "America/Santiago",
  "America/Havana",
  "Antarctica/Troll",
  "Pacific/Chatham",
])("around both offset changes in %s, the ticks match a step-by-step search, from any starting time", (zone) => {
  let change = Temporal.ZonedDateTime.from(`2026-01-01T00:00[${zone}]`);
  for (const _ of ["first", "second"]) {
    change = change.getTimeZoneTransition("next")!;
    const at = change.epochMilliseconds;
    const moments = Array.from({ length: 130 }, (_, i) => at - 4 * HOUR + i * QUARTER);
    for (const each of TEXTS) {
      const [cron, expected] = [new Cron(each[0], zone), walked(zone, moments, each)];
      for (let ms = at - 3 * HOUR; ms < at + 3 * HOUR; ms += QUARTER) {
        for (const from of [ms - 1, ms])
          expect([each[0], from, cron.after(from)]).toEqual([each[0], from, expected.find((tick) => tick > from)!]);
      }
    }
  }
});

test("the newest tick is found after any number of missed ones", () => {
  const [from, until] = [Date.parse("2007-01-01T00:00Z"), Date.parse("2027-06-01T12:00:07.500Z")];
  const newest = (text: string): string => new Date(new Cron(text, "Europe/Berlin").newest(from, until)!).toISOString();
  expect(newest("* * * * * *")).toBe("2027-06-01T12:00:07.000Z");
  expect(newest("* * 3 * * *")).toBe("2027-06-01T01:59:59.000Z");
  expect(newest("0 0 29 2 *")).toBe("2024-02-28T23:00:00.000Z");
  expect(new Cron("0 3 * * *", "UTC").newest(until - HOUR, until)).toBeNull();
});

test.each([
  ["a gap", "2027-03-28T00:59:59Z"],
  ["a repeated hour", "2027-10-31T01:00:00Z"],
])("a search does not walk through each second of %s", (_, from) => {
  using searches = spyOn(Matcher.prototype, "nextRun");
  expect(new Cron("* * * * * *", "Europe/Berlin").after(Date.parse(from))).toBe(Date.parse(from) + 1_000);
  expect(searches.mock.calls.length).toBeLessThan(5);
});
