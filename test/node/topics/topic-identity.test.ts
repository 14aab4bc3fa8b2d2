/** A cell recognises a topic by the topic id that its first reader recorded. */
import { expect, test } from "bun:test";
import type { Coordinator, TopicRecord } from "../../../src/backends/coordinator/coordinator.ts";
import type { OpenedTopic } from "../../../src/node/topics/opened-topic.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { replacedText, TopicIdentity } from "../../../src/node/topics/topic-identity.ts";
import type { Assignment } from "../../../src/backends/task-log/task-log.ts";
import { partialFake } from "../../support/typed.ts";

const FIRST: TopicRecord = { generation: 1, dedupEpoch: 0, startAt: "latest" };

function make(stored: TopicRecord = FIRST, opened: TopicRecord = FIRST) {
  let record = stored;
  let down = false;
  const answered = async (): Promise<TopicRecord> => {
    if (down) throw new VouchError("unavailable", "nobody answers");
    return record;
  };
  const coordinator: Pick<Coordinator, "ensureTopic" | "replaceTopic" | "clusterUuid"> = {
    ensureTopic: answered,
    clusterUuid: () => "cell",
    replaceTopic: async (_topic, next) => {
      await answered();
      record = next;
    },
  };
  const log: string[] = [];
  const topics = partialFake<OpenedTopic[]>([{ task: { topic: "orders" }, record: opened, partitions: 2 }]);
  return {
    identity: new TopicIdentity(coordinator, topics, (_level, message) => log.push(message)),
    record: () => record,
    log,
    down: (is: boolean) => {
      down = is;
    },
  };
}

function assigned(topicId?: string): Assignment {
  const partition = { topic: "orders", partition: 0, committed: null, metadata: "", logStart: 0, logEnd: 0 };
  return { generation: 1, memberId: "m", partitions: [topicId === undefined ? partition : { ...partition, topicId }] };
}

test("the first id is recorded with the number of partitions, and another id means a replaced topic", async () => {
  const { identity, record } = make();
  expect(await identity.check(assigned("one"))).toEqual(new Map());
  expect(record()).toEqual({ ...FIRST, topicId: "one", partitions: 2 });
  expect([0, 1, 2].map((partition) => identity.addedSince("orders", partition))).toEqual([false, false, true]);
  expect(await identity.check(assigned("two"))).toEqual(
    new Map([["orders", "its id was one, is two; or is this another Kafka cluster?"]]),
  );
  expect(record().topicId).toBe("one");
});

test("a topic's id is compared with the id that another node recorded, before or after this node's start", async () => {
  const meanwhile = make({ ...FIRST, topicId: "other" });
  expect((await meanwhile.identity.check(assigned("mine")))?.get("orders")).toContain("its id was other");
  const before = make(FIRST, { ...FIRST, topicId: "before" });
  expect((await before.identity.check(assigned("now")))?.get("orders")).toContain("its id was before");
});

test("if the coordinator does not answer, the id is recorded at the next join", async () => {
  const { identity, record, log, down } = make();
  expect(identity.check(assigned())).toBeNull();
  down(true);
  expect(await identity.check(assigned("one"))).toEqual(new Map());
  expect(log[0]).toContain("the id of topic orders could not be recorded");
  down(false);
  await identity.check(assigned("one"));
  expect(record().topicId).toBe("one");
});

test("the message says which topic was replaced and what to do", () => {
  const text = replacedText("orders", "billing", "its id was one, is two");
  expect(text).toContain("topic orders was deleted and created again (its id was one, is two)");
  expect(text).toContain("--reset-offsets --group billing --topic orders");
  expect(text).toContain("start them with a higher --dedup-epoch");
});

test("a node without a partition of the topic learns the id that another has recorded, and asks only once", async () => {
  const { identity, down } = make({ ...FIRST, topicId: "one" });
  await identity.learn("orders");
  down(true);
  await identity.learn("orders");
  expect(identity.idOf("orders")).toBe("one");
});
