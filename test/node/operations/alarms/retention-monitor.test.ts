import { expect, test } from "bun:test";
import type { Coordinator } from "../../../../src/backends/coordinator/coordinator.ts";
import type { DirectTopic, TaskAdmin } from "../../../../src/backends/task-log/task-log.ts";
import { RetentionMonitor } from "../../../../src/node/operations/alarms/retention-monitor.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import { yieldToEventLoop } from "../../../../src/util/waiting.ts";
import { partialFake } from "../../../support/typed.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

interface Topic {
  /** By offset: how old the record is at the time 0. null is the marker of a transaction. */
  ageDays: readonly (number | null)[];
  committed?: number;
  logStart?: number;
  retentionBytes?: number;
  retentionMs?: number;
  cleanupPolicy?: string;
  startAt?: "latest";
  startOffsets?: readonly number[];
  isHandled?: boolean;
  hasDeadLetters?: boolean;
  isLeaderless?: boolean;
}

/** Each topic has one partition, and keeps its records for 7 days unless it says otherwise. */
function watch(topics: Record<string, Topic>) {
  const requests = { settings: 0, offsets: 0, reads: 0 };
  const logged: string[] = [];
  let now = 0;
  const admin = partialFake<TaskAdmin>({
    async describeDurability(names: readonly string[]) {
      requests.settings++;
      return new Map(
        names.map((name) => [name, { retentionMs: 7 * DAY_MS, cleanupPolicy: "delete", ...topics[name] }]),
      );
    },
    async groupOffsets(_group: string, name: string) {
      requests.offsets++;
      const { committed = null, logStart = 0, ageDays, isLeaderless } = topics[name]!;
      if (isLeaderless) throw new VouchError("unavailable", "no leader");
      return [{ partition: 0, committed, metadata: "", logStart, logEnd: ageDays.length }];
    },
    close: async () => undefined,
  });
  const journal = (name: string) =>
    partialFake<DirectTopic>({
      async read(offset: number) {
        requests.reads++;
        const days = topics[name]!.ageDays[offset]!;
        const records = days === null ? [] : [{ offset, timestampMs: Date.now() - days * DAY_MS - now }];
        return { records, next: offset + 1 };
      },
      close: async () => undefined,
    });
  const monitor = new RetentionMonitor({
    taskLog: { admin: () => admin, journal },
    coordinator: partialFake<Coordinator>({ ensureTopic: async (name: string) => topics[name] }),
    kafkaBrokers: ["k1:9092"],
    groupId: "shop",
    dedupEpoch: 0,
    log: (_level, message) => void logged.push(message),
  });
  const watched = Object.entries(topics).map(([topic, { startAt = "earliest", isHandled = true, hasDeadLetters }]) => {
    return { topic, startAt, generation: 1, isHandled, hasDeadLetters };
  });
  /** Lets the time pass, and returns the messages by topic. */
  async function after(minutes: number): Promise<Record<string, string>> {
    for (const end = now + minutes * MINUTE_MS; now < end; now += MINUTE_MS) {
      monitor.poll(watched, now);
      await yieldToEventLoop();
    }
    return Object.fromEntries(monitor.poll(watched, now - 1).map(({ subject, message }) => [subject, message]));
  }
  return { monitor, after, requests, logged, conditions: () => monitor.poll(watched, now - 1) };
}

test("the alarm comes within a minute of half the retention, and its command ends it", async () => {
  const orders: Topic = { ageDays: [6, 3, 0], committed: 1 };
  const { after } = watch({ orders });
  expect(await after(12 * 60 - 1)).toEqual({});
  expect(await after(2)).toEqual({
    orders:
      "the oldest unfinished record of orders is 4 days old, and Kafka deletes it after 7 days (retention.ms); to do: " +
      "kafka-configs.sh --bootstrap-server k1:9092 --alter --entity-type topics --entity-name orders " +
      "--add-config retention.ms=-1,retention.bytes=-1,delete.retention.ms=604800868",
  });
  orders.retentionMs = -1;
  expect(await after(1)).toEqual({});
});

