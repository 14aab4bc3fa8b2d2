/** Counts the round trips that a start waits for one after the other. Requests that are in flight together count once. */
import { expect, test } from "bun:test";
import type { Coordinator, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import { openTopics, type TopicsOptions } from "../../../src/node/topics/open-topics.ts";
import { TopicIdentity } from "../../../src/node/topics/topic-identity.ts";
import type { Assignment, TaskAdmin, TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { yieldToEventLoop } from "../../../src/util/waiting.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { partialFake } from "../../support/typed.ts";

const HIDDEN_SETTINGS: TopicDurability = {
  replicas: null,
  minInSyncReplicas: null,
  retentionMs: null,
  retentionBytes: null,
  cleanupPolicy: null,
  recordBytesMax: null,
};

/** Servers that answer all waiting requests at once, in each turn of the event loop. */
function serversWith(count: number, startAt: TopicRecord["startAt"] = "earliest") {
  const names = Array.from({ length: count }, (_, index) => `t${index}`);
  const existing = new Set(names);
  const records = new Map<string, TopicRecord>();
  const refusals = new Map<string, Error>();
  const logged: string[] = [];
  let trips = 0;
  let trip: Promise<void> | null = null;
  const remote =
    <A extends unknown[], T>(answer: (...request: A) => T) =>
    async (...request: A): Promise<T> => {
      await (trip ??= yieldToEventLoop().then(() => {
        trips++;
        trip = null;
      }));
      return answer(...request);
    };
  const options: TopicsOptions = {
    coordinator: partialFake<Coordinator>({
      clusterUuid: () => "cell",
      ensureTopic: remote((topic: string, initial: TopicRecord) => records.getOrInsert(topic, initial)),
      replaceTopic: remote((topic: string, record: TopicRecord) => void records.set(topic, record)),
      changeTopicList: remote(() => ({ topics: [] })),
    }),
    admin: partialFake<TaskAdmin>({
      describeTopic: remote((topic: string) => (existing.has(topic) ? { topic, partitions: 6 } : null)),
      describeDurability: remote(
        (topics: readonly string[]) => new Map(topics.map((topic) => [topic, HIDDEN_SETTINGS])),
      ),
      groupOffsets: remote(() => []),
      createTopic: remote((topic: string) => {
        if (refusals.has(topic)) throw refusals.get(topic);
        existing.add(topic);
      }),
    }),
    tasks: resolveTasks(
      names.map((topic) => ({ name: topic, exported: { topic, onUnknown: "park", onError: "retry", execute() {} } })),
    ),
    dedupEpoch: 0,
    journal: { name: "journal", sources: names, bytesMin: 1 },
    hasMoved: false,
    kafkaBrokers: ["k1:9092"],
    startAt,
    groupId: "vouch",
    log: (_level, message) => void logged.push(message),
    signal: new AbortController().signal,
  };
  const tripsOf = async (step: () => Promise<unknown> | null): Promise<number> => {
    trips = 0;
    await step();
    return trips;
  };
  return { names, existing, refusals, logged, options, tripsOf };
}

test.each([
  ["earliest", 8, 4],
  ["wait", 10, 4],
  ["latest", 11, 7],
] as const)(
  "with startAt %s, 1 or 50 topics take %d round trips at first, and then %d",
  async (startAt, first, later) => {
    for (const count of [1, 50]) {
      const { options, tripsOf } = serversWith(count, startAt);
      expect(await tripsOf(() => openTopics(options))).toBe(first);
      expect(await tripsOf(() => openTopics(options))).toBe(later);
    }
  },
);

test("the first assignment records the ids of 50 topics in 2 round trips", async () => {
  const { names, options, tripsOf } = serversWith(50);
  const identity = new TopicIdentity(options.coordinator, await openTopics(options), options.log);
  const assignment = partialFake<Assignment>({ partitions: names.map((topic) => ({ topic, topicId: `id-${topic}` })) });
  expect(await tripsOf(() => identity.check(assignment))).toBe(2);
});

test("one side topic cannot be created yet: the log names it, and those of 100 other topics are created", async () => {
  const { names, existing, refusals, logged, options } = serversWith(101);
  refusals.set("t0.later", new VouchError("unavailable", "no answer"));
  const opening = openTopics(options);
  await waitUntil("all other topics", () => existing.size === 4 * names.length - 1, 120_000);
  expect(logged).toEqual(["topic t0.later cannot be opened yet: no answer"]);
  refusals.clear();
  expect((await opening).map(({ task }) => task.topic)).toEqual(names.toSorted());
});

test("the response to a creation is lost: the .later still counts as new, so its old offsets become void", async () => {
  const { existing, options } = serversWith(1);
  const createTopic = async (topic: string): Promise<void> => {
    existing.add(topic);
    throw new VouchError("unavailable", "no answer");
  };
  expect(await openTopics({ ...options, admin: { ...options.admin, createTopic } })).toMatchObject([
    { laterIsNew: true },
  ]);
});
