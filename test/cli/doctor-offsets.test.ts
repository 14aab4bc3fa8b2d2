import { expect, test } from "bun:test";
import { checkOffsets } from "../../src/cli/doctor/offset-checks.ts";

test.each([
  [1_440, "", [/^warning offsets.retention.minutes is 1440: /]],
  [10_080, "", [/^ok offsets.retention.minutes is 10080: /]],
  [null, null, []],
  [null, "c0ffee", [/^warning the cell has started before, but group vouch has no offsets/]],
])("doctor judges a group without offsets, a retention of %p minutes and the UUID %p", (minutes, uuid, expected) => {
  const findings = checkOffsets("vouch", { commits: [], offsetsRetentionMinutes: minutes }, { clusterUuid: uuid });
  expect(findings.map(({ level, message }) => `${level} ${message}`)).toEqual(
    expected.map((text) => expect.stringMatching(text)),
  );
});
