/** Which runs the overview lists for a schedule's record, also for one that release 0.9.0 has written. */
import { expect, test } from "bun:test";
import { findMissedRuns } from "../../../../src/node/operations/overview/missed-runs.ts";
import { Cron } from "../../../../src/tasks/definition/schedules/cron.ts";
import { RecentRuns } from "../../../../src/node/operations/overview/recent-runs.ts";
import type { ScheduleRecord } from "../../../../src/backends/coordinator/coordinator.ts";
import type { PolledStatus } from "../../../../src/admin/api/polled-status.ts";

const day = (number: number, hour = 3): number => Date.UTC(2027, 0, number, hour);
const NIGHTLY = { topic: "payouts", name: "nightly", cron: "0 3 * * *", timeZone: "UTC", content: "", node: "a" };

/** `known` has the states of the ids that the cell knows, by their day. */
async function find(fields: Partial<ScheduleRecord>, known: Record<number, PolledStatus["state"]>) {
  const records = [{ ...NIGHTLY, throughMs: day(9), lastMs: day(9), ...fields }];
  const statusOf = (id: string): PolledStatus => ({ state: known[+id.slice(16, 18)] ?? "unknown", progress: null });
  const node = { now: () => 0, parts: { schedules: { records } } };
  const states = { find: async (_: string, ids: string[]) => new Map(ids.map((id) => [id, statusOf(id)])) };
  const search = new RecentRuns(node as never, states as never);
  return (await search.find())[0];
}

async function runsOf(...given: Parameters<typeof find>): Promise<string> {
  const found = await find(...given);
  return found?.runs.map(({ at, state }) => `${at.slice(8, 13)} ${state}`).join(", ") ?? "none";
}

test("a run without a row is missed only if the sender has noted that", async () => {
  expect(await runsOf({ sinceMs: day(5, 12), missedMs: [day(7)] }, { 9: "executed" })).toBe(
    "06T03 unknown, 07T03 missed, 08T03 unknown, 09T03 executed",
  );
});

test("without the time at which the schedule began, the list begins with the first known run", async () => {
  expect(await runsOf({}, { 7: "executed" })).toBe("07T03 executed, 08T03 unknown, 09T03 unknown");
});

test("a missed run that an older release has triggered is not missed any more", async () => {
  const fields = { sinceMs: day(6, 12), missedMs: [day(7), day(8)], triggeredMs: [day(7), day(8)] };
  expect(await runsOf(fields, { 8: "dead" })).toBe("07T03 unknown, 08T03 dead, 09T03 unknown");
});

test("an older release changes the cron text: the notes of the old times mark no new one", async () => {
  const fields = {
    cron: "0 4 * * *",
    sinceMs: day(7, 12),
    missedMs: [day(8)],
    throughMs: day(9, 4),
    lastMs: day(9, 4),
  };
  expect(await runsOf(fields, { 9: "executed" })).toBe("08T04 unknown, 09T04 executed");
});

test("the last run under an earlier cron text stays in view", async () => {
  const fields = { cron: "0 4 * * *", sinceMs: day(9, 12), throughMs: day(9, 12) };
  expect(await runsOf(fields, { 9: "retrying" })).toBe("09T03 retrying");
});

test("a week of missed minutes is counted up to a limit, and its period is exact", async () => {
  const outages = [{ fromMs: day(2), toMs: day(9) - 60_000 }];
  const record = { ...NIGHTLY, throughMs: day(9), outages, triggeredMs: [day(2), day(9) - 60_000] };
  expect(await findMissedRuns(record, new Cron("* * * * *", "UTC"))).toEqual({
    count: 1_000,
    hasMore: true,
    first: "2027-01-02T03:01:00Z",
    last: "2027-01-09T02:58:00Z",
  });
});

test("one missed minute shows, although it is older than the last five runs, and than a day", async () => {
  const fields = { cron: "* * * * *", sinceMs: day(1), outages: [{ fromMs: day(2), toMs: day(2) }] };
  expect((await find(fields, {}))!.missed).toMatchObject({ count: 1, last: "2027-01-02T03:00:00Z" });
});

test("a made-up run that has died stays in view, however old its time is", async () => {
  const fields = { sinceMs: day(1, 0), triggeredMs: [day(2), day(3)] };
  expect(await runsOf(fields, { 2: "dead", 3: "executed" })).toStartWith("02T03 dead, 05T03 unknown");
});

test("a cron text that this release cannot read has no runs", async () => {
  expect(await runsOf({ cron: "every night" }, {})).toBe("none");
});

test("a missed run whose task the cell knows is made up, although the record lacks its trigger", async () => {
  const fields = { sinceMs: day(5, 12), missedMs: [day(7), day(8)] };
  expect((await find(fields, {}))!.missed).toMatchObject({ count: 2, last: "2027-01-08T03:00:00Z" });
  expect((await find(fields, { 8: "executed" }))!.missed).toMatchObject({ count: 1, last: "2027-01-07T03:00:00Z" });
  expect((await find(fields, { 7: "running", 8: "executed" }))!.missed).toBeUndefined();
});
