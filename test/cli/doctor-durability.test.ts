import { expect, test } from "bun:test";
import { checkReplicas, checkTaskLoss } from "../../src/cli/doctor/durability-checks.ts";
import { tasksOf } from "../support/embedded-cell.ts";

const KAFKA_DEFAULTS = {
  replicas: 1,
  minInSyncReplicas: 1,
  retentionMs: 604_800_000,
  retentionBytes: -1,
  cleanupPolicy: "delete",
  recordBytesMax: 1_048_588,
};

test.each([
  [1, 1, []],
  [1, 2, ["problem"]],
  [1, 3, ["problem"]],
  [2, 2, []],
  [2, 3, ["warning"]],
  [2, 6, ["warning"]],
  [3, 6, []],
  [null, 3, []],
])("%p replicas on %d brokers give the findings %j", (replicas, brokers, levels) => {
  const findings = checkReplicas(new Map([["orders", { ...KAFKA_DEFAULTS, replicas }]]), brokers);
  expect(findings.map(({ level }) => level)).toEqual(levels);
});

test("the remedy for one replica raises the minimum only after the replicas", () => {
  const [found] = checkReplicas(new Map([["orders", KAFKA_DEFAULTS]]), 3);
  expect(found!.remedy).toMatch(/^give it 3 replicas .*, and then kafka-configs.sh .* orders .*min.insync.replicas=2$/);
});

test("compaction is a problem without allowCompaction, and a warning in a topic that is only sent to", () => {
  const topics = ["orders", "prices", "elsewhere"];
  const settings = new Map(topics.map((name) => [name, { ...KAFKA_DEFAULTS, cleanupPolicy: "compact" }]));
  const findings = checkTaskLoss(topics, settings, tasksOf({}, { topic: "prices", allowCompaction: true }), []);
  expect(findings.map(({ level, message }) => `${level}: ${message.split(",")[0]}`)).toEqual([
    "problem: topic orders is compacted",
    "warning: topic elsewhere is compacted",
  ]);
});