test("the alarm ends within a minute of the commit of the old record", async () => {
  const orders: Topic = { ageDays: [6, 0], committed: 0 };
  const { after } = watch({ orders });
  expect(await after(1)).toContainKey("orders");
  orders.committed = 1;
  expect(await after(1)).toEqual({});
});

test.each([0, undefined])(
  "with the commit %p, the alarm outlasts the loss of 40 tasks and new settings, and its end is no all-clear",
  async (committed) => {
    const orders: Topic = { ageDays: Array.from({ length: 40 }, () => 6), committed };
    const { after, conditions } = watch({ orders });
    await after(1);
    const [before] = conditions();
    orders.logStart = 40;
    const lost = "Kafka has deleted 40 records of orders that the cell had not finished";
    expect((await after(120))["orders"]).toStartWith(`${lost}; to do: kafka-configs.sh`);
    orders.retentionMs = -1;
    expect(await after(120)).toEqual({ orders: lost });
    const [last] = conditions();
    expect(last!.occurrence).not.toBe(before!.occurrence); // so the loss is logged
    orders.committed = 40;
    expect(await after(1)).toEqual({});
    expect(last!.over("orders")).toEndWith("tasks that had not run stay lost");
  },
);

test("a loss to retention.bytes raises the alarm too", async () => {
  const orders: Topic = { ageDays: [0, 0], committed: 0, logStart: 1, retentionMs: -1, retentionBytes: 100 };
  expect((await watch({ orders }).after(1))["orders"]).toMatch(
    /has deleted 1 record .*--add-config retention.bytes=-1$/,
  );
});

test("a lowered retention raises the alarm within a minute", async () => {
  const orders: Topic = { ageDays: [1] };
  const { after } = watch({ orders });
  expect(await after(5)).toEqual({});
  orders.retentionMs = DAY_MS;
  expect(await after(1)).toContainKey("orders");
});

test.each<[string, boolean, Topic]>([
  ["a topic without a handler", true, { ageDays: [4], isHandled: false }],
  ["a record behind the markers of transactions", true, { ageDays: [null, null, 4], committed: 0 }],
  ["a topic that compacts and deletes", true, { ageDays: [4], cleanupPolicy: "compact,delete" }],
  ['a record after the start "latest"', true, { ageDays: [6, 4], startAt: "latest", startOffsets: [1] }],
  ['a record before the start "latest"', false, { ageDays: [6, 1], startAt: "latest", startOffsets: [1] }],
  ["a finished record", false, { ageDays: [6], committed: 1 }],
  ["a topic without a limit", false, { ageDays: [400], retentionMs: -1 }],
  ["a topic that only compacts", false, { ageDays: [400], cleanupPolicy: "compact" }],
  ["a dead letter after onFailed was removed", false, { ageDays: [6], isHandled: false, hasDeadLetters: true }],
])("%s raises the alarm: %p", async (_what, isRaised, orders) => {
  expect(Object.keys(await watch({ orders }).after(1))).toEqual(isRaised ? ["orders"] : []);
});

test("a topic without a leader is logged once, and the next topic still gets its alarm", async () => {
  const { after, logged } = watch({ broken: { ageDays: [1], isLeaderless: true }, orders: { ageDays: [4] } });
  expect(Object.keys(await after(5))).toEqual(["orders"]);
  expect(logged).toEqual(["the retention of broken cannot be watched for now: no leader"]);
});

test("in an idle hour, the leader reads the settings each minute, each topic's offsets once, and no record", async () => {
  const idle = (): Topic => ({ ageDays: [6], committed: 1 });
  const { after, requests } = watch({ orders: idle(), mails: idle() });
  await after(60);
  expect(requests).toEqual({ settings: 60, offsets: 2, reads: 0 });
});

test("a node that does not lead asks nothing", async () => {
  const { monitor, requests } = watch({ orders: { ageDays: [6] } });
  expect(monitor.poll([], 0)).toEqual([]);
  await yieldToEventLoop();
  expect(requests).toEqual({ settings: 0, offsets: 0, reads: 0 });
});
