import { expect, test } from "bun:test";
import type { TopicOverview } from "../../../src/admin/api/overview.ts";
import { scheduleProblems } from "../../../src/admin/cell-health/schedule-problems.ts";
import { retryingNotice } from "../../../src/admin/text/retrying-text.ts";

function noticeBesideFailingSchedule(retrying: number): string | undefined {
  const runs = [{ id: "nightly:2027-01-04T03:00:00Z", at: "2027-01-04T03:00:00.000Z", state: "retrying" }];
  const schedules = [{ name: "nightly", runs }];
  const topics = [{ topic: "payouts", pause: null, retrying, retryingOldestMs: 60_000, schedules } as TopicOverview];
  return retryingNotice(topics, scheduleProblems(topics))?.text;
}

test("a scheduled run that is retrying is named once, and other retrying tasks of its topic are still counted", () => {
  expect(noticeBesideFailingSchedule(1)).toBeUndefined();
  expect(noticeBesideFailingSchedule(2)).toBe("2 tasks of payouts are retrying, the oldest for 60 s");
});
