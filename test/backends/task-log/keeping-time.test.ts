import { expect, test } from "bun:test";
import { markWarning } from "../../../src/backends/task-log/kafka/creation-advice.ts";
import { MARK_SETTING, markedTopicSettings, parseMark } from "../../../src/backends/task-log/keeping-time.ts";
import type { TopicDurability } from "../../../src/backends/task-log/task-log.ts";

test.each([
  [604_800_000, 604_800_000],
  [20_001, 21_000],
  [0, 0],
])("the mark for a retention of %d ms keeps finished records for %d ms", (retentionMs, keepsMs) => {
  expect(parseMark(markedTopicSettings(retentionMs)[MARK_SETTING]!)).toBe(keepsMs);
});

test("a retention of Long.MAX_VALUE gives a topic that keeps everything", () => {
  expect(markedTopicSettings(Number("9223372036854775807"))).toEqual({ "retention.ms": -1, "retention.bytes": -1 });
});

test.each(["0", "100", "86400000", "604800000", "2147483647", "9223372036854775807", "-868", "9007199254741868"])(
  "delete.retention.ms=%s is no mark",
  (value) => expect(parseMark(Number(value))).toBeNull(),
);

test.each<[Partial<TopicDurability>, unknown]>([
  [{ retentionMs: -1, keepsFinishedMs: 0 }, ""],
  [{ retentionMs: null }, ""],
  [
    { retentionMs: -1 },
    expect.stringContaining("has ignored its delete.retention.ms, so no finished record is deleted"),
  ],
  [{ retentionMs: 1_000 }, expect.stringContaining("has ignored retention.ms=-1, so it can delete tasks")],
])("a new topic that is read back as %j", (settings, warning) => {
  const unknown = {
    replicas: 1,
    minInSyncReplicas: 1,
    retentionBytes: -1,
    cleanupPolicy: "delete",
    recordBytesMax: null,
  };
  expect<unknown>(markWarning("jobs", { ...unknown, retentionMs: null, ...settings })).toEqual(warning);
});
