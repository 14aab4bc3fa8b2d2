import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { TooFewReplicasError } from "../../../src/backends/task-log/replication.ts";
import type { DurableTopic, TaskAdmin, TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import type { Coordinator, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import { openTopics } from "../../../src/node/topics/open-topics.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { tasksOf } from "../../support/embedded-cell.ts";
import { partialFake } from "../../support/typed.ts";

const UNKNOWN: TopicDurability = {
  replicas: null,
  minInSyncReplicas: null,
  retentionMs: null,
  retentionBytes: null,
  cleanupPolicy: null,
  recordBytesMax: null,
};

let nowMs = 0;

beforeEach(() => {
  nowMs = 0;
  spyOn(performance, "now").mockImplementation(() => nowMs);
  spyOn(Bun, "sleep").mockImplementation(async (ms) => {
    const wakesAt = nowMs + Number(ms);
    await new Promise(setImmediate);
    nowMs = Math.max(nowMs, wakesAt);
  });
});

afterEach(() => mock.restore());

/** Opens the new queue `orders` in a cluster that lacks a broker until `backAtMs`. */
function openQueue(backAtMs: number, signal = new AbortController().signal, forbidden: readonly string[] = []) {
  const created = new Map<string, number>();
  const logged: string[] = [];
  const admin = partialFake<TaskAdmin>({
    describeTopic: async (topic: string) => (created.has(topic) ? { topic, partitions: created.get(topic)! } : null),
    describeDurability: async (topics: readonly string[]) => new Map(topics.map((topic) => [topic, UNKNOWN])),
    async createTopic(topic: string, partitions: number, durable: DurableTopic) {
      if (forbidden.includes(topic)) throw new VouchError("task-log", `${topic} is forbidden`);
      if (durable.journal === "shop.journal" && nowMs < backAtMs)
        throw new TooFewReplicasError(`${topic} is weak`, `create ${topic}`);
      created.set(topic, partitions);
    },
  });
  const opening = openTopics({
    coordinator: partialFake<Coordinator>({
      ensureTopic: async (_topic: string, initial: TopicRecord) => initial,
      replaceTopic: async () => undefined,
    }),
    admin,
    tasks: tasksOf({ initialPartitions: 2 }),
    dedupEpoch: 0,
    journal: { name: "shop.journal", sources: ["orders"], bytesMin: 1 },
    hasMoved: false,
    kafkaBrokers: ["k1:9092"],
    startAt: "earliest",
    groupId: "shop",
    log: (_level, message) => void logged.push(message),
    signal,
  });
  return { opening, created, logged };
}

test("a broker that is back after 50 s lets the node create its topics and start", async () => {
  const { opening, created, logged } = openQueue(50_000);
  expect(await opening).toMatchObject([{ partitions: 2, waiting: "" }]);
  expect([...created.keys()]).toEqual(["orders", "orders.later", "orders.dead", "orders.parked"]);
  expect(logged[0]).toBe("orders is weak; the node waits up to a minute for more brokers");
});

test("a broker that stays away fails the start after one minute, with a command for every missing topic", async () => {
  const { opening, created } = openQueue(Infinity);
  const error = await opening.catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "task-log", retriable: false });
  expect((error as Error).message.split("\n")).toEqual(
    ["orders", "orders.dead", "orders.later", "orders.parked"].map((name) => `${name} is weak; to do: create ${name}`),
  );
  expect([nowMs, created.size]).toEqual([60_000, 0]);
});

test("a stop ends the wait for a broker", async () => {
  const stop = new AbortController();
  const { opening, logged } = openQueue(Infinity, stop.signal);
  while (logged.length === 0) await new Promise(setImmediate);
  stop.abort();
  expect(await opening.catch((thrown: unknown) => thrown)).toMatchObject({ code: "closed" });
  expect(nowMs).toBeLessThan(60_000);
});

test.each([[["orders"]], [["orders.dead"]], [["orders", "orders.later"]]])(
  "a refused creation of %j fails the start at once, which names each",
  async (forbidden) => {
    const error = await openQueue(0, undefined, forbidden).opening.catch((thrown: unknown) => thrown);
    const message = forbidden.map((name) => `${name} is forbidden`).join("\n");
    expect([error, nowMs]).toMatchObject([{ code: "task-log", retriable: false, message }, 0]);
  },
);
