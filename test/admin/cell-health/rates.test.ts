import { describe, expect, test } from "bun:test";
import { takeReading, resumeAt, appendSamples } from "../../../src/admin/cell-health/samples.ts";
import { FakeNode, overview } from "./cell-fixture.ts";

const topicOf = (...asked: Parameters<typeof overview>) => overview(...asked).topics[0]!;

describe("samples", () => {
  test("a node keeps one hour, and an idle topic takes no room in it", () => {
    const { samples } = new FakeNode("n1").run(100, { executes: 5 }).run(3_700).history();
    expect(samples).toHaveLength(721);
    expect(samples.flatMap(({ topics }) => topics)).toEqual([]);
  });

  test("a second request gets only the new samples, and the merged history equals the node's own", () => {
    const node = new FakeNode("n1").run(3_592, { executes: 3 });
    let known = appendSamples(undefined, node.history());
    for (let second = 0; second < 30; second++) {
      const news = node.run(1, { executes: second }).ring.since(resumeAt(known), takeReading(node.status(), 0));
      expect(news.samples.length).toBeLessThanOrEqual(2);
      known = appendSamples(known, news);
    }
    const topics = ({ samples }: typeof known) => samples.slice(-700).map((sample) => sample.topics);
    expect(topics(known)).toEqual(topics(node.history()));
    expect(known.samples.length).toBeLessThanOrEqual(722);
  });

  test("a node shows its use of the processor, and its longest stall at the asker's time", () => {
    const node = new FakeNode("n1").run(10);
    node.ring.recordStall(1_200);
    node.run(60).ring.recordStall(300);
    const stall = { at: "2026-01-01T11:59:05.000Z", ms: 1_200 };
    expect(overview([node]).nodes[0]).toMatchObject({ busyShare: 0.25, stall });
    expect(overview([node.run(3_600)]).nodes[0]!.stall).toBeNull();
  });
});

describe("rates", () => {
  test("nodes that started at different times are added up by age", () => {
    const nodes = [
      new FakeNode("n1").run(303, { executes: 10 }),
      new FakeNode("n2").run(100, { executes: 5, fails: 5 }),
    ];
    const { failingShare, curve } = topicOf(nodes);
    expect(failingShare).toBe(0.25);
    expect(curve).toEqual({
      stepMs: 10_000,
      ended: [...Array(20).fill(600), ...Array(10).fill(900)],
      failed: [...Array(20).fill(0), ...Array(10).fill(300)],
    });
  });

  test("after a restart, the counts of the node's former incarnation stay in the past", () => {
    const former = new FakeNode("n1").run(3_600, { executes: 100 });
    former.core = { incarnation: "n1/former" };
    const histories = [former.history(120_000)];
    const { curve } = topicOf([new FakeNode("n1").run(60, { executes: 1 })], { histories });
    expect(curve.ended).toEqual([...Array(58).fill(6_000), 0, 60]);
  });
});

