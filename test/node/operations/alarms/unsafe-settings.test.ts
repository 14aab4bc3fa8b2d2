import { expect, test } from "bun:test";
import { describeUnsafeSettings } from "../../../../src/node/operations/alarms/unsafe-settings.ts";
import { listSideTopics } from "../../../../src/node/topics/side-topics.ts";
import { tasksOf } from "../../../support/embedded-cell.ts";

const BROKER_DEFAULTS = {
  replicas: 1,
  minInSyncReplicas: 1,
  retentionMs: 604_800_000,
  retentionBytes: -1,
  cleanupPolicy: "delete",
  recordBytesMax: 1_048_588,
};

test.each([
  ["later", {}, /^orders.later: .*waiting tasks after 7 days/],
  ["later", { cleanupPolicy: "compact,delete", hasOwnTimeLimit: true }, /after 7 days/],
  ["later", { retentionMs: -1, retentionBytes: 1_000 }, /retention.bytes=1000/],
  ["later", { cleanupPolicy: "compact" }, /^$/],
  ["later", { retentionMs: -1 }, /^$/],
  ["later", { cleanupPolicy: null, retentionMs: null }, /^$/],
  ["parked", {}, /^orders.parked: .*payloads.* after 7 days/],
  ["dead", { cleanupPolicy: "compact" }, /share a key/],
  ["dead", { hasOwnTimeLimit: true }, /^$/],
] as const)("orders.%s with the broker's defaults and %j has the alarm %p", (suffix, changes, expected) => {
  const topics = listSideTopics([{ task: tasksOf()[0]!, partitions: 1 }]).filter(({ name }) => name.endsWith(suffix));
  const settings = new Map([[`orders.${suffix}`, { ...BROKER_DEFAULTS, ...changes }]]);
  expect(describeUnsafeSettings(topics, settings, [])).toMatch(expected);
});
