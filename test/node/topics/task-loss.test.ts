import { expect, test } from "bun:test";
import type { TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import { withoutNeedlessDelete } from "../../../src/node/topics/acl-monitor.ts";
import { describeTaskLoss } from "../../../src/node/topics/task-loss.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

type Changes = Partial<TopicDurability>;

const KAFKA_DEFAULTS: TopicDurability = {
  replicas: 1,
  minInSyncReplicas: 1,
  retentionMs: 604_800_000,
  retentionBytes: -1,
  cleanupPolicy: "delete",
  recordBytesMax: 1_048_588,
};
const HIDDEN: Changes = { retentionMs: null, retentionBytes: null, cleanupPolicy: null };
const MARKED = "retention.ms=-1,retention.bytes=-1,delete.retention.ms=604800868";

function lossOf(own: Changes, later: Changes = {}, definition: Partial<TaskDefinition> = {}): string {
  const settings = new Map([
    ["orders", { ...KAFKA_DEFAULTS, ...own }],
    ["orders.later", { ...KAFKA_DEFAULTS, cleanupPolicy: "compact", ...later }],
  ]);
  return describeTaskLoss(tasksOf(definition)[0]!, settings, ["k1:9092", "k2:9092"]);
}

test("a topic with Kafka's defaults gets both ways out, and the command comes last", () => {
  expect(lossOf({})).toBe(
    "deletes its records after 7 days (retention.ms), also tasks that have not run; to do: if tasks may expire, set " +
      "allowExpiry: true in its definition (--post: --allow-expiry); otherwise run kafka-configs.sh --bootstrap-server " +
      `k1:9092,k2:9092 --alter --entity-type topics --entity-name orders --add-config ${MARKED}`,
  );
});

test.each<[Changes, Changes, readonly string[]]>([
  [{ retentionMs: 20_000 }, {}, ["orders retention.ms=-1,retention.bytes=-1,delete.retention.ms=20868"]],
  [{ retentionBytes: 1_000 }, {}, [`orders ${MARKED}`]],
  [{ retentionMs: -1, retentionBytes: 1_000 }, {}, ["orders retention.bytes=-1"]],
  [{ cleanupPolicy: "compact" }, {}, [`orders cleanup.policy=delete,${MARKED}`]],
  [{ cleanupPolicy: "compact,delete" }, {}, [`orders ${MARKED}`]],
  [{ cleanupPolicy: "compact,delete", retentionMs: -1 }, {}, []],
  [{}, { cleanupPolicy: "compact,delete" }, [`orders ${MARKED}`, "orders.later cleanup.policy=compact"]],
])("a topic with %j and a .later with %j get the changes %j", (own, later, expected) => {
  const loss = lossOf(own, later);
  expect(loss).not.toBe("");
  const commands = loss.matchAll(/--entity-name (\S+) --add-config (\S+)/g);
  expect(Array.from(commands, ([, topic, changes]) => `${topic} ${changes}`)).toEqual([...expected]);
});

test.each<[string, Changes, Changes, Partial<TaskDefinition>]>([
  ["no retention", { retentionMs: -1 }, { cleanupPolicy: "delete", retentionMs: -1 }, {}],
  ["settings that cannot be read", HIDDEN, HIDDEN, {}],
  ["allowExpiry", { retentionBytes: 1 }, { cleanupPolicy: "delete" }, { allowExpiry: true }],
  ["allowCompaction and a retention that Kafka ignores", { cleanupPolicy: "compact" }, {}, { allowCompaction: true }],
])("a topic with %s does not wait", (_what, own, later, definition) => {
  expect(lossOf(own, later, definition)).toBe("");
});

test("allowCompaction does not accept expiry, nor allowExpiry compaction", () => {
  const both = { cleanupPolicy: "compact,delete" };
  expect(lossOf(both, {}, { allowCompaction: true })).toStartWith("deletes its records");
  expect(lossOf(both, {}, { allowExpiry: true })).toStartWith("is compacted");
});

test("the calls of onFailed do not wait for dead letters that expire", () => {
  const calls = tasksOf({ onFailed() {} }).find(({ topic }) => topic === "orders.dead")!;
  expect(describeTaskLoss(calls, new Map([["orders.dead", KAFKA_DEFAULTS]]), [])).toBe("");
});

test.each<[string, boolean, Changes, Partial<TaskDefinition>]>([
  ["is marked", true, { retentionMs: -1, keepsFinishedMs: 1_000 }, {}],
  ["is to be marked", true, {}, {}],
  ["is missing", true, HIDDEN, {}],
  ["may expire", false, {}, { allowExpiry: true }],
  ["is an event log", false, { retentionMs: -1 }, {}],
])("for a topic that %s, the ACL Delete is asked for: %p", async (_what, isAsked, own, definition) => {
  const acl = { operation: "Delete", type: "topic", name: "orders", needed: "advised", without: "" } as const;
  const describeDurability = async () => new Map([["orders", { ...KAFKA_DEFAULTS, ...own }]]);
  expect(await withoutNeedlessDelete([acl], tasksOf(definition), { describeDurability })).toEqual(isAsked ? [acl] : []);
});