describe("done in", () => {
  const withBacklog = (backlog: number, nodeId = "n1") =>
    Object.assign(new FakeNode(nodeId), { backlog, oldestMs: 600_000 });

  test("follows the fall of the backlog, not the speed", () => {
    const node = withBacklog(15_000).run(300, { executes: 100, arrives: 90 });
    expect(topicOf([node])).toMatchObject({ left: 12_000, doneInMs: 1_200_000, stuck: false });
  });

  test("the burst that made a backlog does not hide its fall", () => {
    const node = new FakeNode("n1").run(299).run(1, { arrives: 26_000 }).run(20, { executes: 100, arrives: 0 });
    node.oldestMs = 20_000;
    expect(topicOf([node])).toMatchObject({ doneInMs: 240_000, stuck: false });
  });

  test("a topic that keeps up is done as soon as its present tasks are", () => {
    const node = Object.assign(withBacklog(1_200), { oldestMs: 4_000 }).run(300, { executes: 200 });
    expect(topicOf([node])).toMatchObject({ doneInMs: 6_000, stuck: false });
  });

  test("a backlog that grows in waves is stuck, also while a wave ebbs", () => {
    const node = withBacklog(10_000);
    for (let wave = 0; wave < 10; wave++) node.run(1, { arrives: 1_000 }).run(29, { executes: 20, arrives: 0 });
    const { topics, sentence } = overview([node]);
    expect(topics[0]).toMatchObject({ doneInMs: null, stuck: true });
    expect(sentence).toBe("The backlog of payments does not fall: 14,200 tasks left");
  });

  test("a backlog that took a minute to arrive is not stuck while it falls", () => {
    const node = withBacklog(0).run(60, { executes: 100, arrives: 10_000 }).run(70, { executes: 100, arrives: 0 });
    expect(topicOf([node])).toMatchObject({ doneInMs: 5_870_000, stuck: false });
  });

  test("a backlog that comes with a partition is no rise", () => {
    const node = withBacklog(20_000).run(200, { executes: 50, arrives: 0 });
    Object.assign(node, { partitions: [1], backlog: 50_000 }).run(60, { executes: 50, arrives: 0 });
    const { doneInMs, stuck } = topicOf([node]);
    expect([Math.round(doneInMs! / 60_000), stuck]).toEqual([16, false]);
  });

  test("handlers that take five minutes are not stuck", () => {
    const node = Object.assign(withBacklog(13), { oldestMs: 3_600_000 });
    for (let task = 0; task < 3; task++) node.run(99).run(1, { executes: 1, arrives: 0 }).run(200);
    const { doneInMs, stuck } = topicOf([node]);
    expect([Math.round(doneInMs! / 60_000), stuck]).toEqual([45, false]);
  });

  describe("under an operator's limit", () => {
    /** The topic has run at 100 a second, and at 10 in the `seconds` since the limit. 4,493 tasks are left. */
    function doneInSeconds(limit: object, seconds: number, { arrives = 0, skewMs = 0 } = {}): number | null {
      const node = withBacklog(4_493 + 6_000 + (10 - arrives) * seconds).run(60, { executes: 100, arrives: 0 });
      const at = new Date(Date.parse(overview([node]).at) - seconds * 1_000 - skewMs).toISOString();
      node.changes = { operatorLimits: { payments: { ...limit, by: "ann", at } } };
      const { doneInMs } = topicOf([node.run(seconds, { executes: 10, arrives })]);
      return doneInMs === null ? null : Math.round(doneInMs / 1_000);
    }

    test.each([{ perSecond: 10 }, { concurrency: 4 }])("the speed before %j does not count", (limit) => {
      expect([3, 36, 300].map((seconds) => doneInSeconds(limit, seconds))).toEqual([null, 449, 449]);
    });

    test("a backlog that has grown since promises no time", () => {
      expect(doneInSeconds({ perSecond: 10 }, 36, { arrives: 20 })).toBeNull();
    });

    test("a wrong clock does not make it faster than the limit allows", () => {
      expect(doneInSeconds({ perSecond: 10 }, 36, { skewMs: 600_000 })).toBeWithin(440, 450);
    });
  });

  test("a node that has just started does not call an old backlog stuck", () => {
    expect(topicOf([withBacklog(5_000).run(10)])).toMatchObject({ doneInMs: null, stuck: false });
  });

  test("a topic that has come to rest promises no time", () => {
    const node = withBacklog(50_000).run(200, { executes: 100, arrives: 0 }).run(15);
    node.running = 0;
    expect(topicOf([node]).doneInMs).toBeNull();
  });
});

test("the backlog of a key counts, although it waits in .later and on another node", () => {
  const owner = Object.assign(new FakeNode("n1"), { backlog: 2_000, oldestMs: 600_000 });
  const mover = new FakeNode("n2", []);
  for (let second = 1; second <= 200; second++) {
    owner.run(1, { executes: 50 });
    mover.changes = { keyBacklogs: { payments: 28_000 - 50 * second } };
    mover.run(1);
  }
  expect(topicOf([owner, mover])).toMatchObject({ left: 2_000, keyBacklog: 18_000, doneInMs: 400_000, stuck: false });
  expect(overview([owner.run(200, { executes: 50 }), mover.run(200)]).problems).toMatchObject([
    { text: expect.stringContaining("20,000 tasks left"), advice: expect.stringContaining("limits.perKey") },
  ]);
});

test("redelivered records are no throughput, and their leaving promises no end of the backlog", () => {
  const node = new FakeNode("n1");
  node.backlog = 3_500;
  node.run(20);
  node.backlog = 500;
  node.topic = { dropped: 3_002, redelivered: 3_000 };
  const { topics } = overview([node.run(20)]);
  expect(topics).toMatchObject([{ doneInMs: null, curve: { ended: [0, 0, 0, 0] } }]);
});
